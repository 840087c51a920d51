package query

import (
	"hash/maphash"
	"slices"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// TableChange describes how a statement has changed the definition of a table.
type TableChange struct {
	Old, New *engine.Table
	// Added is the definition right after the new columns were added. Existing rows get the defaults that it has,
	// even if the statement then sets other defaults.
	Added *engine.Table
	// Using maps column numbers to the expressions of ALTER COLUMN … TYPE … USING. They read the old row.
	Using map[int16]parser.Expr
}

// Converts reports whether the values of an existing column must be computed again.
func (c *TableChange) Converts(column int16) bool {
	old, now := c.Old.ColumnAt(column), c.New.ColumnAt(column)
	if old != nil && now != nil && old.Generated && now.Generated && old.Default.OID != now.Default.OID {
		return true // The column has a new generation expression.
	}
	return old != nil && now != nil &&
		(c.Using[column] != nil || old.Type != now.Type || old.Typmod != now.Typmod && now.Typmod >= 0 || old.Domain != now.Domain)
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

// AlterRows converts the rows of a table to its new definition, and returns an error if a row violates that
// definition. The transaction must already contain the new definition.
func AlterRows(s Session, change TableChange) error {
	was, is := change.Old, change.New
	mode := engine.AccessExclusive
	if was == is { // Only an index is being added.
		mode = engine.ShareRowExclusive
	}
	tx, err := s.LockTable(was.OID, mode)
	if err != nil {
		return err
	}
	tx.Recast(was.OID)
	a := &alteration{s: s, tx: tx, old: newHeapRelation(s.Database(), was), execution: newExecution(s)}
	defer a.execution.memory.Close()
	a.guard = &guard{rel: newHeapRelation(s.Database(), is)}
	rows, _ := tx.Rows(was.OID)
	if rows.Len() == 0 {
		return a.retype(&change)
	}
	if err := a.columns(&change); err != nil {
		return err
	}
	if a.guard, err = newGuard(s, a.guard.rel); err != nil {
		return sqlstate.CopyAt(err, 0) // PostgreSQL reports no error position at this stage.
	}
	a.execution.cells = make([]value, a.cells+a.guard.cells)
	if a.rewrite {
		defer s.Running().convert(was.OID)()
	}
	return a.all(rows, was)
}

// retype checks that the constraints of an empty table are still valid for the new types of its columns. It ignores
// unsupported features, because nothing needs to be evaluated yet.
func (a *alteration) retype(change *TableChange) error {
	if !slices.ContainsFunc(a.old.columns, func(c RelationColumn) bool { return change.Converts(c.Attnum) }) {
		return nil
	}
	_, err := newGuard(a.s, a.guard.rel)
	if err == nil || sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		return nil
	}
	return sqlstate.CopyAt(err, 0)
}

// alteration holds the state of an ALTER TABLE while it converts and validates rows.
type alteration struct {
	s         Session
	tx        *engine.Tx
	execution *execution
	old       *heapRelation
	guard     *guard
	sources   []expr // Computes each new column from the old row; nil keeps the old value.
	rewrite   bool
	cells     int
}

// columns determines how the value of each column is computed.
func (a *alteration) columns(change *TableChange) error {
	an := &analyzer{s: a.s}
	now, added := a.guard.rel, newHeapRelation(a.s.Database(), change.Added)
	for i, c := range now.columns {
		var e expr
		var err error
		switch {
		case change.Old.ColumnAt(c.Attnum) == nil:
			if e, err = an.defaultOf(added, i); err != nil {
				return err
			}
			if k, ok := e.(*constExpr); !ok || !k.v.IsNull() || now.t.Columns[c.Attnum-1].Generated {
				a.rewrite = true
			}
		case change.Converts(c.Attnum):
			if e, err = an.converted(a.old, now, i, change.Using[c.Attnum]); err != nil {
				return err
			}
			a.rewrite = true
		}
		a.sources = append(a.sources, e)
	}
	a.cells = an.cells
	return nil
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
		return a.toDomain(r, pgtypes.OID(now.t.Columns[c.Attnum-1].Domain), false)
	}
	if using != nil {
		return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch, "result of USING clause for column \"%s\" cannot be cast automatically to type %s",
			c.Name, pgtypes.Format(c.Type)).WithHint("You might need to add an explicit cast.")
	}
	return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch, "column \"%s\" cannot be cast automatically to type %s", c.Name, pgtypes.Format(c.Type)).
		WithHint("You might need to specify \"USING %s::%s\".", parser.QuoteIdent(c.Name), pgtypes.FormatTypmod(c.Type, c.Typmod))
}

