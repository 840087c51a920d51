package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/timezone"
	"seqd/server/sql/tuple"
)

// TableChange describes how a statement has changed the definition of a table.
type TableChange struct {
	Old, New *engine.Table
	// Added is the definition right after the new columns were added. Existing rows get the defaults that it has,
	// even if the statement then sets other defaults.
	Added *engine.Table
	// Using has an element for each column of ALTER COLUMN … TYPE. The value is the USING expression, which reads the
	// old row, or nil.
	Using map[int16]parser.Expr
	// Regenerated lists the columns that have a new generation expression.
	Regenerated []int16
	// Moved is set if PostgreSQL copies the rows although no value changes, as for SET LOGGED.
	Moved bool
}

// Converts reports whether the values of an existing column must be computed again.
func (c *TableChange) Converts(column int16) bool {
	old := c.Old.ColumnAt(column)
	now := c.New.ColumnAt(column)
	return old != nil && now != nil && (c.Using[column] != nil || slices.Contains(c.Regenerated, column) ||
		old.Type != now.Type || (old.Typmod != now.Typmod && now.Typmod >= 0) || old.Domain != now.Domain)
}

// redefines reports whether PostgreSQL creates the constraints and indexes on a column again.
func (c *TableChange) redefines(column int16) bool {
	_, retyped := c.Using[column]
	return retyped || slices.Contains(c.Regenerated, column)
}

// generates reports whether a generated column needs new values.
func (c *TableChange) generates(column int16) bool {
	return c.Old.ColumnAt(column) == nil || slices.Contains(c.Regenerated, column)
}

// relabels reports whether the values of a column are valid for its new type as they are, so that PostgreSQL does not
// rewrite the table (ATColumnChangeRequiresRewrite). e is the conversion.
func (c *TableChange) relabels(s Session, column int16, e expr) bool {
	old := c.Old.ColumnAt(column)
	now := c.New.ColumnAt(column)
	from, to := pgtypes.OID(old.Type), pgtypes.OID(now.Type)
	using := c.Using[column]
	if cast, ok := using.(*parser.TypeCast); ok { // A cast to the new type does what the conversion would do anyway.
		if t, err := namespace.ResolveAny(s, &cast.Type); err == nil && t.Type == to && t.Typmod == now.Typmod {
			using = cast.Arg
		}
	}

	ref, ok := using.(*parser.ColumnRef)
	if using != nil && (!ok || ref.Star || ref.Fields[len(ref.Fields)-1] != old.Name) {
		return false
	}
	if hasDomainConstraint(e) {
		return false
	}
	if (from == pgtypes.Timestamp && to == pgtypes.Timestamptz) ||
		(from == pgtypes.Timestamptz && to == pgtypes.Timestamp) {
		east, fixed := timezone.Fixed(s.Style().Zone)
		return fixed && east == 0 && (now.Typmod < 0 || now.Typmod >= maxTimePrecision)
	}

	return Widens(old, now)
}

// Widens reports whether a column's new type accepts every value of its old type as it is stored.
func Widens(old, now *engine.Column) bool {
	from, to := pgtypes.OID(old.Type), pgtypes.OID(now.Type)
	if from != to {
		cast, ok := builtin.FindCast(from, to)
		return ok && cast.Method == 'b' && now.Typmod < 0
	}

	const scale = 1<<16 - 1 // The part of a numeric type's modifier that holds the scale.
	return now.Typmod < 0 || now.Typmod == old.Typmod ||
		(old.Typmod >= 0 && now.Typmod > old.Typmod && to != pgtypes.BPChar &&
			(to != pgtypes.Numeric || now.Typmod&scale == old.Typmod&scale))
}

// maxTimePrecision is the number of fractional digits that a timestamp can hold.
const maxTimePrecision = 6

// isConstrained reports whether a type is a domain that has constraints. An array of a domain is not a domain.
func isConstrained(db *engine.Database, typ engine.OID) bool {
	t, ok := db.TypeByOID(typ)
	return ok && t.OID == typ && t.Domain != nil &&
		(t.Domain.NotNull || len(t.Domain.Checks) > 0 || isConstrained(db, t.Domain.Over))
}

func hasDomainConstraint(e expr) bool {
	return anyExpr(e, func(e expr) bool {
		d, ok := e.(*domainExpr)
		return ok && (d.notNull || len(d.checks) > 0)
	})
}

// CheckConversion returns an error if the values of a column cannot be converted from its type in the table was to
// its type in the table is. It ignores unsupported features, because an empty table needs no conversion.
func CheckConversion(s Session, was, is *engine.Table, column int16, using parser.Expr) error {
	now := newHeapRelation(s.Database(), is)
	_, err := (&analyzer{s: s}).converted(newHeapRelation(s.Database(), was), now, now.place(column), using)
	if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		return nil
	}
	return err
}

