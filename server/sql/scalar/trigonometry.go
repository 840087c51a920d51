package scalar

import (
	"math"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// Angles are in radians. The last digits may differ from PostgreSQL's, which are those of its C library.
func init() {
	add(map[string]Func{
		"dsin":  trigonometric(math.Sin),
		"dcos":  trigonometric(math.Cos),
		"dtan":  trigonometric(math.Tan),
		"dcot":  trigonometric(func(x float64) float64 { return 1 / math.Tan(x) }),
		"dasin": trigonometric(func(x float64) float64 { return math.Atan2(x, otherLeg(x)) }),
		"dacos": trigonometric(func(x float64) float64 { return math.Atan2(otherLeg(x), x) }),
		"datan": trigonometric(math.Atan),
		"datan2": func(a []Value) (Value, error) {
			return pgtypes.NewFloat(math.Atan2(a[0].Float(), a[1].Float())), nil
		},
	})
}

// trigonometric wraps f so that it rejects arguments for which f is undefined.
func trigonometric(f func(float64) float64) Func {
	return func(a []Value) (Value, error) {
		x := a[0].Float()
		y := f(x)
		if math.IsNaN(y) && !math.IsNaN(x) {
			return Value{}, sqlstate.New(sqlstate.NumericValueOutOfRange, "input is out of range")
		}
		return pgtypes.NewFloat(y), nil
	}
}

// otherLeg returns the root of 1 - x². It keeps the digits that math.Asin and math.Acos lose where x is near 1.
func otherLeg(x float64) float64 { return math.Sqrt((1 - x) * (1 + x)) }
