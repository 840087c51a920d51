package function

import (
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

func init() {
	registerAnySizeSets(map[string]SetFunc{
		"generate_series_int4":         func(_ Session, _ *Call, a []Value) (Set, error) { return series(a, 32) },
		"generate_series_step_int4":    func(_ Session, _ *Call, a []Value) (Set, error) { return series(a, 32) },
		"generate_series_int8":         func(_ Session, _ *Call, a []Value) (Set, error) { return series(a, 64) },
		"generate_series_step_int8":    func(_ Session, _ *Call, a []Value) (Set, error) { return series(a, 64) },
		"generate_series_numeric":      numericSeries,
		"generate_series_step_numeric": numericSeries,
		"array_unnest":                 unnest,
		"regexp_matches_no_flags": func(s Session, _ *Call, a []Value) (Set, error) {
			return regexMatches(s, a[0].Text(), a[1].Text(), "")
		},
		"regexp_matches": func(s Session, _ *Call, a []Value) (Set, error) {
			return regexMatches(s, a[0].Text(), a[1].Text(), a[2].Text())
		},
		"regexp_split_to_table_no_flags": func(s Session, _ *Call, a []Value) (Set, error) {
			return splitByRegex(s, a[0], a[1], pgtypes.NewText(""))
		},
		"regexp_split_to_table": func(s Session, _ *Call, a []Value) (Set, error) {
			return splitByRegex(s, a[0], a[1], a[2])
		},
		"text_to_table":             textToTable,
		"text_to_table_null":        textToTable,
		"generate_subscripts":       subscripts,
		"generate_subscripts_nodir": subscripts,
	})
}

// series implements generate_series for integers. The series ends if a step would overflow the type.
func series(a []Value, bits int) (Set, error) {
	at := a[0].Int()
	end := a[1].Int()
	step := int64(1)
	if len(a) > 2 {
		step = a[2].Int()
		if step == 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameterValue, "step size cannot equal zero")
		}
	}

	done := false
	return func() (Value, bool, error) {
		if done || (step > 0 && at > end) || (step < 0 && at < end) {
			return Value{}, false, nil
		}

		v := at
		at += step
		if (at > v) != (step > 0) || (bits == 32 && at != int64(int32(at))) {
			done = true
		}

		return pgtypes.NewInt(v), true, nil
	}, nil
}

func numericSeries(s Session, _ *Call, a []Value) (Set, error) {
	step := pgtypes.NumericFromInt(1)
	if len(a) > 2 {
		step = a[2].Numeric()
	}

	for i, what := range []string{"start", "stop", "step size"} {
		d := step
		if i < 2 {
			d = a[i].Numeric()
		}

		if d.Form != apd.Finite {
			kind := "infinity"
			if d.Form == apd.NaN {
				kind = "NaN"
			}
			if i < 2 {
				what += " value"
			}
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s cannot be %s", what, kind)
		}
	}

	if step.IsZero() {
		return nil, sqlstate.New(sqlstate.InvalidParameterValue, "step size cannot equal zero")
	}

	at := a[0].Numeric()
	end := a[1].Numeric()
	scale := max(pgtypes.NumericScale(at), pgtypes.NumericScale(step))
	inc := pgtypes.NumericBig(pgtypes.NumericRound(step, scale))
	return func() (Value, bool, error) {
		if err := s.Meter().Check(pgtypes.NewNumeric(at).Size() + pgtypes.NewNumeric(end).Size()); err != nil {
			return Value{}, false, err
		}

		c := at.Cmp(end)
		if (!step.Negative && c > 0) || (step.Negative && c < 0) {
			return Value{}, false, nil
		}

		v := at
		at = pgtypes.NumericFromBig(new(big.Int).Add(pgtypes.NumericBig(pgtypes.NumericRound(at, scale)), inc), scale)
		return pgtypes.NewNumeric(v), true, nil
	}, nil
}

func unnest(_ Session, _ *Call, a []Value) (Set, error) {
	return fromList(a[0].Array().Elems, nil)
}

func fromList(elems []Value, err error) (Set, error) {
	if err != nil {
		return nil, err
	}

	return func() (Value, bool, error) {
		if len(elems) == 0 {
			return Value{}, false, nil
		}
		v := elems[0]
		elems = elems[1:]
		return v, true, nil
	}, nil
}

// fromNewList is fromList for a list that the function has built. The list stays charged until it is freed.
func fromNewList(s Session, elems []Value) (Set, error) {
	s.Meter().Release(0)
	return fromList(elems, s.Made(pgtypes.List(0, elems)))
}

// appendRow appends a new row value to a list, and counts its memory.
func appendRow(m *meter.Meter, rows []Value, row Value) []Value {
	m.Tick(meter.Step * len(row.Record().Fields))
	m.Grow(2*budget.ValueSize + 2*budget.ValueSize*len(row.Record().Fields))
	return meter.Append(m, rows, row)
}

func regexMatches(s Session, text, pattern, flags string) (Set, error) {
	rows, err := scalar.RegexMatches(s.Meter(), text, pattern, flags)
	if err != nil {
		return nil, err
	}
	return fromNewList(s, rows)
}

func subscripts(_ Session, _ *Call, a []Value) (Set, error) {
	arr := a[0].Array()
	dim := a[1].Int()
	if dim < 1 || dim > int64(len(arr.Dims)) {
		return func() (Value, bool, error) { return Value{}, false, nil }, nil
	}

	d := arr.Dims[dim-1]
	lo := int64(d.Lower)
	hi := int64(d.Lower) + int64(d.Len) - 1
	step := int64(1)
	if len(a) > 2 && a[2].Bool() {
		lo, hi, step = hi, lo, -1
	}

	return series([]Value{pgtypes.NewInt(lo), pgtypes.NewInt(hi), pgtypes.NewInt(step)}, 64)
}

// splitByRegex implements regexp_split_to_table.
func splitByRegex(s Session, args ...Value) (Set, error) {
	v, err := scalar.Metered["regexp_split_to_array"](s.Meter(), args)
	if err != nil {
		return nil, err
	}
	return fromNewList(s, v.Array().Elems)
}

// textToTable implements string_to_table.
func textToTable(s Session, c *Call, a []Value) (Set, error) {
	v, err := textToArray(s, c, a)
	if err != nil || v.IsNull() {
		return fromList(nil, err)
	}
	return fromNewList(s, v.Array().Elems)
}