// MoveRows is called for DDL that changes no row, but for which PostgreSQL rewrites the table. See convertSnapshot.
func MoveRows(s Session, t *engine.Table) error {
	if repeatable, _ := s.Repeatable(); !repeatable {
		return nil
	}

	tx, err := s.LockTable(t.OID, engine.AccessExclusive)
	if err != nil {
		return err
	}

	a := &alteration{TableChange: &TableChange{Old: t}, s: s, tx: tx, moved: true}
	if err := a.compareSnapshot(); err != nil {
		return err
	}
	return a.convertSnapshot(nil, nil)
}

// AlterRows converts the rows of a table to its new definition, and returns an error if a row violates that
// definition. It evaluates only the expressions that the change affects. The transaction must already contain the
// new definition.
func AlterRows(s Session, change TableChange) error {
	was := change.Old
	tx, err := s.LockTable(was.OID, engine.AccessExclusive)
	if err != nil {
		return err
	}

	tx.Recast(was.OID)
	a := &alteration{
		TableChange: &change,
		s:           s,
		tx:          tx,
		old:         newHeapRelation(s.Database(), was),
		execution:   newExecution(s),
		moved:       change.Moved,
	}
	defer a.execution.memory.Close()

	a.guard = &guard{rel: newHeapRelation(s.Database(), change.New)}
	if err := a.compareSnapshot(); err != nil {
		return err
	}

	rows, _ := tx.Rows(was.OID)
	if rows.Len() == 0 && len(a.superseded) == 0 {
		return a.empty()
	}
	if err := a.columns(false); err != nil {
		return err
	}
	if a.guard, err = newGuard(s, a.guard.rel); err != nil {
		return sqlstate.CopyAt(err, 0) // PostgreSQL reports no error position at this stage.
	}

	a.chooseChecks()
	a.execution.cells = make([]value, a.cells+a.guard.cells)
	if a.rewrite {
		defer s.Running().convert(was.OID)()
	}

	return a.all()
}

// empty alters a table that has no rows. It ignores unsupported features, because no row needs them yet.
func (a *alteration) empty() (err error) {
	writes := a.s.Running().writes
	if a.s.Database().FunctionCount() > 0 {
		err = a.columns(true)
	}
	if err == nil && slices.ContainsFunc(a.old.columns, func(c RelationColumn) bool { return a.Converts(c.Attnum) }) {
		_, err = newGuard(a.s, a.guard.rel) // The constraints must be valid for the new types.
	}
	if err == nil || (sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported && a.s.Running().writes == writes) {
		return nil
	}

	return sqlstate.CopyAt(err, 0)
}

// alteration holds the state of an ALTER TABLE while it converts and validates rows.
type alteration struct {
	*TableChange
	s         Session
	tx        *engine.Tx
	execution *execution
	old       *heapRelation
	guard     *guard
	sources   []expr // Computes each new column from the old row; nil keeps the old value.
	rewrite   bool   // The encoded rows change.
	moved     bool   // PostgreSQL would rewrite the table, and build all its indexes again.
	cells     int
	// snapshot holds the table's committed rows in the transaction's snapshot. outdated is set if they are not the
	// newest rows, and superseded lists the rows among them that other transactions have since updated or deleted.
	snapshot   *engine.Rows
	outdated   bool
	superseded []engine.Row
}

// compareSnapshot finds the changes that other transactions have made to the rows since the snapshot, if there is one.
func (a *alteration) compareSnapshot() error {
	if repeatable, _ := a.s.Repeatable(); !repeatable {
		return nil
	}

	then, err := a.s.Visible(a.Old.OID)
	if sqlstate.CodeOf(err) == sqlstate.SerializationFailure {
		a.tx.ConvertSnapshot(a.Old.OID, engine.ConvertedSnapshot{Lost: true}) // Only a later read needs to fail.
		return nil
	}
	if err != nil {
		return err
	}

	now, err := a.s.Newest(a.Old.OID)
	if err != nil {
		return err
	}

	a.snapshot = then.Committed
	a.snapshot.Changes(now.Committed, func(row engine.Row) {
		a.outdated = true
		if _, kept := now.Committed.Kept(row); !kept {
			a.superseded = append(a.superseded, row)
		}
	}, func(engine.Row) { a.outdated = true })

	return nil
}

