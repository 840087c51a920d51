package ddl

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// constraints adds the constraints of a new table.
func (m *tableMaker) constraints(list []parser.Constraint) error {
	for _, c := range inCreationOrder(list) {
		if err := m.s.Omit(OmitPart, m.addConstraint(&c)); err != nil {
			return err
		}
	}
	return nil
}

// inCreationOrder returns the constraints that a CREATE TABLE or an ADD COLUMN creates, in PostgreSQL's order:
// NOT NULL, checks, the primary key, unique constraints, foreign keys. A unique constraint that repeats an earlier
// key is merged into that key, which takes its name if it has none (transformIndexConstraints).
func inCreationOrder(list []parser.Constraint) (out []parser.Constraint) {
	list = withAttributes(list)
	for _, kind := range []parser.ConstraintKind{
		parser.ConstraintNotNull,
		parser.ConstraintCheck,
		parser.ConstraintPrimaryKey,
		parser.ConstraintUnique,
		parser.ConstraintForeignKey,
		parser.ConstraintExclude,
	} {
		for _, c := range list {
			if c.Kind != kind {
				continue
			}
			if i := slices.IndexFunc(out, func(key parser.Constraint) bool { return repeatsKey(&c, &key) }); i >= 0 {
				out[i].Name = cmp.Or(out[i].Name, c.Name)
			} else {
				out = append(out, c)
			}
		}
	}

	return out
}

func isKey(c *parser.Constraint) bool {
	return c.Kind == parser.ConstraintPrimaryKey || c.Kind == parser.ConstraintUnique
}

// repeatsKey reports whether c is a unique constraint that needs the same index as key. The keys that LIKE copies
// are never merged. They are the only keys without a position in the statement.
func repeatsKey(c, key *parser.Constraint) bool {
	return c.Kind == parser.ConstraintUnique && isKey(key) && c.Pos != 0 && key.Pos != 0 &&
		slices.Equal(c.Columns, key.Columns) && slices.Equal(c.Include, key.Include) &&
		c.NullsNotDistinct == key.NullsNotDistinct && c.Deferrable == key.Deferrable && c.Deferred == key.Deferred
}

// withAttributes merges attributes such as DEFERRABLE into their constraints. In a column definition, the parser
// returns each attribute as a separate constraint, which applies to the constraint before it.
func withAttributes(list []parser.Constraint) (out []parser.Constraint) {
	for _, c := range list {
		if len(out) > 0 {
			last := &out[len(out)-1]
			switch c.Kind {
			case parser.ConstraintDeferrable:
				last.Deferrable = true
				continue
			case parser.ConstraintInitiallyDeferred:
				last.Deferrable = true
				last.Deferred = true
				continue
			case parser.ConstraintNotDeferrable, parser.ConstraintInitiallyImmediate:
				continue
			}
		}

		out = append(out, c)
	}

	return out
}

func (m *tableMaker) addConstraint(c *parser.Constraint) error {
	if c.Kind == parser.ConstraintExclude {
		return sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support exclusion constraints").
			WithHint("Omit the constraint, or use a UNIQUE constraint instead.")
	}
	if c.Kind == parser.ConstraintNotNull {
		return m.addNotNull(c)
	}

	made := engine.Constraint{
		Name:        c.Name,
		Deferrable:  c.Deferrable,
		Deferred:    c.Deferred,
		NoInherit:   c.NoInherit,
		NotValid:    c.NotValid || c.NotEnforced,
		NotEnforced: c.NotEnforced,
	}
	var err error
	switch c.Kind {
	case parser.ConstraintCheck:
		err = m.check(c, &made)
	case parser.ConstraintPrimaryKey, parser.ConstraintUnique:
		if c.Index != "" {
			err = m.keyOfIndex(c, &made)
		} else {
			err = m.key(c, &made)
		}
	case parser.ConstraintForeignKey:
		err = m.foreign(c, &made)
	}

	if err != nil {
		return err
	}
	if m.table.Constraint(made.Name) != nil {
		return sqlstate.Errorf(sqlstate.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists",
			made.Name, m.table.Name)
	}
	if made.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
		return err
	}

	m.table.Constraints = append(m.table.Constraints, made)
	return nil
}

// canonical returns an expression over the table's columns as PostgreSQL would show it. If the expression has parts
// that seqd does not analyze, canonical returns it as it was written.
func (s *executor) canonical(x parser.Expr, written string, t *engine.Table) (string, error) {
	if text, ok := query.CanonicalText(x, s.Evaluator(), t, 0, -1); ok {
		return text, nil
	}
	return query.StoredAsWritten(s.Evaluator(), written, t)
}

