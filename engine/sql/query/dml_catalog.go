package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/function"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// Test tools mark template databases with UPDATE pg_database, which predates the equivalent options of ALTER
// DATABASE. This is the only statement that can modify a system catalog directly.

// databaseColumns maps each updatable column of pg_database to a function that stores a value in it.
var databaseColumns = map[string]func(*engine.DatabaseInfo, value){
	"datistemplate": func(d *engine.DatabaseInfo, v value) { d.IsTemplate = v.Bool() },
	"datallowconn":  func(d *engine.DatabaseInfo, v value) { d.AllowConnections = v.Bool() },
	"datconnlimit":  func(d *engine.DatabaseInfo, v value) { d.ConnectionLimit = int32(v.Int()) },
}

// catalogTarget analyzes the target of a statement that modifies a system catalog. For UPDATE pg_database, it
// returns a table definition that has the catalog's columns. It rejects every other statement.
func (s *scope) catalogTarget(m *modification, r Relation, name string) (*heapRelation, error) {
	if err := requireSuperuser(s.a.s, name); err != nil {
		return nil, err
	}
	if m.verb != verbUpdate || r.OID() != engine.OID(engine.ClassDatabase) {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s on system catalog \"%s\"", m.verb.tag(), name).
			WithHint("Use CREATE, ALTER or DROP to change the object.")
	}
	t := &engine.Table{OID: r.OID(), Schema: r.Schema(), Name: name}
	for _, c := range r.Columns() {
		t.Columns = append(t.Columns, engine.Column{Name: c.Name, Type: engine.OID(c.Type), Typmod: c.Typmod})
	}
	m.databases, m.guard = true, &guard{rel: &heapRelation{t: t, columns: r.Columns()}}
	s.a.changes = append(s.a.changes, rowAccess{table: t.OID, catalog: name, privilege: m.verb.privilege()})
	return m.guard.rel, nil
}

// requireSuperuser checks that the current user has permission to modify the named system catalog.
func requireSuperuser(s function.ServerSession, catalog string) error {
	if role, ok := s.Catalog().Role(s.CurrentUser()); ok && role.Superuser {
		return nil
	}
	return namespace.Denied("permission denied for table %s", catalog)
}

// finishDatabaseUpdate rejects an UPDATE of pg_database that assigns to an unsupported column. It also adds all
// columns to the query's targets, because the planner omits columns that no expression reads. The update needs the
// oid column, and OLD and NEW can need any column.
func (m *modification) finishDatabaseUpdate(list []parser.SetClause) error {
	m.readAllColumns()
	for _, c := range list {
		for _, t := range c.Targets {
			if databaseColumns[t.Name] == nil {
				return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support updating column \"%s\" of pg_database", t.Name).
					WithHint("Use ALTER DATABASE. UPDATE can set only datistemplate, datallowconn and datconnlimit.").At(int(t.Pos))
			}
		}
	}
	return nil
}

// updateDatabase updates the database in the query's current row.
func (c *changer) updateDatabase() error {
	columns := c.guard.rel.columns
	old := c.f.row[c.modification.table.slot:][:len(columns)]
	oid := old[0].OID()
	if c.touched[oid] {
		return nil // A join has returned the same database again.
	}
	c.touched[oid] = true
	tx := c.live.Changes()
	db, ok := tx.Catalog().DatabaseByOID(engine.OID(oid))
	if !ok {
		return nil // Another session has dropped the database.
	}
	c.t.f.row = slices.Clone(old)
	if err := c.assign(c.set); err != nil {
		return err
	}
	info := db.DatabaseInfo
	for _, a := range c.set {
		if a.column == inCell {
			continue
		}
		name, v := columns[a.column].Name, c.t.f.row[a.column]
		if v.IsNull() {
			return sqlstate.Errorf(sqlstate.NotNullViolation,
				"null value in column \"%s\" of relation \"pg_database\" violates not-null constraint", name)
		}
		databaseColumns[name](&info, v)
	}
	if info.ConnectionLimit < -1 {
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid connection limit: %d", info.ConnectionLimit).
			WithHint("Use -1 for no limit.")
	}
	if err := tx.Put(&info); err != nil {
		return err
	}
	defer copy(old, slices.Clone(old)) // A join can still need the old values after RETURNING has seen the new ones.
	c.setReturned(c.oldRow, old, 0)
	return c.done(verbUpdate, 0)
}