// convertSnapshot converts the rows that only the transaction's snapshot still has, so that the transaction continues
// to see them, and fails if it tries to change them. If PostgreSQL rewrites the table, it shows the newest rows
// instead, which lets the transaction overwrite changes that it has not read. seqd gives up the snapshot in that case.
func (a *alteration) convertSnapshot(from, to *frame) error {
	if !a.outdated {
		return nil
	}
	if a.moved {
		a.tx.ConvertSnapshot(a.Old.OID, engine.ConvertedSnapshot{Lost: true})
		return nil
	}

	size := 0
	for i := range a.superseded {
		row := &a.superseded[i]
		err := a.convert(*row, from, to)
		if err != nil {
			return err
		}
		if row.Values, err = a.guard.rel.encode(a.s, to.row); err != nil {
			return err
		}

		size += engine.RowSize(row.Values)
		if err := a.s.Grow(a.New, size); err != nil {
			return err
		}
		if err := a.execution.tick(); err != nil {
			return err
		}
	}

	a.tx.ConvertSnapshot(a.Old.OID, engine.ConvertedSnapshot{Rows: a.snapshot.Edited(a.Old.OID, nil, a.superseded)})
	return nil
}

// columns determines how the value of each column is computed. If the table is empty, it evaluates only the defaults
// that call user-defined functions.
func (a *alteration) columns(empty bool) error {
	an := &analyzer{s: a.s}
	now, added := a.guard.rel, newHeapRelation(a.s.Database(), a.Added)
	once := map[int]expr{}
	for i, c := range now.columns {
		var e expr
		var err error
		switch {
		case now.t.ColumnAt(c.Attnum).Generated && a.generates(c.Attnum):
			e = &constExpr{}
			a.moved = true

		case a.Old.ColumnAt(c.Attnum) == nil:
			if e, err = an.defaultOf(added, i); err != nil {
				return err
			}

			if isVolatile(e) || isConstrained(a.s.Database(), now.t.ColumnAt(c.Attnum).Domain) {
				a.moved = true
			} else if !empty || anyExpr(e, isUserCall) {
				a.execution.cells = make([]value, an.cells)
				v, err := e.eval(&frame{execution: a.execution})
				if err != nil {
					return err
				}
				once[i], a.rewrite = &constExpr{v: v}, a.rewrite || !v.IsNull()
			}

		case a.Converts(c.Attnum):
			if e, err = an.converted(a.old, now, i, a.Using[c.Attnum]); err != nil {
				return err
			}
			a.rewrite, a.moved = true, a.moved || !a.relabels(a.s, c.Attnum, e)
		}

		a.sources = append(a.sources, e)
	}

	a.rewrite = a.rewrite || a.moved
	if !a.moved {
		for i, e := range once { // All rows share the value of a default that is not volatile.
			a.sources[i] = e
		}
	}

	a.cells = an.cells
	return nil
}

// chooseChecks keeps the CHECK constraints that must be validated, in the order of their creation.
func (a *alteration) chooseChecks() {
	g := a.guard
	g.checks = slices.DeleteFunc(g.checks, func(c rowCheck) bool {
		made := a.New.Constraint(c.name)
		return made.NotValid || (Validated(a.Old, made.OID) && !readsColumn(g.rel, c.e, a.redefines))
	})

	slices.SortFunc(g.checks, func(x, y rowCheck) int {
		return cmp.Compare(a.New.Constraint(x.name).OID, a.New.Constraint(y.name).OID)
	})
}

// converted returns the expression that converts a column to its new type (ATPrepAlterColumnType).
func (a *analyzer) converted(old, now *heapRelation, column int, using parser.Expr) (expr, error) {
	c := now.columns[column]
	x := using
	if x == nil {
		x = &parser.ColumnRef{Fields: []string{c.Name}}
	}

	e, err := a.overRow(old, x)
	if err != nil {
		return nil, err
	}

	r, err := a.coerceTo(e, c.Type, c.Typmod, coerceAssignment, 0)
	if err != nil {
		return nil, err
	}
	if r != nil {
		return a.changeDomain(e, r, domainAt(now, c.Attnum), false)
	}
	if using != nil {
		return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"result of USING clause for column \"%s\" cannot be cast automatically to type %s",
			c.Name, pgtypes.Format(c.Type)).WithHint("You might need to add an explicit cast.")
	}

	return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch, "column \"%s\" cannot be cast automatically to type %s",
		c.Name, pgtypes.Format(c.Type)).
		WithHint("You might need to specify \"USING %s::%s\".",
			parser.QuoteIdent(c.Name), pgtypes.FormatTypmod(c.Type, c.Typmod))
}

