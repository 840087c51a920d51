package timeorder

import (
	"math"
	"math/big"
	"strings"
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

const today = DefaultEpoch + 700*24*3600*1000

var plain = sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}

func exactFloor(l Layout, millis int64) *big.Int {
	since := new(big.Int).Sub(big.NewInt(millis), big.NewInt(l.Epoch))
	return since.Lsh(since, uint(l.Shift))
}

// exactNext returns the next value after a jump, computed with arbitrary precision and without a limit.
func exactNext(l Layout, p sequence.Params, s sequence.State, millis int64) *big.Int {
	increment := big.NewInt(p.Increment)
	next := big.NewInt(s.LastValue)
	if s.IsCalled {
		next.Add(next, increment)
	}

	stride := new(big.Int).Lsh(increment, 10)
	for stride.Cmp(big.NewInt(1<<l.Shift/4)) > 0 && stride.Cmp(increment) > 0 {
		stride.Rsh(stride, 1)
	}

	if missing := new(big.Int).Sub(exactFloor(l, millis), next); missing.Sign() > 0 {
		missing.Add(missing, stride).Sub(missing, big.NewInt(1)).Div(missing, stride)
		next.Add(next, missing.Mul(missing, stride))
	}

	return next
}

// around returns the given numbers and their neighbors, which wrap around at the limits of int64.
func around(numbers ...int64) (all []int64) {
	for _, n := range numbers {
		all = append(all, n-1, n, n+1)
	}
	return all
}

func TestJumpsMatchArbitraryPrecision(t *testing.T) {
	for _, l := range []Layout{{0, 8}, {0, 32}, {DefaultEpoch, 12}, {DefaultEpoch, 22}, {1288834974657, 22}} {
		last := l.Time(math.MaxInt64)
		for _, millis := range around(math.MaxInt64, 0, l.Epoch, today, last, l.Time(math.MinInt64), l.Time(1<<53)) {
			floor, exact := l.Floor(millis)
			if want := exactFloor(l, millis); exact != want.IsInt64() || (exact && floor != want.Int64()) ||
				(!exact && (floor > 0) != (want.Sign() > 0)) || (exact && l.Time(floor) != millis) {
				t.Fatalf("%+v: Floor(%d) = %d, %v; want %v", l, millis, floor, exact, want)
			}

			for _, increment := range []int64{1, 2, 3, 50, 1023, 1024, 1 << 20, 1<<32 + 1, math.MaxInt64} {
				for _, maxValue := range []int64{math.MaxInt64, 1<<53 - 1} {
					p := sequence.Params{Increment: increment, Min: math.MinInt64, Max: maxValue, Cache: 1}
					for _, value := range around(math.MaxInt64, 0, floor, floor-increment,
						floor-1024*increment, maxValue) {
						if p.InBounds(value) {
							checkJump(t, l, p, sequence.State{LastValue: value}, millis)
							checkJump(t, l, p, sequence.State{LastValue: value, IsCalled: true}, millis)
						}
					}
				}
			}
		}
	}
}

func checkJump(t *testing.T, l Layout, p sequence.Params, s sequence.State, millis int64) {
	want := exactNext(l, p, s, millis)
	f, err := sequence.Next(p, l.CatchUp(p, s, millis), 0, false)
	exhausted := want.Cmp(big.NewInt(p.Max)) > 0
	if exhausted != (err != nil) || (err == nil && f.Block.First != want.Int64()) {
		t.Fatalf("%+v, %+v, %+v at %d: got %d, %v; want %v", l, p, s, millis, f.Block.First, err, want)
	}
}

func TestValuesSpreadOverShards(t *testing.T) {
	for _, shift := range []uint8{8, 12, 22} {
		l := Layout{DefaultEpoch, shift}
		s := sequence.State{LastValue: 1}
		var shards [16]int
		for i := range int64(16000) {
			now := today + 20*i
			f, _ := sequence.Next(plain, l.CatchUp(plain, s, now), 0, false)
			s = f.State
			if l.Time(s.LastValue) != now {
				t.Fatalf("shift %d: %d encodes %d, want %d", shift, s.LastValue, l.Time(s.LastValue), now)
			}
			shards[s.LastValue%16]++
		}

		for _, n := range shards {
			if n != 1000 {
				t.Fatalf("shift %d: values per shard: %v", shift, shards)
			}
		}
	}
}

func TestDefaultShift(t *testing.T) {
	for maxValue, want := range map[int64]uint8{math.MaxInt64: 22, 1<<53 - 1: 12, math.MaxInt32: 8, -1: 8} {
		if got := DefaultShift(maxValue); got != want {
			t.Errorf("DefaultShift(%d) = %d, want %d", maxValue, got, want)
		}
	}
}

func TestCheck(t *testing.T) {
	yearAhead := (today + minLifetime - DefaultEpoch) << 22
	for _, c := range []struct {
		want   string
		change func(*Layout, *sequence.Params)
	}{
		{"", func(l *Layout, p *sequence.Params) { l.Epoch, p.Increment = today, 50 }},
		{"", func(_ *Layout, p *sequence.Params) { p.Max = yearAhead }},
		{"one year", func(_ *Layout, p *sequence.Params) { p.Max = yearAhead - 1<<23 }},
		{"one year", func(l *Layout, _ *sequence.Params) { l.Shift = 32 }},
		{"CYCLE", func(_ *Layout, p *sequence.Params) { p.Cycle = true }},
		{"descending", func(_ *Layout, p *sequence.Params) { p.Increment = -1 }},
		{"CACHE", func(_ *Layout, p *sequence.Params) { p.Cache = 2 }},
		{"integer", func(_ *Layout, p *sequence.Params) { p.Type = sequence.Integer }},
		{"between 8 and 32", func(l *Layout, _ *sequence.Params) { l.Shift = 7 }},
		{"between 8 and 32", func(l *Layout, _ *sequence.Params) { l.Shift = 33 }},
		{"future", func(l *Layout, _ *sequence.Params) { l.Epoch = today + 1 }},
		{"1970", func(l *Layout, _ *sequence.Params) { l.Epoch = -1 }},
	} {
		l := Layout{DefaultEpoch, 22}
		p := plain
		c.change(&l, &p)
		err := l.Check(p, today)
		if (err == nil) != (c.want == "") ||
			(err != nil &&
				(sqlstate.CodeOf(err) != sqlstate.InvalidParameterValue || !strings.Contains(err.Error(), c.want))) {
			t.Errorf("%+v, %+v: got %v, want %q", l, p, err, c.want)
		}
	}
}
