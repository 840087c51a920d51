package history

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	up        = Sequence{Name: "s", Start: 1, Increment: 1, Min: 1, Max: 1000}
	down      = Sequence{Name: "s", Start: -1, Increment: -3, Min: math.MinInt64, Max: 0}
	cached    = Sequence{Name: "s", Start: 1, Increment: 1, Min: 1, Max: 1000, Cache: 10}
	perNode   = Sequence{Name: "s", Start: 1, Increment: 1, Min: 1, Max: 1000, PerNode: true}
	resetting = Sequence{Name: "s", Start: 1, Increment: 2, Min: 1, Max: 1000, Resets: true}
)

// at returns a call that begins at time t and ends at t+1. So it overlaps a call at t+1, and precedes a call at t+2.
func at(t time.Duration, op Op, v int64) Call {
	return Call{Op: op, First: v, Last: v, Begin: t, End: t + 1}
}

func next(t time.Duration, v int64) Call { return at(t, Next, v) }

func (c Call) to(last int64) Call {
	c.Last = last
	return c
}

func (c Call) epoch(n uint64) Call {
	c.Epoch = n
	return c
}

func (c Call) session(n int) Call {
	c.Session = n
	return c
}

func (c Call) node(n int) Call {
	c.Node = n
	return c
}

func (c Call) run(n int) Call {
	c.Run = n
	return c
}

func (c Call) uncalled() Call {
	c.Uncalled = true
	return c
}

// expect fails unless there is exactly one violation that contains want, or none if want is empty.
func expect(t *testing.T, name string, got Violations, want string) {
	t.Helper()
	if (want == "" && len(got) > 0) || (want != "" && (len(got) != 1 || !strings.Contains(got[0].String(), want))) {
		t.Errorf("%s: got %v, want %q", name, got, want)
	}
}

func TestCheck(t *testing.T) {
	for _, tt := range []struct {
		name  string
		seq   Sequence
		calls []Call
		want  string
	}{
		{"in order, with a gap", up, []Call{next(1, 1), next(3, 2).to(9), next(5, 34)}, ""},
		{"descending to the smallest bigint", down,
			[]Call{next(1, -1), next(3, -4).to(-10), next(5, math.MinInt64+1)}, ""},

		{"above the maximum", up, []Call{next(1, 999).to(1001)},
			"out of bounds: values 999 to 1001, but the range is 1 to 1000"},
		{"below the minimum", resetting, []Call{next(1, 0)}, "out of bounds: value 0, but the range is"},
		{"before the start", down, []Call{next(1, 0)}, "out of bounds: value 0, but START is -1"},
		{"between two increments", down, []Call{next(1, -2)},
			"out of bounds: value -2, but START is -1 and INCREMENT is -3"},
		{"any value after a reset", resetting, []Call{next(1, 2).to(6)}, ""},
		{"block with half an increment", resetting, []Call{next(1, 2).to(5)}, "out of bounds"},
		{"reversed block", up, []Call{next(1, 5).to(4)}, "out of bounds"},

		{"duplicate", up, []Call{next(1, 5), next(1, 5)}, "duplicate value: 5 was returned twice"},
		{"duplicate on another node", perNode, []Call{next(1, 5), next(3, 5).node(1)}, "duplicate value"},
		{"overlapping blocks", down, []Call{next(1, -1).to(-7), next(1, -7).to(-10)}, "duplicate value: -7"},
		{"repeated after a reset", resetting, []Call{next(1, 5), next(3, 5).epoch(1)}, ""},
		{"repeated without a reset", up, []Call{next(1, 5), next(3, 5).epoch(1)}, "duplicate value"},

		{"concurrent calls", up, []Call{next(1, 7), next(2, 5)}, ""},
		{"lower value", up, []Call{next(1, 7), next(3, 5)}, "out of order: value 5 came after value 7"},
		{"higher value, descending", down, []Call{next(1, -7), next(3, -4)},
			"out of order: value -4 came after value -7"},
		{"earlier epoch", resetting, []Call{next(1, 5).epoch(1), next(3, 7)}, "out of order"},
		{"lower value in a pipeline", up, []Call{next(1, 7).session(1), next(2, 5).session(1)}, "out of order"},
		{"lower value from another session's cache", cached, []Call{next(1, 11).session(1), next(3, 5).session(2)}, ""},
		{"lower value from the same cache", cached, []Call{next(1, 7).session(1), next(3, 5).session(1)},
			"out of order"},
		{"lower value after a restart", cached, []Call{next(1, 11), next(3, 5).run(1)}, "out of order"},
		{"lower value on another node", perNode, []Call{next(1, 7), next(3, 5).node(1).run(1)}, ""},
		{"lower value on the same node", perNode, []Call{next(1, 7), next(3, 5)}, "out of order"},
		{"reads", up, []Call{at(1, Read, 1).uncalled(), next(3, 1), at(5, Read, 1), at(7, Read, 1)}, ""},
		{"read inside a block", up, []Call{next(1, 1).to(9), at(3, Read, 8)},
			"position 8 came after values 1 to 9, so a value would"},
		{"value that a read has shown", up, []Call{at(1, Read, 5), next(3, 5)}, "out of order"},
		{"value below a setval", up, []Call{at(1, Set, 7).epoch(1), next(3, 5).epoch(1)}, "out of order"},

		{"cached value during a setval", cached, []Call{at(1, Set, 1).epoch(1), next(2, 5)}, ""},
		{"cached value after a setval", cached, []Call{at(1, Set, 1).epoch(1), next(3, 5)},
			"stale value: value 5 came after setval"},
		{"value above an advance", perNode, []Call{at(1, Advance, 5), next(3, 6).node(1)}, ""},
		{"value of an advance", perNode, []Call{at(1, Advance, 5), next(3, 5).node(1)}, "stale value"},
		{"value after a drop", up, []Call{at(1, Drop, 0), next(3, 5)},
			"stale value: value 5 came after the sequence was dropped"},
	} {
		expect(t, tt.name, Check(tt.seq, tt.calls), tt.want)
	}
}

