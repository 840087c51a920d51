package session

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
)

// A statement waits for the archive before it uses a sequence, function, view or table that it may have found only
// because of unarchived DDL (see engine.Redefinitions). Other DDL, such as GRANT or a change of another object, stops
// nothing. A query of the catalog cannot wait through an outage, because drivers run such queries when they connect.

// unarchivedDDL returns the redefinitions that are not known to be archived.
func (s *state) unarchivedDDL() engine.Redefinitions {
	if !s.hasArchive() {
		return engine.Redefinitions{}
	}
	return s.backend.Redefinitions().After(s.backend.Archived())
}

// object identifies a relation or a function of the session's database.
type object struct {
	class  engine.Class
	oid    engine.OID
	schema engine.OID
	name   string
}

// hasNamesake reports whether a schema has an object that the same name would find.
func (o object) hasNamesake(db *engine.Database, schema engine.OID) bool {
	if o.class == engine.ClassFunction {
		return len(db.FunctionsNamed(schema, o.name)) > 0
	}
	_, ok := db.Relation(schema, o.name)
	return ok
}

// lastRedirection returns the log index of the last DDL in r that may have led the session to an object, or 0.
func (s *state) lastRedirection(r engine.Redefinitions, o object) uint64 {
	own := func(class engine.Class, oid engine.OID) uint64 {
		return r.Last(engine.Subject{Database: s.database, Class: class, OID: oid})
	}
	shared := func(class engine.Class, oid engine.OID) uint64 {
		return r.Last(engine.Subject{Class: class, OID: oid})
	}

	return max(
		own(o.class, o.oid),
		own(engine.ClassSchema, o.schema),
		shared(engine.ClassDatabase, s.database),
		s.loginDDL,
		shared(engine.ClassRole, s.identity.CurrentRole().OID),
		s.lastPathChange(r, o),
	)
}

// noteLoginDDL is called after the session has taken its role's and database's settings from the catalog. It stores in
// s.loginDDL the log index of the last unarchived DDL that has changed those settings or the login role.
func (s *state) noteLoginDDL() {
	r := s.unarchivedDDL()
	login := s.identity.Login().OID

	s.loginDDL = r.Last(engine.Subject{Class: engine.ClassRole, OID: login})
	for _, database := range [...]engine.OID{0, s.database} {
		for _, role := range [...]engine.OID{0, login} {
			setting := engine.Subject{Database: database, Class: engine.ClassSetting, OID: role}
			s.loginDDL = max(s.loginDDL, r.Last(setting))
		}
	}
}

// lastRoleChange returns the log index of the last change in r to the privileges that a role inherits, or 0.
func lastRoleChange(r engine.Redefinitions, catalog *engine.Catalog, role engine.OID) (index uint64) {
	roles := []engine.OID{role} // The loop appends the roles that these are members of.
	for i := 0; i < len(roles); i++ {
		index = max(index, r.Last(engine.Subject{Aspect: engine.Regranted, Class: engine.ClassRole, OID: roles[i]}))
		catalog.RolesOf(roles[i], func(m *engine.Membership) bool {
			if !slices.Contains(roles, m.Role) {
				roles = append(roles, m.Role)
			}
			return true
		})
	}

	return index
}

// lastPathChange returns the log index of the last DDL in r before which the name of an object may have resolved to
// another object, or 0. Such DDL has removed an overload, removed a name earlier in the search path, or changed which
// schemas the role can use.
func (s *state) lastPathChange(r engine.Redefinitions, o object) (index uint64) {
	db := s.db()
	if db == nil {
		return 0
	}

	vacated := func(class engine.Class, schema, name string) uint64 {
		return r.Last(engine.Subject{
			Aspect:   engine.Vacated,
			Database: s.database,
			Class:    class,
			Schema:   schema,
			Name:     name,
		})
	}
	regranted := func(schema engine.OID) uint64 {
		roleChange := lastRoleChange(r, s.catalog(), s.identity.CurrentRole().OID)
		grant := engine.Subject{Aspect: engine.Regranted, Database: s.database, Class: engine.ClassSchema, OID: schema}
		return max(roleChange, r.Last(grant))
	}

	own, ok := db.SchemaByOID(o.schema)
	if !ok {
		return 0
	}
	if o.class == engine.ClassFunction { // The call may have resolved to another overload.
		index = vacated(o.class, own.Name, o.name)
	}

	path := s.identity.PathNames()
	position := slices.Index(path, own.Name)
	if position < 0 {
		return index
	}

	for i, name := range path {
		decisive := own // A schema hides a later one only while the role can use it.
		other, exists := db.Schema(name)
		if i < position {
			index = max(index, vacated(engine.ClassSchema, name, ""), vacated(o.class, name, o.name))
			decisive = other
		}
		if exists && other != own && o.hasNamesake(db, other.OID) {
			index = max(index, regranted(decisive.OID))
		}
	}

	return index
}

