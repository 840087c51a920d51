package scalar

import (
	"math"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	add(map[string]Func{"width_bucket_numeric": bucketNumeric, "width_bucket_float8": bucketFloat})
}

func noBucket(message string) error {
	return sqlstate.New(sqlstate.InvalidArgumentForWidthBucket, message)
}

// checkBuckets rejects arguments that do not define valid buckets.
func checkBuckets(count int64, nan, infinite, empty bool) error {
	switch {
	case count <= 0:
		return noBucket("count must be greater than zero")
	case nan:
		return noBucket("operand, lower bound, and upper bound cannot be NaN")
	case infinite:
		return noBucket("lower and upper bounds must be finite")
	case empty:
		return noBucket("lower bound cannot equal upper bound")
	}

	return nil
}

// outside returns the bucket for an operand before the first bound, or at or after the second bound.
func outside(before bool, count int64) (Value, error) {
	if before {
		return pgtypes.NewInt(0), nil
	}
	if count == math.MaxInt32 {
		return Value{}, outOfRange("integer")
	}

	return pgtypes.NewInt(count + 1), nil
}

// bucketNumeric rounds the quotient as PostgreSQL does, so an operand just before the second bound can fall outside the
// range. The bounds may be in either order.
func bucketNumeric(a []Value) (Value, error) {
	x := a[0].Numeric()
	from := a[1].Numeric()
	to := a[2].Numeric()
	count := a[3].Int()
	order := pgtypes.Compare(pgtypes.Numeric, a[1], a[2])
	if err := checkBuckets(count, isNaN(x) || isNaN(from) || isNaN(to),
		isInf(from) || isInf(to), order == 0); err != nil {
		return Value{}, err
	}

	before := pgtypes.Compare(pgtypes.Numeric, a[0], a[1]) == order
	if before || pgtypes.Compare(pgtypes.Numeric, a[0], a[2]) != order {
		return outside(before, count)
	}

	// None of these fails: the numbers are finite, and the width is not 0.
	part, _ := addNumeric(x, from, true)
	width, _ := addNumeric(to, from, true)
	part, _ = mulNumeric(part, pgtypes.NumericFromInt(count))

	part, err := divNumeric(part, width)
	if err != nil {
		return Value{}, err
	}

	bucket := pgtypes.NumericBig(floorNumeric(part, -1)).Int64() + 1
	if bucket > math.MaxInt32 {
		return Value{}, outOfRange("integer")
	}

	return pgtypes.NewInt(bucket), nil
}

// bucketFloat uses floating-point arithmetic as PostgreSQL does, with the same rounding errors.
func bucketFloat(a []Value) (Value, error) {
	x := a[0].Float()
	from := a[1].Float()
	to := a[2].Float()
	count := a[3].Int()
	nan := math.IsNaN(x) || math.IsNaN(from) || math.IsNaN(to)
	if err := checkBuckets(count, nan, math.IsInf(from, 0) || math.IsInf(to, 0), from == to); err != nil {
		return Value{}, err
	}
	if from > to {
		x = -x
		from = -from
		to = -to
	}
	if x < from || x >= to {
		return outside(x < from, count)
	}

	bucket := float64(count)*(x-from)/(to-from) + 1
	if !(bucket <= math.MaxInt32) { // PostgreSQL 15 gets this result when the conversion to int4 overflows.
		return pgtypes.NewInt(math.MinInt32), nil
	}

	return pgtypes.NewInt(int64(bucket)), nil
}
