package routine

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/spi"
)

// checkResult checks that the final statement, which must have been analyzed, returns the function's result type.
// It reports whether all columns together form the result. Otherwise the result is the only column.
func (b *sqlBody) checkResult() (wholeRow bool, err error) {
	want := b.params.call.Result
	if want.OID == pgtypes.Void {
		return false, nil
	}

	mismatch := func(detail string, args ...any) (bool, error) {
		return false, sqlstate.Errorf(sqlstate.InvalidFunctionDefinition,
			"return type mismatch in function declared to return %s",
			b.r.TypeName(want)).WithDetail(detail, args...)
	}

	var columns []spi.Field
	if n := len(b.script.statements); n > 0 {
		columns = b.script.statements[n-1].columns
	}

	fits := func(from, to spi.Type) bool {
		return (from.OID == to.OID && to.OID != pgtypes.Record) || query.CanAssign(from, to)
	}
	switch isRow := want.OID == pgtypes.Record; {
	case columns == nil:
		return mismatch("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	case len(columns) == 1 && fits(columns[0].Type, want) && !b.params.call.Function.Procedure:
		return false, nil
	case !isRow && len(columns) != 1:
		return mismatch("Final statement must return exactly one column.")
	case !isRow:
		return mismatch("Actual return type is %s.", b.r.TypeName(columns[0].Type))
	case want.Fields == nil:
		return true, nil
	}

	for i, c := range columns {
		if i >= len(want.Fields) {
			return mismatch("Final statement returns too many columns.")
		}
		if to := want.Fields[i].Type; !fits(c.Type, to) {
			return mismatch("Final statement returns %s instead of %s at column %d.",
				b.r.TypeName(c.Type), b.r.TypeName(to), i+1)
		}
	}

	if len(columns) < len(want.Fields) {
		return mismatch("Final statement returns too few columns.")
	}

	return true, nil
}

// checkRow checks the fields of a row that the final statement returns in one column, which checkResult cannot do.
// The fields are converted only if the result is the row type of a table. row is nil if the value is not a row.
func (b *sqlBody) checkRow(row *pgtypes.RecordValue, want spi.Type) error {
	mismatch := func(detail string, args ...any) error {
		return sqlstate.New(sqlstate.DatatypeMismatch,
			"function return row and query-specified return row do not match").
			WithDetail(detail, args...)
	}
	switch {
	case row == nil || want.Fields == nil:
		return nil
	case want.Table != 0 && len(row.Fields) == len(want.Fields):
		return nil
	case want.Table != 0:
		amount := "few"
		if len(row.Fields) > len(want.Fields) {
			amount = "many"
		}
		return sqlstate.Errorf(sqlstate.CannotCoerce, "cannot cast type record to %s", b.r.TypeName(want)).
			WithDetail("Input has too %s columns.", amount)
	case len(row.Fields) == 1 && len(want.Fields) != 1:
		return mismatch("Returned row contains 1 attribute, but query expects %d.", len(want.Fields))
	case len(row.Fields) != len(want.Fields):
		return mismatch("Returned row contains %d attributes, but query expects %d.", len(row.Fields), len(want.Fields))
	}

	for i, f := range want.Fields {
		got := row.Types[i]
		if got != f.Type.OID && f.Type.OID != pgtypes.Record && !(isText(got) && isText(f.Type.OID)) {
			return mismatch("Returned type %s at ordinal position %d, but query expects %s.",
				b.r.TypeName(spi.Type{OID: got}), i+1, b.r.TypeName(f.Type))
		}
	}

	return nil
}

func isText(typ pgtypes.OID) bool { return typ == pgtypes.Text || typ == pgtypes.Varchar }

// returnRows returns the first row of the final statement, or emits all rows of a set. It closes res.
func (b *sqlBody) returnRows(res *result, call *spi.Call, wholeRow bool) (pgtypes.Value, error) {
	defer res.Close()

	for next := b.reader(res, call, wholeRow); ; {
		v, ok, err := next()
		if !ok || !call.Function.ReturnsSet {
			return v, err
		}
		if err := call.Emit(v); err != nil {
			return pgtypes.Null(), err
		}
	}
}

// suspend leaves the final SELECT of a set-returning function to call.Cursor (lazyEval in PostgreSQL).
func (b *sqlBody) suspend(f *sqlFrame, res *result, call *spi.Call, wholeRow bool) {
	next := b.reader(res, call, wholeRow)
	call.Cursor.Close = res.Close

	call.Cursor.Fetch = func() error {
		b.r.stack.Push(f)
		defer b.r.stack.Pop()

		v, ok, err := next()
		if ok {
			err = call.Emit(v)
		}
		if err != nil {
			return f.report(err)
		}

		return nil
	}
}

// reader returns a function that reads the next row of the final statement, as a value of the function's result type.
func (b *sqlBody) reader(res *result, call *spi.Call, wholeRow bool) func() (v pgtypes.Value, ok bool, err error) {
	var shape pgtypes.RecordValue
	from := spi.Type{OID: pgtypes.Record, Typmod: -1, Fields: res.columns}
	if wholeRow {
		for _, c := range res.columns {
			shape.Names = append(shape.Names, c.Name)
			shape.Types = append(shape.Types, c.Type.OID)
			shape.Domains = append(shape.Domains, c.Type.Domain)
		}
	} else {
		from = res.columns[0].Type
	}

	return func() (v pgtypes.Value, ok bool, err error) {
		row, err := res.Next()
		if row == nil || err != nil {
			return pgtypes.Null(), false, err
		}

		if wholeRow {
			v = pgtypes.NewRecord(&pgtypes.RecordValue{
				Names:   shape.Names,
				Types:   shape.Types,
				Domains: shape.Domains,
				Fields:  append([]pgtypes.Value{}, row...),
			})
		} else {
			v = row[0]
			if err := b.checkRow(v.Record(), call.Result); err != nil {
				return pgtypes.Null(), false, err
			}
		}

		v, err = b.r.Cast(v, from, call.Result)
		return v, err == nil, err
	}
}
