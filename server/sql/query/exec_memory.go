package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/function"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// This file connects function calls and conversions to the session's Meter, and charges their results. Arguments are
// not charged, because their owners hold them.
//
// The expanded size of every value (see pgtypes.Value.Size) fits into the statement's memory limit. Code that
// compares, hashes or stores a value therefore never sees an exponential number of shared parts.

// Meter implements function.Session.
func (r *execution) Meter() *meter.Meter { return r.timeSlice.Meter() }

// Made implements function.Session.
func (r *execution) Made(v value) error { return r.memory.Made(v) }

// charge charges the memory of a computed value to the statement.
func (r *execution) charge(v value, err error) (value, error) {
	if err == nil && v.Size() >= budget.Long {
		if err = r.memory.Made(v); err == nil {
			err = r.checkExpanded(v)
		}
	}

	if err != nil {
		return value{}, err
	}

	return v, nil
}

// checkExpanded rejects an array or a row that is nested too deeply, or that would not fit into the statement's
// memory if its parts were not shared. It counts the size of any value as work.
func (r *execution) checkExpanded(v value) error {
	size := v.Size()
	if v.Depth() > parser.MaxDepth {
		return sqlstate.New(sqlstate.StatementTooComplex, "stack depth limit exceeded").
			WithHint("Rows and arrays can be nested at most %d levels deep.", parser.MaxDepth)
	}

	if v.Depth() > 0 && size >= budget.Long {
		// The parts may already be charged, so only the excess needs room.
		if err := r.memory.Room(max(0, int64(size)-r.memory.Charged())); err != nil {
			return err
		}
	}

	return r.Meter().Check(size)
}

// holdElement charges an element of an array that is being computed. Large elements are already charged.
func holdElement(share *budget.Share, v value) error {
	if size := v.Size(); size < budget.Long || v.Numeric() != nil {
		return share.Take(size)
	}
	return nil
}

// stacked calls a function that copies arrays into one with more dimensions, if there is room for the result.
func (r *execution) stacked(
	stack func(pgtypes.OID, []value) (value, error), elem pgtypes.OID, parts []value,
) (value, error) {
	if err := r.memory.Room(int64(function.StackedSize(parts))); err != nil {
		return value{}, err
	}
	return r.charge(stack(elem, parts))
}

// unmeteredGrowth is the memory that a function without a Meter is assumed to need, as a multiple of its arguments.
const unmeteredGrowth = 32

// admit counts the arguments of a call as work, and rejects them if they are too large for the function. It returns
// their size.
func (e *callExpr) admit(f *frame, args []value) (size int, err error) {
	if !e.impl.AnySize && budget.LongBytes(args) > meter.MaxUnmetered && function.TakesNames(e.Fn) {
		if err := e.shortenNames(f, args); err != nil {
			return 0, err
		}
	}

	bounded := 0 // Size of the numeric arguments, which their type limits.
	for i := range args {
		size += args[i].Size()
		if args[i].Numeric() != nil {
			bounded += args[i].Size()
		}
	}

	switch n := size - bounded; {
	case e.impl.AnySize:
	case n > meter.MaxUnmetered:
		err = meter.TooLong("argument of function "+e.Fn.Name, n)
	case n >= budget.Long:
		err = f.memory.Room(int64(unmeteredGrowth * n))
	}

	if err != nil {
		return size, err
	}

	return size, f.Meter().Check(meter.Step + size)
}

// shortenNames replaces the large arguments of a function that takes names by equivalent short ones, if possible.
func (e *callExpr) shortenNames(f *frame, args []value) (err error) {
	m := f.Meter()
	defer m.Finish(m.Enter(f.memory), &err)

	for i := range args {
		if args[i].Size() >= budget.Long {
			args[i] = function.ShortenNames(m, args[i])
		}
	}

	return nil
}

// runMetered runs a function that uses the Meter. The function's temporary memory is charged to the statement.
func (e *callExpr) runMetered(f *frame, args []value) (v value, err error) {
	m := f.Meter()
	defer m.Finish(m.Enter(f.memory), &err)
	if e.impl.Metered != nil {
		return e.impl.Metered(m, args)
	}
	return e.impl.Func(f.execution, &e.Call, args)
}

// open starts a set-returning function.
func (e *callExpr) open(f *frame, args []value) (set function.Set, err error) {
	if _, err := e.admit(f, args); err != nil {
		return nil, err
	}
	if e.user != nil {
		return e.user.open(f, args)
	}

	m := f.Meter()
	defer m.Finish(m.Enter(f.memory), &err)
	return e.impl.Set(f.execution, &e.Call, args)
}

// result returns the result of an aggregate.
func (r *execution) result(acc function.Accumulator) (v value, err error) {
	m := r.Meter()
	defer m.Finish(m.Enter(r.memory), &err)
	if v, err = acc.Result(); err != nil {
		return value{}, err
	}
	return v, r.checkExpanded(v)
}

// isAny reports whether a function's result v is one of its arguments, unchanged.
func isAny(v value, args []value) bool {
	for _, a := range args {
		if (v.Array() != nil && v.Array() == a.Array()) || (v.Text() != "" && budget.Same(v, a)) {
			return true
		}
	}
	return false
}

// converted converts a value to another type through its text.
func (f *frame) converted(to, from pgtypes.OID, v value) (value, error) {
	if v.Depth() == 0 && v.Size() == 0 { // A value of fixed size has a short text.
		return namespace.InputText(f.Session, to, f.Style().TextOf(from, v))
	}

	v, err := f.convert(to, from, v)
	if a := v.Array(); a != nil && v.Size() >= budget.Long {
		for i := 0; i < len(a.Elems) && err == nil; i++ {
			err = f.memory.Made(a.Elems[i]) // Large elements are new too, and are charged separately.
		}
	}

	return f.charge(v, err)
}

func (f *frame) convert(to, from pgtypes.OID, v value) (_ value, err error) {
	m := f.Meter()
	defer m.Finish(m.Enter(f.memory), &err)

	text := f.Style().TextOf(from, v)
	m.Tick(meter.Step + len(text))
	if len(text) != len(v.Text()) {
		m.Grow(len(text))
	}

	return namespace.InputText(f.Session, to, text)
}

// rowKey appends the key that a row has in a hash table. Rows whose columns are equal have equal keys.
func (r *execution) rowKey(dst []byte, cols []Column, row []value) []byte {
	for i := range cols {
		dst = r.appendHashKey(dst, cols[i].Type, row[i])
	}
	return dst
}
