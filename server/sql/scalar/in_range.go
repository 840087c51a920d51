package scalar

import (
	"cmp"
	"math"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// RangeTests maps prosrc to the implementations of in_range(value, base, offset, subtract, less). These functions
// report on which side of base ± offset a value lies, which determines the bounds of RANGE window frames.
var RangeTests = map[string]Func{
	"in_range_int8_int8":          inRangeInteger,
	"in_range_int4_int8":          inRangeInteger,
	"in_range_int4_int4":          inRangeInteger,
	"in_range_int4_int2":          inRangeInteger,
	"in_range_int2_int8":          inRangeInteger,
	"in_range_int2_int4":          inRangeInteger,
	"in_range_int2_int2":          inRangeInteger,
	"in_range_float8_float8":      inRangeFloat,
	"in_range_float4_float8":      inRangeFloat,
	"in_range_numeric_numeric":    inRangeNumeric,
	"in_range_timestamp_interval": inRangeTimestamp,
	"in_range_date_interval": func(a []Value) (Value, error) {
		return inRangeTimestamp([]Value{Midnight(a[0]), Midnight(a[1]), a[2], a[3], a[4]})
	},
	"in_range_interval_interval": func(a []Value) (Value, error) {
		return InRangeByInterval(a, pgtypes.Interval, intervals(1), intervals(-1))
	},
	// A frame of time values does not wrap around midnight, and the days in the offset are ignored.
	"in_range_time_interval": func(a []Value) (Value, error) {
		return inRangeInteger([]Value{a[0], a[1], pgtypes.NewInt(a[2].Interval().Micros), a[3], a[4]})
	},
	"in_range_timetz_interval": inRangeTimetz,
}

func badOffset() (Value, error) {
	return Value{}, sqlstate.New(sqlstate.InvalidPrecedingOrFollowing,
		"invalid preceding or following size in window function")
}

// onSide returns the result of in_range. order is the result of comparing the value with the bound.
func onSide(a []Value, order int) (Value, error) {
	return boolean(order == 0 || (order < 0) == a[4].Bool())
}

func inRangeInteger(a []Value) (Value, error) {
	base := a[1].Int()
	by := a[2].Int()
	if by < 0 {
		return badOffset()
	}
	if a[3].Bool() {
		by = -by
	}
	if overflows := (base+by < base) != (by < 0); overflows { // the bound lies beyond all values
		return onSide(a, cmp.Compare(0, by))
	}

	return onSide(a, cmp.Compare(a[0].Int(), base+by))
}

func inRangeFloat(a []Value) (Value, error) {
	base := a[1].Float()
	by := a[2].Float()
	if by < 0 || math.IsNaN(by) {
		return badOffset()
	}
	if a[3].Bool() {
		by = -by
	}

	switch {
	case math.IsNaN(a[0].Float()) || math.IsNaN(base):
		return onSide(a, pgtypes.Compare(pgtypes.Float8, a[0], a[1]))
	case math.IsNaN(base + by): // Infinity minus infinity: every value is in range.
		return boolean(true)
	}

	return onSide(a, cmp.Compare(a[0].Float(), base+by))
}

func inRangeNumeric(a []Value) (Value, error) {
	v := a[0].Numeric()
	base := a[1].Numeric()
	by := a[2].Numeric()
	switch {
	case by.Form == apd.NaN || by.Sign() < 0:
		return badOffset()
	case v.Form == apd.NaN || base.Form == apd.NaN:
		return onSide(a, pgtypes.CompareNumeric(v, base))
	}

	bound, err := addNumeric(base, by, a[3].Bool())
	if err != nil {
		return Value{}, err
	}
	if bound.Form == apd.NaN { // as with floats
		return boolean(true)
	}

	return onSide(a, pgtypes.CompareNumeric(v, bound))
}

func inRangeTimestamp(a []Value) (Value, error) {
	return InRangeByInterval(a, pgtypes.Timestamp, Functions["timestamp_pl_interval"],
		Functions["timestamp_mi_interval"])
}

// InRangeByInterval implements in_range for a type whose offsets are intervals.
func InRangeByInterval(a []Value, typ pgtypes.OID, sum, difference Func) (Value, error) {
	if pgtypes.Compare(pgtypes.Interval, a[2], pgtypes.NewInterval(pgtypes.IntervalValue{})) < 0 {
		return badOffset()
	}

	shift := sum
	if a[3].Bool() {
		shift = difference
	}

	bound, err := shift(a[1:3])
	if err != nil {
		return Value{}, err
	}

	return onSide(a, pgtypes.Compare(typ, a[0], bound))
}

func inRangeTimetz(a []Value) (Value, error) {
	// No two times are three days apart, whatever their zones.
	bound := a[1].Timetz()
	by := min(a[2].Interval().Micros, 3*pgtypes.MicrosPerDay)
	if by < 0 {
		return badOffset()
	}
	if a[3].Bool() {
		by = -by
	}

	bound.Micros += by
	return onSide(a, pgtypes.Compare(pgtypes.Timetz, a[0], pgtypes.NewTimetz(bound)))
}
