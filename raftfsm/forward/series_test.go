package forward

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// seriesBatch is the number of values for which a session asks at a time.
const seriesBatch = 512

// seriesSession takes values as a session does for SELECT nextval(…) FROM generate_series(…).
type seriesSession struct {
	s     *Sequence
	cache []int64
	epoch uint64
}

// take returns n values, or fewer and the SQLSTATE of the error.
func (x *seriesSession) take(t *testing.T, n int) (values []int64, code sqlstate.Code) {
	for len(values) < n {
		wanted := min(n-len(values), seriesBatch)
		if len(x.cache) == 0 || x.epoch != x.s.Epoch() {
			block, epoch, err := x.s.NextBlock(t.Context(), 1, uint64(wanted))
			if err != nil {
				return values, sqlstate.CodeOf(err)
			}

			x.cache = nil
			x.epoch = epoch
			for i := range int64(block.Count()) {
				x.cache = append(x.cache, block.First+i*block.Increment)
			}
		}

		taken := min(wanted, len(x.cache))
		values = append(values, x.cache[:taken]...)
		x.cache = x.cache[taken:]
	}

	return values, ""
}

// outcome takes n values, and describes them, the session cache and the sequence's position.
func (x *seriesSession) outcome(t *testing.T, n int) (string, sqlstate.Code) {
	values, code := x.take(t, n)
	position, err := x.s.Position(t.Context())
	must.OK(t, err)

	if x.s.local.Cycles() {
		position.State.LogCount = 0 // A range counts differently from single values.
	}

	return fmt.Sprintf("error %q, %+v, cache %v, values %v", code, position.State, x.cache, values), code
}

// countFetches returns a cluster of a leader and a follower, and the number of requests for values between them.
func countFetches(t *testing.T) (*fakeCluster, *int) {
	c := newCluster(t, 2, nil)
	requests := new(int)
	c.intercept(kindNext, func(_ int, send func() ([]byte, error)) ([]byte, error) {
		*requests++
		return send()
	})

	c.lead(0)
	return c, requests
}

// TestSeriesThroughFollower checks that a series has the same effects on a follower as on the leader, and takes one
// request for each batch, whatever the CACHE.
func TestSeriesThroughFollower(t *testing.T) {
	kinds := map[string]func(*sequence.Params){
		"ascending": func(*sequence.Params) {},
		"descending": func(p *sequence.Params) {
			p.Increment = -3
			p.Min = -1 << 40
		},
		"limited": func(p *sequence.Params) { p.Max = 2010 },
		"cycle": func(p *sequence.Params) {
			p.Max = 100
			p.Cycle = true
		},
	}

	for name, change := range kinds {
		for _, cache := range []int64{1, 2, 7, 20, 511, 512, 513, 5000} {
			t.Run(fmt.Sprint(name, "/", cache), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					compareSeries(t, func(p *sequence.Params) {
						change(p)
						p.Cache = cache
					}, name != "cycle")
				})
			})
		}
	}
}

func compareSeries(t *testing.T, change func(*sequence.Params), batched bool) {
	c, requests := countFetches(t)
	leader := &seriesSession{s: c.nodes[0].create(t, "a", change)}
	follower := &seriesSession{s: c.nodes[1].create(t, "b", change)}

	for step, n := range []int{1, 3, 21, 513, 40, 1500, 19, 2000, 1} {
		if step == 4 {
			for _, x := range []*seriesSession{leader, follower} {
				_, err := x.s.SetVal(t.Context(), 2, sequence.State{LastValue: 1, IsCalled: true}, 0)
				must.OK(t, err)
			}
		}

		*requests = 0
		want, code := leader.outcome(t, n)
		if got, _ := follower.outcome(t, n); got != want {
			t.Fatalf("step %d\nfollower: %.300s\nleader:   %.300s", step, got, want)
		}

		most := (n + seriesBatch - 1) / seriesBatch
		if code != "" {
			most++ // The error has a request of its own.
		}
		if batched && *requests > most {
			t.Errorf("%d values took %d requests, want at most %d", n, *requests, most)
		}
	}
}

