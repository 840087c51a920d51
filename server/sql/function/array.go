package function

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	registerAnySize(map[string]Func{
		"array_length": dimension(func(d pgtypes.Dim) int64 { return int64(d.Len) }),
		"array_lower":  dimension(func(d pgtypes.Dim) int64 { return int64(d.Lower) }),
		"array_upper":  dimension(func(d pgtypes.Dim) int64 { return int64(d.Lower) + int64(d.Len) - 1 }),
		"array_cardinality": func(_ Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewInt(int64(len(a[0].Array().Elems))), nil
		},
		"array_ndims": func(_ Session, _ *Call, a []Value) (Value, error) {
			if len(a[0].Array().Dims) == 0 {
				return Value{}, nil
			}
			return pgtypes.NewInt(int64(len(a[0].Array().Dims))), nil
		},
		"array_dims": arrayDims,
		"array_append": func(s Session, c *Call, a []Value) (Value, error) {
			return appendElement(s.Meter(), c, a[0], a[1], false)
		},
		"array_prepend": func(s Session, c *Call, a []Value) (Value, error) {
			return appendElement(s.Meter(), c, a[1], a[0], true)
		},
		"array_cat":                    arrayCat,
		"array_position":               arrayPosition,
		"array_position_start":         arrayPosition,
		"array_positions":              arrayPositions,
		"trim_array":                   trimArray,
		"array_fill":                   arrayFill,
		"array_fill_with_lower_bounds": arrayFill,
		"width_bucket_array":           bucketArray,
		"array_remove":                 arrayRemove,
		"array_replace":                arrayReplace,
		"array_to_text":                arrayToText,
		"array_to_text_null":           arrayToText,
		"text_to_array":                textToArray,
		"text_to_array_null":           textToArray,
		"arraycontains": func(s Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewBool(containsAll(s.Meter(), a[0].Array(), a[1].Array())), nil
		},
		"arraycontained": func(s Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewBool(containsAll(s.Meter(), a[1].Array(), a[0].Array())), nil
		},
		"arrayoverlap": func(s Session, _ *Call, a []Value) (Value, error) {
			x, y := a[0].Array(), a[1].Array()
			for _, v := range x.Elems {
				if !v.IsNull() && indexOf(s.Meter(), y, v, 0) >= 0 {
					return pgtypes.NewBool(true), nil
				}
			}
			return pgtypes.NewBool(false), nil
		},
	})
}

// dimension returns a function that reads a property of one array dimension. The result is NULL if the array has no
// such dimension.
func dimension(of func(pgtypes.Dim) int64) Func {
	return func(_ Session, _ *Call, a []Value) (Value, error) {
		dims, n := a[0].Array().Dims, a[1].Int()
		if n < 1 || n > int64(len(dims)) {
			return Value{}, nil
		}
		return pgtypes.NewInt(of(dims[n-1])), nil
	}
}

func arrayDims(_ Session, _ *Call, a []Value) (Value, error) {
	if len(a[0].Array().Dims) == 0 {
		return Value{}, nil
	}

	var b strings.Builder
	for _, d := range a[0].Array().Dims {
		fmt.Fprintf(&b, "[%d:%d]", d.Lower, int64(d.Lower)+int64(d.Len)-1)
	}

	return pgtypes.NewText(b.String()), nil
}

// appendElement adds an element at one end of a one-dimensional array. A NULL array counts as empty.
func appendElement(m *meter.Meter, c *Call, arr, v Value, front bool) (Value, error) {
	out := &pgtypes.Array{Elem: pgtypes.ElemOf(c.Result)}
	lower := int32(1)
	if !arr.IsNull() {
		in := arr.Array()
		if len(in.Dims) > 1 {
			return Value{}, sqlstate.New("22000", "argument must be empty or one-dimensional array")
		}
		if len(in.Dims) == 1 {
			lower = in.Dims[0].Lower
		}
		out.Elems = in.Elems
	}

	if front {
		out.Elems = meter.Concat(m, []Value{v}, out.Elems)
	} else {
		out.Elems = meter.Concat(m, out.Elems, []Value{v})
	}

	out.Dims = []pgtypes.Dim{{Len: int32(len(out.Elems)), Lower: lower}}
	return pgtypes.NewArray(out), nil
}

