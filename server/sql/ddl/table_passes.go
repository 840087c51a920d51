package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// alterPass is a stage of ALTER TABLE. Like PostgreSQL 15, seqd runs the subcommands pass by pass. The order in the
// statement matters only within a pass.
type alterPass int

const (
	passDrop alterPass = iota
	passAlterType
	passAddColumn
	passQueueConstraint // moves each ADD CONSTRAINT to the end of a later pass
	passSetNotNull
	passKeyUsingIndex
	passKey
	passOtherConstraint // defaults, identities, check constraints and foreign keys
	passMisc
	passCount
)

// passOf returns the first pass that handles a subcommand.
func passOf(c *parser.AlterTableCmd) alterPass {
	switch c.Kind {
	case parser.AlterDropColumn, parser.AlterDropConstraint, parser.AlterDropDefault, parser.AlterDropNotNull,
		parser.AlterDropIdentity, parser.AlterDropExpression:
		return passDrop
	case parser.AlterColumnType:
		return passAlterType
	case parser.AlterAddColumn:
		return passAddColumn
	case parser.AlterAddConstraint:
		return passQueueConstraint
	case parser.AlterSetNotNull:
		return passSetNotNull
	case parser.AlterSetDefault, parser.AlterAddIdentity:
		return passOtherConstraint
	}

	return passMisc
}

// alteration is the state of one ALTER TABLE statement. The subcommands change only the catalog. The rows are
// converted and validated once, after the last pass.
type alteration struct {
	s     *executor
	oid   engine.OID
	queue [passCount][]*parser.AlterTableCmd
	// change describes how the rows must be converted. Its field Old is nil if the relation has no rows.
	change query.TableChange
	// checkRows is set if a subcommand may have changed what the rows must contain.
	checkRows bool
}

// alterTable executes ALTER TABLE with a list of subcommands.
func (s *executor) alterTable(stmt *parser.AlterTableStmt) (string, error) {
	tag, found, err := s.toAlter(stmt.Object, stmt.Name, stmt.IfExists)
	if err != nil || found == nil {
		return tag, err
	}
	if err := s.CheckTableNotInUse(found, tag); err != nil {
		return "", err
	}

	a := &alteration{s: s, oid: found.Key().OID, change: query.TableChange{Using: map[int16]parser.Expr{}}}
	if t, ok := tableWithRows(found); ok {
		a.change.Old = t
	}

	for i := range stmt.Commands {
		c := &stmt.Commands[i]
		if err := a.prepare(c); err != nil {
			return "", err
		}
		a.queue[passOf(c)] = append(a.queue[passOf(c)], c)
	}

	for pass := range passCount {
		if err := a.run(pass); err != nil {
			return "", err
		}
	}

	return tag, a.alterRows()
}

// prepare checks a subcommand against the table as it was before the statement.
func (a *alteration) prepare(c *parser.AlterTableCmd) error {
	if a.change.Old == nil {
		return nil
	}

	switch c.Kind {
	case parser.AlterColumnType:
		return a.prepareType(c)
	case parser.AlterLogged, parser.AlterUnlogged:
		if slices.ContainsFunc(a.queue[passMisc], a.changesPersistence) {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot change persistence setting twice")
		}
		if a.changesPersistence(c) && a.s.functionIndexes(a.change.Old) != nil {
			a.change.Moved = true
			a.checkRows = true
		}
	}

	return nil
}

func (a *alteration) changesPersistence(c *parser.AlterTableCmd) bool {
	unlogged := a.change.Old.Persistence == engine.Unlogged
	return (c.Kind == parser.AlterLogged && unlogged) || (c.Kind == parser.AlterUnlogged && !unlogged)
}

