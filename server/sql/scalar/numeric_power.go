package scalar

import (
	"cmp"
	"math"
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	one := func(f func(*meter.Meter, *apd.Decimal) (*apd.Decimal, error)) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) { return numeric(f(m, a[0].Numeric())) }
	}

	addMetered(map[string]MeteredFunc{
		"numeric_power": func(m *meter.Meter, a []Value) (Value, error) {
			return numeric(powerNumeric(m, a[0].Numeric(), a[1].Numeric()))
		},
		"numeric_exp": one(expNumeric),
		"numeric_ln":  one(lnNumeric),
		"numeric_log": func(m *meter.Meter, a []Value) (Value, error) {
			return numeric(logNumericTo(m, a[0].Numeric(), a[1].Numeric()))
		},
		"sql:log/1": one(func(m *meter.Meter, d *apd.Decimal) (*apd.Decimal, error) {
			return logNumericTo(m, pgtypes.NumericFromInt(10), d)
		}),
	})

	add(map[string]Func{
		"numeric_fac": factorial,
	})
}

var numericOverflow = sqlstate.New(sqlstate.NumericValueOutOfRange, "value overflows numeric format")

// maxExponent is the greatest power of e that is computed (NUMERIC_MAX_RESULT_SCALE * 3).
const maxExponent = 6000

// maxWork bounds the digits that a power or logarithm is computed with.
const maxWork = 20_000

// powerNumeric is power(): integer exponents exactly, others by logarithm, at the
// scales that PostgreSQL's power_var chooses.
func powerNumeric(m *meter.Meter, a, b *apd.Decimal) (*apd.Decimal, error) {
	if a.Form == apd.NaN || b.Form == apd.NaN {
		if b.IsZero() || isOne(a) {
			return pgtypes.NumericFromInt(1), nil
		}
		return pgtypes.NumericNaN(), nil
	}

	whole := b
	integral := true
	if b.Form == apd.Finite {
		whole = pgtypes.NumericTrunc(b, 0)
		integral = whole.Cmp(b) == 0
	}

	switch {
	case a.IsZero() && b.Negative:
		return nil, sqlstate.New(sqlstate.InvalidArgumentForPowerFunc, "zero raised to a negative power is undefined")
	case !integral && a.Negative:
		return nil, sqlstate.New(sqlstate.InvalidArgumentForPowerFunc,
			"a negative number raised to a non-integer power yields a complex result")
	case a.Form != apd.Finite || b.Form != apd.Finite:
		return powerInfinite(a, b), nil
	}

	if n := pgtypes.NumericBig(whole); integral && n.IsInt64() && n.Int64() == int64(int32(n.Int64())) {
		return powerInt(m, a, n.Int64())
	}
	if a.IsZero() {
		return pgtypes.NumericFromBig(new(big.Int), minSigDigits), nil
	}

	negative := a.Negative && pgtypes.NumericBig(whole).Bit(0) == 1
	a = new(apd.Decimal).Abs(a)
	weight := powerWeight(m, a, b)
	switch {
	case weight*math.Ln10 >= maxExponent:
		return nil, numericOverflow
	case weight*math.Ln10 <= -maxExponent:
		return pgtypes.NumericFromBig(new(big.Int), maxScale), nil
	}

	scale := min(max(minSigDigits-int(weight), pgtypes.NumericScale(a), pgtypes.NumericScale(b), 0), maxScale)
	return compute(scale, weight, func(bits uint) *big.Float {
		x := powFloat(m, a, b, bits)
		if negative {
			x.Neg(x)
		}
		return x
	})
}

// powerWeight returns log10(a^b), or ±infinity if that overflows a float. It is accurate even if a differs from 1 only
// in its last digit.
func powerWeight(m *meter.Meter, a, b *apd.Decimal) float64 {
	bits := uint(2 * guardBits)
	if math.Abs(approxLog10(a)) < 1 { // Only near 1 does the logarithm depend on the last digits.
		bits += uint(a.NumDigits()) * 4
	}

	x := lnFloat(m, floatOf(a, bits), bits)
	exponent, _ := x.Mul(x, floatOf(b, bits)).Float64()
	return exponent * math.Log10E
}

