package function

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/builtin"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// Accumulator computes an aggregate from the rows of one group, which it receives one at a time.
type Accumulator interface {
	Add(args []Value) error
	// Result returns the aggregate of the rows added so far. In a window, more rows may be added afterward.
	Result() (Value, error)
}

// Aggregate returns a new Accumulator for one group. The accumulator charges the memory that it retains to share.
type Aggregate func(s Session, c *Call, share *budget.Share) Accumulator

// aggregates maps SQL names to aggregates. Overloads share an entry, which distinguishes them by argument type.
var aggregates = map[string]Aggregate{
	"count": func(_ Session, c *Call, _ *budget.Share) Accumulator { return &countAcc{star: len(c.Args) == 0} },
	"min": func(s Session, c *Call, _ *budget.Share) Accumulator {
		return &extremeAcc{m: s.Meter(), typ: c.Result, sign: -1}
	},
	"max": func(s Session, c *Call, _ *budget.Share) Accumulator {
		return &extremeAcc{m: s.Meter(), typ: c.Result, sign: 1}
	},
	"sum":       func(_ Session, c *Call, _ *budget.Share) Accumulator { return &sumAcc{in: c.Args[0]} },
	"avg":       func(_ Session, c *Call, _ *budget.Share) Accumulator { return &sumAcc{in: c.Args[0], avg: true} },
	"any_value": func(Session, *Call, *budget.Share) Accumulator { return &anyValueAcc{} },
	"bool_and":  func(Session, *Call, *budget.Share) Accumulator { return &boolAcc{} },
	"every":     func(Session, *Call, *budget.Share) Accumulator { return &boolAcc{} },
	"bool_or":   func(Session, *Call, *budget.Share) Accumulator { return &boolAcc{or: true} },
	"string_agg": func(s Session, _ *Call, share *budget.Share) Accumulator {
		return &stringAcc{m: s.Meter(), share: share}
	},
	"array_agg": func(s Session, c *Call, share *budget.Share) Accumulator {
		return &arrayAcc{s: s, in: c.Args[0], share: share}
	},
	"json_agg": jsonAgg(false), "jsonb_agg": jsonAgg(true),
	"json_object_agg": jsonObjectAgg(false), "jsonb_object_agg": jsonObjectAgg(true),
}

// FindAggregate returns an aggregate's implementation, or nil if there is none.
func FindAggregate(fn *builtin.Function) Aggregate { return aggregates[fn.Name] }

// kept accounts for the memory of an accumulator's buffer, which grows with each row.
type kept struct {
	share   *budget.Share
	counted int
}

// grown charges the growth of the buffer. size is the buffer's new size in bytes.
func (k *kept) grown(size int) error {
	more := size - k.counted
	k.counted = size
	return k.share.Take(more)
}

type countAcc struct {
	star bool
	n    int64
}

func (c *countAcc) Add(args []Value) error {
	if c.star || !args[0].IsNull() {
		c.n++
	}
	return nil
}

func (c *countAcc) Result() (Value, error) { return pgtypes.NewInt(c.n), nil }

type extremeAcc struct {
	m    *meter.Meter
	typ  pgtypes.OID
	sign int
	best Value
}

// Add keeps the later of two equal values, as PostgreSQL's *larger and *smaller functions do.
func (x *extremeAcc) Add(args []Value) error {
	if v := args[0]; !v.IsNull() && (x.best.IsNull() || pgtypes.CompareMetered(x.m, x.typ, v, x.best)*x.sign >= 0) {
		x.best = v
	}
	return nil
}

func (x *extremeAcc) Result() (Value, error) { return x.best, nil }

// anyValueAcc keeps the first value that is not NULL.
type anyValueAcc struct{ first Value }

func (x *anyValueAcc) Add(args []Value) error {
	if x.first.IsNull() {
		x.first = args[0]
	}
	return nil
}

func (x *anyValueAcc) Result() (Value, error) { return x.first, nil }

type boolAcc struct {
	or  bool
	got Value
}

func (b *boolAcc) Add(args []Value) error {
	if v := args[0]; !v.IsNull() && (b.got.IsNull() || v.Bool() == b.or) {
		b.got = v
	}
	return nil
}

func (b *boolAcc) Result() (Value, error) { return b.got, nil }

type stringAcc struct {
	kept
	m   *meter.Meter
	b   []byte
	any bool
}

