package advance

import (
	"math"
	"math/rand/v2"
	"testing"

	"seqd/engine/sequence"
)

// TestStraysAfterRandomTables fills a random part of a range, with ordinary gaps. No such table has strays, until it
// gets a placeholder after more than half of the range.
func TestStraysAfterRandomTables(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		sign := []int64{1, -1}[r.IntN(2)]
		limit := []int64{9999, math.MaxInt16, math.MaxInt32, math.MaxInt64}[r.IntN(4)]
		p := sequence.Params{Start: sign, Increment: sign, Min: min(sign, sign*limit), Max: max(sign, sign*limit)}
		m := newMove(p, sequence.State{LastValue: p.Start}, end(p), end(p), nil)

		var last int64
		for step, filled := limit/300, limit/100*r.Int64N(100); last < filled; {
			last += 1 + r.Int64N(step)
			m.add(sign * last)
		}

		if first := m.findStrays(); first != nil {
			t.Fatalf("seed %d: false alarm about %d", seed, *first)
		}

		m.add(end(p))
		if found, want := m.findStrays() != nil, limit-last > limit/2; found != want {
			t.Fatalf("seed %d: a placeholder after %d of %d: found is %t", seed, last, limit, found)
		}
	}
}

func TestScatteredPositions(t *testing.T) {
	p := sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 10000}
	for step, want := range map[int64]bool{1: false, 20: true} {
		m := newMove(p, sequence.State{LastValue: 1}, p.Max, p.Max, nil)
		for position := step; position <= p.Max; position += step {
			m.add(position)
		}
		if got := m.isScattered(p.Max); got != want {
			t.Errorf("with a step of %d, isScattered is %t", step, got)
		}
	}
}
