package ddl

import (
	"cmp"
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// command executes one subcommand of ALTER TABLE. found is the relation as the previous subcommands left it.
func (a *alteration) command(found engine.Relation, c *parser.AlterTableCmd) error {
	s := a.s
	if _, ok := found.(*engine.Sequence); ok && c.Action != "" {
		return errNotForKind(c, found)
	}
	if found.Kind() == engine.KindView && c.Kind != parser.AlterOwner {
		return s.alterView(found.(*engine.Table), c)
	}

	switch c.Kind {
	case parser.AlterOwner:
		role, err := s.role(c.Owner)
		if err != nil {
			return err
		}
		return s.changeOwner(found, role)
	case parser.AlterIgnored:
		t, ok := found.(*engine.Table)
		if !ok {
			return nil
		}
		if c.Name == "" {
			return s.relaxRowSecurity(t, c.Action)
		}
		if column, _ := t.Column(c.Name); column == nil {
			return errNotAlterable(c.Name, t)
		}
		return nil
	case parser.AlterOther:
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support ALTER TABLE %s", c.Action)
	}

	t, ok := found.(*engine.Table)
	if !ok {
		return errNotForKind(c, found)
	}

	m := &tableMaker{s: s, table: t.Clone(), alter: a, taken: map[string]bool{}}
	switch c.Kind {
	case parser.AlterAddColumn:
		return m.alterAddColumn(c)
	case parser.AlterDropColumn:
		return m.alterDropColumn(c)
	case parser.AlterAddConstraint:
		if err := m.addConstraint(c.Constraint); err != nil {
			if c.Constraint.Index != "" {
				return err
			}
			return sqlstate.CopyAt(err, 0) // PostgreSQL reports no position here.
		}
		return m.finish()
	case parser.AlterDropConstraint:
		return m.alterDropConstraint(c)
	case parser.AlterConstraint, parser.AlterValidateConstraint:
		return m.alterConstraint(c)
	case parser.AlterTriggers:
		return s.setTriggers(t, c)
	case parser.AlterLogged:
		return s.setTablePersistence(t, a.change.Old, engine.Permanent)
	case parser.AlterUnlogged:
		return s.setTablePersistence(t, a.change.Old, engine.Unlogged)
	}

	return m.alterColumn(c)
}

// errNotForKind returns the error for a subcommand that does not apply to the kind of relation found.
func errNotForKind(c *parser.AlterTableCmd, found engine.Relation) error {
	_, name := found.Where()
	return sqlstate.Errorf(sqlstate.WrongObjectType, "ALTER action %s cannot be performed on relation \"%s\"",
		commandName(c), name).
		WithDetail("This operation is not supported for %ss.", namespace.KindName(found.Kind()))
}

// commandName returns the name of a command for messages.
func commandName(c *parser.AlterTableCmd) string {
	if c.Action != "" {
		return c.Action
	}

	names := map[parser.AlterTableKind]string{
		parser.AlterAddColumn:      "ADD COLUMN",
		parser.AlterDropColumn:     "DROP COLUMN",
		parser.AlterSetDefault:     "ALTER COLUMN ... SET DEFAULT",
		parser.AlterDropDefault:    "ALTER COLUMN ... DROP DEFAULT",
		parser.AlterSetNotNull:     "ALTER COLUMN ... SET NOT NULL",
		parser.AlterDropNotNull:    "ALTER COLUMN ... DROP NOT NULL",
		parser.AlterColumnType:     "ALTER COLUMN ... SET DATA TYPE",
		parser.AlterAddConstraint:  "ADD CONSTRAINT",
		parser.AlterDropConstraint: "DROP CONSTRAINT",
		parser.AlterAddIdentity:    "ALTER COLUMN ... ADD IDENTITY",
		parser.AlterSetIdentity:    "ALTER COLUMN ... SET",
		parser.AlterDropIdentity:   "ALTER COLUMN ... DROP IDENTITY",
	}

	if name, ok := names[c.Kind]; ok {
		return name
	}

	return "ALTER"
}

func (m *tableMaker) alterAddColumn(c *parser.AlterTableCmd) error {
	if old, _ := m.table.Column(c.Column.Name); old != nil {
		if c.IfExists {
			m.s.Notice(sqlstate.Noticef(sqlstate.DuplicateColumn,
				"column \"%s\" of relation \"%s\" already exists, skipping", c.Column.Name, m.table.Name))
			return nil
		}
		return sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists",
			c.Column.Name, m.table.Name)
	}

	constraints, err := m.addColumn(c.Column)
	if err != nil {
		return err
	}
	if err := m.generate(); err != nil {
		return sqlstate.CopyAt(err, 0) // PostgreSQL reports no position here.
	}
	if err := m.markNullColumn(); err != nil {
		return err
	}
	if len(m.table.Columns) > maxColumns {
		return sqlstate.Errorf(sqlstate.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}

	for _, x := range inCreationOrder(constraints) {
		m.alter.queueConstraint(&parser.AlterTableCmd{Kind: parser.AlterAddConstraint, Constraint: &x})
	}

	return m.finish()
}

func (m *tableMaker) alterDropColumn(c *parser.AlterTableCmd) error {
	_, n := m.table.Column(c.Name)
	switch {
	case n == 0 && isSystemColumn(c.Name):
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot drop system column \"%s\"", c.Name)
	case n == 0 && c.IfExists:
		m.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"column \"%s\" of relation \"%s\" does not exist, skipping", c.Name, m.table.Name))
		return nil
	case n == 0:
		return errNoColumn(c.Name, m.table)
	}

	return m.s.dropAll([]engine.Ref{engine.TableRef(m.table.OID, n)}, c.Behavior)
}

