package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// keyOfIndex handles PRIMARY KEY USING INDEX and UNIQUE USING INDEX. An existing index becomes the constraint's index,
// and takes the constraint's name.
func (m *tableMaker) keyOfIndex(c *parser.Constraint, made *engine.Constraint) error {
	found, _ := m.s.Database().Relation(m.table.Schema, c.Index)
	index, ok := found.(*engine.Index)
	switch {
	case !ok:
		return sqlstate.Errorf(sqlstate.UndefinedObject, "index \"%s\" does not exist", c.Index).At(int(c.Pos))
	case m.table.ConstraintOf(index.OID) != nil:
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"index \"%s\" is already associated with a constraint", c.Index).At(int(c.Pos))
	case index.Table != m.table.OID:
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "index \"%s\" does not belong to table \"%s\"",
			c.Index, m.table.Name).At(int(c.Pos))
	}

	if err := canBeKey(index, c); err != nil {
		return err
	}

	made.Kind = engine.ConstraintUnique
	if c.Kind == parser.ConstraintPrimaryKey {
		if slices.ContainsFunc(m.table.Constraints,
			func(x engine.Constraint) bool { return x.Kind == engine.ConstraintPrimary }) {
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition,
				"multiple primary keys for table \"%s\" are not allowed", m.table.Name)
		}
		made.Kind = engine.ConstraintPrimary
	}

	next := *index
	next.Primary = made.Kind == engine.ConstraintPrimary
	for _, k := range index.Columns {
		made.Columns = append(made.Columns, k.Number)
		if next.Primary {
			m.table.Columns[k.Number-1].NotNull = true
		}
	}

	made.Index = index.OID
	if made.Name == "" {
		made.Name = index.Name
	}

	if made.Name != index.Name {
		m.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"%s\" to \"%s\"", index.Name, made.Name))
		if _, taken := m.s.Database().Relation(index.Schema, made.Name); taken {
			return engine.ErrRelationExists(made.Name)
		}
		next.Name = made.Name
	}

	m.indexes = append(m.indexes, &next)
	return nil
}

// canBeKey rejects an index that cannot serve as the index of a primary key or unique constraint.
func canBeKey(i *engine.Index, c *parser.Constraint) error {
	unfit := func(format string) error {
		return sqlstate.Errorf(sqlstate.WrongObjectType, format, i.Name).
			WithDetail("Cannot create a primary key or unique constraint using such an index.").At(int(c.Pos))
	}
	switch {
	case !i.Unique:
		return unfit("\"%s\" is not a unique index")
	case slices.ContainsFunc(i.Columns, func(k engine.IndexColumn) bool { return k.Number == 0 }):
		return unfit("index \"%s\" contains expressions")
	case i.Predicate != "":
		return unfit("\"%s\" is a partial index")
	}

	for n, k := range i.Columns {
		if k.Desc || k.NullsFirst || k.OpClass != "" || k.Collation != "" {
			return sqlstate.Errorf(sqlstate.WrongObjectType,
				"index \"%s\" column number %d does not have default sorting behavior", i.Name, n+1).
				WithDetail("Cannot create a primary key or unique constraint using such an index.").At(int(c.Pos))
		}
	}

	return nil
}
