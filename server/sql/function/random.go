package function

import (
	"math"
	"math/big"
	"math/bits"
	"math/rand/v2"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"drandom": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewFloat(math.Ldexp(float64(s.Random().next()>>12), -52)), nil
		},
		"setseed":        setSeed,
		"int8random":     randomInteger,
		"numeric_random": randomNumeric,
	})
}

// Random is a session's pseudorandom number generator. It uses the xoroshiro128** algorithm, as PostgreSQL does, so
// that the same seed yields the same numbers. The zero value seeds itself on first use.
type Random struct{ a, b uint64 }

// Seed restarts the generator. The seed must be between -1 and 1.
func (r *Random) Seed(seed float64) {
	state := uint64(int64(seed * (1<<52 - 1)))
	splitMix64 := func() uint64 {
		state += 0x9e3779b97f4a7c15
		z := (state ^ state>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		return z ^ z>>31
	}

	r.a = splitMix64()
	r.b = splitMix64()
}

func (r *Random) next() uint64 {
	if *r == (Random{}) {
		r.a, r.b = rand.Uint64(), rand.Uint64()
	}
	result := bits.RotateLeft64(r.a*5, 7) * 9
	mixed := r.a ^ r.b
	r.a = bits.RotateLeft64(r.a, 24) ^ mixed ^ mixed<<16
	r.b = bits.RotateLeft64(mixed, 37)
	return result
}

// upTo returns a uniformly distributed number from 0 to limit, inclusive.
func (r *Random) upTo(limit uint64) uint64 {
	for limit > 0 {
		if n := r.next() >> bits.LeadingZeros64(limit); n <= limit {
			return n
		}
	}
	return 0
}

// upToBig is like upTo, for numbers of any size.
func (r *Random) upToBig(limit *big.Int) *big.Int {
	buf := make([]byte, (limit.BitLen()+7)/8)
	for {
		for i := range buf {
			buf[i] = byte(r.next() >> 56)
		}
		n := new(big.Int).SetBytes(buf)
		if n.Rsh(n, uint(8*len(buf)-limit.BitLen())).Cmp(limit) <= 0 {
			return n
		}
	}
}

func setSeed(s Session, _ *Call, a []Value) (Value, error) {
	seed := a[0].Float()
	if math.IsNaN(seed) || math.Abs(seed) > 1 {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"setseed parameter %s is out of allowed range [-1,1]",
			pgtypes.TextOf(pgtypes.Float8, a[0]))
	}

	s.Random().Seed(seed)
	return pgtypes.NewText(""), nil
}

func errRandomBounds() error {
	return sqlstate.New(sqlstate.InvalidParameterValue, "lower bound must be less than or equal to upper bound")
}

func randomInteger(s Session, _ *Call, a []Value) (Value, error) {
	low, high := a[0].Int(), a[1].Int()
	if low > high {
		return Value{}, errRandomBounds()
	}
	return pgtypes.NewInt(low + int64(s.Random().upTo(uint64(high-low)))), nil
}

// randomNumeric returns a number between two bounds. The result has the larger of their two scales.
func randomNumeric(s Session, _ *Call, a []Value) (Value, error) {
	for i, bound := range []string{"lower", "upper"} {
		switch a[i].Numeric().Form {
		case apd.NaN:
			return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s bound cannot be NaN", bound)
		case apd.Infinite:
			return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s bound cannot be infinity", bound)
		}
	}

	scale := max(pgtypes.NumericScale(a[0].Numeric()), pgtypes.NumericScale(a[1].Numeric()))
	low := pgtypes.NumericBig(pgtypes.NumericRound(a[0].Numeric(), scale))
	span := new(big.Int).Sub(pgtypes.NumericBig(pgtypes.NumericRound(a[1].Numeric(), scale)), low)
	if span.Sign() < 0 {
		return Value{}, errRandomBounds()
	}

	n := s.Random().upToBig(span)
	return pgtypes.NewNumeric(pgtypes.NumericFromBig(n.Add(n, low), scale)), nil
}
