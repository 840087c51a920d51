package ddl

import (
	"seqd/protocol/sqlstate"
)

// skipping is the notice of IF NOT EXISTS.
func skipping(name string) *sqlstate.Error {
	return sqlstate.Noticef(sqlstate.DuplicateTable, "relation \"%s\" already exists, skipping", name)
}