// TestSeriesBypassingNodeCache checks that a session does not fill its own cache with a whole batch if the sequence has
// order=node.
func TestSeriesBypassingNodeCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := countFetches(t)
		s := c.nodes[1].create(t, "s", func(p *sequence.Params) { p.Cache = 20 })
		s.order(t, engine.OrderNode)

		_, _, pending, err := s.StartDirect(t.Context(), 1, seriesBatch, nil)
		must.OK(t, err)

		if block, _, err := pending.Wait(t.Context()); err != nil || block.Count() != 20 {
			t.Errorf("got %+v, %v, want 20 values", block, err)
		}
	})
}

// TestSetValDuringSeries checks that a series continues exactly at the position of a concurrent setval, even if that
// takes effect while the leader is in the middle of a request.
func TestSetValDuringSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, &faults{delay: time.Millisecond})
		c.lead(0)
		s := c.nodes[0].create(t, "s", func(p *sequence.Params) { p.Cache = 2 })
		follower := &seriesSession{s: s.at(t, c.nodes[1])}

		for round := range int64(100) {
			position := (round + 1) << 20
			var setval sync.WaitGroup
			setval.Go(func() {
				if _, err := s.SetVal(t.Context(), 2, sequence.State{LastValue: position}, 0); err != nil {
					t.Error(err)
				}
			})

			during, _ := follower.take(t, seriesBatch)
			setval.Wait()
			must.OK(t, c.nodes[1].backend.CatchUp(t.Context()))

			after, _ := follower.take(t, 2)
			if !slices.Contains(during, position) && after[0] != position {
				t.Fatalf("the series skipped from %d to %d, past setval's %d", during[0], during[len(during)-1], position)
			}
		}
	})
}

// TestCacheGrowsDuringSeries checks that a request for many small fetches takes only one if CACHE grows before the
// leader receives it.
func TestCacheGrowsDuringSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cache = 1_000_000

		c := newCluster(t, 2, nil)
		var s *Sequence
		c.intercept(kindNext, func(_ int, send func() ([]byte, error)) ([]byte, error) {
			s.alter(t, func(def *engine.Sequence) { def.Params.Cache = cache })
			return send()
		})

		c.lead(0)
		s = c.nodes[0].create(t, "s", func(p *sequence.Params) { p.Cache = 2 })

		block, _, err := s.at(t, c.nodes[1]).NextBlock(t.Context(), 1, seriesBatch)
		must.OK(t, err)
		position, err := s.Position(t.Context())
		must.OK(t, err)

		if block.Count() != cache || position.State.LastValue != cache {
			t.Errorf("got %+v, and the sequence is at %d, want one fetch", block, position.State.LastValue)
		}
	})
}

// TestFailoverDuringSeries checks that a series repeats no value if the leader changes, whether or not the reply of the
// old leader arrives.
func TestFailoverDuringSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		var lost int64 // The last value of the reply that was lost.
		var s *Sequence

		c.intercept(kindNext, func(n int, send func() ([]byte, error)) ([]byte, error) {
			reply, err := send()
			if n == 1 || n == 4 {
				position, _ := s.at(t, c.nodes[c.leader]).Position(t.Context())
				c.lead(1 - c.leader)
				if n == 1 {
					lost = position.State.LastValue
					return nil, peer.ErrLost
				}
			}

			return reply, err
		})

		c.lead(0)
		s = c.nodes[2].create(t, "s", func(p *sequence.Params) { p.Cache = 20 })

		values, code := (&seriesSession{s: s}).take(t, 5000)
		if code != "" || lost == 0 || slices.Contains(values, lost) {
			t.Fatalf("got error %q; the lost reply ended at %d, which must be skipped", code, lost)
		}

		for i := 1; i < len(values); i++ {
			if values[i] <= values[i-1] {
				t.Fatalf("%d follows %d", values[i], values[i-1])
			}
		}
	})
}
