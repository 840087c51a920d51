package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// AlterRows converts the rows of a table from the definition was to the definition is, and returns an error if a
// row violates the new definition. The transaction must already contain the new definition. using maps column
// numbers to the expressions of ALTER COLUMN … TYPE … USING.
func AlterRows(s Session, was, is *engine.Table, using map[int16]parser.Expr) error {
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
		return a.retype(was, is, using)
	}
	if err := a.columns(was, is, using); err != nil {
		return err
	}
	if a.guard, err = newGuard(s, a.guard.rel); err != nil {
		return sqlstate.CopyAt(err, 0) // PostgreSQL has lost the statement's text by then
	}
	a.execution.cells = make([]value, a.cells+a.guard.cells)
	return a.all(rows, was)
}

// retype checks, independently of any rows, that a column's values and constraints can be converted to its new
// type. It ignores unsupported features, because nothing needs to be evaluated yet.
func (a *alteration) retype(was, is *engine.Table, using map[int16]parser.Expr) error {
	changed := false
	for i := range was.Columns {
		old, now := &was.Columns[i], &is.Columns[i]
		changed = changed || !old.Dropped && !now.Dropped && (old.Type != now.Type || using[int16(i+1)] != nil)
	}
	if !changed {
		return nil
	}
	err := a.columns(was, is, using)
	if err == nil {
		if _, err = newGuard(a.s, a.guard.rel); err != nil {
			err = sqlstate.CopyAt(err, 0)
		}
	}
	if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		return nil
	}
	return err
}

// alteration is an ALTER TABLE at work on the rows.
type alteration struct {
	s         Session
	tx        *engine.Tx
	execution *execution
	old       *heapRelation
	guard     *guard
	sources   []expr // of each new column, over the old row; nil: the old value
	rewrite   bool
	cells     int
}

// columns finds out where the value of each column comes from.
func (a *alteration) columns(was, is *engine.Table, using map[int16]parser.Expr) error {
	an := &analyzer{s: a.s}
	now := a.guard.rel
	for i, c := range now.columns {
		var e expr
		var err error
		old := was.ColumnAt(c.Attnum)
		switch {
		case old == nil:
			if e, err = an.defaultOf(now, i); err != nil {
				return err
			}
			if k, ok := e.(*constExpr); !ok || !k.v.IsNull() || is.Columns[c.Attnum-1].Generated {
				a.rewrite = true
			}
		case using[c.Attnum] != nil || pgtypes.OID(old.Type) != c.Type || old.Typmod != c.Typmod && c.Typmod >= 0,
			is.Columns[c.Attnum-1].Domain != old.Domain:
			if e, err = an.converted(a.old, now, i, using[c.Attnum]); err != nil {
				return err
			}
			a.rewrite = true
		}
		a.sources = append(a.sources, e)
	}
	a.cells = an.cells
	return nil
}

// converted is how a column gets another type (ATPrepAlterColumnType).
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

// all goes through the rows.
func (a *alteration) all(rows *engine.Rows, was *engine.Table) error {
	from := &frame{execution: a.execution, row: make([]value, len(a.old.columns))}
	to := &frame{execution: a.execution, row: make([]value, len(a.guard.rel.columns))}
	for row := range rows.All {
		if err := a.one(row, from, to, was); err != nil {
			return err
		}
	}
	for _, k := range a.guard.keys {
		if err := a.unique(k, to); err != nil {
			return err
		}
	}
	return nil
}

func (a *alteration) one(row engine.Row, from, to *frame, was *engine.Table) error {
	if err := a.old.decode(row, from.row); err != nil {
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
		text, err := a.guard.rel.encode(to.row)
		if err != nil {
			return err
		}
		if err := a.s.Grow(len(text) - len(row.Values)); err != nil {
			return err
		}
		a.tx.Rewrite(was.OID, row.Number, text)
	}
	return a.execution.tick()
}

// fits checks what the new definition asks of a row (ATRewriteTable).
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

// unique refuses a unique index if two rows have the same key.
func (a *alteration) unique(k *indexKey, f *frame) error {
	rows, _ := a.tx.Rows(a.guard.rel.t.OID)
	seen := map[string]bool{}
	for row := range rows.All {
		if err := a.guard.rel.decode(row, f.row); err != nil {
			return err
		}
		key, null, out, err := k.of(f)
		if err != nil {
			return err
		}
		if null || out {
			continue
		}
		if seen[string(key)] {
			err := sqlstate.Errorf(sqlstate.UniqueViolation, "could not create unique index \"%s\"", k.index.Name).
				WithDetail("Key %s is duplicated.", k.describe(f))
			err.Constraint = k.index.Name
			return a.guard.of(a.s, err)
		}
		seen[string(key)] = true
	}
	return nil
}

// CheckForeignKeys returns an error if an existing row of a table violates one of the given foreign keys.
func CheckForeignKeys(s Session, t *engine.Table, constraints []engine.OID) error {
	c := &changes{execution: newExecution(s), live: s, validating: true}
	defer c.memory.Close()
	x, err := c.table(t, nil)
	if err != nil {
		return err
	}
	for row := range x.rows().All {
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
