package engine

import (
	"math"
	"math/rand/v2"
	"testing"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence"
)

// uncachedSequence returns a sequence with the values from 1 to maximum.
func uncachedSequence(maximum int64) *Sequence {
	return &Sequence{Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: maximum, Cache: 1}}
}

func TestSwapPlan(t *testing.T) {
	before := func(v int64) sequence.State { return sequence.State{LastValue: v} }
	block := Swap{From: calledAt(10), To: calledAt(20), Limit: 10, Spare: 11}
	moveTo := func(to sequence.State) Swap { return Swap{From: calledAt(10), To: to, Limit: 10, Spare: 11} }

	cached := func(s *Sequence) { s.Params.Cache = 2 }
	perNode := func(s *Sequence) { s.Order = OrderNode }
	offline := func(s *Sequence) { s.Options = &LabelOptions{Offline: 1} }
	shuffled := func(s *Sequence) { s.Options = &LabelOptions{Values: ShuffledValues} }

	for name, test := range map[string]struct {
		change func(*Sequence)
		swap   Swap
		at     sequence.State
		want   SwapOutcome
		values uint64
	}{
		"block":                 {nil, block, calledAt(10), Swapped, 10},
		"other log_cnt":         {nil, block, sequence.State{LastValue: 10, LogCount: 7, IsCalled: true}, Swapped, 10},
		"is_called = false":     {nil, moveTo(before(21)), calledAt(10), Swapped, 10},
		"no move":               {nil, Swap{From: calledAt(10), To: calledAt(10)}, calledAt(10), Swapped, 0},
		"same next value":       {nil, Swap{From: calledAt(10), To: before(11)}, calledAt(10), Swapped, 0},
		"above the limit":       {nil, moveTo(calledAt(21)), calledAt(10), SwapInLog, 0},
		"peek":                  {nil, moveTo(before(10)), calledAt(10), SwapInLog, 0},
		"backward":              {nil, moveTo(calledAt(9)), calledAt(10), SwapInLog, 0},
		"between increments":    {func(s *Sequence) { s.Params.Increment = 3 }, block, calledAt(10), SwapInLog, 0},
		"out of bounds":         {func(s *Sequence) { s.Params.Max = 19 }, block, calledAt(10), SwapInLog, 0},
		"CACHE":                 {cached, block, calledAt(10), SwapInLog, 0},
		"order=node":            {perNode, block, calledAt(10), SwapInLog, 0},
		"offline":               {offline, block, calledAt(10), SwapInLog, 0},
		"shuffled":              {shuffled, block, calledAt(10), SwapInLog, 0},
		"moved forward":         {nil, block, calledAt(11), SwapConflict, 11},
		"moved backward":        {nil, block, calledAt(9), SwapConflict, 11},
		"other is_called":       {nil, block, before(10), SwapConflict, 11},
		"no spare range wanted": {nil, Swap{From: calledAt(10), To: calledAt(10)}, calledAt(11), SwapConflict, 0},
		"spare range just fits": {nil, block, calledAt(89), SwapConflict, 11},
		"spare range too long":  {nil, block, calledAt(90), SwapConflict, 0},
		"moved, with CACHE":     {cached, block, calledAt(11), SwapConflict, 0},
	} {
		seq := uncachedSequence(100)
		if test.change != nil {
			test.change(seq)
		}

		if got, n := test.swap.Plan(seq, test.at); got != test.want || n != test.values {
			t.Errorf("%s: outcome %d with %d values, want %d with %d", name, got, n, test.want, test.values)
		}
	}
}

func TestHasRoomFor(t *testing.T) {
	const large = 1 << 50
	for _, test := range []struct {
		maximum int64
		at      sequence.State
		most    uint64
	}{
		{100, calledAt(100), 0},
		{100, sequence.State{LastValue: 100}, 1},
		{100, calledAt(10), 90},
		{10_000, calledAt(1), 1024},
		{32_001, calledAt(20_000), 2000},
		{32 * MaxSwap, calledAt(1), MaxSwap},
		{large + 1, calledAt(1), large / ReserveDivisor},
	} {
		seq := uncachedSequence(test.maximum)
		if !seq.HasRoomFor(test.at, test.most) || seq.HasRoomFor(test.at, test.most+1) {
			t.Errorf("from %+v to %d: want room for exactly %d values", test.at, test.maximum, test.most)
		}
	}
}

