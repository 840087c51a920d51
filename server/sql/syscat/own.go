package syscat

import (
	"bytes"
	"slices"
	"strings"

	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// ownRows returns the rows of the table that describe seqd's own functions and their schema. Only psql's command
// \df seqd.* sees these rows. pg_dump and ORMs would treat them as user objects, and try to dump or drop them.
func (t *Table) ownRows(env Env) [][]value {
	if !t.hasOwn {
		return nil
	}

	statement, ok := env.(interface{ StatementText() string })
	if !ok || !listsOwnFunctions(statement.StatementText()) {
		return nil
	}

	return builtin.OwnRows(t.rel)
}

// listsOwnFunctions reports whether sql is the query that psql sends for \df with a pattern in the schema seqd.
func listsOwnFunctions(sql string) bool {
	return strings.Contains(sql, "FROM pg_catalog.pg_proc p\n") &&
		strings.Contains(sql, "n.nspname OPERATOR(pg_catalog.~) '^(seqd)$'")
}

// matching returns the rows in which column equals key. It modifies the given slice.
func (t *Table) matching(rows [][]value, column int, key value) [][]value {
	want := pgtypes.AppendKey(nil, t.columns[column].keyType, key)
	return slices.DeleteFunc(rows, func(row []value) bool {
		return row[column].IsNull() ||
			!bytes.Equal(pgtypes.AppendKey(nil, t.columns[column].keyType, row[column]), want)
	})
}
