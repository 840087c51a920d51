// Package namespace resolves the names of schemas, relations, types, roles, functions and operators for a session.
// It follows PostgreSQL's namespace.c, parse_type.c and regproc.c. It also implements input and output for regclass
// and the other reg… types, whose values are displayed as such names.
package namespace

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

type value = pgtypes.Value

// Session provides the state on which name resolution depends.
type Session interface {
	CatalogSource
	// Database returns the catalog of the database that the client is connected to.
	Database() *engine.Database
	// SearchPath returns the schemas that are searched for an unqualified name, in order. It includes pg_catalog,
	// at the same position as in PostgreSQL.
	SearchPath() []engine.OID
	// MayUse reports whether the current role has USAGE on a schema.
	MayUse(schema engine.OID) bool
	// Style returns the session's format settings for dates and other values.
	Style() *pgtypes.Style
	// Notice sends a notice or a warning to the client.
	Notice(*sqlstate.Error)
	// UseLabel is called before an enum label becomes a value. It can reject a label that is not yet committed.
	UseLabel(enum *engine.Type, label *engine.Label) error
}

// CatalogSource provides the catalog in which names are looked up. On a follower, that catalog can
// lag behind the leader's.
type CatalogSource interface {
	// Catalog returns the catalog as the current transaction sees it.
	Catalog() *engine.Catalog
	// LookAgain is called when a lookup in the catalog seen failed with the error missing. It catches
	// up with the leader, at most once per statement, and reports whether the catalog has changed. If
	// it has not, err is the error to report.
	LookAgain(seen *engine.Catalog, missing error) (again bool, err error)
}

// WithRetry calls find. If find fails because a name is unknown and the leader has a newer catalog,
// WithRetry calls it a second time: the object may just have been created through another node.
func WithRetry[T any](s CatalogSource, find func() (T, error)) (T, error) {
	seen := s.Catalog()
	v, err := find()
	if err == nil {
		return v, nil
	}
	if again, err := s.LookAgain(seen, err); !again {
		return v, err
	}

	return find()
}
