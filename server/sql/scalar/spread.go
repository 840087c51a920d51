package scalar

import (
	"math"
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"seqd/server/sql/pgtypes"
)

// Variance computes var_pop, var_samp, stddev_pop and stddev_samp of integers and numerics, from
// the exact sums of the values and of their squares.
type Variance struct {
	n          int64
	odd        bool // Whether any value was NaN or infinite.
	sum, power *big.Int
	sumScale   int // Scale of sum. The scale of power is twice as large.
}

// Add adds a value that is not NULL.
func (v *Variance) Add(typ pgtypes.OID, x Value) {
	d := x.Numeric()
	if typ != pgtypes.Numeric {
		d = pgtypes.NumericFromInt(x.Int())
	}

	v.n++
	if d.Form != apd.Finite {
		v.odd = true
		return
	}
	if v.sum == nil {
		v.sum = new(big.Int)
		v.power = new(big.Int)
	}

	if more := pgtypes.NumericScale(d) - v.sumScale; more > 0 {
		v.sum.Mul(v.sum, pgtypes.Pow10(more))
		v.power.Mul(v.power, pgtypes.Pow10(2*more))
		v.sumScale += more
	}

	n := scaled(d, v.sumScale)
	v.sum.Add(v.sum, n)
	v.power.Add(v.power, new(big.Int).Mul(n, n))
}

// Result returns the sample or population variance, or the standard deviation if root is set. It returns NULL if
// there are too few values.
func (v *Variance) Result(sample, root bool) (Value, error) {
	if v.n == 0 || (sample && v.n == 1) {
		return Value{}, nil
	}
	if v.odd {
		return pgtypes.NewNumeric(pgtypes.NumericNaN()), nil
	}

	n := big.NewInt(v.n)
	above := new(big.Int).Mul(n, v.power)
	above.Sub(above, new(big.Int).Mul(v.sum, v.sum))

	if above.Sign() <= 0 {
		return pgtypes.NewNumeric(pgtypes.NumericFromInt(0)), nil
	}

	below := new(big.Int).Mul(n, n)
	if sample {
		below.Sub(below, n)
	}

	a := pgtypes.NumericFromBig(above, 2*v.sumScale)
	b := pgtypes.NumericFromBig(below, 0)
	scale := divScale(a, b)
	q := quotient(a, b, scale, true)
	if root {
		q = sqrtTo(q, scale)
	}

	return numeric(q, nil)
}

// Moments accumulates floats with the Youngs-Cramer algorithm: pairs for the regression aggregates, or single
// values (with Y unused) for the variance aggregates.
type Moments struct{ N, X, XX, Y, YY, XY float64 }

// Add adds a pair.
func (m *Moments) Add(x, y float64) error {
	was := *m
	m.N++
	m.X += x
	m.Y += y

	if was.N == 0 {
		if odd(x) {
			m.XX = math.NaN()
			m.XY = math.NaN()
		}
		if odd(y) {
			m.YY = math.NaN()
			m.XY = math.NaN()
		}
		return nil
	}

	dx := float64(x*m.N) - m.X
	dy := float64(y*m.N) - m.Y
	scale := 1 / float64(m.N*was.N)
	m.XX += float64(float64(dx*dx) * scale)
	m.YY += float64(float64(dy*dy) * scale)
	m.XY += float64(float64(dx*dy) * scale)

	return m.checkOverflow(&was, x, y)
}

// AddOne adds a single value. It is separate from Add because PostgreSQL divides here, but multiplies by a
// reciprocal for pairs.
func (m *Moments) AddOne(x float64) error {
	was := *m
	m.N++
	m.X += x

	if was.N == 0 {
		if odd(x) {
			m.XX = math.NaN()
		}
		return nil
	}

	d := float64(x*m.N) - m.X
	m.XX += float64(d*d) / float64(m.N*was.N)
	return m.checkOverflow(&was, x, 0)
}

func odd(x float64) bool { return math.IsNaN(x) || math.IsInf(x, 0) }

// checkOverflow replaces infinite sums with NaN. It returns an error if they resulted from finite inputs.
func (m *Moments) checkOverflow(was *Moments, x, y float64) error {
	inf := func(v float64) bool { return math.IsInf(v, 0) }
	badX := inf(m.X) || inf(m.XX)
	badY := inf(m.Y) || inf(m.YY)

	givenX := inf(was.X) || inf(x)
	givenY := inf(was.Y) || inf(y)
	if (badX && !givenX) || (badY && !givenY) || (inf(m.XY) && !givenX && !givenY) {
		return overflow
	}

	for _, sum := range []*float64{&m.XX, &m.YY, &m.XY} {
		if inf(*sum) {
			*sum = math.NaN()
		}
	}

	return nil
}