func errNoConstraint(name string, t *engine.Table) error {
	return sqlstate.Errorf(sqlstate.UndefinedObject,
		"constraint \"%s\" of relation \"%s\" does not exist", name, t.Name)
}

// alterConstraint executes ALTER CONSTRAINT and VALIDATE CONSTRAINT.
func (m *tableMaker) alterConstraint(c *parser.AlterTableCmd) error {
	x := m.table.Constraint(c.Name)
	switch column := unvalidatedColumn(m.table, x); {
	case c.Kind == parser.AlterValidateConstraint && column != nil:
		return m.alterColumn(&parser.AlterTableCmd{Kind: parser.AlterSetNotNull, Name: column.Name})
	case c.Kind == parser.AlterValidateConstraint && notNullColumn(m.table, c.Name, true) != 0:
		return nil
	case x == nil:
		return errNoConstraint(c.Name, m.table)
	case c.Kind == parser.AlterConstraint && c.Constraint.HasEnforcement:
		if x.Kind != engine.ConstraintForeign {
			return sqlstate.Errorf(sqlstate.WrongObjectType,
				"cannot alter enforceability of constraint \"%s\" of relation \"%s\"", c.Name, m.table.Name)
		}
		if x.NotEnforced != c.Constraint.NotEnforced {
			x.NotEnforced, x.NotValid = c.Constraint.NotEnforced, c.Constraint.NotEnforced
		}
		if c.Constraint.HasTiming {
			x.Deferrable = c.Constraint.Deferrable
			x.Deferred = c.Constraint.Deferred
		}
	case c.Kind == parser.AlterConstraint && x.Kind != engine.ConstraintForeign:
		return sqlstate.Errorf(sqlstate.WrongObjectType,
			"constraint \"%s\" of relation \"%s\" is not a foreign key constraint", c.Name, m.table.Name)
	case c.Kind == parser.AlterConstraint:
		x.Deferrable = c.Constraint.Deferrable
		x.Deferred = c.Constraint.Deferred
	case x.Kind != engine.ConstraintForeign && x.Kind != engine.ConstraintCheck:
		return sqlstate.Errorf(sqlstate.WrongObjectType,
			"constraint \"%s\" of relation \"%s\" is not a foreign key or check constraint", c.Name, m.table.Name)
	case x.NotEnforced:
		return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "cannot validate NOT ENFORCED constraint")
	case !x.NotValid:
		return nil
	default:
		x.NotValid = false
	}

	return m.finish()
}

