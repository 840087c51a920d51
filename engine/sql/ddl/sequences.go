package ddl

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

func ErrNoRelation(oid engine.OID) error {
	return sqlstate.Errorf(sqlstate.InternalError, "could not open relation with OID %d", oid)
}
