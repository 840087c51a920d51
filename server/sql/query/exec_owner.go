package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// A stored expression or a trigger can run the code of another role. seqd runs that code when PostgreSQL does, and as
// the same role. These are all the places where it happens; testdata/scenarios/stored_code.txt tests them.
//
//	Operation                     Evaluates                                                Role
//
//	INSERT, COPY, MERGE           defaults, domains, generated columns, CHECK constraints,  current
//	                              index keys, triggers
//	ON CONFLICT                   in addition, the keys of the arbiter indexes              current
//	UPDATE                        domains of the assigned columns, generated columns that   current
//	                              depend on those columns, CHECK constraints, triggers;
//	                              index keys if an indexed column has changed
//	DELETE, TRUNCATE              triggers                                                  current
//	referential actions           the same as UPDATE or DELETE, except for AFTER triggers   AsOwner
//	SELECT                        the functions in views; no index keys                     current
//	ADD COLUMN                    the new column's default, domain or generation expression current
//	ALTER COLUMN … TYPE           USING, the new domain, the column's CHECK constraints     current
//	SET EXPRESSION                the new expression, the column's CHECK constraints        current
//	ADD and VALIDATE CONSTRAINT   that constraint, for a table or a domain                  current
//	CREATE INDEX, REINDEX,        index keys; for ALTER TABLE, all keys if PostgreSQL       Restricted
//	CLUSTER, VACUUM FULL,         rewrites the table, and otherwise those that read a
//	ALTER TABLE                   column with a new type
//	other DDL, ANALYZE, COMMIT    nothing
//	restart, snapshot restore,    nothing, because rows contain their generated columns
//	TEMPLATE, a follower          and the keys that call user-defined functions
//	a row without a stored key    that key (see relation_heap_stored_key.go)                Isolated
//
// A key that uses only built-in functions is computed whenever a node needs it. It depends on nothing but the row.

// OwnerMode says how code runs on behalf of a table's owner (see Session.RunAsOwner). Each mode includes the ones
// before it.
type OwnerMode byte

const (
	// AsOwner makes the owner the current role, and forbids SET ROLE.
	AsOwner OwnerMode = iota + 1
	// Restricted is PostgreSQL's security-restricted operation. The code cannot leave anything in the session that
	// the session's own role would run later: it cannot create objects, and its changes to settings are undone.
	Restricted
	// Isolated is for code that PostgreSQL would not run at all. The session that happens to run it must neither
	// influence it nor be affected by it. The code has the settings of a new session of the owner, and sees no
	// temporary objects or uncommitted rows. It cannot change rows, call volatile built-in functions such as nextval,
	// or send notices. A function has only the privileges that its own owner has too.
	Isolated
)

// checkIsolated rejects a call of a volatile built-in function in the mode Isolated. A check during analysis is
// sufficient, because that mode uses no plans from outside.
func (a *analyzer) checkIsolated(fn *builtin.Function) error {
	if fn.Volatility != 'v' || a.s == nil || a.s.Running().Mode != Isolated {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
		"cannot call volatile function %s within security-restricted operation", fn.Name)
}

// Isolated implements function.Session.
func (r *execution) Isolated() bool { return r.Running().Mode == Isolated }

// portableSession is a session whose text output of values means the same in every session.
type portableSession struct{ Session }

// Style implements Session. It keeps the time zone, because the output contains the offset.
func (s portableSession) Style() *pgtypes.Style {
	own := s.Session.Style()
	style := *pgtypes.Default
	style.Zone = own.Zone
	style.Now = own.Now
	style.Limits = own.Limits
	return &style
}