// check creates a CHECK constraint.
func (m *tableMaker) check(c *parser.Constraint, made *engine.Constraint) error {
	var only string
	for _, ref := range columnsIn(c.Expr) {
		name := ref.Fields[len(ref.Fields)-1]
		column, number := m.table.Column(name)
		if column == nil && name == "tableoid" {
			continue
		}
		if column == nil && isSystemColumn(name) {
			return sqlstate.Errorf(sqlstate.InvalidColumnReference,
				"system column \"%s\" reference in check constraint is invalid", name)
		}
		if column == nil {
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" does not exist", name).At(int(ref.Pos))
		}
		if !slices.Contains(made.Columns, number) {
			made.Columns = append(made.Columns, number)
			only = name
		}
	}

	if err := query.CheckConstraint(c.Expr, m.s.Evaluator(), m.table, m.s.RestoringDump()); err != nil {
		return err
	}

	check, err := m.s.canonical(c.Expr, c.Text, m.table)
	if err != nil {
		return err
	}

	made.Kind, made.Check = engine.ConstraintCheck, check
	if err := m.s.checkRunnable(made.Check); err != nil {
		return err
	}
	if len(made.Columns) != 1 {
		only = ""
	}
	if made.Name == "" {
		made.Name = m.constraintName(only, "check")
	}

	return nil
}

// constraintName returns a name that no constraint in the table's schema has (PostgreSQL's ChooseConstraintName).
func (m *tableMaker) constraintName(name2, label string) string {
	for pass := 0; ; pass++ {
		name := objectName(m.table.Name, name2, numbered(label, pass))
		if m.table.Constraint(name) == nil && !m.s.Database().HasConstraint(m.table.Schema, name) {
			return name
		}
	}
}

// columnsIn returns the columns that an expression names.
func columnsIn(x any) []*parser.ColumnRef { return parser.NodesIn[*parser.ColumnRef](x) }

// key creates a PRIMARY KEY or UNIQUE constraint, and its index.
func (m *tableMaker) key(c *parser.Constraint, made *engine.Constraint) error {
	primary := c.Kind == parser.ConstraintPrimaryKey
	made.Kind = engine.ConstraintUnique
	label := "key"
	what := "unique"
	name2 := joinIndexColumns(slices.Concat(c.Columns, c.Include))
	if primary {
		made.Kind = engine.ConstraintPrimary
		label = "pkey"
		what = "primary key"
		name2 = ""

		if slices.ContainsFunc(m.table.Constraints,
			func(x engine.Constraint) bool { return x.Kind == engine.ConstraintPrimary }) {
			e := sqlstate.Errorf(sqlstate.InvalidTableDefinition,
				"multiple primary keys for table \"%s\" are not allowed", m.table.Name)
			if m.alter != nil {
				return e
			}
			return e.At(int(c.Pos))
		}
	}

	var err error
	if made.Columns, err = m.keyColumns(c, what); err != nil {
		return err
	}

	kinds := map[bool]string{true: "primary keys", false: "unique constraints"}
	if err := rejectVirtual(m.table, kinds[primary], made.Columns...); err != nil {
		return err
	}

	if primary {
		for _, n := range made.Columns {
			m.table.Columns[n-1].NotNull = true
		}
	}

	switch {
	case made.Name == "":
		made.Name = m.choose(m.table.Name, name2, label)
	default:
		if _, taken := m.s.Database().Relation(m.table.Schema, made.Name); taken || m.taken[made.Name] {
			return engine.ErrRelationExists(made.Name)
		}
		m.taken[made.Name] = true
	}

	index := &engine.Index{
		Schema:           m.table.Schema,
		Name:             made.Name,
		Table:            m.table.OID,
		Unique:           true,
		Primary:          primary,
		NullsNotDistinct: c.NullsNotDistinct,
		Method:           "btree",
	}
	for _, n := range made.Columns {
		index.Columns = append(index.Columns, engine.IndexColumn{Number: n})
	}

	for _, name := range c.Include {
		_, n := m.table.Column(name)
		if n == 0 {
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" named in key does not exist", name).
				At(int(c.Pos))
		}
		index.Include = append(index.Include, n)
	}

	if err := m.s.methodFits(m.table, index); err != nil {
		return err
	}
	if index.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
		return err
	}

	made.Index = index.OID
	m.indexes = append(m.indexes, index)
	return nil
}