func (m *tableMaker) alterDropConstraint(c *parser.AlterTableCmd) error {
	// Scripts for PostgreSQL 15 use default names such as t_id_not_null for temporary check constraints. Their DROP
	// CONSTRAINT IF EXISTS must not remove the column's NOT NULL.
	if n := notNullColumn(m.table, c.Name, !c.IfExists); n != 0 {
		return m.alterColumn(&parser.AlterTableCmd{Kind: parser.AlterDropNotNull, Name: m.table.Columns[n-1].Name})
	}

	old := m.table.Constraint(c.Name)
	if old == nil {
		if c.IfExists {
			m.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
				"constraint \"%s\" of relation \"%s\" does not exist, skipping", c.Name, m.table.Name))
			return nil
		}
		return errNoConstraint(c.Name, m.table)
	}

	if column := unvalidatedColumn(m.table, old); column != nil {
		return m.alterColumn(&parser.AlterTableCmd{Kind: parser.AlterDropNotNull, Name: column.Name})
	}

	if parent, ok := m.s.Database().TableByOID(old.References); ok {
		if err := m.s.CheckTableNotInUse(parent, "ALTER TABLE"); err != nil {
			return err
		}
	}

	return m.s.dropAll([]engine.Ref{engine.ConstraintRef(m.table.OID, old.OID)}, c.Behavior)
}

// alterColumn executes ALTER COLUMN.
func (m *tableMaker) alterColumn(c *parser.AlterTableCmd) error {
	column, n := m.table.Column(c.Name)
	switch {
	case column == nil && isSystemColumn(c.Name) && c.Kind == parser.AlterAddIdentity:
		return errIdentityType()
	case column == nil:
		return errNotAlterable(c.Name, m.table)
	}

	k := &columnMaker{tableMaker: m, c: *column}
	var err error
	switch c.Kind {
	case parser.AlterSetDefault, parser.AlterDropDefault:
		err = k.alterDefault(c)
	case parser.AlterSetNotNull:
		k.c.NotNull = true
	case parser.AlterDropNotNull:
		err = k.dropNotNull(n)
	case parser.AlterColumnType:
		err = k.alterType(c, n)
	case parser.AlterDropExpression:
		err = k.dropExpression(c)
	case parser.AlterSetExpression:
		err = k.setExpression(c)
	case parser.AlterAddIdentity, parser.AlterSetIdentity, parser.AlterDropIdentity:
		return k.alterIdentity(c, n)
	}

	if err != nil {
		return err
	}

	unvalidated := unvalidatedNotNull(m.table, n)
	wasCitext := pgtypes.IsCitext(pgtypes.OID(column.Type))
	m.table.Columns[n-1] = k.c

	if c.Kind == parser.AlterColumnType && wasCitext {
		if err := m.resolveCitextAgain(); err != nil {
			return err
		}
	}

	switch err := m.finish(); {
	case err != nil:
		return err
	case c.Kind == parser.AlterColumnType:
		return k.defaultStillFits()
	case unvalidated != nil && (c.Kind == parser.AlterSetNotNull || c.Kind == parser.AlterDropNotNull):
		return m.s.dropAll([]engine.Ref{engine.ConstraintRef(m.table.OID, unvalidated.OID)}, c.Behavior)
	}

	return nil
}

// defaultStillFits rejects a new column type to which the column's default cannot be converted.
func (k *columnMaker) defaultStillFits() error {
	if k.c.Default == nil || k.c.Generated {
		return nil
	}

	ev := k.s.Evaluator()
	x, err := query.ParseStored(ev, k.c.Default.Text(engine.RelationText))
	if err == nil {
		_, err = query.CheckDefault(x, ev, k.c.Name, pgtypes.OID(k.c.Type), k.c.Typmod)
	}
	if sqlstate.CodeOf(err) != sqlstate.DatatypeMismatch {
		return nil
	}

	return sqlstate.Errorf(sqlstate.DatatypeMismatch,
		"default for column \"%s\" cannot be cast automatically to type %s",
		k.c.Name, pgtypes.Format(pgtypes.OID(k.c.Type)))
}

