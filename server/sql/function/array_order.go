package function

import (
	"math/rand/v2"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// These functions reorder the first dimension of an array.
func init() {
	registerAnySize(map[string]Func{
		"array_reverse": func(s Session, _ *Call, a []Value) (Value, error) {
			order := firstDimension(s.Meter(), a[0].Array())
			slices.Reverse(order)
			return reordered(s.Meter(), a[0].Array(), order), nil
		},
		"array_shuffle": func(s Session, _ *Call, a []Value) (Value, error) {
			order := firstDimension(s.Meter(), a[0].Array())
			if len(order) < 2 {
				return a[0], nil
			}
			return reordered(s.Meter(), a[0].Array(), sample(s.Meter(), order, len(order))), nil
		},
		"array_sample": arraySample,
		"array_sort":   arraySort,
	})
}

// firstDimension returns the positions in the first dimension of an array, starting at 0.
func firstDimension(m *meter.Meter, in *pgtypes.Array) []int {
	if len(in.Dims) == 0 {
		return nil
	}

	m.Grow(8 * int(in.Dims[0].Len))
	order := make([]int, in.Dims[0].Len)
	for i := range order {
		order[i] = i
	}

	return order
}

// subarray returns the elements at a position of the first dimension.
func subarray(in *pgtypes.Array, position int) []Value {
	width := len(in.Elems) / int(in.Dims[0].Len)
	return in.Elems[position*width:][:width]
}

// reordered returns an array that consists of the given positions of another array's first dimension.
func reordered(m *meter.Meter, in *pgtypes.Array, order []int) Value {
	out := &pgtypes.Array{Elem: in.Elem}
	if len(order) > 0 {
		out.Dims = slices.Clone(in.Dims)
		out.Dims[0].Len = int32(len(order))
		out.Elems = meter.Reserve(m, out.Elems, len(order)*len(subarray(in, 0)))
	}

	for _, position := range order {
		m.Tick(meter.Step)
		out.Elems = append(out.Elems, subarray(in, position)...)
	}

	return pgtypes.NewArray(out)
}

// sample moves n randomly chosen items to the start of a list, and returns them. As in PostgreSQL, setseed does not
// affect the choice.
func sample(m *meter.Meter, list []int, n int) []int {
	for i := range n {
		m.Tick(meter.Step)
		k := i + rand.IntN(len(list)-i)
		list[i], list[k] = list[k], list[i]
	}
	return list[:n]
}

func arraySample(s Session, _ *Call, a []Value) (Value, error) {
	order := firstDimension(s.Meter(), a[0].Array())
	n := int(a[1].Int())
	if n < 0 || n > len(order) {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"sample size must be between 0 and %d", len(order))
	}

	out := reordered(s.Meter(), a[0].Array(), sample(s.Meter(), order, n))
	if n > 0 {
		out.Array().Dims[0].Lower = 1
	}

	return out, nil
}

// arraySort implements array_sort(array [, descending [, nulls_first]]).
func arraySort(s Session, _ *Call, a []Value) (Value, error) {
	in := a[0].Array()
	order := firstDimension(s.Meter(), a[0].Array())
	direction := 1
	if len(a) > 1 && a[1].Bool() {
		direction = -1
	}

	nulls := 1 // The result of comparing NULL with another value, before the direction is applied.
	if len(a) > 2 && len(in.Dims) == 1 && a[2].Bool() != a[1].Bool() {
		nulls = -1
	}

	m := s.Meter()
	compare := func(x, y Value) int {
		m.Tick(meter.Step)
		switch {
		case x.IsNull() && y.IsNull():
			return 0
		case x.IsNull():
			return nulls
		case y.IsNull():
			return -nulls
		}

		return pgtypes.CompareMetered(m, in.Elem, x, y)
	}

	slices.SortStableFunc(order, func(i, k int) int {
		return direction * slices.CompareFunc(subarray(in, i), subarray(in, k), compare)
	})
	return reordered(s.Meter(), in, order), nil
}
