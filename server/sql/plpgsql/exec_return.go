package plpgsql

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

func (s *returnStatement) exec(f *frame) (_ flow, err error) {
	if s.value == nil {
		return flowReturn, nil
	}
	if f.result, err = f.eval(s.value); err != nil {
		return flowNext, err
	}
	if p := f.program; (p.isTrigger() || isRow(&p.result)) && !f.result.value.IsNull() && !isRow(f.result.typ) {
		return flowNext, sqlstate.New(sqlstate.DatatypeMismatch,
			"cannot return non-composite value from function returning composite type")
	}

	return flowReturn, nil
}

// returned computes the result of a call whose body has ended. explicit is set if it ended with RETURN.
func (f *frame) returned(explicit bool) (pgtypes.Value, error) {
	p := f.program
	switch {
	case p.function.ReturnsSet:
		return pgtypes.Null(), nil
	case len(p.outputs) > 0:
		return f.outputs(), nil
	case p.returnsVoid():
		return pgtypes.NewText(""), nil
	case !explicit && p.isTrigger():
		return pgtypes.Null(), sqlstate.New(noReturnStatement,
			"control reached end of trigger procedure without RETURN")
	case !explicit:
		return pgtypes.Null(), sqlstate.New(noReturnStatement, "control reached end of function without RETURN")
	case p.isTrigger() && f.call.Trigger.Trigger.Type&engine.TriggerRow == 0:
		return pgtypes.Null(), nil
	case p.isTrigger():
		f.activity = exiting
		return f.conform(f.result, &f.call.Trigger.Row,
			"returned row structure does not match the structure of the triggering table")
	}

	f.activity = casting
	if isRow(&p.result) {
		return f.conform(f.result, &f.call.Result, "returned record type does not match expected record type")
	}

	return f.cast(f.result, &f.call.Result)
}

// outputs returns the current values of the output parameters: a row, or the value of a function's only one.
func (f *frame) outputs() pgtypes.Value {
	p := f.program
	if len(p.outputs) == 1 && !p.function.Procedure {
		return f.cells[p.outputs[0].index].value
	}

	values := make([]pgtypes.Value, len(p.outputs))
	for i, v := range p.outputs {
		values[i] = f.cells[v.index].value
	}

	return newRow(&f.call.Result, values)
}

// conform returns a row as a value of the type want. Unlike an assignment, it converts no fields.
func (f *frame) conform(row typed, want *spi.Type, mismatch string) (pgtypes.Value, error) {
	if row.value.IsNull() || want.Fields == nil {
		return row.value, nil
	}
	if err := f.checkFields(row.typ.Fields, want.Fields, mismatch); err != nil {
		return pgtypes.Null(), err
	}

	return newRow(want, row.value.Record().Fields), nil
}

// checkFields verifies that rows with the fields got are valid rows with the fields want.
func (f *frame) checkFields(got, want []spi.Field, mismatch string) error {
	for i := range min(len(got), len(want)) {
		g := got[i].Type
		w := want[i].Type
		if g.OID != w.OID || (w.Typmod >= 0 && g.Typmod != w.Typmod) || (w.Domain != 0 && g.Domain != w.Domain) {
			return sqlstate.New(sqlstate.DatatypeMismatch, mismatch).
				WithDetail("Returned type %s does not match expected type %s in column %d.",
					f.typeName(g), f.typeName(w), i+1)
		}
	}

	if len(got) != len(want) {
		return sqlstate.New(sqlstate.DatatypeMismatch, mismatch).
			WithDetail("Number of returned columns (%d) does not match expected column count (%d).",
				len(got), len(want))
	}

	return nil
}

// typeName returns a type's name with its modifier.
func (f *frame) typeName(t spi.Type) string {
	if t.Typmod >= 0 && t.Domain == 0 {
		return pgtypes.FormatTypmod(t.OID, t.Typmod)
	}
	return f.s.TypeName(t)
}

func (s *returnNext) exec(f *frame) (flow, error) {
	if s.value == nil {
		return flowNext, f.call.Emit(f.outputs())
	}

	v, err := f.eval(s.value)
	if err != nil {
		return flowNext, err
	}

	switch want := &f.call.Result; {
	case !isRow(want):
		v.value, err = f.cast(v, want)
	case v.value.IsNull():
		v.value = newRow(want, make([]pgtypes.Value, len(want.Fields)))
	case !isRow(v.typ):
		err = sqlstate.New(sqlstate.DatatypeMismatch,
			"cannot return non-composite value from function returning composite type")
	default:
		v.value, err = f.conform(v, want, "wrong record type supplied in RETURN NEXT")
	}

	if err != nil {
		return flowNext, err
	}

	return flowNext, f.call.Emit(v.value)
}

func (s *returnQuery) exec(f *frame) (flow, error) {
	r, err := f.start(&s.rows)
	if err != nil {
		return flowNext, err
	}
	defer r.close()

	want := &f.call.Result
	fields := f.call.Result.Fields
	switch {
	case !isRow(want):
		fields = []spi.Field{{Type: *want}}
	case fields == nil:
		want = rowOf(r.Columns())
		fields = r.Columns()
	}

	f.running = r.query
	if r.Columns() == nil {
		return flowNext, sqlstate.Errorf(sqlstate.SyntaxError, "%s query does not return tuples", r.Tag())
	}
	if err := f.checkFields(r.Columns(), fields, "structure of query does not match function result type"); err != nil {
		return flowNext, err
	}

	for f.rowCount = 0; ; f.rowCount++ {
		row, err := r.next()
		switch {
		case err != nil:
		case row == nil:
			f.setFound(f.rowCount > 0)
			return flowNext, nil
		case isRow(want):
			err = f.call.Emit(newRow(want, slices.Clone(row)))
		default:
			err = f.call.Emit(row[0])
		}

		if err != nil {
			return flowNext, err
		}
	}
}
