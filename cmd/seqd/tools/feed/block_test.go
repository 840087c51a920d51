package feed

import (
	"math"
	"testing"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// TestShards checks that shards never overlap, wherever each of them starts.
func TestShards(t *testing.T) {
	for _, increment := range []int64{1, 5, -1, -2} {
		owner := map[int64]int64{}
		for number := int64(1); number <= 3; number++ {
			s := Shard{Number: number, Of: 3}
			for _, after := range []int64{0, 100 * increment, 101 * increment, 107 * increment} {
				v := s.first(after, increment)
				if (v-after)/increment < 1 || (v-after)/increment > 3 {
					t.Errorf("shard %d begins with %d behind %d", number, v, after)
				}
				for range 100 {
					if other, ok := owner[v]; ok && other != number {
						t.Fatalf("INCREMENT %d: %d belongs to %d and %d", increment, v, other, number)
					}
					owner[v] = number
					v += increment * s.Of
				}
			}
		}
	}
}

// TestLater checks both directions, and that a value is not later than itself.
func TestLater(t *testing.T) {
	up, down := &pginspect.Sequence{Increment: 2}, &pginspect.Sequence{Increment: -2}
	for _, c := range []struct {
		a, b     int64
		up, down bool
	}{{1, 1, false, false}, {2, 1, true, false}, {1, 2, false, true}} {
		if up.Later(c.a, c.b) != c.up || down.Later(c.a, c.b) != c.down {
			t.Errorf("%d after %d: up %v, down %v", c.a, c.b, up.Later(c.a, c.b), down.Later(c.a, c.b))
		}
	}
}

func TestFirstAfter(t *testing.T) {
	for _, c := range []struct{ first, increment, last, want int64 }{
		{10, 1, 5, 10}, {10, 1, 10, 11}, {10, 1, 14, 15}, {10, 10, 9, 10}, {10, 10, 12, 20}, {10, 10, 20, 30},
		{-10, -1, -5, -10}, {-10, -1, -12, -13}, {-10, -10, -12, -20}, {-10, -10, -10, -20},
	} {
		if got := (Block{First: c.first}).firstAfter(c.last, c.increment); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestStep(t *testing.T) {
	at := func(b Block, last int64) *pginspect.Sequence {
		return &pginspect.Sequence{Type: pginspect.BigInt, Increment: 1, Min: b.First, Max: b.Last, Last: last, Called: true, Read: true}
	}
	one, two := Block{1, 1000}, Block{5001, 6000}
	floor := int64(500)
	for name, c := range map[string]struct {
		state
		want step
	}{
		"never fed":              {state{sequence: at(one, 5)}, takeOver},
		"a copy":                 {state{sequence: at(one, 5), recorded: &one}, takeOver},
		"changed by somebody":    {state{sequence: at(Block{1, 1 << 40}, 5), recorded: &one, applied: &one}, takeOver},
		"another has its values": {state{sequence: at(one, 5), recorded: &one, applied: &one, floor: &floor}, takeOver},
		"taken, not applied":     {state{sequence: at(one, 5), recorded: &two, applied: &one}, complete},
		"enough":                 {state{sequence: at(one, 800), recorded: &one, applied: &one}, nothing},
		"half is used":           {state{sequence: at(one, 600), recorded: &one, applied: &one, adjoins: true}, next},
		"nearly all is used":     {state{sequence: at(one, 950), recorded: &one, applied: &one}, next},
		"all is used":            {state{sequence: at(one, 1000), recorded: &one, applied: &one}, next},
	} {
		c.state.want = 1000
		if c.step() != c.want {
			t.Errorf("%s: %d, want %d", name, c.step(), c.want)
		}
	}
}

// TestBlockSize checks that a block is large enough for a burst of inserts, but small enough that restarts do not
// exhaust an integer sequence.
func TestBlockSize(t *testing.T) {
	for _, c := range []struct {
		kind      pginspect.Type
		ends      int64 // note.Ends; 0 means that there is no note
		block     uint64
		perSecond float64
		want      uint64
	}{
		{kind: pginspect.BigInt, want: 1_000_000},
		{kind: pginspect.BigInt, ends: math.MinInt64, want: 1_000_000},
		{kind: pginspect.BigInt, ends: math.MaxInt32, want: 20_000},
		{kind: pginspect.Integer, want: 20_000},
		{kind: pginspect.SmallInt, want: 1638},
		{kind: pginspect.Integer, block: 300, want: 300},
		{kind: pginspect.BigInt, perSecond: 1000, want: 86_400_000},
		{kind: pginspect.Integer, perSecond: 1000, want: 2_147_483},
	} {
		s := &pginspect.Sequence{Schema: "public", Name: "s", Type: c.kind, Increment: 1}
		to := &target{notes: map[string]note{}, rates: map[string]*usageRate{s.SQL(): {perSecond: c.perSecond}}}
		if c.ends != 0 {
			to.notes[s.SQL()] = note{Ends: c.ends}
		}
		if got := (&Feeder{Options: Options{Block: c.block, Ahead: 24 * time.Hour}}).blockSize(to, s); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
