package allocator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"seqd/engine/sequence"
)

// TestBlockEqualsSingles checks that NextBlock returns the same values, and leaves the same position, as the
// equivalent single fetches.
func TestBlockEqualsSingles(t *testing.T) {
	for _, cache := range []int64{1, 2, 7, 40} {
		for _, most := range []int64{1000, 1 << 40} {
			t.Run(fmt.Sprint(cache, most), func(t *testing.T) {
				r := rand.New(rand.NewPCG(uint64(cache), uint64(most)))
				l := newFakeLog(t, DefaultPrelogMax, nil)
				change := func(p *sequence.Params) {
					p.Cache = cache
					p.Max = most
					p.Min = 3
					p.Cycle = true
				}

				one := l.create("one", change)
				many := l.create("many", change)
				longest := uint64(0)
				for range 300 {
					n := 1 + r.Uint64N(100)
					run, _, err := many.NextBlock(t.Context(), 1, n)
					if err != nil {
						t.Fatal(err)
					}
					if c := run.Count(); c >= n+uint64(cache) {
						t.Fatalf("asked for %d, CACHE %d, got %d", n, cache, c)
					}

					longest = max(longest, run.Count())
					for at := run.First; ; at += run.Increment {
						b, _, err := one.Next(t.Context(), 1)
						if err != nil || b.First != at || b.Last > run.Last {
							t.Fatalf("run %+v, one by one %+v at %d, %v", run, b, at, err)
						}
						at = b.Last
						if at == run.Last {
							break
						}
					}

					if a, b := exact(t, one), exact(t, many); a != b {
						t.Fatalf("position %+v, one by one %+v", b, a)
					}
					if r.IntN(10) == 0 {
						l.a.Checkpoint()
					}
				}

				if most > 1000 && longest < 80 {
					t.Errorf("the longest run has %d values", longest)
				}
			})
		}
	}
}

func BenchmarkNextRun100(b *testing.B) {
	l := newFakeLog(b, 1<<20, nil)
	s := l.create("s", nil)
	b.ReportAllocs()

	for b.Loop() {
		if _, _, err := s.NextBlock(b.Context(), 1, 100); err != nil {
			b.Fatal(err)
		}
	}
}

// NextBlock calls StartBlock and Wait.
func (s *Sequence) NextBlock(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	block, epoch, pending, err := s.StartBlock(ctx, owner, n, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}
