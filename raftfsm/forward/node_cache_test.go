package forward

import (
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/invariant/invarianttest"
	"seqd/engine/sequence"
)

// TestPerNode checks that with order=node a follower refills its cache in the background with few requests, and
// that values are unique across nodes.
func TestPerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, &faults{delay: 10 * time.Millisecond})
		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		first.order(t, engine.OrderNode)
		handles := []*Sequence{first, first.at(t, c.nodes[1]), first.at(t, c.nodes[2])}
		const rounds = 5000
		seen := map[int64]bool{}
		last := make([]int64, len(handles))
		asked := c.nodes[1].backend.calls.Load()

		slow := 0
		for range rounds {
			for i, s := range handles {
				start := time.Now()
				v := value(t, s, 1)
				if seen[v] {
					t.Fatalf("node %d returned duplicate value %d", i, v)
				}
				if v <= last[i] {
					t.Errorf("node %d returned %d after %d, want increasing values", i, v, last[i])
				}

				seen[v] = true
				last[i] = v
				if time.Since(start) > 0 && i > 0 {
					slow++
				}
			}

			time.Sleep(100 * time.Microsecond) // 10,000 values per second on each node.
		}

		if calls := c.nodes[1].backend.calls.Load() - asked; calls > rounds/100 {
			t.Errorf("%d calls for %d values", calls, rounds)
		}
		if slow > rounds/50 {
			t.Errorf("%d of %d values waited for the leader", slow, 2*rounds)
		}

		greatest := int64(0)
		for v := range seen {
			greatest = max(greatest, v)
		}

		p, err := first.Position(t.Context())
		if err != nil || p.State.LastValue < greatest {
			t.Errorf("last_value is %d, but %d was returned: %v", p.State.LastValue, greatest, err)
		}

		// Each node cache should hold about 250 ms worth of values.
		if most := int64(len(seen)) + 2*3*10_000; p.State.LastValue > most {
			t.Errorf("last_value is %d after %d values", p.State.LastValue, len(seen))
		}
	})
}

// TestNodeCacheAndEpochs checks that a new epoch invalidates the node cache, that values from an epoch that the
// node has not applied are not used, and that a sequence with strict order has no node cache.
func TestNodeCacheAndEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		first.order(t, engine.OrderNode)
		s := first.at(t, c.nodes[1])
		value(t, s, 1)
		synctest.Wait()

		if s.cache().left == 0 {
			t.Fatal("no node cache")
		}

		old := s.cache().epoch
		if _, err := first.SetVal(t.Context(), 1, sequence.State{LastValue: 1000, IsCalled: true}, 0); err != nil {
			t.Fatal(err)
		}
		if err := s.b.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		if v := value(t, s, 1); v <= 1000 {
			t.Errorf("%d after setval to 1000", v)
		}

		synctest.Wait()
		s.cache().add(sequence.Block{First: 1, Last: 9, Increment: 1}, old)
		if v := value(t, s, 1); v <= 1000 {
			t.Errorf("nextval returned %d from an older epoch, want more than 1000", v)
		}

		s.cache().add(sequence.Block{First: 5000, Last: 5009, Increment: 1}, s.Epoch()+1)
		if v := value(t, s, 1); v >= 5000 {
			t.Errorf("nextval returned %d, which reflects a change that the node has not applied", v)
		}

		synctest.Wait() // A reservation in flight would conflict with the change below.
		first.order(t, engine.OrderStrict)
		if err := s.b.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}

		a, b := value(t, s, 1), value(t, first, 1)
		if b != a+1 {
			t.Errorf("with strict order restored, got %d and then %d on the leader, want consecutive values", a, b)
		}
	})
}

// TestStartDirect checks that a direct request continues from the leader's position, and that the node stays in order.
func TestStartDirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		first.order(t, engine.OrderNode)
		s := first.at(t, c.nodes[1])
		value(t, s, 1)
		synctest.Wait()
		at, _ := first.Position(t.Context())

		block, _, pending, err := s.StartDirect(t.Context(), 1, 1, nil)
		if pending != nil {
			block, _, err = pending.Wait(t.Context())
		}
		if err != nil || block.First != at.State.LastValue+1 {
			t.Fatalf("got %+v, %v, but the leader was at %d", block, err, at.State.LastValue)
		}
		if v := value(t, s, 1); v <= block.Last {
			t.Errorf("%d follows %d on the same node", v, block.Last)
		}
	})
}

