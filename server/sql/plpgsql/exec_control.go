package plpgsql

import (
	"errors"
	"math"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

func (b *block) exec(f *frame) (flow flow, err error) {
	if err := b.initialize(f); err != nil {
		return flowNext, err
	}

	if b.handlers == nil {
		flow, err = f.statements(b.body)
	} else {
		flow, err = b.try(f)
	}

	if flow == flowExit && f.jump == b.scope {
		flow = flowNext
	}

	return flow, err
}

// initialize gives the block's variables their initial values. This happens each time the block is entered.
func (b *block) initialize(f *frame) (err error) {
	for _, v := range b.variables {
		f.line = v.line
		f.activity = initializing
		initial := typed{typ: &textType}
		if v.initial != nil {
			if initial, err = f.eval(v.initial); err != nil {
				return err
			}
		}

		if err := f.assign(reference{variable: v}, initial); err != nil {
			return err
		}
	}

	f.line = b.line
	f.activity = b.kind
	return nil
}

// try executes a block that has handlers. An error undoes the block's changes to the database, but not those to
// variables.
func (b *block) try(f *frame) (flow flow, err error) {
	failure, catchable := f.s.Subtransaction(func() (err error) {
		flow, err = f.statements(b.body)
		return err
	})
	if failure == nil {
		return flow, nil
	}

	i := slices.IndexFunc(b.handlers, func(h handler) bool { return h.catches(failure.Code) })
	if i < 0 || !catchable || errors.Is(failure, errTextLimit) {
		f.reported = failure
		return flowNext, failure
	}

	f.cells[b.sqlState.index].value = pgtypes.NewText(string(failure.Code))
	if err := f.store(b.sqlErrM, typed{pgtypes.NewText(failure.Message), &textType}); err != nil {
		return flowNext, err
	}

	outer := f.caught
	f.caught = failure
	flow, err = f.statements(b.handlers[i].body)
	f.caught = outer

	return flow, err
}

func (s *assignment) exec(f *frame) (flow, error) {
	if _, err := f.read(s.target); err != nil {
		f.running = s.value // PostgreSQL finds a missing field while it analyzes the assignment.
		return flowNext, err
	}

	v, err := f.eval(s.value)
	if err == nil && s.subscripts != nil {
		v, err = s.replacePart(f, v)
	}
	if err != nil {
		return flowNext, err
	}

	return flowNext, f.assign(s.target, v)
}

// replacePart returns the target array with the element or slice that the subscripts select replaced.
func (s *assignment) replacePart(f *frame, part typed) (typed, error) {
	array, err := f.read(s.target)
	if err != nil {
		return typed{}, err
	}

	partType := spi.Type{
		OID:    pgtypes.ElemOf(array.typ.OID),
		Typmod: array.typ.Typmod,
		Domain: pgtypes.ElemOf(array.typ.Domain),
	}
	if array.typ.OID == pgtypes.JSONB {
		return typed{}, sqlstate.New(sqlstate.FeatureNotSupported,
			"assignment to a subscript of jsonb is not supported").
			WithHint("Use jsonb_set instead.")
	}
	if partType.OID == 0 {
		return typed{}, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"cannot subscript type %s because it does not support subscripting", f.s.TypeName(*array.typ))
	}

	// The assignment checks a domain over an array again. In an array of a domain, only the new part needs a check.
	base := &spi.Type{OID: array.typ.OID, Typmod: array.typ.Typmod}
	if partType.Domain != 0 {
		base = array.typ
	}

	subscripts := make([]spi.Subscript, len(s.subscripts))
	for i, sub := range s.subscripts {
		subscripts[i].Slice = sub.slice
		if sub.slice {
			partType = *base
		}
		if subscripts[i].Lower, err = f.bound(sub.lower); err != nil {
			return typed{}, err
		}
		if subscripts[i].Upper, err = f.bound(sub.upper); err != nil {
			return typed{}, err
		}
	}

	if part.value, err = f.cast(part, &partType); err != nil {
		return typed{}, err
	}

	value, err := f.s.Store(array.value, *base, subscripts, part.value)
	return typed{value, base}, err
}

// bound evaluates a bound of a subscript, which may have been omitted.
func (f *frame) bound(q *query) (*int64, error) {
	if q == nil {
		return nil, nil
	}
	n, err := f.integer(q, "array subscript in assignment must not be null")
	return &n, err
}

// integer evaluates an expression as an integer. ifNull is the error message for NULL.
func (f *frame) integer(q *query, ifNull string) (int64, error) {
	v, err := f.evalAs(q, &intType)
	if err == nil && v.IsNull() {
		err = sqlstate.New(sqlstate.NullValueNotAllowed, ifNull)
	}
	return v.Int(), err
}

func (s *choice) exec(f *frame) (flow, error) {
	if s.operand != nil {
		operand, err := f.eval(s.operand)
		if err == nil {
			err = f.store(s.hidden, operand)
		}
		if err != nil {
			return flowNext, err
		}
	}

	for _, b := range s.branches {
		if chosen, err := f.test(b.condition); err != nil {
			return flowNext, err
		} else if chosen {
			return f.statements(b.body)
		}
	}

	if s.mustMatch {
		return flowNext, sqlstate.New(caseNotFound, "case not found").WithHint("CASE statement is missing ELSE part.")
	}

	return f.statements(s.otherwise)
}

func (s *jump) exec(f *frame) (flow, error) {
	if s.condition != nil {
		if taken, err := f.test(s.condition); !taken {
			return flowNext, err
		}
	}

	f.jump = s.target
	return s.flow, nil
}

