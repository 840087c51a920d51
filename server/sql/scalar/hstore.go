package scalar

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addMetered(map[string]MeteredFunc{
		"hstore_from_text": func(m *meter.Meter, a []Value) (Value, error) {
			if a[0].IsNull() {
				return pgtypes.Null(), nil
			}
			return pgtypes.HstoreOf(m, a[:2])
		},
		"hstore_from_array":  hstoreFromArray,
		"hstore_from_arrays": hstoreFromArrays,
	})
}

// hstoreFromArray implements hstore(text[]). Keys and values alternate, or the array has one row for each pair.
func hstoreFromArray(m *meter.Meter, a []Value) (Value, error) {
	array := a[0].Array()
	switch dims := array.Dims; {
	case len(dims) == 1 && dims[0].Len%2 != 0:
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "array must have even number of elements")
	case len(dims) == 2 && dims[1].Len != 2:
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "array must have two columns")
	case len(dims) > 2:
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "wrong number of array subscripts")
	}

	return pgtypes.HstoreOf(m, array.Elems)
}

// hstoreFromArrays implements hstore(keys text[], values text[]). If values is NULL, every value is NULL.
func hstoreFromArrays(m *meter.Meter, a []Value) (Value, error) {
	if a[0].IsNull() {
		return pgtypes.Null(), nil
	}

	keys := a[0].Array()
	values := a[1].Array()
	switch {
	case len(keys.Dims) > 1 || (values != nil && len(values.Dims) > 1):
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "wrong number of array subscripts")
	case values != nil && !slices.Equal(keys.Dims, values.Dims):
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "arrays must have same bounds")
	}

	items := meter.Reserve[Value](m, nil, 2*len(keys.Elems))
	for i, key := range keys.Elems {
		value := pgtypes.Null()
		if values != nil {
			value = values.Elems[i]
		}
		items = append(items, key, value)
	}

	return pgtypes.HstoreOf(m, items)
}
