package session

import (
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// This file handles the statements that PostgreSQL rejects, but that seqd can run and has run in earlier releases. A test
// server rejects them, so that a test does not pass wrongly. Any other server warns, because programs may rely on them.

// tolerance holds what a transaction has done that PostgreSQL restricts.
type tolerance struct {
	newLabels []engine.OID    // Enum labels that must not be used before the commit.
	warned    []sqlstate.Code // The transaction gets one warning of each kind, however many rows it writes.
}

// Tolerate implements query.Session. An index never rejects the rows of a dump, because a column may lack the type that it
// has in PostgreSQL.
func (e evaluator) Tolerate(err *sqlstate.Error) error {
	s := e.s
	aboutRow := err.Code == sqlstate.ProgramLimitExceeded || query.IsAboutData(err)
	if s.directory.TestServer && !(aboutRow && s.restoringDump()) {
		return err
	}

	t := &s.tx.tolerated
	if !slices.Contains(t.warned, err.Code) {
		t.warned = append(t.warned, err.Code)
		s.notice(sqlstate.Warningf(err.Code, "%s", err.Message).WithDetail("PostgreSQL rejects this statement.").WithHint("%s", err.Hint))
	}

	return nil
}

// LabelAdded implements ddl.Session.
func (x ddlSession) LabelAdded(enum, label engine.OID) {
	s := x.s

	// From version 17 on, PostgreSQL exempts a type that the same transaction has created.
	reported, _ := s.settings.Get(settings.VersionParameter)
	if version, _ := strconv.Atoi(reported); version >= 17 && !s.typeIsCommitted(enum) {
		return
	}

	s.tx.tolerated.newLabels = append(s.tx.tolerated.newLabels, label)
}

func (s *state) typeIsCommitted(oid engine.OID) bool {
	db, ok := s.backend.Catalog().DatabaseByOID(s.database)
	if ok {
		_, ok = db.TypeByOID(oid)
	}
	return ok
}

// UseLabel implements namespace.Session.
func (e evaluator) UseLabel(enum *engine.Type, label *engine.Label) error {
	if e.s.tx == nil || !slices.Contains(e.s.tx.tolerated.newLabels, label.OID) {
		return nil
	}

	err := sqlstate.Errorf(sqlstate.UnsafeNewEnumValueUsage, "unsafe use of new value \"%s\" of enum type %s", label.Name, pgtypes.Format(pgtypes.OID(enum.OID)))
	return e.Tolerate(err.WithHint("New enum values must be committed before they can be used."))
}

// DroppingOwnDatabase implements ddl.Session.
func (x ddlSession) DroppingOwnDatabase(name string) { x.s.session.droppingOwnDatabase(name) }

// droppingOwnDatabase implements sessionHooks. Frameworks recreate their test database from a session in "postgres", which
// fails if that is the test database. They often hide the server's hint, so the remedy goes to the server log.
func (s *Session) droppingOwnDatabase(name string) {
	if s.directory.TestServer && name == "postgres" {
		s.log.Warn("a client tried to recreate the default database", "hint", "pass --database NAME, and let the tests use that database")
	}
}