func isOne(d *apd.Decimal) bool {
	return d.Form == apd.Finite && d.Cmp(pgtypes.NumericFromInt(1)) == 0
}

// powerInfinite returns a^b when a or b is infinite, by the rules of pow(3).
func powerInfinite(a, b *apd.Decimal) *apd.Decimal {
	one := pgtypes.NumericFromInt(1)
	abs := new(apd.Decimal).Abs(a)
	grows := !b.Negative
	if b.Form == apd.Infinite {
		if isOne(abs) {
			return one
		}
		grows = grows == (abs.Form == apd.Infinite || abs.Cmp(one) > 0)
	}

	switch {
	case isOne(a) || b.IsZero():
		return one
	case a.IsZero() || !grows:
		return pgtypes.NumericFromInt(0)
	}

	odd := b.Form == apd.Finite && pgtypes.NumericBig(pgtypes.NumericTrunc(b, 0)).Bit(0) == 1
	return pgtypes.NumericInf(a.Negative && odd)
}

// approxLog10 is log10 of |a| from its first digits; a is not zero.
func approxLog10(a *apd.Decimal) float64 {
	text := a.Coeff.Append(nil, 10)
	lead := text[:min(len(text), 17)]
	v := 0.0
	for _, c := range lead {
		v = v*10 + float64(c-'0')
	}

	return math.Log10(v) + float64(len(text)-len(lead)) - float64(pgtypes.NumericScale(a))
}

// compute calls f with enough bits of precision for scale, and rounds the result to that scale.
func compute(scale int, weight float64, f func(bits uint) *big.Float) (*apd.Decimal, error) {
	digits := scale + int(math.Abs(weight)) + 20
	if digits > maxWork {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"numeric results with this many digits are not supported")
	}

	bits := uint(float64(digits)*math.Log2(10)) + 1
	x := f(bits)
	if x.IsInf() {
		return nil, numericOverflow
	}

	x = newFloat(x.Prec()+64).Mul(x, newFloat(x.Prec()+64).SetInt(pgtypes.Pow10(scale)))
	half := big.NewFloat(0.5)
	if x.Signbit() {
		half.Neg(half)
	}

	rounded, _ := x.Add(x, half).Int(nil)
	return pgtypes.NumericFromBig(rounded, scale), nil
}

func powerInt(m *meter.Meter, a *apd.Decimal, n int64) (*apd.Decimal, error) {
	scale := min(max(minSigDigits, pgtypes.NumericScale(a)), maxScale)
	switch {
	case n == 0:
		return pgtypes.NumericRound(pgtypes.NumericFromInt(1), scale), nil
	case a.IsZero():
		return pgtypes.NumericFromBig(new(big.Int), scale), nil
	}

	weight := approxLog10(a) * float64(n)
	if weight > 131072 {
		return nil, numericOverflow
	}
	if weight+float64(scale) < -1 {
		return pgtypes.NumericFromBig(new(big.Int), scale), nil
	}

	abs := max(n, -n)
	if float64(abs)*float64(a.NumDigits()) > 200_000 {
		// The exact result has too many digits, so round the intermediate results.
		return compute(scale, weight, func(bits uint) *big.Float {
			x := powFloat(m, new(apd.Decimal).Abs(a), pgtypes.NumericFromInt(n), bits)
			if a.Negative && n%2 != 0 {
				x.Neg(x)
			}
			return x
		})
	}

	c := new(big.Int).Exp(pgtypes.NumericBig(a), big.NewInt(abs), nil)
	exact := pgtypes.NumericFromBig(c, pgtypes.NumericScale(a)*int(abs))
	if n < 0 {
		return quotient(pgtypes.NumericFromInt(1), exact, scale, true), nil
	}

	return pgtypes.NumericRound(exact, scale), nil
}