func (m *tableMaker) keyColumns(c *parser.Constraint, what string) (numbers []int16, err error) {
	for _, name := range c.Columns {
		_, n := m.table.Column(name)
		switch {
		case n == 0 && isSystemColumn(name) && c.Kind == parser.ConstraintPrimaryKey:
			return nil, errAlterSystemColumn(name)
		case n == 0 && isSystemColumn(name):
			return nil, errSystemColumnInIndex(name, "btree")
		case n == 0 && m.alter != nil && c.Kind == parser.ConstraintPrimaryKey:
			return nil, errNoColumn(name, m.table)
		case n == 0:
			return nil, sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" named in key does not exist", name).
				At(int(c.Pos))
		case slices.Contains(numbers, n):
			return nil, sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" appears twice in %s constraint",
				name, what).At(int(c.Pos))
		}

		numbers = append(numbers, n)
	}

	return numbers, nil
}

// foreign creates a foreign key. The referenced table must have a matching primary key or unique index.
func (m *tableMaker) foreign(c *parser.Constraint, made *engine.Constraint) error {
	made.Kind, made.OnUpdate, made.OnDelete = engine.ConstraintForeign, action(c.OnUpdate), action(c.OnDelete)
	made.Match = 's'
	if c.Match != "" {
		made.Match = c.Match[0]
	}

	target, err := m.referencedTable(c.References)
	if err != nil {
		return err
	}

	made.References = target.OID
	if made.Columns, err = foreignColumns(m.table, c.Columns); err != nil {
		return err
	}
	if made.ReferencedColumns, err = foreignColumns(target, c.RefColumns); err != nil {
		return err
	}
	if err := rejectGeneratedKey(m.table, made); err != nil {
		return err
	}
	if err := deleteColumns(m.table, c, made); err != nil {
		return err
	}
	if err := m.referred(target, c, made); err != nil {
		return err
	}

	if target != m.table {
		if err := m.s.CheckRelationPrivilege(target.OID, acl.References); err != nil {
			return err
		}
	}

	if m.table.Persistence == engine.Permanent && target.Persistence == engine.Unlogged {
		err := m.s.warnIfSkipping(sqlstate.New(sqlstate.InvalidTableDefinition,
			"constraints on permanent tables may reference only permanent tables"))
		if err != nil {
			return err
		}
	}

	if made.Name == "" {
		made.Name = m.constraintName(strings.Join(c.Columns, "_"), "fkey")
	}

	return keysFit(m.table, target, made)
}

// referencedTable resolves the name after REFERENCES, and locks the table. It returns m.table if the name refers to
// the table that is being created or altered.
func (m *tableMaker) referencedTable(name parser.RangeVar) (*engine.Table, error) {
	found, err := m.s.FindRelation(name, false)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
	}

	t, ok := tableWithRows(found)
	switch {
	case !ok:
		_, shown := found.Where()
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "referenced relation \"%s\" is not a table", shown)
	case t.OID == m.table.OID:
		return m.table, nil
	case t.Persistence != engine.Temporary && m.table.Persistence == engine.Temporary:
		return nil, sqlstate.New(sqlstate.InvalidTableDefinition,
			"constraints on temporary tables may reference only temporary tables")
	case t.Persistence == engine.Temporary && m.table.Persistence == engine.Permanent:
		return nil, sqlstate.New(sqlstate.InvalidTableDefinition,
			"constraints on permanent tables may reference only permanent tables")
	case t.Persistence == engine.Temporary && m.table.Persistence == engine.Unlogged:
		return nil, sqlstate.New(sqlstate.InvalidTableDefinition,
			"constraints on unlogged tables may reference only permanent or unlogged tables")
	case m.s.CheckRelationPrivilege(t.OID, acl.References) != nil:
		return t, nil // The caller reports the error. A role without the privilege must not block the table.
	case m.s.Evaluator().Running().Changes(t.OID): // The enclosing statement would not know about the new foreign key.
		return nil, query.ErrInUse("reference", t.Name)
	}

	// The lock waits for statements that are deleting rows, because they do not know about the new foreign key.
	again, err := m.s.lockFound(t, engine.ShareRowExclusive)
	if again {
		return m.referencedTable(name)
	}

	return t, err
}

// keysFit rejects a foreign key if the types of its columns cannot be compared with those of the referenced columns.
func keysFit(t, target *engine.Table, c *engine.Constraint) error {
	for i, n := range c.Columns {
		from := &t.Columns[n-1]
		to := &target.Columns[c.ReferencedColumns[i]-1]
		if query.CanRefer(pgtypes.OID(from.Type), pgtypes.OID(to.Type)) {
			continue
		}
		return sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"foreign key constraint \"%s\" cannot be implemented", c.Name).
			WithDetail("Key columns \"%s\" and \"%s\" are of incompatible types: %s and %s.", from.Name, to.Name,
				pgtypes.Format(declaredType(from)), pgtypes.Format(declaredType(to)))
	}

	return nil
}