// alterType executes ALTER COLUMN … TYPE. The sequence of an identity column gets the type, too.
func (k *columnMaker) alterType(c *parser.AlterTableCmd, n int16) error {
	if old := k.alter.change.Old.ColumnAt(n); declaredType(old) != declaredType(&k.c) || old.Typmod != k.c.Typmod {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot alter type of column \"%s\" twice", k.c.Name)
	}

	for i := range k.table.Columns {
		if g := &k.table.Columns[i]; g.Generated && slices.Contains(g.From, n) {
			return sqlstate.New(sqlstate.FeatureNotSupported,
				"cannot alter type of a column used by a generated column").
				WithDetail("Column \"%s\" is used by generated column \"%s\".", k.c.Name, g.Name)
		}
	}

	err := cmp.Or(k.s.rejectViewed(k.table, n), k.s.rejectInTrigger(k.table, n), k.s.rejectInFunction(k.table, n))
	if err != nil {
		return err
	}
	if err := k.setType(&c.Column.Type); err != nil {
		return err
	}

	k.alter.change.Using[n] = c.Expr
	if k.c.Default != nil { // PostgreSQL re-creates the default, so it gets a new OID.
		d := *k.c.Default
		var err error
		if d.OID, err = k.s.NewOID(k.table.Persistence); err != nil {
			return err
		}
		k.c.Default = &d
	}

	if err := k.setCollation(c.Column); err != nil || k.c.Identity == 0 {
		return err
	}

	typ := pgtypes.OID(k.c.Type)
	if _, err := sequenceTypeOf(typ); err != nil {
		return errIdentityType()
	}

	seq := k.identitySequence(n)
	if seq == nil {
		return nil
	}

	options := []engine.Option{{
		Kind: engine.OptionAs,
		Type: func() (sequence.Type, error) { return sequenceTypeOf(typ) },
	}}
	// The bounds determine the permutation, so they must not follow the type.
	if seq.Values() == engine.ShuffledValues {
		options = append(options, engine.Option{
			Kind:  engine.OptionMinValue,
			Value: strconv.FormatInt(seq.Params.Min, 10),
		}, engine.Option{Kind: engine.OptionMaxValue, Value: strconv.FormatInt(seq.Params.Max, 10)})
	}

	return k.s.alterOptions(seq, options)
}

// identitySequence returns the sequence of an identity column.
func (k *columnMaker) identitySequence(n int16) (seq *engine.Sequence) {
	k.s.Database().OwnedSequences(k.table.OID, func(x *engine.Sequence) bool {
		if x.OwnedBy.Column == n && x.OwnedBy.Identity {
			seq = x
		}
		return seq == nil
	})

	return seq
}

func (k *columnMaker) alterDefault(c *parser.AlterTableCmd) error {
	if k.c.Identity != 0 {
		e := sqlstate.Errorf(sqlstate.SyntaxError, "column \"%s\" of relation \"%s\" is an identity column",
			c.Name, k.table.Name)
		if c.Kind == parser.AlterDropDefault {
			return e.WithHint("Use ALTER TABLE ... ALTER COLUMN ... DROP IDENTITY instead.")
		}
		return e
	}

	if k.c.Generated {
		e := sqlstate.Errorf(sqlstate.SyntaxError, "column \"%s\" of relation \"%s\" is a generated column",
			c.Name, k.table.Name)
		if c.Kind == parser.AlterDropDefault {
			return e.WithHint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead.")
		}
		return e
	}

	k.c.Default = nil
	if c.Kind == parser.AlterDropDefault {
		return nil
	}

	err := k.setDefault(c.Expr, c.Text)
	if err != nil {
		return sqlstate.From(err).At(0) // PostgreSQL reports no position here.
	}

	return nil
}

func (k *columnMaker) dropNotNull(n int16) error {
	if k.c.Identity != 0 {
		return sqlstate.Errorf(sqlstate.SyntaxError, "column \"%s\" of relation \"%s\" is an identity column",
			k.c.Name, k.table.Name)
	}

	for _, x := range k.table.Constraints {
		if x.Kind == engine.ConstraintPrimary && slices.Contains(x.Columns, n) {
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition, "column \"%s\" is in a primary key", k.c.Name)
		}
	}

	k.c.NotNull = false
	k.c.NotNullName = ""
	return nil
}