// all converts and validates every row. Like PostgreSQL, it builds new unique indexes first, unless the rows must be
// rewritten.
func (a *alteration) all(rows *engine.Rows, was *engine.Table) error {
	from := &frame{execution: a.execution, row: make([]value, len(a.old.columns))}
	to := &frame{execution: a.execution, row: make([]value, len(a.guard.rel.columns))}
	if !a.rewrite {
		for _, k := range a.guard.keys {
			if was.ConstraintOf(k.index.OID) != nil {
				continue
			}
			if err := a.unique(k, to); err != nil {
				return err
			}
		}
	}
	for row := range rows.All {
		if err := a.one(row, from, to, was); err != nil {
			return err
		}
	}
	if a.rewrite {
		for _, k := range a.guard.keys {
			if err := a.unique(k, to); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *alteration) one(row engine.Row, from, to *frame, was *engine.Table) error {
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
	if a.rewrite {
		if err := a.guard.compute(to); err != nil {
			return err
		}
	}
	if err := a.fits(to, was); err != nil {
		return err
	}
	if a.rewrite {
		text, err := a.guard.rel.encode(a.s, to.row)
		if err != nil {
			return err
		}
		if err := a.s.Grow(a.guard.rel.t, len(text)-len(row.Values)); err != nil {
			return err
		}
		a.tx.Rewrite(was.OID, row.Number, text)
	}
	return a.execution.tick()
}

// fits checks a row against the NOT NULL and CHECK constraints of the new definition (ATRewriteTable).
func (a *alteration) fits(f *frame, was *engine.Table) error {
	t := a.guard.rel.t
	for i, c := range a.guard.rel.columns {
		if f.row[i].IsNull() && t.Columns[c.Attnum-1].NotNull {
			err := sqlstate.Errorf(sqlstate.NotNullViolation, "column \"%s\" of relation \"%s\" contains null values", c.Name, t.Name)
			err.Column = c.Name
			return a.guard.of(a.s, err)
		}
	}
	for _, c := range a.guard.checks {
		if made := t.Constraint(c.name); made.NotValid || !a.rewrite && Validated(was, made.OID) {
			continue
		}
		v, err := c.e.eval(f)
		if err != nil {
			return err
		}
		if !v.IsNull() && !v.Bool() {
			err := sqlstate.Errorf(sqlstate.CheckViolation, "check constraint \"%s\" of relation \"%s\" is violated by some row", c.name, t.Name)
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

// unique returns an error if two rows have the same key in a unique index.
func (a *alteration) unique(k *indexKey, f *frame) error {
	rows, _ := a.tx.Rows(a.guard.rel.t.OID)
	// The set holds 128-bit hashes, so that its size does not depend on the length of the keys.
	const hashSize = 32 // Bytes per element of the set.
	seen, seeds := map[[2]uint64]struct{}{}, [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	memory, indexBytes := reservation{cache: a.s.Indexes()}, int64(0)
	defer memory.release()
	for row := range rows.All {
		if err := a.execution.tick(); err != nil {
			return err
		}
		if err := a.guard.rel.decodeFor(a.s, row, f.row); err != nil {
			return err
		}
		key, null, out, err := k.of(f)
		if err != nil {
			return err
		}
		if out {
			continue
		}
		indexBytes += entrySize(entryOf(key, 0))
		if err := memory.cache.admit(k, indexBytes); err != nil {
			return err
		}
		if null {
			continue
		}
		hash := [2]uint64{maphash.Bytes(seeds[0], key), maphash.Bytes(seeds[1], key)}
		if _, duplicate := seen[hash]; duplicate {
			err := sqlstate.Errorf(sqlstate.UniqueViolation, "could not create unique index \"%s\"", k.index.Name).
				WithDetail("Key %s is duplicated.", k.describe(f))
			err.Constraint = k.index.Name
			return a.guard.of(a.s, err)
		}
		seen[hash] = struct{}{}
		if err := memory.cover(a.s, k, int64(hashSize*len(seen))); err != nil {
			return err
		}
	}
	return nil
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