// arrayCat concatenates two arrays. They must have the same number of dimensions, or one must have the shape of an
// element of the other.
func arrayCat(s Session, _ *Call, a []Value) (Value, error) {
	switch {
	case a[0].IsNull():
		return a[1], nil
	case a[1].IsNull():
		return a[0], nil
	}

	x, y := a[0].Array(), a[1].Array()
	if len(x.Dims) == 0 {
		return a[1], nil
	}
	if len(y.Dims) == 0 {
		return a[0], nil
	}

	out := &pgtypes.Array{Elem: x.Elem, Elems: meter.Concat(s.Meter(), x.Elems, y.Elems)}
	incompatible := func(detail string) (Value, error) {
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "cannot concatenate incompatible arrays").
			WithDetail("%s", detail)
	}

	xd := x.Dims
	yd := y.Dims
	switch {
	case len(xd) == len(yd):
		if !sameLengths(xd[1:], yd[1:]) {
			return incompatible("Arrays with differing element dimensions are not compatible for concatenation.")
		}
		out.Dims = append([]pgtypes.Dim{{Len: xd[0].Len + yd[0].Len, Lower: xd[0].Lower}}, xd[1:]...)
	case len(xd) == len(yd)+1 && sameLengths(xd[1:], yd):
		out.Dims = append([]pgtypes.Dim{{Len: xd[0].Len + 1, Lower: xd[0].Lower}}, xd[1:]...)
	case len(yd) == len(xd)+1 && sameLengths(yd[1:], xd):
		out.Dims = append([]pgtypes.Dim{{Len: yd[0].Len + 1, Lower: yd[0].Lower}}, yd[1:]...)
	default:
		return incompatible(fmt.Sprintf("Arrays of %d and %d dimensions are not compatible for concatenation.",
			len(xd), len(yd)))
	}

	return pgtypes.NewArray(out), nil
}

func sameLengths(a, b []pgtypes.Dim) bool {
	if len(a) != len(b) {
		return false
	}

	for i := range a {
		if a[i].Len != b[i].Len {
			return false
		}
	}

	return true
}

// indexOf returns the first index of v at or after from, or -1 if there is none. NULL matches NULL.
func indexOf(m *meter.Meter, a *pgtypes.Array, v Value, from int) int {
	for i := from; i < len(a.Elems); i++ {
		m.Tick(8)
		x := a.Elems[i]
		if (x.IsNull() && v.IsNull()) || (!x.IsNull() && !v.IsNull() && pgtypes.CompareMetered(m, a.Elem, x, v) == 0) {
			return i
		}
	}

	return -1
}

func containsAll(m *meter.Meter, in, what *pgtypes.Array) bool {
	for _, v := range what.Elems {
		if v.IsNull() || indexOf(m, in, v, 0) < 0 {
			return false
		}
	}
	return true
}

func oneDimension(a *pgtypes.Array, does string) error {
	if len(a.Dims) > 1 {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s multidimensional arrays is not supported", does)
	}
	return nil
}

func arrayPosition(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	arr := a[0].Array()
	if err := oneDimension(arr, "searching for elements in"); err != nil {
		return Value{}, err
	}
	if len(arr.Dims) == 0 {
		return Value{}, nil
	}

	from := int64(0)
	if len(a) > 2 {
		if a[2].IsNull() {
			return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "initial position must not be null")
		}
		from = max(0, a[2].Int()-int64(arr.Dims[0].Lower))
	}

	i := indexOf(s.Meter(), arr, a[1], int(min(from, int64(len(arr.Elems)))))
	if i < 0 {
		return Value{}, nil
	}

	return pgtypes.NewInt(int64(arr.Dims[0].Lower) + int64(i)), nil
}

// arrayPositions returns all positions of a value in an array. NULL matches NULL.
func arrayPositions(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	arr := a[0].Array()
	if err := oneDimension(arr, "searching for elements in"); err != nil {
		return Value{}, err
	}

	var out []Value
	for i := indexOf(s.Meter(), arr, a[1], 0); i >= 0; i = indexOf(s.Meter(), arr, a[1], i+1) {
		out = meter.Append(s.Meter(), out, pgtypes.NewInt(int64(arr.Dims[0].Lower)+int64(i)))
	}

	return pgtypes.List(pgtypes.Int4, out), nil
}

// trimArray implements trim_array, which removes the last elements of an array.
func trimArray(_ Session, _ *Call, a []Value) (Value, error) {
	arr := a[0].Array()
	n := a[1].Int()
	size := int64(0)
	if len(arr.Dims) > 0 {
		size = int64(arr.Dims[0].Len)
	}
	if n < 0 || n > size {
		return Value{}, sqlstate.Errorf(sqlstate.ArraySubscriptError,
			"number of elements to trim must be between 0 and %d", size)
	}
	if n == size {
		return pgtypes.NewArray(&pgtypes.Array{Elem: arr.Elem}), nil
	}

	each := int64(len(arr.Elems)) / size
	out := &pgtypes.Array{
		Elem:  arr.Elem,
		Dims:  append([]pgtypes.Dim(nil), arr.Dims...),
		Elems: arr.Elems[:each*(size-n)],
	}
	out.Dims[0] = pgtypes.Dim{Len: int32(size - n), Lower: 1}
	return pgtypes.NewArray(out), nil
}