// alterIdentity executes ALTER COLUMN … with ADD GENERATED, SET GENERATED, options of the sequence, or DROP IDENTITY.
func (k *columnMaker) alterIdentity(c *parser.AlterTableCmd, n int16) error {
	if c.Kind == parser.AlterAddIdentity {
		return k.addIdentity(c, n)
	}

	if k.c.Identity == 0 {
		if c.Kind == parser.AlterDropIdentity && c.IfExists {
			k.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
				"column \"%s\" of relation \"%s\" is not an identity column, skipping", c.Name, k.table.Name))
			return nil
		}
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" is not an identity column", c.Name, k.table.Name)
	}

	if c.GeneratedAgain != 0 {
		return sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(c.GeneratedAgain))
	}

	seq := k.identitySequence(n)
	switch c.Generated {
	case "always":
		k.c.Identity = 'a'
	case "by default":
		k.c.Identity = 'd'
	}

	if c.Kind == parser.AlterDropIdentity {
		k.c.Identity = 0
	}

	k.table.Columns[n-1] = k.c
	if err := k.finish(); err != nil || seq == nil {
		return err
	}

	if c.Kind == parser.AlterDropIdentity {
		locked, _, err := k.s.LockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.AccessExclusive)
		if err != nil {
			return err
		}

		free := *locked // Detach it from its column, so that only other dependents can prevent the drop.
		free.OwnedBy = engine.OwnedBy{}
		if err := k.s.Changes().Put(&free); err != nil {
			return err
		}

		return k.s.dropAll([]engine.Ref{engine.TableRef(seq.OID, 0)}, parser.Restrict)
	}

	if len(c.Options) == 0 {
		return nil
	}

	return k.s.alterOptions(seq, k.s.options(c.Options))
}

func (k *columnMaker) addIdentity(c *parser.AlterTableCmd, n int16) error {
	// As in transformAlterTableStmt, the sequence is created before the column is checked.
	before := k.c
	err := k.makeIdentity(c.Generated == "always" || (c.Constraint != nil && c.Constraint.Always), addOptions(c))
	if err != nil {
		return err
	}

	switch {
	case !before.NotNull:
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" must be declared NOT NULL before identity can be added",
			c.Name, k.table.Name)
	case before.Identity != 0:
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" is already an identity column", c.Name, k.table.Name)
	case before.Default != nil:
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"column \"%s\" of relation \"%s\" already has a default value", c.Name, k.table.Name)
	}

	k.sequences[len(k.sequences)-1].owner.Column = n
	k.table.Columns[n-1] = k.c
	return k.finish()
}

func addOptions(c *parser.AlterTableCmd) []parser.SeqOption {
	if c.Constraint != nil {
		return c.Constraint.Options
	}
	return c.Options
}

// renamePart executes RENAME COLUMN and RENAME CONSTRAINT.
func (s *executor) renamePart(r *parser.RenamePartStmt) (string, error) {
	tag, found, err := s.toAlter(r.Object, r.Relation, r.IfExists)
	if err != nil || found == nil {
		return tag, err
	}

	t, ok := found.(*engine.Table)
	if !ok {
		_, name := found.Where()
		return "", sqlstate.Errorf(sqlstate.WrongObjectType, "cannot rename columns of relation \"%s\"", name).
			WithDetail("This operation is not supported for %ss.", namespace.KindName(found.Kind()))
	}

	next := t.Clone()
	if r.Part == parser.ObjectColumn {
		c, _ := next.Column(r.Name)
		switch {
		case c == nil && isSystemColumn(r.Name):
			return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot rename system column \"%s\"", r.Name)
		case c == nil:
			return "", sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" does not exist", r.Name)
		case isSystemColumn(r.NewName) && t.View == nil:
			return "", errSystemColumnName(r.NewName)
		}

		if other, _ := next.Column(r.NewName); other != nil {
			return "", sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists",
				r.NewName, t.Name)
		}

		_, number := t.Column(r.Name)
		if err := s.renameInIndexes(t, number, r.NewName); err != nil {
			return "", err
		}

		return tag, s.Changes().Put(s.renameColumn(t, number, r.NewName))
	}

	if n := notNullColumn(next, r.Name, true); n != 0 {
		return tag, s.renameNotNull(next, n, r.NewName)
	}

	c := next.Constraint(r.Name)
	if c == nil {
		return "", sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist",
			r.Name, t.Name)
	}

	if i, ok := s.Database().IndexByOID(c.Index); ok && c.Kind != engine.ConstraintForeign {
		if _, taken := s.Database().Relation(i.Schema, r.NewName); taken {
			return "", engine.ErrRelationExists(r.NewName)
		}
		return tag, s.renameIndex(i, r.NewName)
	}

	if next.Constraint(r.NewName) != nil {
		return "", sqlstate.Errorf(sqlstate.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists",
			r.NewName, t.Name)
	}
	if column := unvalidatedColumn(next, c); column != nil {
		column.NotNullName = r.NewName
	}

	c.Name = r.NewName
	return tag, s.Changes().Put(next)
}