// randomMove returns a sequence whose bounds and increment are likely to cause an overflow, and two positions. Most
// pairs are whole increments apart. A position can be out of bounds.
func randomMove(r *rand.Rand) (seq *Sequence, from, to sequence.State) {
	extreme := func() int64 {
		bases := []int64{math.MinInt64, math.MaxInt64, 0, math.MinInt64 / 2, math.MaxInt64 / 3}
		return bases[r.IntN(len(bases))] + r.Int64N(5) - 2 // An overflow gives a value at the other end.
	}

	p := sequence.Params{Cache: 1, Cycle: r.IntN(2) == 0}
	for p.Min >= p.Max || p.Increment == 0 {
		p.Min = extreme()
		p.Max = extreme()
		p.Increment = []int64{1, -1, 3, -7, extreme()}[r.IntN(5)]
	}

	position := func() int64 { return []int64{p.Min, p.Max, extreme()}[r.IntN(3)] }
	from = sequence.State{LastValue: position(), IsCalled: r.IntN(2) == 0}
	to = sequence.State{LastValue: position(), IsCalled: r.IntN(2) == 0}
	if r.IntN(2) == 0 {
		to.LastValue = from.LastValue + (r.Int64N(6)-1)*p.Increment
	}

	return &Sequence{Params: p}, from, to
}

// allocationTo searches for the number of values after which a sequence without CYCLE continues as it would from
// another position. It uses only sequence.Reserve, and tries up to math.MaxInt64 values.
func allocationTo(p sequence.Params, from, to sequence.State) (n uint64, ok bool) {
	p.Cycle = false
	after := func(n uint64) sequence.State {
		if _, at, err := sequence.Reserve(p, from, n); n > 0 && err == nil {
			return at
		}
		return from
	}
	reaches := func(at sequence.State) bool {
		next, _, err := sequence.Reserve(p, at, 1)
		return at.Same(to) || (err == nil && !to.IsCalled && next.First == to.LastValue)
	}

	for high := uint64(math.MaxInt64); n < high; {
		middle := n + (high-n)/2
		if at := after(middle); !reaches(at) && sequence.MovesBackward(at, to, p.Increment) {
			n = middle + 1
		} else {
			high = middle
		}
	}

	return n, reaches(after(n))
}

// TestValuesBetweenMatchesAllocation checks that a setval counts as n values exactly if allocating n values has its
// effect. The allocator takes them with one fetch, so that fetch must be complete.
func TestValuesBetweenMatchesAllocation(t *testing.T) {
	r := seeded.New(t)
	rounds := testskip.Rounds(t, 20_000, 500_000)
	accepted := 0
	for range max(rounds, 1000) {
		seq, from, to := randomMove(r)
		p := seq.Params
		n, ok := seq.ValuesBetween(from, to)

		want, possible := uint64(0), p.InBounds(from.LastValue) && p.InBounds(to.LastValue)
		if possible {
			want, possible = allocationTo(p, from, to)
		}

		mayReject := want >= math.MaxInt64-1 // The count is at the limit of a fetch.
		if (ok && (!possible || n != want)) || (!ok && possible && !mayReject) {
			t.Fatalf("%+v from %+v to %+v: got %d, %t; want %d, %t", p, from, to, n, ok, want, possible)
		}
		if !ok || n == 0 {
			continue
		}

		accepted++
		p.Cache = int64(n)
		f, err := sequence.Next(p, from, sequence.LogVals, false)
		if err != nil || f.Block != sequence.SkippedBlock(p, from, n) {
			t.Fatalf("%+v from %+v to %+v: the fetch is %+v, %v", p, from, to, f, err)
		}
	}

	if accepted < rounds/20 {
		t.Errorf("only %d of %d moves were allocations", accepted, rounds)
	}
}