func TestCheckCounter(t *testing.T) {
	one := next(1, 1)
	lost := at(3, Unanswered, 0)
	for _, tt := range []struct {
		name  string
		calls []Call
		want  string
	}{
		{"consecutive", []Call{one, next(3, 3), next(4, 2), at(9, Read, 3)}, ""},
		{"unused", []Call{at(9, Read, 0)}, ""},
		{"zero", []Call{next(1, 0)}, "out of bounds"},
		{"duplicate", []Call{one, next(2, 1)}, "duplicate value"},
		{"out of order", []Call{next(1, 2), next(3, 1)}, "out of order"},
		{"gap", []Call{one, next(5, 3), next(7, 4)}, "gap: 1 missing values up to 3, but only 0 unanswered calls"},
		{"gap of an unanswered call", []Call{one, lost, next(2, 3)}, ""},
		{"gap before the unanswered call", []Call{next(1, 2), lost}, "gap"},
		{"gap of two for one call", []Call{one, lost, next(5, 4)}, "gap"},
		{"last call unanswered", []Call{one, lost, at(9, Read, 2)}, ""},
		{"gap at the end", []Call{one, at(9, Read, 2)}, "gap"},
		{"allocation forgotten", []Call{one, at(9, Read, 0)}, "would be returned twice"},
	} {
		expect(t, tt.name, CheckCounter("k", tt.calls), tt.want)
	}
}

func TestSkipped(t *testing.T) {
	for _, tt := range []struct {
		name                string
		seq                 Sequence
		from, next, skipped int64
		calls               []Call
		want                string
	}{
		{"no calls", up, 1, 1, 0, nil, ""},
		{"all received", up, 1, 4, 0, []Call{next(1, 1), next(3, 2).to(3)}, ""},
		{"32 reserved", up, 1, 34, 32, []Call{next(1, 1)}, ""},
		{"descending", down, -1, -13, 2, []Call{next(1, -1).to(-4)}, ""},
		{"returned and forgotten", up, 1, 3, -1, []Call{next(1, 1).to(3)}, "moved from 1 to 3"},
		{"before the range", up, 5, 7, -1, []Call{next(1, 4).to(6)}, "moved from 5 to 7"},
	} {
		skipped, found := Skipped(tt.seq, tt.from, tt.next, tt.calls)
		expect(t, tt.name, found, tt.want)
		if skipped != tt.skipped {
			t.Errorf("%s: %d values skipped, want %d", tt.name, skipped, tt.skipped)
		}
	}
}

func TestErrNamesBothCalls(t *testing.T) {
	var r Recorder
	r.End(Call{First: 7, Last: 7, Begin: r.Begin(), Session: 3, Node: 2, Run: 1})
	if err := Check(up, r.Calls()).Err(); err != nil {
		t.Errorf("one correct call: %v", err)
	}

	for range maxShown + 2 {
		r.End(Call{First: 5, Last: 5, Begin: r.Begin(), Source: "my record"})
	}

	const first = "s: value out of order: value 5 came after value 7\n" +
		"\tvalue 7 in epoch 0: session 3, node 2, run 1, from 1ns to 2ns\n\tmy record\n"

	err := CheckOrder(up, r.Calls()).Err()
	if err == nil || !strings.HasPrefix(err.Error(), first) ||
		!strings.HasSuffix(err.Error(), "\nand 2 more violations") {
		t.Errorf("got %v\nwant %s...\nand 2 more violations", err, first)
	}
}

