package function

import (
	"math"

	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

func init() {
	for name, root := range map[string]bool{"var": false, "stddev": true} {
		aggregates[name+"_pop"] = spread(false, root)
		aggregates[name+"_samp"] = spread(true, root)
	}

	aggregates["variance"], aggregates["stddev"] = spread(true, false), spread(true, true)
	for name, result := range regressions {
		aggregates[name] = func(Session, *Call, *budget.Share) Accumulator { return &regressionAcc{result: result} }
	}

	for name, f := range map[string]func(a, b int64) int64{
		"bit_and": func(a, b int64) int64 { return a & b },
		"bit_or":  func(a, b int64) int64 { return a | b },
		"bit_xor": func(a, b int64) int64 { return a ^ b },
	} {
		aggregates[name] = func(s Session, c *Call, _ *budget.Share) Accumulator {
			return &bitAcc{typ: c.Args[0], integers: f, m: s.Meter(), strings: scalar.Metered[bitFunctions[name]]}
		}
	}
}

// spread returns a variance aggregate, or a standard deviation aggregate if root is set. Floats use a separate
// algorithm.
func spread(sample, root bool) Aggregate {
	return func(_ Session, c *Call, _ *budget.Share) Accumulator {
		if t := c.Args[0]; t == pgtypes.Float4 || t == pgtypes.Float8 {
			return &floatSpreadAcc{sample: sample, root: root}
		}
		return &spreadAcc{typ: c.Args[0], sample: sample, root: root}
	}
}

type spreadAcc struct {
	typ          pgtypes.OID
	sample, root bool
	v            scalar.Variance
}

func (s *spreadAcc) Add(args []Value) error {
	if !args[0].IsNull() {
		s.v.Add(s.typ, args[0])
	}
	return nil
}

func (s *spreadAcc) Result() (Value, error) { return s.v.Result(s.sample, s.root) }

type floatSpreadAcc struct {
	sample, root bool
	m            scalar.Moments
}

func (s *floatSpreadAcc) Add(args []Value) error {
	if args[0].IsNull() {
		return nil
	}
	return s.m.AddOne(args[0].Float())
}

func (s *floatSpreadAcc) Result() (Value, error) {
	n := s.m.N
	if s.sample {
		n--
	}
	if n <= 0 {
		return Value{}, nil
	}

	v := s.m.XX / n
	if s.root {
		v = math.Sqrt(v)
	}

	return pgtypes.NewFloat(v), nil
}

// regressions lists the aggregates over pairs (Y, X). A second result of false means NULL.
var regressions = map[string]func(m *scalar.Moments) (float64, bool){
	"regr_sxx":   func(m *scalar.Moments) (float64, bool) { return m.XX, true },
	"regr_syy":   func(m *scalar.Moments) (float64, bool) { return m.YY, true },
	"regr_sxy":   func(m *scalar.Moments) (float64, bool) { return m.XY, true },
	"regr_avgx":  func(m *scalar.Moments) (float64, bool) { return m.X / m.N, true },
	"regr_avgy":  func(m *scalar.Moments) (float64, bool) { return m.Y / m.N, true },
	"covar_pop":  func(m *scalar.Moments) (float64, bool) { return m.XY / m.N, true },
	"covar_samp": func(m *scalar.Moments) (float64, bool) { return m.XY / (m.N - 1), m.N >= 2 },
	"corr": func(m *scalar.Moments) (float64, bool) {
		return m.XY / math.Sqrt(m.XX*m.YY), m.XX != 0 && m.YY != 0
	},
	"regr_r2": func(m *scalar.Moments) (float64, bool) {
		if m.YY == 0 {
			return 1, m.XX != 0
		}
		return float64(m.XY*m.XY) / float64(m.XX*m.YY), m.XX != 0
	},
	"regr_slope": func(m *scalar.Moments) (float64, bool) { return m.XY / m.XX, m.XX != 0 },
	"regr_intercept": func(m *scalar.Moments) (float64, bool) {
		return (m.Y - float64(m.X*m.XY)/m.XX) / m.N, m.XX != 0
	},
	"regr_count": nil,
}

type regressionAcc struct {
	result func(m *scalar.Moments) (float64, bool)
	m      scalar.Moments
	n      int64
}

func (r *regressionAcc) Add(args []Value) error {
	if args[0].IsNull() || args[1].IsNull() {
		return nil
	}

	r.n++
	if r.result == nil {
		return nil
	}

	return r.m.Add(args[1].Float(), args[0].Float())
}

func (r *regressionAcc) Result() (Value, error) {
	if r.result == nil {
		return pgtypes.NewInt(r.n), nil
	}
	if r.n == 0 {
		return Value{}, nil
	}
	if f, ok := r.result(&r.m); ok {
		return pgtypes.NewFloat(f), nil
	}

	return Value{}, nil
}

// bitFunctions maps each bitwise aggregate to the function that combines two bit strings.
var bitFunctions = map[string]string{"bit_and": "bit_and", "bit_or": "bit_or", "bit_xor": "bitxor"}

// bitAcc is bit_and, bit_or or bit_xor, of integers or bit strings.
type bitAcc struct {
	typ      pgtypes.OID
	integers func(a, b int64) int64
	strings  scalar.MeteredFunc
	m        *meter.Meter
	got      Value
}

func (b *bitAcc) Add(args []Value) (err error) {
	switch {
	case args[0].IsNull():
	case b.got.IsNull():
		b.got = args[0]
	case b.typ == pgtypes.Bit:
		defer b.m.Release(b.m.Mark())
		b.got, err = b.strings(b.m, []Value{b.got, args[0]})
	default:
		b.got = pgtypes.NewInt(b.integers(b.got.Int(), args[0].Int()))
	}

	return err
}

func (b *bitAcc) Result() (Value, error) { return b.got, nil }