// prepareType checks that the values of a column can be converted to the type in ALTER COLUMN … TYPE.
func (a *alteration) prepareType(c *parser.AlterTableCmd) error {
	next := a.change.Old.Clone()
	column, n := next.Column(c.Name)
	switch {
	case column == nil:
		return errNotAlterable(c.Name, next)
	case column.Generated && c.Expr != nil:
		return sqlstate.New(sqlstate.InvalidColumnDefinition,
			"cannot specify USING when altering type of generated column").
			WithDetail("Column \"%s\" is a generated column.", c.Name)
	}

	k := &columnMaker{tableMaker: &tableMaker{s: a.s, table: next}, c: *column}
	if err := k.setType(&c.Column.Type); err != nil {
		return sqlstate.From(err).At(0) // PostgreSQL reports no position here.
	}
	if _, err := sequenceTypeOf(declaredType(&k.c)); err != nil && column.Identity != 0 && !a.dropsIdentity(c.Name) {
		return errIdentityType()
	}

	*column = k.c
	return query.CheckConversion(a.s.Evaluator(), a.change.Old, next, n, c.Expr)
}

// dropsIdentity reports whether an earlier subcommand drops the identity of a column.
func (a *alteration) dropsIdentity(column string) bool {
	return slices.ContainsFunc(a.queue[passDrop], func(c *parser.AlterTableCmd) bool {
		return c.Kind == parser.AlterDropIdentity && c.Name == column
	})
}

// run executes the subcommands of one pass.
func (a *alteration) run(pass alterPass) error {
	for _, c := range a.queue[pass] {
		if pass == passQueueConstraint {
			a.queueConstraint(c)
			continue
		}

		now, ok := a.s.Database().RelationByOID(a.oid)
		if !ok {
			return namespace.NoRelationOID(a.oid)
		}
		if err := a.command(now, c); err != nil {
			return err
		}
	}

	t, _ := a.s.Database().TableByOID(a.oid)
	switch {
	case pass == passAlterType && len(a.queue[pass]) > 0:
		if err := a.s.keysStillFit(t); err != nil {
			return err
		}
		return a.s.indexesStillFit(a.change.Old, t)
	case pass == passAddColumn:
		a.change.Added = t
	}

	return nil
}

// queueConstraint appends an ADD CONSTRAINT subcommand to the pass that creates its kind of constraint.
func (a *alteration) queueConstraint(c *parser.AlterTableCmd) {
	pass := passOtherConstraint
	switch {
	case c.Constraint.Kind == parser.ConstraintNotNull:
		pass = passSetNotNull
	case c.Constraint.Index != "":
		pass = passKeyUsingIndex
	case isKey(c.Constraint):
		pass = passKey
	}

	a.queue[pass] = append(a.queue[pass], c)
}

// alterRows converts the rows to the table's new definition, and validates them against its constraints.
func (a *alteration) alterRows() error {
	if !a.checkRows {
		return nil
	}

	db := a.s.Database()
	t, ok := db.TableByOID(a.oid)
	if !ok {
		return namespace.NoRelationOID(a.oid)
	}

	a.change.New = t
	if err := query.AlterRows(a.s.Evaluator(), a.change); err != nil {
		return err
	}

	db.OwnedSequences(t.OID, func(seq *engine.Sequence) bool {
		if ownedByNewColumn(seq, a.change.Old) { // PostgreSQL runs ALTER SEQUENCE … OWNED BY at this point.
			a.s.DiscardCachedValues(seq.OID)
		}
		return true
	})

	err := a.validateForeignKeys(t)
	db.Referencing(t.OID, func(other *engine.Table) bool {
		if err == nil && other.OID != t.OID {
			err = a.validateForeignKeys(other)
		}
		return err == nil
	})

	return err
}

// validateForeignKeys checks the rows of t against the foreign keys that the statement has added or validated, and
// against those whose columns it has converted. t is the altered table or a table that references it.
func (a *alteration) validateForeignKeys(t *engine.Table) error {
	var keys []engine.OID
	for i := range t.Constraints {
		c := &t.Constraints[i]
		if c.Kind != engine.ConstraintForeign || c.NotValid {
			continue
		}
		if (t.OID == a.oid &&
			(!query.Validated(a.change.Old, c.OID) || slices.ContainsFunc(c.Columns, a.change.Converts))) ||
			(c.References == a.oid && slices.ContainsFunc(c.ReferencedColumns, a.change.Converts)) {
			keys = append(keys, c.OID)
		}
	}

	if keys == nil {
		return nil
	}

	return query.CheckForeignKeys(a.s.Evaluator(), t, keys)
}
