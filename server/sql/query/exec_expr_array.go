package query

import (
	"cmp"

	"seqd/server/sql/budget"
	"seqd/server/sql/function"
	"seqd/server/sql/pgtypes"
)

func (e *arrayCastExpr) eval(f *frame) (value, error) {
	v, err := e.arg.eval(f)
	if err != nil || v.IsNull() {
		return v, err
	}

	in := v.Array()
	if err := f.memory.Room(int64(len(in.Elems) * budget.ValueSize)); err != nil {
		return value{}, err
	}

	out := &pgtypes.Array{Elem: pgtypes.ElemOf(e.t), Dims: in.Dims, Elems: make([]value, len(in.Elems))}
	if len(in.Elems) == 0 {
		out.Dims = nil // an empty oidvector has bounds, from 0
	}

	old := f.cell(e.cell.slot)
	defer f.setCell(e.cell.slot, old)

	share := f.memory.Share()
	defer share.Free()

	for i, x := range in.Elems {
		f.setCell(e.cell.slot, x)
		if out.Elems[i], err = e.elem.eval(f); err == nil {
			err = cmp.Or(holdElement(&share, out.Elems[i]), f.tick())
		}
		if err != nil {
			return value{}, err
		}
	}

	share.Free()
	return f.charge(pgtypes.NewArray(out), nil)
}

// quantify computes ANY or ALL over n comparisons. It stops at the first comparison that determines the result. If
// there is none, the result is NULL if any comparison was NULL.
func quantify(all bool, n int, compare func(i int) (value, error)) (value, error) {
	unknown := false
	for i := range n {
		v, err := compare(i)
		if err != nil {
			return value{}, err
		}

		if v.IsNull() {
			unknown = true
		} else if v.Bool() != all {
			return v, nil
		}
	}

	if unknown {
		return value{}, nil
	}

	return pgtypes.NewBool(all), nil
}

// searchShort computes x = ANY (list) without a function call for each element. It returns false if the values of the
// compared type cannot be compared directly.
func searchShort(compared pgtypes.OID, x value, list []value) (result value, ok bool) {
	if compared != pgtypes.Int8 && compared != pgtypes.Char {
		return value{}, false
	}

	result = pgtypes.NewBool(false)
	for i := range list {
		if list[i].IsNull() {
			result = value{}
		} else if pgtypes.Compare(compared, x, list[i]) == 0 {
			return pgtypes.NewBool(true), true
		}
	}

	return result, true
}

// eval computes x op ANY or ALL (array), as ExecEvalScalarArrayOp does. The result is NULL for a NULL array. For an
// empty array, ANY is false and ALL is true, even if x is NULL.
func (e *arrayOpExpr) eval(f *frame) (value, error) {
	x, err := e.call.args[0].eval(f)
	if err != nil {
		return value{}, err
	}

	arr, set, err := e.array(f)
	if err != nil || arr.IsNull() {
		return value{}, err
	}

	a := arr.Array()
	if len(a.Elems) == 0 {
		return pgtypes.NewBool(e.all), nil
	}
	if x.IsNull() {
		return value{}, nil
	}

	if set == nil && !e.all {
		if v, ok := searchShort(equalityType(e.call), x, a.Elems); ok {
			return v, nil
		}
	}

	if set != nil {
		if v, ok, err := set.search(f, e, x); ok || err != nil {
			return v, err
		}
	}

	return quantify(e.all, len(a.Elems), func(i int) (value, error) {
		if err := f.tick(); err != nil {
			return value{}, err
		}
		if y := a.Elems[i]; !y.IsNull() {
			return e.call.compare(f, x, y)
		}
		return value{}, nil
	})
}

func (e *arrayExpr) eval(f *frame) (value, error) {
	elems := make([]value, len(e.args))
	share := f.memory.Share()
	defer share.Free()

	for i, a := range e.args {
		v, err := a.eval(f)
		if err == nil {
			err = holdElement(&share, v)
		}
		if err != nil {
			return value{}, err
		}
		elems[i] = v
	}

	if !e.nested {
		return f.charge(pgtypes.List(e.elem, elems), nil)
	}

	return f.stacked(function.StackArrays, e.elem, elems)
}

