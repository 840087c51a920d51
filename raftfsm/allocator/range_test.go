package allocator

import (
	"errors"
	"sync"
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// TestRanges checks that NextRange returns one contiguous block regardless of CACHE, and stops at the sequence's
// limit.
func TestRanges(t *testing.T) {
	type taken struct{ first, last int64 }

	for name, c := range map[string]struct {
		params func(*sequence.Params)
		ask    []uint64
		want   []taken // A zero element means error 2200H (sequence_generator_limit_exceeded).
	}{
		"plain":      {nil, []uint64{5, 1 << 40, 1}, []taken{{1, 5}, {6, 5 + 1<<40}, {6 + 1<<40, 6 + 1<<40}}},
		"CACHE":      {func(p *sequence.Params) { p.Cache = 20 }, []uint64{3, 30}, []taken{{1, 3}, {4, 33}}},
		"at the end": {func(p *sequence.Params) { p.Max = 10 }, []uint64{8, 8, 1}, []taken{{1, 8}, {9, 10}, {}}},
		"CYCLE": {func(p *sequence.Params) { p.Max, p.Cycle = 10, true },
			[]uint64{8, 8, 8}, []taken{{1, 8}, {9, 10}, {1, 8}}},
		"INCREMENT 3": {func(p *sequence.Params) { p.Increment = 3 }, []uint64{2, 3}, []taken{{1, 4}, {7, 13}}},
		"all there is": {func(p *sequence.Params) { p.Max = 1<<63 - 1 }, []uint64{1<<63 - 1, 1},
			[]taken{{1, 1<<63 - 1}, {}}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFakeLog(t, DefaultPrelogMax, nil)
			s := l.create("s", c.params)
			for i, n := range c.ask {
				b, _, err := s.NextRange(t.Context(), 1, n, false)
				if got := (taken{b.First, b.Last}); got != c.want[i] {
					t.Errorf("range %d of %d values: %v, want %v", i, n, got, c.want[i])
				}
				if e := (*sqlstate.Error)(nil); c.want[i] == (taken{}) && (!errors.As(err, &e) || e.Code != "2200H") {
					t.Errorf("range %d: %v, want 2200H", i, err)
				}
			}

			l.crash()
		})
	}
}

// TestRangesAmongValues checks that concurrent ranges do not overlap, and that a large range does not increase the
// number of values that a crash skips.
func TestRangesAmongValues(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	var mu sync.Mutex

	seen := map[int64]bool{}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for range 50 {
				n := uint64(1 + i*40)
				b, _, err := s.NextRange(t.Context(), uint64(i+1), n, false)
				if err != nil || b.Count() != n {
					t.Errorf("%d values: %+v, %v", n, b, err)
					return
				}

				mu.Lock()
				for v := b.First; v <= b.Last; v++ {
					if seen[v] {
						t.Errorf("%d twice", v)
					}
					seen[v] = true
				}
				mu.Unlock()
			}
		})
	}

	wg.Wait()
	if _, _, err := s.NextRange(t.Context(), 1, 1<<30, false); err != nil {
		t.Fatal(err)
	}

	at := value(t, s, 1)
	if lost := l.position(s.id).State.LastValue - at; lost > sequence.LogVals {
		t.Errorf("a crash would skip %d values", lost)
	}

	l.crash()
}
