package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/function"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/syscat"
)

// Test tools update a few columns of the system catalogs directly. They mark template databases in pg_database, and
// they clear pg_constraint.convalidated so that VALIDATE CONSTRAINT checks the rows again. Such an UPDATE changes the
// object in the transaction, as DDL does. No other statement can modify a system catalog.

// updatableCatalog describes a system catalog that UPDATE can modify. Its first column is the oid.
type updatableCatalog struct {
	columns []string // Columns that UPDATE can set.
	ddl     string   // Statement that changes the other columns.
	// store applies an updated row to its object. It reports false if another session has dropped the object.
	store func(s Session, row catalogRow) (bool, error)
}

// catalogRow is the new version of a row in a system catalog.
type catalogRow struct {
	oid engine.OID
	set map[string]value // Assigned values by column name. None is NULL.
}

var updatableCatalogs = map[engine.Class]*updatableCatalog{
	engine.ClassDatabase: {
		[]string{"datistemplate", "datallowconn", "datconnlimit"},
		"ALTER DATABASE",
		storeDatabase,
	},
	engine.ClassConstraint: {[]string{"convalidated"}, "ALTER TABLE", storeConstraint},
}

// catalogTarget analyzes the target of a statement that modifies a system catalog. For UPDATE of an updatable
// catalog, it returns a table definition that has the catalog's columns. It rejects every other statement.
func (s *scope) catalogTarget(m *modification, r Relation, name string) (*heapRelation, error) {
	if err := requireSuperuser(s.a.s, name); err != nil {
		return nil, err
	}

	m.catalog = updatableCatalogs[engine.Class(r.OID())]
	if m.catalog == nil || m.verb != verbUpdate {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s on system catalog \"%s\"",
			m.verb.tag(), name).
			WithHint("Use CREATE, ALTER or DROP to change the object.")
	}

	t := &engine.Table{OID: r.OID(), Schema: r.Schema(), Name: name}
	for _, c := range r.Columns() {
		t.Columns = append(t.Columns, engine.Column{Name: c.Name, Type: engine.OID(c.Type), Typmod: c.Typmod})
	}

	m.guard = &guard{rel: &heapRelation{t: t, columns: r.Columns()}}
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

// finishCatalogUpdate rejects an UPDATE of a system catalog that assigns to an unsupported column. It also adds all
// columns to the query's targets, because the planner omits columns that no expression reads. The update needs the
// oid column, and OLD and NEW can need any column.
func (m *modification) finishCatalogUpdate(list []parser.SetClause) error {
	m.readAllColumns()
	for _, c := range list {
		for _, t := range c.Targets {
			if !slices.Contains(m.catalog.columns, t.Name) {
				return sqlstate.Errorf(sqlstate.FeatureNotSupported,
					"seqd does not support updating column \"%s\" of %s", t.Name, m.guard.rel.t.Name).
					WithHint("Use %s. UPDATE can set only %s.", m.catalog.ddl, strings.Join(m.catalog.columns, ", ")).
					At(int(t.Pos))
			}
		}
	}

	return nil
}

// updateCatalog updates the object in the query's current row.
func (c *changer) updateCatalog() error {
	rel := c.guard.rel
	old := c.f.row[c.modification.table.slot:][:len(rel.columns)]
	oid := old[0].OID()
	if c.touched[oid] {
		return nil // A join has returned the same object again.
	}

	c.touched[oid] = true
	c.t.f.row = slices.Clone(old)
	if err := c.assign(c.set); err != nil {
		return err
	}

	row := catalogRow{engine.OID(oid), map[string]value{}}
	for _, a := range c.set {
		if a.column == inCell {
			continue
		}

		name := rel.columns[a.column].Name
		v := c.t.f.row[a.column]
		if v.IsNull() {
			return sqlstate.Errorf(sqlstate.NotNullViolation,
				"null value in column \"%s\" of relation \"%s\" violates not-null constraint", name, rel.t.Name)
		}

		row.set[name] = v
	}

	if found, err := c.modification.catalog.store(c.live, row); !found || err != nil {
		return err
	}
	defer copy(old, slices.Clone(old)) // A join can still need the old values after RETURNING has seen the new ones.

	c.setReturned(c.oldRow, old, 0)
	return c.done(verbUpdate, 0)
}

func storeDatabase(s Session, row catalogRow) (bool, error) {
	tx := s.Changes()
	db, ok := syscat.ListedDatabase(tx.Catalog(), row.oid)
	if !ok {
		return false, nil
	}

	info := db.DatabaseInfo
	if v, ok := row.set["datistemplate"]; ok {
		info.IsTemplate = v.Bool()
	}
	if v, ok := row.set["datallowconn"]; ok {
		info.AllowConnections = v.Bool()
	}
	if v, ok := row.set["datconnlimit"]; ok {
		info.ConnectionLimit = int32(v.Int())
	}
	if info.ConnectionLimit < -1 {
		return false, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid connection limit: %d",
			info.ConnectionLimit).
			WithHint("Use -1 for no limit.")
	}

	return true, tx.Put(&info)
}

// storeConstraint marks a constraint of a table or a domain as validated or not. As in PostgreSQL, it checks no rows.
func storeConstraint(s Session, row catalogRow) (bool, error) {
	if row.oid < engine.FirstNormalObjectID {
		return false, sqlstate.New(sqlstate.FeatureNotSupported,
			"seqd does not support updating the built-in constraints in pg_constraint").
			WithHint("Add a WHERE clause that selects only user-defined constraints.")
	}

	notValid := !row.set["convalidated"].Bool()
	isTarget := func(c engine.Constraint) bool { return c.OID == row.oid }
	for t := range s.Database().TablesNaming(row.oid) {
		if slices.ContainsFunc(t.Constraints, isTarget) {
			return storeTableConstraint(s, t, isTarget, notValid)
		}
	}

	for t := range s.Database().DomainsNaming(row.oid) {
		if i := slices.IndexFunc(t.Domain.Checks, isTarget); i >= 0 {
			next := t.Clone()
			next.Domain.Checks[i].NotValid = notValid
			return true, s.Changes().Put(next)
		}
	}

	return false, nil
}

// storeTableConstraint takes the same lock as ALTER TABLE, because it replaces the table's definition.
func storeTableConstraint(
	s Session, t *engine.Table, isTarget func(engine.Constraint) bool, notValid bool,
) (bool, error) {
	if s.Running().Changes(t.OID) {
		return false, ErrInUse("ALTER TABLE", t.Name)
	}
	if _, err := s.LockTable(t.OID, engine.AccessExclusive); err != nil {
		return false, err
	}

	t, ok := s.Database().TableByOID(t.OID) // The previous holder of the lock may have changed the table.
	if !ok {
		return false, nil
	}

	i := slices.IndexFunc(t.Constraints, isTarget)
	if i < 0 || t.Constraints[i].NotValid == notValid {
		return i >= 0, nil
	}

	next := t.Clone()
	if next.Constraints[i].NotEnforced {
		return false, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "cannot validate NOT ENFORCED constraint")
	}

	next.Constraints[i].NotValid = notValid
	return true, s.Changes().Put(next)
}