func (e *subscriptExpr) eval(f *frame) (value, error) {
	v, err := e.arg.eval(f)
	if err != nil || v.IsNull() {
		return value{}, err
	}

	lower, null, err := bounds(f, e.index)
	if err != nil || null {
		return value{}, err
	}
	if e.arg.typ() == pgtypes.Name {
		return nameByte(v.Text(), lower, e.slice), nil
	}
	if !e.slice {
		return subscript(v.Array(), lower), nil
	}

	upper, null, err := bounds(f, e.upper)
	if err != nil || null {
		return value{}, err
	}

	return f.charge(slice(v.Array(), lower, upper), nil)
}

// bounds evaluates subscripts, and returns nil for each omitted one. null is true if any subscript is NULL.
func bounds(f *frame, list []expr) (out []*int64, null bool, err error) {
	out = make([]*int64, len(list))
	for i, x := range list {
		if x == nil {
			continue
		}

		n, err := x.eval(f)
		if n.IsNull() || err != nil {
			return nil, true, err
		}

		k := n.Int()
		out[i] = &k
	}

	return out, false, nil
}

// nameByte returns name[n], which is one of the 64 bytes of a name, counted from 0. The bytes after the end of the name
// are zero, which "char" displays as an empty string.
func nameByte(name string, index []*int64, slice bool) value {
	if slice || len(index) != 1 || index[0] == nil || *index[0] < 0 || *index[0] >= 64 {
		return value{}
	}
	if int(*index[0]) >= len(name) {
		return pgtypes.NewText("")
	}

	return pgtypes.NewText(name[*index[0] : *index[0]+1])
}

// subscript returns one element of an array, or NULL if the array has none there.
func subscript(a *pgtypes.Array, index []*int64) value {
	if len(index) != len(a.Dims) {
		return value{}
	}

	at := int64(0)
	for i, d := range a.Dims {
		k := *index[i] - int64(d.Lower)
		if k < 0 || k >= int64(d.Len) {
			return value{}
		}
		at = at*int64(d.Len) + k
	}

	return a.Elems[at]
}

// slice returns a slice of an array. Dimensions without bounds are included in full.
func slice(a *pgtypes.Array, lower, upper []*int64) value {
	out := &pgtypes.Array{Elem: a.Elem}
	if len(lower) > len(a.Dims) || len(a.Dims) == 0 {
		return pgtypes.NewArray(out)
	}

	spans := make([]span, len(a.Dims))
	for i, d := range a.Dims {
		lo, hi := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
		if i < len(lower) {
			if lower[i] != nil {
				lo = max(lo, *lower[i])
			}
			if upper[i] != nil {
				hi = min(hi, *upper[i])
			}
		}

		if hi < lo {
			return pgtypes.NewArray(out)
		}

		spans[i] = span{lo - int64(d.Lower), hi - lo + 1}
		out.Dims = append(out.Dims, pgtypes.Dim{Len: int32(hi - lo + 1), Lower: 1})
	}

	eachIn(a.Dims, spans, func(at int64) { out.Elems = append(out.Elems, a.Elems[at]) })
	return pgtypes.NewArray(out)
}

// span is a part of a dimension: the first element, from 0, and how many there are.
type span struct{ from, n int64 }

// eachIn calls visit with the index of each element of a slice, in order.
func eachIn(dims []pgtypes.Dim, spans []span, visit func(at int64)) {
	var walk func(dim int, at int64)
	walk = func(dim int, at int64) {
		if dim == len(spans) {
			visit(at)
			return
		}
		for k := range spans[dim].n {
			walk(dim+1, at*int64(dims[dim].Len)+spans[dim].from+k)
		}
	}

	walk(0, 0)
}