// arrayFill implements array_fill, which fills an array of the given dimensions with one value.
func arrayFill(s Session, c *Call, a []Value) (Value, error) {
	wrong := func(detail string) error {
		return sqlstate.New(sqlstate.ArraySubscriptError, "wrong number of array subscripts").WithDetail("%s", detail)
	}

	for _, list := range a[1:] {
		if list.IsNull() {
			return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed,
				"dimension array or low bound array cannot be null")
		}
	}

	for _, list := range a[1:] {
		if len(list.Array().Dims) > 1 {
			return Value{}, wrong("Dimension array must be one dimensional.")
		}
		if slices.ContainsFunc(list.Array().Elems, Value.IsNull) {
			return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "dimension values cannot be null")
		}
	}

	lengths := a[1].Array().Elems
	if len(lengths) > pgtypes.MaxDims {
		return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", len(lengths), pgtypes.MaxDims)
	}
	if len(a) > 2 && len(a[2].Array().Elems) != len(lengths) {
		return Value{}, wrong("Low bound array has different size than dimensions array.")
	}

	out := &pgtypes.Array{Elem: pgtypes.ElemOf(c.Result)}
	total := int64(min(len(lengths), 1))
	for i, n := range lengths {
		d := pgtypes.Dim{Len: int32(n.Int()), Lower: 1}
		if len(a) > 2 {
			d.Lower = int32(a[2].Array().Elems[i].Int())
		}

		total *= n.Int()
		if n.Int() < 0 || total > pgtypes.MaxArraySize {
			return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"array size exceeds the maximum allowed (%d)", pgtypes.MaxArraySize)
		}
		if int64(d.Lower)+n.Int() > math.MaxInt32 {
			return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"array lower bound is too large: %d", d.Lower)
		}

		out.Dims = append(out.Dims, d)
	}

	if total == 0 {
		out.Dims = nil
		return pgtypes.NewArray(out), nil
	}

	m := s.Meter()
	out.Elems = meter.Reserve[Value](m, nil, int(total))
	for range total {
		out.Elems = meter.Append(m, out.Elems, a[0])
	}

	return pgtypes.NewArray(out), nil
}

func arrayRemove(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	arr := a[0].Array()
	if err := oneDimension(arr, "removing elements from"); err != nil {
		return Value{}, err
	}

	out := &pgtypes.Array{Elem: arr.Elem}
	for i, v := range arr.Elems {
		if indexOf(s.Meter(), &pgtypes.Array{Elem: arr.Elem, Elems: arr.Elems[i : i+1]}, a[1], 0) < 0 {
			out.Elems = meter.Append(s.Meter(), out.Elems, v)
		}
	}

	if len(out.Elems) == len(arr.Elems) {
		return a[0], nil
	}
	if len(out.Elems) > 0 {
		out.Dims = []pgtypes.Dim{{Len: int32(len(out.Elems)), Lower: arr.Dims[0].Lower}}
	}

	return pgtypes.NewArray(out), nil
}

func arrayReplace(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	arr := a[0].Array()
	out := &pgtypes.Array{Elem: arr.Elem, Dims: arr.Dims, Elems: meter.Concat(s.Meter(), arr.Elems)}
	for i := range out.Elems {
		if indexOf(s.Meter(), &pgtypes.Array{Elem: arr.Elem, Elems: arr.Elems[i : i+1]}, a[1], 0) == 0 {
			out.Elems[i] = a[2]
		}
	}

	return pgtypes.NewArray(out), nil
}

// arrayToText implements array_to_string. NULL elements are omitted unless the call passes a replacement text.
func arrayToText(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() || a[1].IsNull() {
		return Value{}, nil
	}

	arr := a[0].Array()
	var b []byte
	m := s.Meter()
	first := true
	for _, v := range arr.Elems {
		m.Tick(meter.Step)
		s := s.Style().TextOf(arr.Elem, v)
		if v.IsNull() {
			if len(a) < 3 || a[2].IsNull() {
				continue
			}
			s = a[2].Text()
		}

		if !first {
			b = m.Write(b, a[1].Text())
		}

		first = false
		b = m.Write(b, s)
	}

	return pgtypes.NewText(meter.String(b)), nil
}

// textToArray implements string_to_array. If the separator is NULL, each character becomes an element.
func textToArray(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}

	var elems []Value
	m := s.Meter()
	add := func(field string) {
		v := pgtypes.NewText(field)
		if len(a) > 2 && !a[2].IsNull() && a[2].Text() == field {
			v = Value{}
		}
		elems = meter.Append(m, elems, v)
	}

	switch text := a[0].Text(); {
	case text == "":
	case a[1].IsNull():
		for _, r := range text {
			m.Tick(meter.Step)
			add(string(r))
		}
	case a[1].Text() == "":
		add(text)
	default:
		for field := range m.Split(text, a[1].Text()) {
			add(field)
		}
	}

	return pgtypes.List(pgtypes.Text, elems), nil
}

// bucketArray implements width_bucket with a sorted list of the buckets' lower bounds.
func bucketArray(s Session, c *Call, a []Value) (Value, error) {
	bounds := a[1].Array()
	if len(bounds.Dims) > 1 {
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "thresholds must be one-dimensional array")
	}
	if slices.ContainsFunc(bounds.Elems, Value.IsNull) {
		return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "thresholds array must not contain NULLs")
	}

	return pgtypes.NewInt(int64(sort.Search(len(bounds.Elems), func(i int) bool {
		return pgtypes.CompareMetered(s.Meter(), c.Args[0], a[0], bounds.Elems[i]) < 0
	}))), nil
}