// repeat executes the body of a loop for as long as advance returns true. It reports whether the body ran.
func (l *loop) repeat(f *frame, advance func() (bool, error)) (ran bool, _ flow, _ error) {
	for {
		if err := f.s.Interrupted(); err != nil {
			return ran, flowNext, err
		}
		if more, err := advance(); !more || err != nil {
			return ran, flowNext, err
		}

		ran = true
		switch flow, err := f.statements(l.body); {
		case err != nil:
			return ran, flowNext, err
		case flow == flowNext, flow == flowContinue && f.jump == l.scope:
		case flow == flowExit && f.jump == l.scope:
			return ran, flowNext, nil
		default:
			return ran, flow, nil
		}
	}
}

// iterate is like repeat, for the loops that set FOUND when they end.
func (l *loop) iterate(f *frame, advance func() (bool, error)) (flow, error) {
	ran, flow, err := l.repeat(f, advance)
	if err == nil {
		f.setFound(ran)
	}
	return flow, err
}

func (s *whileLoop) exec(f *frame) (flow, error) {
	_, flow, err := s.repeat(f, func() (bool, error) {
		if s.condition == nil {
			return true, nil
		}
		return f.test(s.condition)
	})

	return flow, err
}

func (s *integerLoop) exec(f *frame) (flow, error) {
	next, err := f.integer(s.from, "lower bound of FOR loop cannot be null")
	if err != nil {
		return flowNext, err
	}

	last, err := f.integer(s.to, "upper bound of FOR loop cannot be null")
	step := int64(1)
	if err == nil && s.by != nil {
		if step, err = f.integer(s.by, "BY value of FOR loop cannot be null"); err == nil && step <= 0 {
			err = sqlstate.New(sqlstate.InvalidParameterValue, "BY value of FOR loop must be greater than zero")
		}
	}

	if err != nil {
		return flowNext, err
	}

	low, high := int64(math.MinInt32), last
	if s.reverse {
		low = last
		high = math.MaxInt32
		step = -step
	}

	return s.iterate(f, func() (bool, error) {
		current := next
		next += step
		f.cells[s.counter.index].value = pgtypes.NewInt(current)
		return low <= current && current <= high, nil
	})
}

func (s *queryLoop) exec(f *frame) (flow, error) {
	r, err := f.startRows(&s.rows)
	if err != nil {
		return flowNext, err
	}
	defer r.close()

	typ := rowOf(r.Columns())
	first := true
	return s.iterate(f, func() (bool, error) {
		row, err := r.Next() // PostgreSQL reads these rows from a cursor, which adds no line to the context.
		if err == nil && (row != nil || first) {
			err = f.assignRow(&s.target, typ, row)
		}
		first = false
		return row != nil, err
	})
}

func (s *arrayLoop) exec(f *frame) (flow, error) {
	v, err := f.eval(s.array)
	if err == nil {
		err = s.check(f, v)
	}
	if err != nil {
		return flowNext, err
	}

	array := v.value.Array()
	rest := array.Elems
	dims := array.Dims[len(array.Dims)-s.slice:]
	step := 1
	for _, d := range dims {
		step *= int(d.Len)
	}

	elementType := &spi.Type{OID: pgtypes.ElemOf(v.typ.OID), Typmod: v.typ.Typmod, Domain: pgtypes.ElemOf(v.typ.Domain)}
	var declared spi.Type
	if pgtypes.IsTableRow(elementType.OID) {
		declared, _ = f.s.TypeByOID(engine.OID(elementType.OID)) // If the table is gone, the rows describe themselves.
	}

	return s.iterate(f, func() (bool, error) {
		if len(rest) == 0 {
			return false, nil
		}

		item := typed{rest[0], elementShape(rest[0], elementType, &declared)}
		if s.slice > 0 {
			item = typed{pgtypes.NewArray(&pgtypes.Array{Elem: array.Elem, Dims: dims, Elems: rest[:step:step]}), v.typ}
		}

		rest = rest[step:]
		switch {
		case s.target.row != nil:
			return true, f.assign(reference{variable: s.target.row}, item)
		case len(s.target.list) == 1:
			return true, f.assign(s.target.list[0], item)
		case !isRow(item.typ):
			return true, sqlstate.New(sqlstate.DatatypeMismatch, "cannot assign non-composite value to a row variable")
		}

		return true, f.assignRow(&s.target, item.typ, fieldsOf(item))
	})
}

// check verifies that the loop can iterate over a value.
func (s *arrayLoop) check(f *frame, v typed) error {
	if v.value.IsNull() {
		return sqlstate.New(sqlstate.NullValueNotAllowed, "FOREACH expression must not be null")
	}
	if v.value.Array() == nil {
		return sqlstate.Errorf(sqlstate.DatatypeMismatch, "FOREACH expression must yield an array, not type %s",
			f.s.TypeName(*v.typ))
	}
	if dims := len(v.value.Array().Dims); s.slice > dims {
		return sqlstate.Errorf(sqlstate.ArraySubscriptError, "slice dimension (%d) is out of the valid range 0..%d",
			s.slice, dims)
	}

	intoArray := false
	if len(s.target.list) == 1 {
		target, err := f.read(s.target.list[0])
		if err != nil {
			return err
		}
		intoArray = pgtypes.ElemOf(target.typ.OID) != 0
	}

	switch {
	case s.slice > 0 && !intoArray:
		return sqlstate.New(sqlstate.DatatypeMismatch, "FOREACH ... SLICE loop variable must be of an array type")
	case s.slice == 0 && intoArray:
		return sqlstate.New(sqlstate.DatatypeMismatch, "FOREACH loop variable must not be of an array type")
	}

	return nil
}