func expNumeric(m *meter.Meter, a *apd.Decimal) (*apd.Decimal, error) {
	switch {
	case a.Form == apd.Infinite && a.Negative:
		return pgtypes.NumericFromInt(0), nil
	case a.Form != apd.Finite:
		return a, nil
	}

	x, _ := floatOf(a, 64).Float64()
	if x >= maxExponent {
		return nil, numericOverflow
	}

	weight := x * math.Log10E
	scale := min(max(minSigDigits-int(max(weight, -maxScale)), pgtypes.NumericScale(a), 0), maxScale)
	if x <= -maxExponent {
		return pgtypes.NumericFromBig(new(big.Int), scale), nil
	}

	return compute(scale, weight, func(bits uint) *big.Float { return expFloat(m, floatOf(a, bits+guardBits), bits) })
}

// checkLog rejects a number whose logarithm is undefined.
func checkLog(d *apd.Decimal) error {
	switch {
	case d.IsZero():
		return sqlstate.New(sqlstate.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
	case d.Form != apd.NaN && d.Negative:
		return sqlstate.New(sqlstate.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
	}

	return nil
}

// lnNumeric returns the natural logarithm, with at least 16 significant digits.
func lnNumeric(m *meter.Meter, a *apd.Decimal) (*apd.Decimal, error) {
	if err := checkLog(a); err != nil {
		return nil, err
	}
	if a.Form != apd.Finite {
		return a, nil
	}

	scale := min(max(minSigDigits-logWeight(a), pgtypes.NumericScale(a), 0), maxScale)
	return compute(scale, 8, func(bits uint) *big.Float { return lnFloat(m, floatOf(a, bits+guardBits), bits) })
}

// logNumericTo returns the logarithm to a base.
func logNumericTo(m *meter.Meter, base, a *apd.Decimal) (*apd.Decimal, error) {
	if base.Form == apd.NaN || a.Form == apd.NaN {
		return pgtypes.NumericNaN(), nil
	}
	if err := cmp.Or(checkLog(base), checkLog(a)); err != nil {
		return nil, err
	}

	switch {
	case base.Form == apd.Infinite && a.Form == apd.Infinite:
		return pgtypes.NumericNaN(), nil
	case base.Form == apd.Infinite:
		return pgtypes.NumericFromInt(0), nil
	case a.Form == apd.Infinite:
		return a, nil
	case isOne(base):
		return nil, divisionByZero
	}

	weight := logWeight(a) - logWeight(base)
	scale := min(max(minSigDigits-weight, pgtypes.NumericScale(base), pgtypes.NumericScale(a), 0), maxScale)
	return compute(scale, math.Abs(float64(weight))+8, func(bits uint) *big.Float {
		bits += 64 // a base near to 1 has a small logarithm
		x := lnFloat(m, floatOf(a, bits+guardBits), bits)
		return x.Quo(x, lnFloat(m, floatOf(base, bits+guardBits), bits))
	})
}

// logWeight is estimate_ln_dweight: the decimal weight of ln(a).
func logWeight(a *apd.Decimal) int {
	low, high := apd.New(9, -1), apd.New(11, -1)
	if a.Cmp(low) >= 0 && a.Cmp(high) <= 0 {
		x, _ := addNumeric(a, pgtypes.NumericFromInt(1), true)
		if x.IsZero() {
			return 0
		}
		digits, weight := pgtypes.NumericDigits(x)
		return weight*decDigits + int(math.Log10(float64(digits[0])))
	}

	return int(math.Log10(math.Abs(approxLog10(a) * math.Ln10)))
}

func factorial(a []Value) (Value, error) {
	n := a[0].Int()
	if n < 0 {
		return Value{}, sqlstate.New(sqlstate.NumericValueOutOfRange, "factorial of a negative number is undefined")
	}
	if n > 32177 {
		return Value{}, numericOverflow
	}

	return numeric(pgtypes.NumericFromBig(new(big.Int).MulRange(1, max(n, 1)), 0), nil)
}
