package sequence

import (
	"math"
	"testing"
)

// TestPastMatchesNextval compares Past with calling nextval until it returns the argument or a value beyond it.
func TestPastMatchesNextval(t *testing.T) {
	for _, increment := range []int64{1, 2, 7, 50, -1, -2, -7, -50} {
		p := Params{Type: BigInt, Increment: increment, Min: -10, Max: 10, Cache: 1}
		for last := p.Min; last <= p.Max; last++ {
			for v := p.Min; v <= p.Max; v++ {
				for _, called := range []bool{false, true} {
					from := State{LastValue: last, IsCalled: called}
					want := from
					for (want.LastValue-v)*increment < 0 || want.LastValue == v && !want.IsCalled {
						f, err := Next(p, want, 0, false)
						if err != nil {
							break
						}
						want = State{LastValue: f.Block.First, IsCalled: true}
					}
					if got := Past(p, from, v); got != want {
						t.Fatalf("increment %d, from %+v past %d: got %+v, want %+v", increment, from, v, got, want)
					}
				}
			}
		}
	}
}

func TestPastAtLimitsOfInt64(t *testing.T) {
	const lo, hi = math.MinInt64, math.MaxInt64
	for _, c := range []struct{ increment, from, v, want int64 }{
		{1, lo, hi, hi}, {-1, hi, lo, lo}, {2, lo, hi, hi - 1}, {-2, hi, lo, lo + 1},
		{hi, lo, hi, hi - 1}, {lo, hi, lo, -1}, {lo, 0, lo, lo}, {hi, 1, hi, 1},
	} {
		p := Params{Type: BigInt, Increment: c.increment, Min: lo, Max: hi, Cache: 1}
		for _, called := range []bool{false, true} {
			if got := Past(p, State{LastValue: c.from, IsCalled: called}, c.v); got != (State{LastValue: c.want, IsCalled: true}) {
				t.Errorf("%+v, is_called %v: got %+v", c, called, got)
			}
		}
	}
}