// TestOrderChangesMeanwhile checks that a value that was requested under strict order, and arrives after a change
// to order=node, invalidates the smaller values in the node cache.
func TestOrderChangesMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		s := first.at(t, c.nodes[1])
		value(t, s, 1)
		go c.nodes[0].pause(time.Second)
		synctest.Wait()
		asked := make(chan int64)
		go func() { asked <- value(t, s, 1) }()
		synctest.Wait()
		first.order(t, engine.OrderNode)
		synctest.Wait()

		s.cache().mu.Lock()
		s.cache().add(sequence.Block{First: -9, Last: -1, Increment: 1}, s.Epoch())
		s.cache().mu.Unlock()

		before := <-asked
		if after := value(t, s, 1); after <= before {
			t.Errorf("%d after %d", after, before)
		}
	})
}

// TestNewLeaderUsesItsNodeCache checks that a new leader uses up its node cache and requests no refill.
func TestNewLeaderUsesItsNodeCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		first := c.nodes[0].create(t, "s", func(p *sequence.Params) { p.Cache = 5 })
		first.order(t, engine.OrderNode)
		s := first.at(t, c.nodes[1])
		value(t, s, 1)
		synctest.Wait()

		had := s.cache().left
		if had != sequence.LogVals-5 {
			t.Fatalf("node cache of %d", had)
		}

		c.lead(1)
		synctest.Wait()
		calls := s.b.calls.Load()
		last := int64(5)
		for range 10 {
			b, _, err := s.Next(t.Context(), 1)
			if err != nil || b.First <= last || b.Count() > 5 {
				t.Fatalf("%+v after %d, %v", b, last, err)
			}
			last = b.Last
		}

		if s.cache().left != 0 || s.b.calls.Load() != calls {
			t.Errorf("%d left, %d calls", s.cache().left, s.b.calls.Load()-calls)
		}
	})
}

// TestNodeCachesAreReturned checks that nodes return their cached values at shutdown, so that the position is the
// last value that a session received.
func TestNodeCachesAreReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		first.order(t, engine.OrderNode)

		newest := int64(0)
		for _, n := range c.nodes[1:] {
			newest = max(newest, value(t, first.at(t, n), 1))
			synctest.Wait()
		}

		for _, n := range c.nodes[1:] {
			n.backend.Close()
		}

		if p, err := first.Position(t.Context()); err != nil || p.State.LastValue != newest {
			t.Errorf("the position is %+v, want the last returned value %d: %v", p.State, newest, err)
		}
	})
}

// TestRefillInFlightIsReturned checks that a node also gives back the values that are on their way to it at shutdown.
func TestRefillInFlightIsReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.intercept(kindAhead, func(_ int, send func() ([]byte, error)) ([]byte, error) {
			defer time.Sleep(50 * time.Millisecond)
			return send()
		})

		c.lead(0)
		first := c.nodes[0].create(t, "s", nil)
		first.order(t, engine.OrderNode)

		s := first.at(t, c.nodes[1])
		last := value(t, s, 1)
		for synctest.Wait(); s.cache().refill == nil && last < 1000; synctest.Wait() {
			last = value(t, s, 1)
		}

		s.b.Close()
		if v := value(t, first, 1); v != last+1 {
			t.Errorf("the next value is %d, want %d", v, last+1)
		}
	})
}

// TestValueBeyondGrantStopsNode checks the last defense against a cache that has lost track of its range.
func TestValueBeyondGrantStopsNode(t *testing.T) {
	for name, increment := range map[string]int64{"ascending": 1, "descending": -1} {
		t.Run(name, func(t *testing.T) {
			s := &Sequence{}
			s.cache().add(sequence.Block{First: increment, Last: 3 * increment, Increment: increment}, 1)
			s.cache().blocks[0].Last += increment
			if b, ok := s.takeCached(byPace{s}, 1, 1, 2); !ok || b.Last != 2*increment {
				t.Fatalf("got %+v, %v; want the first two values", b, ok)
			}
			invarianttest.Stops(t, invariant.WithinReservation, func() { s.takeCached(byPace{s}, 1, 1, 2) })
		})
	}
}