func (s *stringAcc) Add(args []Value) error {
	if args[0].IsNull() {
		return nil
	}

	between := ""
	if s.any && !args[1].IsNull() {
		between = args[1].Text()
	}

	s.any = true
	mark := s.m.Mark()
	s.b = s.m.Write(s.m.Write(s.b, between), args[0].Text())
	s.m.Release(mark)

	return s.grown(cap(s.b))
}

func (s *stringAcc) Result() (Value, error) {
	if !s.any {
		return Value{}, nil
	}
	return pgtypes.NewText(meter.String(s.b)), nil
}

type arrayAcc struct {
	s     Session
	share *budget.Share
	in    pgtypes.OID
	elems []Value
}

func (a *arrayAcc) Add(args []Value) error {
	a.elems = append(a.elems, args[0])
	return a.share.Take(budget.Bytes(args[:1]))
}

func (a *arrayAcc) Result() (Value, error) {
	if a.elems == nil {
		return Value{}, nil
	}

	if e := pgtypes.ElemOf(a.in); e != 0 {
		mark := a.s.Meter().Mark()
		a.s.Meter().Grow(StackedSize(a.elems))
		v, err := AccumulateArrays(e, a.elems)
		a.s.Meter().Release(mark)
		if err != nil {
			return Value{}, err
		}
		return v, a.s.Made(v)
	}

	return pgtypes.List(a.in, a.elems), nil
}

// sumAcc computes sum and avg. Integers are added exactly, as numeric if an int8 can't hold the
// sum.
type sumAcc struct {
	in  pgtypes.OID
	avg bool
	n   int64
	sum scalar.Sum
}

func (s *sumAcc) Add(args []Value) error {
	if args[0].IsNull() {
		return nil
	}
	s.n++
	return s.sum.Add(s.in, args[0])
}

func (s *sumAcc) Result() (Value, error) {
	if s.n == 0 {
		return Value{}, nil
	}
	if s.avg {
		return s.sum.Average(s.in, s.n)
	}

	return s.sum.Result(s.in)
}

// AccumulateArrays is like StackArrays, but follows the rules of array_agg and ARRAY(SELECT …): no input array
// may be NULL or empty.
func AccumulateArrays(elem pgtypes.OID, parts []Value) (Value, error) {
	for i, p := range parts {
		switch {
		case p.IsNull():
			return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "cannot accumulate null arrays")
		case i == 0 && len(p.Array().Dims) == 0:
			return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "cannot accumulate empty arrays")
		case !equalDims(p.Array().Dims, parts[0].Array().Dims):
			return Value{}, sqlstate.New(sqlstate.ArraySubscriptError,
				"cannot accumulate arrays of different dimensionality")
		}
	}

	return StackArrays(elem, parts)
}

// StackedSize returns the number of bytes that StackArrays allocates.
func StackedSize(parts []Value) (bytes int) {
	for _, p := range parts {
		if a := p.Array(); a != nil {
			bytes += len(a.Elems) * budget.ValueSize
		}
	}
	return bytes
}

// StackArrays combines arrays of identical dimensions into an array with one more dimension.
func StackArrays(elem pgtypes.OID, parts []Value) (Value, error) {
	out := &pgtypes.Array{Elem: elem}
	mismatch := sqlstate.New(sqlstate.ArraySubscriptError,
		"multidimensional arrays must have array expressions with matching dimensions")
	var dims []pgtypes.Dim
	count := 0
	for _, p := range parts {
		if p.IsNull() {
			continue
		}

		a := p.Array()
		if len(a.Dims) == 0 {
			continue
		}

		if count == 0 {
			dims, out.Elems = a.Dims, make([]Value, 0, StackedSize(parts)/budget.ValueSize)
		} else if !equalDims(dims, a.Dims) {
			return Value{}, mismatch
		}

		out.Elems = append(out.Elems, a.Elems...)
		count++
	}

	if count == 0 {
		return pgtypes.NewArray(out), nil
	}
	if count != len(parts) {
		return Value{}, mismatch
	}
	if len(dims)+1 > pgtypes.MaxDims {
		return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"number of array dimensions (%d) exceeds the maximum allowed (%d)", len(dims)+1, pgtypes.MaxDims)
	}

	out.Dims = append([]pgtypes.Dim{{Len: int32(count), Lower: 1}}, dims...)
	return pgtypes.NewArray(out), nil
}

func equalDims(a, b []pgtypes.Dim) bool {
	if len(a) != len(b) {
		return false
	}

	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}

	return true
}
