package ddl

import (
	"seqd/protocol/sqlstate"
)

func ErrMoveTemporary() error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
}
