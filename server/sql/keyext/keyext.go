// Package keyext is the SQL adapter of the extension seqd_keys, which provides counters per key and idempotent
// requests. The counters themselves are replicated state (see package counters). This package only translates
// between that state and SQL values, and checks privileges.
//
// The tables sequence_keys and sequence_requests are ordinary definitions in the catalog, so psql, pg_dump and ORMs
// describe them like any other table. They are virtual: they never store a row. Package query calls Scan, Insert and
// Delete instead of accessing their rows.
//
// Invariant: while a database has the extension, both tables exist in the extension's schema with their original
// names and columns. Package ddl enforces this, and TableOf relies on it.
package keyext

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

// Name is the name of the extension.
const Name = engine.KeysExtension

// PublicPrivileges are the privileges that PUBLIC initially has on the extension's tables. The privileges on each
// sequence decide which rows a role can read and write.
const PublicPrivileges = acl.Select | acl.Insert | acl.Delete

// Table is the name of one of the extension's tables. The empty string stands for any other table.
type Table string

// The extension's tables.
const (
	Keys     Table = engine.KeysTable
	Requests Table = engine.RequestsTable
)

// Positions of the columns that identify a row. Only Requests has RequestColumn. The value is the last column.
const (
	SequenceColumn = iota
	KeyColumn
	RequestColumn
)

// Definition returns the statements that create the extension's tables in a schema, whose name must be quoted.
//
// The foreign key makes pg_restore load the keys before the requests. PostgreSQL's version of the extension
// needs that order when pg_restore runs parallel jobs.
func Definition(schema string) string {
	return fmt.Sprintf(`
		CREATE TABLE %[1]s.sequence_keys (sequence pg_catalog.regclass, key pg_catalog.text, last_value bigint NOT NULL,
			PRIMARY KEY (sequence, key));
		CREATE TABLE %[1]s.sequence_requests (sequence pg_catalog.regclass, key pg_catalog.text, request pg_catalog.text,
			value bigint NOT NULL, PRIMARY KEY (sequence, key, request),
			FOREIGN KEY (sequence, key) REFERENCES %[1]s.sequence_keys ON DELETE CASCADE);
		GRANT SELECT, INSERT, DELETE ON %[1]s.sequence_keys, %[1]s.sequence_requests TO PUBLIC`, schema)
}

// IsTableName reports whether one of the extension's tables has the given name.
func IsTableName(name string) bool { return Table(name) == Keys || Table(name) == Requests }

// TableOf returns which of the extension's tables t is, or "" if it is another table or nil.
func TableOf(db *engine.Database, t *engine.Table) Table {
	if t == nil || !db.IsKeysTable(t) {
		return ""
	}
	return Table(t.Name)
}

// Tables returns the definitions of Keys and Requests, or nil if x is another extension.
func Tables(db *engine.Database, x *engine.Extension) (list []*engine.Table) {
	if x.Name != Name {
		return nil
	}

	for _, name := range []Table{Keys, Requests} {
		r, _ := db.Relation(x.Schema, string(name))
		if t, ok := r.(*engine.Table); ok {
			list = append(list, t)
		}
	}

	return list
}

// Unsupported returns the error for an operation that the table does not support.
func (t Table) Unsupported(operation string) *sqlstate.Error {
	hint := "Use INSERT to move a key forward, and DELETE to remove it."
	if t == Requests {
		hint = "Use INSERT to store a request, and DELETE to remove it. Requests also expire after the period in the sequence's \"retain\" option."
	}
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "table \"%s\" does not support %s", t, operation).
		WithHint("%s", hint)
}