// TestAgainstReference compares Check with a direct statement of the rules, on random histories.
func TestAgainstReference(t *testing.T) {
	const seeds = 3000
	histories := map[Kind]int{} // Number of histories with each kind of violation.
	for seed := range uint64(seeds) {
		s, calls := randomHistory(rand.New(rand.NewPCG(seed, 0)))
		before := slices.Clone(calls)
		found := Check(s, calls)

		if !slices.Equal(calls, before) {
			t.Fatalf("seed %d: Check modified the calls", seed)
		}

		for kind, want := range reference(s, calls) {
			if got := found.Count(kind); got != want {
				t.Fatalf("seed %d: %q was found %d times, want %d\n%+v\n%#v\n%v",
					seed, kind, got, want, s, calls, found.Err())
			}
			histories[kind] += min(want, 1)
		}
	}

	for kind, n := range histories {
		if n < seeds/20 || n > seeds-seeds/20 {
			t.Errorf("%d of %d histories have a %s, so the comparison says little", n, seeds, kind)
		}
	}
}

// randomHistory returns calls whose values and epochs mostly follow their times.
func randomHistory(rng *rand.Rand) (s Sequence, calls []Call) {
	s = Sequence{
		Increment: []int64{1, 3, -2}[rng.IntN(3)],
		Min:       -100,
		Max:       100,
		Cache:     1 + rng.Int64N(2),
		PerNode:   rng.IntN(2) == 0,
		Resets:    rng.IntN(2) == 0,
	}
	for _, t := range rng.Perm(40)[:rng.IntN(12)] {
		op := []Op{Next, Next, Next, Next, Next, Next, Next, Unanswered, Read, Set, Advance, Drop}[rng.IntN(12)]
		c := at(time.Duration(t), op, (int64(t)+rng.Int64N(10)-2)*s.Increment)
		c.Last = c.First + rng.Int64N(3)*s.Increment
		c.End = c.Begin + time.Duration(rng.IntN(4))
		c.Epoch = uint64(t+rng.IntN(6)) / 20
		c.Uncalled = (op == Read || op == Set) && rng.IntN(2) == 0
		calls = append(calls, c.session(rng.IntN(4)).node(rng.IntN(2)).run(t/15))
	}

	return s, calls
}

// reference counts the offending calls of each kind by comparing all pairs. The values must be multiples of
// the increment.
func reference(s Sequence, calls []Call) map[Kind]int {
	state := func(c Call, v int64) int64 { // A number that grows with every change of the sequence.
		if c.Uncalled {
			return int64(c.Epoch)*1000 + 2*v/s.Increment - 1
		}
		return int64(c.Epoch)*1000 + 2*v/s.Increment
	}

	ordered := func(c Call) bool { return c.Op == Next || (!s.PerNode && (c.Op == Read || c.Op == Set)) }
	counts := map[Kind]int{OutOfBounds: 0, Duplicate: 0, OutOfOrder: 0, Stale: 0}
	for i, c := range calls {
		is := map[Kind]bool{OutOfBounds: c.Op == Next &&
			(max(c.Last, -c.Last) > 100 || (!s.Resets && c.First/s.Increment < 0))}
		for j, p := range calls {
			reached := state(p, p.First)
			if p.Op == Next {
				reached = state(p, p.Last)
			}

			precedes := (p.Session == c.Session && c.Session != 0 && p.Begin < c.Begin) ||
				(s.Cache == 1 && p.End < c.Begin && (!s.PerNode || p.Node == c.Node)) ||
				(s.Cache > 1 && !s.PerNode && p.Run < c.Run)
			now := state(c, c.First)
			if ordered(p) && ordered(c) && precedes && (now < reached || (now == reached && c.Op != Read)) {
				is[OutOfOrder] = true
			}
			if c.Op == Next && p.End < c.Begin &&
				(p.Op == Drop || (p.Op == Set && c.Epoch < p.Epoch) ||
					(p.Op == Advance && state(c, c.First) <= reached)) {
				is[Stale] = true
			}

			// Of two blocks that overlap, the one that starts later is the duplicate.
			for v := p.First; c.Op == Next && p.Op == Next && v != p.Last+s.Increment; v += s.Increment {
				if v == c.First && (v != p.First || j < i) && (!s.Resets || p.Epoch == c.Epoch) {
					is[Duplicate] = true
				}
			}
		}

		for kind := range is {
			if is[kind] {
				counts[kind]++
			}
		}
	}

	return counts
}
