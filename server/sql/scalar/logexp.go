package scalar

import (
	"math"
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// This file computes logarithms and powers with thousands of digits. Square roots bring an argument close to 1 (or
// halving brings it close to 0), where a series converges in few terms.

// guardBits is the number of extra bits that are computed to absorb rounding errors.
const guardBits = 64

func newFloat(bits uint) *big.Float { return new(big.Float).SetPrec(bits) }

func floatOf(d *apd.Decimal, bits uint) *big.Float {
	x := newFloat(bits).SetInt(pgtypes.NumericBig(d))
	return x.Quo(x, newFloat(bits).SetInt(pgtypes.Pow10(pgtypes.NumericScale(d))))
}

// halvings returns the number of square roots or halvings to apply before a series, chosen so that both steps take
// about equally long.
func halvings(bits uint) int { return 4 + int(math.Sqrt(float64(bits)))/4 }

// lnFloat returns the natural logarithm of a positive number, with the given number of fractional bits.
func lnFloat(m *meter.Meter, x *big.Float, bits uint) *big.Float {
	n := halvings(bits)
	bits += guardBits + 2*uint(n)
	mantissa := newFloat(bits)
	exp := x.MantExp(mantissa)
	mantissa.SetPrec(bits)

	if mantissa.Cmp(big.NewFloat(math.Sqrt2/2)) < 0 { // Bring the mantissa between 0.7 and 1.4.
		mantissa.SetMantExp(mantissa, 1)
		exp--
	}

	for range n {
		m.Tick(int(bits))
		mantissa.Sqrt(mantissa)
	}

	one := newFloat(bits).SetInt64(1)
	z := newFloat(bits).Quo(newFloat(bits).Sub(mantissa, one), newFloat(bits).Add(mantissa, one))
	sum := newFloat(bits).Set(z) // The sum of z^k/k for odd k is half the logarithm.
	square := newFloat(bits).Mul(z, z)
	for k := int64(3); z.Sign() != 0; k += 2 {
		m.Tick(int(bits))
		z.Mul(z, square)
		term := newFloat(bits).Quo(z, newFloat(bits).SetInt64(k))
		if term.MantExp(nil) < -int(bits) {
			break
		}
		sum.Add(sum, term)
	}

	sum.SetMantExp(sum, n+1)
	return sum.Add(sum, newFloat(bits).Mul(ln2(m, bits), newFloat(bits).SetInt64(int64(exp))))
}

// ln2 is 18 atanh(1/26) - 2 atanh(1/4801) + 8 atanh(1/8749).
func ln2(m *meter.Meter, bits uint) *big.Float {
	sum := new(big.Int)
	for _, part := range [][2]int64{{18, 26}, {-2, 4801}, {8, 8749}} {
		square := big.NewInt(part[1] * part[1])
		power := new(big.Int).Lsh(big.NewInt(part[0]), bits+guardBits)
		power.Quo(power, big.NewInt(part[1]))
		for k := int64(1); power.Sign() != 0; k += 2 {
			m.Tick(int(bits))
			sum.Add(sum, new(big.Int).Quo(power, big.NewInt(k)))
			power.Quo(power, square)
		}
	}

	x := newFloat(bits + guardBits).SetInt(sum)
	return x.SetMantExp(x, -int(bits+guardBits))
}

// expFloat returns e^x with the given number of significant bits.
func expFloat(m *meter.Meter, x *big.Float, bits uint) *big.Float {
	n := halvings(bits)
	bits += guardBits + 2*uint(n)
	log := ln2(m, bits)
	quotient, _ := newFloat(bits).Quo(x, log).Float64()
	twos := math.Round(quotient)
	r := newFloat(bits).Sub(x, newFloat(bits).Mul(log, big.NewFloat(twos)))
	r.SetMantExp(r, -n)

	sum := newFloat(bits).SetInt64(1)
	term := newFloat(bits).SetInt64(1)
	for k := int64(1); ; k++ {
		m.Tick(int(bits))
		term.Mul(term, r)
		term.Quo(term, newFloat(bits).SetInt64(k))
		if term.Sign() == 0 || term.MantExp(nil) < -int(bits) {
			break
		}
		sum.Add(sum, term)
	}

	for range n {
		m.Tick(int(bits))
		sum.Mul(sum, sum)
	}

	return sum.SetMantExp(sum, int(twos))
}

// powFloat returns a^b for a positive a.
func powFloat(m *meter.Meter, a, b *apd.Decimal, bits uint) *big.Float {
	// The product b × ln(a) can have six digits before the decimal point, and b magnifies the error of the logarithm.
	// Both require extra bits.
	more := bits + 32 + uint(max(0, floatOf(b, guardBits).MantExp(nil)))
	x := lnFloat(m, floatOf(a, more+guardBits), more)
	return expFloat(m, x.Mul(x, floatOf(b, x.Prec())), bits)
}