// all converts and validates every row. Like PostgreSQL, it builds indexes first, unless the rows must be rewritten.
func (a *alteration) all() error {
	from := &frame{execution: a.execution, row: make([]value, len(a.old.columns))}
	to := &frame{execution: a.execution, row: make([]value, len(a.guard.rel.columns))}

	if !a.rewrite {
		if err := a.buildIndexes(); err != nil {
			return err
		}
	}

	rows, _ := a.tx.Rows(a.Old.OID)
	for row := range rows.All {
		if err := a.one(row, from, to); err != nil {
			return err
		}
	}

	if !a.rewrite {
		return nil
	}
	if err := a.convertSnapshot(from, to); err != nil {
		return err
	}

	return a.buildIndexes()
}

// buildIndexes builds the indexes that are new, or whose keys may have changed. An index that uses an opaque type is
// checked only if it must be, because its casts can reject stored text, or give two spellings one key.
func (a *alteration) buildIndexes() error {
	others := slices.DeleteFunc(slices.Clone(a.guard.limited), func(k *indexKey) bool {
		return k.index.Unique || k.mayFail
	})
	for _, k := range slices.Concat(a.guard.indexes, others) {
		isNew := a.New.ConstraintOf(k.index.OID) != nil && a.Old.ConstraintOf(k.index.OID) == nil
		if isNew || (a.moved && !k.opaque) || k.reads(a.redefines) {
			if err := k.build(a.s, a.tx); err != nil {
				return err
			}
		}
	}

	return nil
}

// convert computes the columns of a row for the new definition, except for generated columns.
func (a *alteration) convert(row engine.Row, from, to *frame) error {
	if err := a.old.decodeFor(a.s, row, from.row); err != nil {
		return err
	}

	for i, e := range a.sources {
		if e == nil {
			to.row[i] = from.row[a.old.place(a.guard.rel.columns[i].Attnum)]
			continue
		}
		var err error
		if to.row[i], err = e.eval(from); err != nil {
			return err
		}
	}

	return nil
}

func (a *alteration) one(row engine.Row, from, to *frame) error {
	if err := a.convert(row, from, to); err != nil {
		return err
	}

	if a.rewrite {
		err := a.guard.compute(to, func(column int) bool { return a.generates(a.guard.rel.columns[column].Attnum) })
		if err != nil {
			return err
		}
	}

	if err := a.fits(to); err != nil {
		return err
	}

	if a.rewrite {
		text, err := a.guard.rel.encode(a.s, to.row)
		if err != nil {
			return err
		}
		if err := a.store(row, text+string(tuple.KeysOf(row.Values))); err != nil {
			return err
		}
	}

	return a.execution.tick()
}

// store replaces the values of a row. If PostgreSQL rewrites the table, the row gets a new number, and so a new xmin.
func (a *alteration) store(row engine.Row, text string) error {
	if !a.moved {
		return rewriteRow(a.s, a.tx, a.New, row, text)
	}
	if err := a.s.Grow(a.New, len(text)-len(row.Values)); err != nil {
		return err
	}

	a.tx.Delete(a.Old.OID, row.Number)
	a.tx.Add(a.Old.OID, engine.Row{Values: text, Origin: row.ID()}) // It cannot fail while the whole table is locked.
	return nil
}

// fits checks a row against the NOT NULL and CHECK constraints of the new definition (ATRewriteTable).
func (a *alteration) fits(f *frame) error {
	t := a.guard.rel.t
	for i, c := range a.guard.rel.columns {
		if f.row[i].IsNull() && t.Columns[c.Attnum-1].NotNull {
			err := sqlstate.Errorf(sqlstate.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values",
				c.Name, t.Name)
			err.Column = c.Name
			return a.guard.of(a.s, err)
		}
	}

	for _, c := range a.guard.checks {
		v, err := c.e.eval(f)
		if err != nil {
			return err
		}

		if !v.IsNull() && !v.Bool() {
			err := sqlstate.Errorf(sqlstate.CheckViolation,
				"check constraint \"%s\" of relation \"%s\" is violated by some row", c.name, t.Name)
			err.Constraint = c.name
			return a.guard.of(a.s, err)
		}
	}

	return nil
}

// Validated reports whether all rows of a table are known to satisfy a constraint.
func Validated(t *engine.Table, constraint engine.OID) bool {
	c := t.ConstraintByOID(constraint)
	return c != nil && !c.NotValid
}

// CheckForeignKeys returns an error if an existing row of a table violates one of the given foreign keys.
func CheckForeignKeys(s Session, t *engine.Table, constraints []engine.OID) error {
	c := newChanges(newExecution(s), s)
	c.validating = true
	defer c.memory.Close()

	x, err := c.table(t, nil)
	if err != nil {
		return err
	}

	for row := range x.rows().All {
		if err := c.tick(); err != nil {
			return err
		}

		for _, k := range x.out {
			if !slices.Contains(constraints, k.OID) {
				continue
			}
			if err := c.present(event{key: k, t: x, number: row.Number}); err != nil {
				return err
			}
		}
	}

	return nil
}
