package function

import (
	"math"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// OrderedSet computes an ordered-set aggregate (WITHIN GROUP) from its direct arguments and the values of the
// group, which are sorted and not NULL.
type OrderedSet func(m *meter.Meter, typ pgtypes.OID, direct, values []Value) (Value, error)

// Mode returns the most frequent value. In a tie, it returns the first one.
func Mode(m *meter.Meter, typ pgtypes.OID, _, values []Value) (Value, error) {
	var best Value
	most := 0
	run := 0
	for i, v := range values {
		if i == 0 || pgtypes.CompareMetered(m, typ, values[i-1], v) != 0 {
			run = 0
		}
		run++
		if run > most {
			best = values[i-run+1]
			most = run
		}
	}

	return best, nil
}

// PercentileDisc returns the first value whose position in the ordering is at or above the given fraction.
func PercentileDisc(_ *meter.Meter, typ pgtypes.OID, direct, values []Value) (Value, error) {
	return percentiles(typ, direct[0], values, func(p float64) (Value, error) {
		return values[max(0, int(math.Ceil(p*float64(len(values))))-1)], nil
	})
}

// PercentileCont returns the value at the given fraction, interpolating between adjacent values.
func PercentileCont(_ *meter.Meter, typ pgtypes.OID, direct, values []Value) (Value, error) {
	return percentiles(typ, direct[0], values, func(p float64) (Value, error) {
		at := float64(p * float64(len(values)-1)) // The outer conversion prevents a fused multiply-add.
		low := values[int(math.Floor(at))]
		high := values[int(math.Ceil(at))]

		part := at - math.Floor(at)
		if part == 0 {
			return low, nil
		}
		if typ == pgtypes.Interval {
			return scalar.BetweenIntervals(low, high, part)
		}

		return pgtypes.NewFloat(low.Float() + float64(part*(high.Float()-low.Float()))), nil
	})
}

// percentiles computes one percentile. If p is an array of fractions, it returns an array of the same shape.
func percentiles(typ pgtypes.OID, p Value, values []Value, of func(p float64) (Value, error)) (Value, error) {
	one := func(p Value) (Value, error) {
		if p.IsNull() {
			return Value{}, nil
		}
		if f := p.Float(); !(f >= 0 && f <= 1) {
			return Value{}, sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
				"percentile value %s is not between 0 and 1", scalar.FormatG(f, 6))
		}
		if len(values) == 0 {
			return Value{}, nil
		}

		return of(p.Float())
	}

	a := p.Array()
	if a == nil {
		return one(p)
	}
	if len(values) == 0 {
		return Value{}, nil
	}

	out := &pgtypes.Array{Elem: typ, Dims: a.Dims}
	for _, e := range a.Elems {
		v, err := one(e)
		if err != nil {
			return v, err
		}
		out.Elems = append(out.Elems, v)
	}

	return pgtypes.NewArray(out), nil
}
