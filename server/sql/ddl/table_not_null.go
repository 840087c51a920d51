package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// PostgreSQL 18 treats NOT NULL as a named constraint. seqd stores it as a property of the column, as PostgreSQL 15
// does, and keeps the name so that later statements can refer to it.

// addNotNull adds the table constraint NOT NULL column.
func (m *tableMaker) addNotNull(c *parser.Constraint) error {
	name := c.Columns[0]
	column, n := m.table.Column(name)
	switch {
	case column == nil && isSystemColumn(name):
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"cannot add not-null constraint on system column \"%s\"", name)
	case column == nil:
		return errNoColumn(name, m.table)
	}

	other := slices.IndexFunc(m.table.Columns, func(x engine.Column) bool { return x.NotNullName == c.Name })
	if c.Name != "" && (m.table.Constraint(c.Name) != nil || (other >= 0 && other != int(n-1))) {
		return sqlstate.Errorf(sqlstate.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists",
			c.Name, m.table.Name)
	}

	if check := unvalidatedNotNull(m.table, n); check != nil {
		if c.NotValid {
			return nil
		}
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"incompatible NOT VALID constraint \"%s\" on relation \"%s\"", check.Name, m.table.Name).
			WithHint("You might need to validate it using ALTER TABLE ... VALIDATE CONSTRAINT.")
	}

	if c.NotValid && !column.NotNull && m.alter != nil {
		return m.addUnvalidatedNotNull(c, column)
	}

	column.NotNull = true
	if c.Name != "" {
		column.NotNullName = c.Name
	}

	return nil
}

// addUnvalidatedNotNull adds NOT NULL … NOT VALID as an equivalent check constraint. The column's NotNull flag
// cannot represent it, because existing rows may contain nulls. The column's NotNullName distinguishes the
// constraint from a check constraint that the user wrote.
func (m *tableMaker) addUnvalidatedNotNull(c *parser.Constraint, column *engine.Column) (err error) {
	check := parser.Constraint{
		Kind:     parser.ConstraintCheck,
		Name:     c.Name,
		NotValid: true,
		Text:     parser.QuoteIdent(c.Columns[0]) + " IS NOT NULL",
	}
	if check.Name == "" {
		check.Name = m.constraintName(c.Columns[0], "not_null")
	}
	if check.Expr, err = query.ParseStored(m.s.Evaluator(), check.Text); err != nil {
		return err
	}

	column.NotNullName = check.Name
	return m.addConstraint(&check)
}

// unvalidatedNotNull returns the check constraint that represents NOT NULL … NOT VALID on column n, or nil.
func unvalidatedNotNull(t *engine.Table, n int16) *engine.Constraint {
	c := t.Constraint(t.Columns[n-1].NotNullName)
	if c == nil || c.Kind != engine.ConstraintCheck || !c.NotValid || !slices.Equal(c.Columns, []int16{n}) {
		return nil
	}
	return c
}

// unvalidatedColumn returns the column whose NOT NULL … NOT VALID constraint is c. It returns nil if c is nil or is
// another kind of constraint.
func unvalidatedColumn(t *engine.Table, c *engine.Constraint) *engine.Column {
	if c == nil || len(c.Columns) != 1 || unvalidatedNotNull(t, c.Columns[0]) != c {
		return nil
	}
	return &t.Columns[c.Columns[0]-1]
}

// notNullColumn returns the number of the column whose NOT NULL constraint has the given name, or 0 if there is
// none. Any other constraint with that name takes precedence. If defaultNames is set, an unnamed NOT NULL constraint
// has the name that PostgreSQL 18 would choose.
func notNullColumn(t *engine.Table, name string, defaultNames bool) int16 {
	if t.Constraint(name) != nil {
		return 0
	}

	return int16(1 + slices.IndexFunc(t.Columns, func(c engine.Column) bool {
		return c.NotNull && (c.NotNullName == name ||
			(defaultNames && c.NotNullName == "" && name == objectName(t.Name, c.Name, "not_null")))
	}))
}

// renameNotNull renames the NOT NULL constraint of column n. It modifies t, which must be a private copy.
func (s *executor) renameNotNull(t *engine.Table, n int16, name string) error {
	if t.Constraint(name) != nil || notNullColumn(t, name, false) != 0 {
		return sqlstate.Errorf(sqlstate.DuplicateObject,
			"constraint \"%s\" for relation \"%s\" already exists", name, t.Name)
	}
	t.Columns[n-1].NotNullName = name
	return s.Changes().Put(t)
}
