package ddl

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// comment executes COMMENT ON.
func (s *executor) comment(c *parser.CommentStmt) (string, error) {
	const tag = "COMMENT"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	// A missing database is only a warning: a restored dump may comment on it.
	if c.Object == parser.ObjectDatabase {
		if _, ok := namespace.FindDatabase(s.Catalog(), c.Name[0]); !ok {
			s.Notice(sqlstate.Warningf(sqlstate.InvalidCatalogName, "database \"%s\" does not exist", c.Name[0]))
			return tag, nil
		}
	}

	class, oid, column, err := s.commented(c)
	if err != nil {
		return "", err
	}
	if class == engine.ClassExtension && oid < engine.FirstNormalObjectID {
		return tag, nil // A built-in extension's comment is fixed, but old dumps set it again.
	}

	text := ""
	if c.Comment != nil {
		text = *c.Comment
	}

	if c.Object == parser.ObjectSequence {
		if text, err = s.takeDumpedKeys(oid, text); err != nil {
			return "", err
		}
	}

	return tag, s.Changes().SetComment(&engine.Comment{Class: class, OID: oid, Column: column, Text: text})
}

// commented finds the object that COMMENT ON names.
func (s *executor) commented(c *parser.CommentStmt) (class engine.Class, oid engine.OID, column int32, err error) {
	switch c.Object {
	case parser.ObjectSchema:
		schema, err := s.schemaToChange(c.Name[0])
		if err != nil {
			return 0, 0, 0, err
		}
		return engine.ClassSchema, schema.OID, 0, s.mustOwn(schema.Owner, "schema", schema.Name)
	case parser.ObjectDatabase:
		db, _ := namespace.FindDatabase(s.Catalog(), c.Name[0])
		return engine.ClassDatabase, db.OID, 0, s.mustOwn(db.Owner, "database", db.Name)
	case parser.ObjectRole:
		role, err := s.role(parser.RoleSpec{Name: c.Name[0]})
		if err != nil {
			return 0, 0, 0, err
		}
		return engine.ClassRole, role.OID, 0, s.mustOwnRole(role)

	case parser.ObjectOfType, parser.ObjectDomain:
		name, err := parser.MakeRangeVar(c.Name)
		if err != nil {
			return 0, 0, 0, err
		}

		t, err := s.typeNamed(name, c.Object)
		if err != nil {
			return 0, 0, 0, err
		}

		return engine.ClassType, t.OID, 0, s.mustOwn(t.Owner, "type", pgtypes.Mark(pgtypes.OID(t.OID)))

	case parser.ObjectFunction, parser.ObjectProcedure, parser.ObjectRoutine:
		f, err := s.ownedFunction(c.Object, c.Function)
		if err != nil {
			return 0, 0, 0, err
		}
		return engine.ClassFunction, f.OID, 0, nil
	case parser.ObjectTrigger:
		return s.commentedTrigger(c.Name[0], c.On)
	case parser.ObjectExtension:
		return s.commentedExtension(c.Name[0])
	case parser.ObjectColumn:
		return s.commentedColumn(c.Name)
	case parser.ObjectConstraint:
		if c.OfDomain {
			return s.commentedCheck(c.Name[0], c.On)
		}
		return s.commentedConstraint(c.Name[0], c.On)
	case parser.ObjectSequence, parser.ObjectTable, parser.ObjectIndex, parser.ObjectView:
		r, err := s.RequireRelationByParts(c.Name)
		if err != nil {
			return 0, 0, 0, err
		}
		if !isOf(r, c.Object) {
			return 0, 0, 0, notOf(r, c.Object)
		}
		return engine.ClassRelation, r.Key().OID, 0, s.mustOwnRelation(r)
	}

	return 0, 0, 0, sqlstate.Errorf(sqlstate.UndefinedObject, "%s \"%s\" does not exist", c.Object, c.Name[0])
}

func (s *executor) commentedColumn(names []string) (engine.Class, engine.OID, int32, error) {
	if len(names) < 2 {
		return 0, 0, 0, sqlstate.New(sqlstate.SyntaxError, "column name must be qualified")
	}

	r, err := s.RequireRelationByParts(names[:len(names)-1])
	if err != nil {
		return 0, 0, 0, err
	}

	column := names[len(names)-1]
	_, name := r.Where()

	if table, ok := r.(*engine.Table); ok {
		if _, number := table.Column(column); number > 0 {
			return engine.ClassRelation, table.OID, int32(number), s.mustOwn(table.Owner, "relation", table.Name)
		}
	}

	if !hasColumn(r, column) {
		return 0, 0, 0, sqlstate.Errorf(sqlstate.UndefinedColumn,
			"column \"%s\" of relation \"%s\" does not exist", column, name)
	}

	err = sqlstate.Errorf(sqlstate.WrongObjectType, "cannot set comment on relation \"%s\"", name).
		WithDetail("This operation is not supported for %s.", pluralOf(r))
	return 0, 0, 0, err
}

// hasColumn reports whether a relation other than a table has the named column.
func hasColumn(r engine.Relation, column string) bool {
	switch column {
	case "last_value", "log_cnt", "is_called":
		return r.Kind() == engine.KindSequence
	}
	return false
}

func pluralOf(r engine.Relation) string {
	if r.Kind() == engine.KindIndex {
		return "indexes"
	}
	return namespace.KindName(r.Kind()) + "s"
}

func (s *executor) commentedConstraint(name string, on []string) (engine.Class, engine.OID, int32, error) {
	r, err := s.RequireRelationByParts(on)
	if err != nil {
		return 0, 0, 0, err
	}

	_, relation := r.Where()
	if table, ok := r.(*engine.Table); ok {
		if c := table.Constraint(name); c != nil {
			return engine.ClassConstraint, c.OID, 0, s.mustOwn(table.Owner, "relation", table.Name)
		}
		if notNullColumn(table, name, true) != 0 {
			return 0, 0, 0, sqlstate.New(sqlstate.FeatureNotSupported,
				"seqd does not support comments on NOT NULL constraints").
				WithHint("Comment on the column instead.")
		}
	}

	return 0, 0, 0, sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist",
		name, relation)
}

// commentedCheck finds a constraint of a domain.
func (s *executor) commentedCheck(name string, on []string) (engine.Class, engine.OID, int32, error) {
	domain, err := parser.MakeRangeVar(on)
	if err != nil {
		return 0, 0, 0, err
	}

	t, err := s.typeNamed(domain, parser.ObjectDomain)
	if err != nil {
		return 0, 0, 0, err
	}

	for _, c := range t.Domain.Checks {
		if c.Name == name {
			return engine.ClassConstraint, c.OID, 0, s.mustOwn(t.Owner, "type", pgtypes.Mark(pgtypes.OID(t.OID)))
		}
	}

	return 0, 0, 0, sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" for domain %s does not exist",
		name, pgtypes.Format(pgtypes.OID(t.OID)))
}