// awaitDDL waits until the DDL at an index is archived. The index may be 0.
func (s *state) awaitDDL(index uint64) error {
	if index == 0 {
		return nil
	}
	s.yieldCPU()
	return s.awaitArchived(index)
}

// AwaitDefinition implements values.Statement. It waits until the DDL that may have led the statement to a sequence is
// archived. The result settled is true only if there was no unarchived DDL at all, so that later statements with this
// catalog need not call it.
func (h valuesHost) AwaitDefinition(oid engine.OID) (settled bool, err error) {
	s := h.s
	r := s.unarchivedDDL()
	if len(r.List) == 0 {
		return true, nil
	}

	seq, err := s.sequenceByOID(oid)
	if err != nil {
		return false, err
	}

	index := s.lastRedirection(r, object{engine.ClassRelation, oid, seq.Schema, seq.Name})
	if t, ok := s.db().TableByOID(seq.OwnedBy.Table); ok {
		// The statement may have found the sequence with pg_get_serial_sequence.
		rename := engine.Subject{Aspect: engine.Renamed, Database: s.database, Class: engine.ClassRelation, OID: t.OID}
		table := object{engine.ClassRelation, t.OID, t.Schema, t.Name}
		index = max(index, r.Last(rename), s.lastPathChange(r, table))
	}

	return false, s.awaitDDL(index)
}

// awaitFunction is called before a user-defined function runs. It waits until the DDL that may have led the statement
// to the function is archived.
func (s *state) awaitFunction(fn *engine.Function) error {
	r := s.unarchivedDDL()
	if len(r.List) == 0 || engine.IsTemporary(fn.OID) {
		return nil
	}

	index := s.lastRedirection(r, object{engine.ClassFunction, fn.OID, fn.Schema, fn.Name})
	return s.awaitDDL(index)
}

// AwaitRelation implements query.Session. It waits until the DDL that may have led the statement to a relation, or
// changed the domain of one of its columns, is archived. For a system relation it calls awaitCatalog instead, except
// that the pg_stat views, pg_locks and pg_settings never wait.
func (e evaluator) AwaitRelation(oid engine.OID) error {
	s := e.s
	if !s.hasArchive() {
		return nil
	}

	if system, ok := query.SystemRelationByOID(oid); ok {
		if strings.HasPrefix(system.Name, "pg_stat") || system.Name == "pg_locks" || system.Name == "pg_settings" {
			return nil
		}
		return s.awaitCatalog()
	}

	r := s.unarchivedDDL()
	db := s.db()
	if len(r.List) == 0 || db == nil {
		return nil
	}

	relation, ok := db.RelationByOID(oid)
	if !ok {
		return nil
	}

	var index uint64
	schema, name := relation.Where()
	if !engine.IsTemporary(oid) {
		index = s.lastRedirection(r, object{engine.ClassRelation, oid, schema, name})
	}

	if t, ok := relation.(*engine.Table); ok {
		for i := range t.Columns { // A domain can have a default.
			domain := engine.Subject{Database: s.database, Class: engine.ClassType, OID: t.Columns[i].Domain}
			index = max(index, r.Last(domain))
		}
	}

	return s.awaitDDL(index)
}

// awaitCatalog waits until all DDL is archived. If the archive is unavailable, it sends a warning instead. It does
// nothing if the transaction already has that warning, or if this node is not current.
func (s *state) awaitCatalog() error {
	if s.tx.warnedOfDDL || !s.isCurrent() { // A node without a leader has a warning of its own.
		return nil
	}

	last, _ := s.backend.LastChanges()
	if last <= s.backend.Archived() {
		return nil
	}

	err := s.awaitDDL(last)
	code := sqlstate.CodeOf(err)
	unavailable := code == sqlstate.IOError || meansNoLeader(code)
	if !unavailable {
		return err
	}

	s.tx.warnedOfDDL = true
	s.notice(sqlstate.Warningf(sqlstate.Warning, "the catalog may show changes that are not archived").
		WithDetail("The archive is unavailable, and a restore from it would lose the latest DDL.").
		WithHint("Do not derive IDs or the choice of a sequence from this result. Run seqd health to see the cause."))

	return nil
}
