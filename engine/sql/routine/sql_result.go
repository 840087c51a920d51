package routine

import (
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/query"
	"seqd/engine/sql/spi"
	"seqd/protocol/sqlstate"
)

const invalidFunctionDefinition sqlstate.Code = "42P13"

// checkResult checks that the final statement, which must have been analyzed, returns the function's result type.
// It reports whether all columns together form the result. Otherwise the result is the only column.
func (b *sqlBody) checkResult() (wholeRow bool, err error) {
	want := b.params.call.Result
	if want.OID == pgtypes.Void {
		return false, nil
	}
	mismatch := func(detail string, args ...any) (bool, error) {
		return false, sqlstate.Errorf(invalidFunctionDefinition, "return type mismatch in function declared to return %s",
			b.r.TypeName(want)).WithDetail(detail, args...)
	}
	var columns []spi.Field
	if n := len(b.script.statements); n > 0 {
		columns = b.script.statements[n-1].columns
	}
	fits := func(from, to spi.Type) bool {
		return from.OID == to.OID && to.OID != pgtypes.Record || query.CanAssign(from, to)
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
			return mismatch("Final statement returns %s instead of %s at column %d.", b.r.TypeName(c.Type), b.r.TypeName(to), i+1)
		}
	}
	if len(columns) < len(want.Fields) {
		return mismatch("Final statement returns too few columns.")
	}
	return true, nil
}

// returnRows returns the first row of the final statement, or emits all rows of a set. It closes res.
func (b *sqlBody) returnRows(res *result, call *spi.Call, wholeRow bool) (pgtypes.Value, error) {
	defer res.Close()
	var shape pgtypes.RecordValue
	from := spi.Type{OID: pgtypes.Record, Typmod: -1, Fields: res.columns}
	if wholeRow {
		for _, c := range res.columns {
			shape.Names, shape.Types = append(shape.Names, c.Name), append(shape.Types, c.Type.OID)
		}
	} else {
		from = res.columns[0].Type
	}
	for {
		row, err := res.Next()
		if row == nil || err != nil {
			return pgtypes.Null(), err
		}
		var v pgtypes.Value
		if wholeRow {
			v = pgtypes.NewRecord(&pgtypes.RecordValue{Names: shape.Names, Types: shape.Types, Fields: append([]pgtypes.Value{}, row...)})
		} else {
			v = row[0]
		}
		if v, err = b.r.Cast(v, from, call.Result); err != nil || !call.Function.ReturnsSet {
			return v, err
		}
		if err := call.Emit(v); err != nil {
			return pgtypes.Null(), err
		}
	}
}