// keysStillFit checks all foreign keys from and to a table after the type of a column has changed. It first locks the
// other tables, because a concurrent transaction may be changing their column types too.
func (s *executor) keysStillFit(t *engine.Table) (err error) {
	var others []engine.OID
	s.Database().Referencing(t.OID, func(other *engine.Table) bool {
		others = append(others, other.OID)
		return true
	})

	for _, c := range t.Constraints {
		others = append(others, c.References)
	}

	for _, oid := range others {
		if s.TableIsShared(oid) {
			if err := s.LockTable(oid, engine.ShareRowExclusive); err != nil {
				return err
			}
		}
	}

	for i := range t.Constraints {
		c := &t.Constraints[i]
		if target, ok := s.Database().TableByOID(c.References); ok && err == nil {
			err = keysFit(t, target, c)
		}
	}

	s.Database().Referencing(t.OID, func(other *engine.Table) bool {
		for i := range other.Constraints {
			if c := &other.Constraints[i]; c.References == t.OID && err == nil {
				err = keysFit(other, t, c)
			}
		}
		return err == nil
	})

	return err
}

// declaredType returns the type that a column was declared with: its domain, if it has one.
func declaredType(c *engine.Column) pgtypes.OID { return pgtypes.OID(cmp.Or(c.Domain, c.Type)) }

// deleteColumns stores the column list of ON DELETE SET NULL or SET DEFAULT. A list of all columns has no effect and
// is not stored.
func deleteColumns(t *engine.Table, c *parser.Constraint, made *engine.Constraint) error {
	numbers, err := foreignColumns(t, c.OnDeleteColumns)
	if err != nil || numbers == nil {
		return err
	}

	for i, n := range numbers {
		if !slices.Contains(made.Columns, n) {
			return sqlstate.Errorf(sqlstate.InvalidColumnReference,
				"column \"%s\" referenced in ON DELETE SET action must be part of foreign key", c.OnDeleteColumns[i])
		}
	}

	if slices.ContainsFunc(made.Columns, func(n int16) bool { return !slices.Contains(numbers, n) }) {
		for _, n := range numbers {
			if !slices.Contains(made.DeleteColumns, n) {
				made.DeleteColumns = append(made.DeleteColumns, n)
			}
		}
	}

	return nil
}

func foreignColumns(t *engine.Table, names []string) (numbers []int16, err error) {
	for _, name := range names {
		_, n := t.Column(name)
		if n == 0 && isSystemColumn(name) {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "system columns cannot be used in foreign keys")
		}
		if n == 0 {
			return nil, sqlstate.Errorf(sqlstate.UndefinedColumn,
				"column \"%s\" referenced in foreign key constraint does not exist", name)
		}
		numbers = append(numbers, n)
	}

	return numbers, nil
}

// referred finds the index that a foreign key refers to.
func (m *tableMaker) referred(target *engine.Table, c *parser.Constraint, made *engine.Constraint) error {
	indexes := m.indexes
	m.s.Database().IndexesOf(target.OID, func(i *engine.Index) bool {
		indexes = append(indexes, i)
		return true
	})

	for _, i := range indexes {
		if i.Table != target.OID || !i.Unique || i.Predicate != "" {
			continue
		}

		var numbers []int16
		for _, k := range i.Columns {
			numbers = append(numbers, k.Number)
		}

		switch {
		case len(c.RefColumns) == 0 && i.Primary:
			made.ReferencedColumns = numbers
			made.Index = i.OID
		case len(c.RefColumns) > 0 && sameSet(numbers, made.ReferencedColumns) && made.Index == 0:
			made.Index = i.OID
		}
	}

	switch {
	case made.Index == 0 && len(c.RefColumns) == 0:
		return sqlstate.Errorf(sqlstate.UndefinedObject,
			"there is no primary key for referenced table \"%s\"", target.Name)
	case len(made.Columns) != len(made.ReferencedColumns):
		return sqlstate.New(sqlstate.InvalidForeignKey,
			"number of referencing and referenced columns for foreign key disagree")
	case made.Index == 0:
		return sqlstate.Errorf(sqlstate.InvalidForeignKey,
			"there is no unique constraint matching given keys for referenced table \"%s\"", target.Name)
	}

	if key := target.ConstraintOf(made.Index); key != nil && key.Deferrable {
		what := "unique constraint"
		if key.Kind == engine.ConstraintPrimary && len(c.RefColumns) == 0 {
			what = "primary key"
		}
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"cannot use a deferrable %s for referenced table \"%s\"", what, target.Name)
	}

	return nil
}

func sameSet(a, b []int16) bool {
	a, b = slices.Clone(a), slices.Clone(b)
	slices.Sort(a)
	slices.Sort(b)
	return slices.Equal(a, b)
}

func action(a parser.ReferentialAction) byte {
	if a == 0 {
		return byte(parser.ActionNone)
	}
	return byte(a)
}
