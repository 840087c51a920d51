package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// generation is the GENERATED ALWAYS AS (…) clause of a column. Its expression can refer to later columns, so it is
// analyzed after all columns have been added.
type generation struct {
	column int16
	clause *parser.Constraint
}

// generate sets the expressions of the new generated columns. While a dump is being restored, a column whose
// expression seqd cannot evaluate becomes an ordinary column.
func (m *tableMaker) generate() error {
	for _, g := range m.generations {
		c := &m.table.Columns[g.column-1]
		text, from, err := query.Generation(m.s.Evaluator(), g.clause.Expr, g.clause.Text, m.table, c)
		if err == nil {
			err = m.s.checkRunnable(text)
		}

		if err != nil {
			if err = m.s.Omit(OmitGenerated, err); err != nil {
				return err
			}
			c.Generated, c.Virtual, c.NotNull = false, false, false // A dump has no values for the column.
			m.nullColumn = true
			continue
		}

		c.From = from
		c.Default = &engine.Default{Pieces: []string{text}}
		if c.Default.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
			return err
		}
	}

	return nil
}

// markNullColumn marks the table as incomplete if generate has skipped an expression.
func (m *tableMaker) markNullColumn() error {
	if !m.nullColumn {
		return nil
	}
	return m.s.putMarker(engine.NullColumnMarker(m.table.OID))
}

// dropExpression executes ALTER COLUMN … DROP EXPRESSION. The column keeps its values.
func (k *columnMaker) dropExpression(c *parser.AlterTableCmd) error {
	if !k.c.Generated {
		err := sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" is not a stored generated column", c.Name, k.table.Name)
		if !c.IfExists {
			return err
		}
		k.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", err.Message))
		return nil
	}

	if k.c.Virtual {
		return sqlstate.New(sqlstate.FeatureNotSupported,
			"ALTER TABLE / DROP EXPRESSION is not supported for virtual generated columns").
			WithDetail("Column \"%s\" of relation \"%s\" is a virtual generated column.", c.Name, k.table.Name)
	}

	k.c.Generated = false
	k.c.From = nil
	k.c.Default = nil
	return nil
}

// setExpression executes ALTER COLUMN … SET EXPRESSION.
func (k *columnMaker) setExpression(c *parser.AlterTableCmd) error {
	if !k.c.Generated {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" is not a generated column", c.Name, k.table.Name)
	}

	text, from, err := query.Generation(k.s.Evaluator(), c.Expr, c.Text, k.table, &k.c)
	if err != nil {
		return sqlstate.CopyAt(err, 0) // PostgreSQL reports no position here.
	}

	_, number := k.table.Column(c.Name)
	k.alter.change.Regenerated = append(k.alter.change.Regenerated, number)
	k.c.From = from
	k.c.Default = &engine.Default{Pieces: []string{text}}
	k.c.Default.OID, err = k.s.NewOID(k.table.Persistence)

	return err
}

// rejectVirtual returns an error if one of the columns is a virtual generated column. what names the kind of object
// that would use the columns, in the plural.
func rejectVirtual(t *engine.Table, what string, columns ...int16) error {
	for _, n := range columns {
		if c := t.ColumnAt(n); c != nil && c.Virtual {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"%s on virtual generated columns are not supported", what)
		}
	}
	return nil
}

// renameColumn renames a column, and updates the table's expressions that refer to it.
func (s *executor) renameColumn(t *engine.Table, number int16, name string) *engine.Table {
	ev := s.Evaluator()
	next := t.Clone()
	next.Columns[number-1].Name = name

	for i := range next.Constraints {
		if c := &next.Constraints[i]; c.Kind == engine.ConstraintCheck {
			c.Check = query.WithColumnName(ev, c.Check, t, number, name)
		}
	}

	for i := range next.Columns {
		if c := &next.Columns[i]; c.Generated {
			d := *c.Default
			d.Pieces = []string{query.WithColumnName(ev, d.Pieces[0], t, number, name)}
			c.Default = &d
		}
	}

	for i := range next.Triggers {
		if x := &next.Triggers[i]; slices.Contains(x.WhenColumns, number) {
			x.When = query.RenamedInCondition(ev, x.When, t, number, name)
		}
	}

	return next
}

// renameInIndexes renames a column in the expressions of the table's indexes.
func (s *executor) renameInIndexes(t *engine.Table, number int16, name string) error {
	ev := s.Evaluator()
	return s.rewriteIndexes(t, func(text string, key bool) string {
		// Only a function call has no parentheses.
		if last := len(text) - 1; key && text[0] == '(' && text[last] == ')' {
			return "(" + query.WithColumnName(ev, text[1:last], t, number, name) + ")"
		}
		return query.WithColumnName(ev, text, t, number, name)
	})
}

// rewriteIndexes replaces each expression of a table's indexes with the result of rewrite. The argument key is true for
// an expression in the index key, and false for the predicate.
func (s *executor) rewriteIndexes(t *engine.Table, rewrite func(text string, key bool) string) error {
	var changed []*engine.Index
	s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		next := *i
		next.Columns = slices.Clone(i.Columns)
		if i.Predicate != "" {
			next.Predicate = rewrite(i.Predicate, false)
		}

		different := next.Predicate != i.Predicate
		for k := range next.Columns {
			if c := &next.Columns[k]; c.Expression != "" {
				c.Expression = rewrite(c.Expression, true)
				different = different || c.Expression != i.Columns[k].Expression
			}
		}

		if different {
			changed = append(changed, &next)
		}

		return true
	})

	for _, i := range changed {
		if err := s.Changes().Put(i); err != nil {
			return err
		}
	}

	return nil
}

// rejectGeneratedKey rejects a foreign key whose action would assign to a generated column.
func rejectGeneratedKey(t *engine.Table, key *engine.Constraint) error {
	const message = "invalid %s action for foreign key constraint containing generated column"
	sets := func(action byte) bool {
		return action == byte(parser.ActionSetNull) || action == byte(parser.ActionSetDefault)
	}
	switch {
	case !slices.ContainsFunc(key.Columns, func(n int16) bool { return t.Columns[n-1].Generated }):
	case sets(key.OnUpdate) || key.OnUpdate == byte(parser.ActionCascade):
		return sqlstate.Errorf(sqlstate.SyntaxError, message, "ON UPDATE")
	case sets(key.OnDelete):
		return sqlstate.Errorf(sqlstate.SyntaxError, message, "ON DELETE")
	}

	return rejectVirtual(t, "foreign key constraints", key.Columns...)
}
