package workers

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// fill takes many leases concurrently.
func (c *cluster) fill(pool string, count int, ttl time.Duration) {
	var all sync.WaitGroup
	for range count {
		all.Go(func() { c.lease(pool, ttl) })
	}
	all.Wait()
}

// TestWorkIgnoresOtherLeases counts allocations, because parsing a lease allocates.
func TestWorkIgnoresOtherLeases(t *testing.T) {
	for _, crowded := range []string{"p", "another pool"} {
		work := func(leases int) (mallocs uint64) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.fill(crowded, leases, time.Hour)
				c.lease("p", time.Hour)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)

				for range 20 {
					id := c.lease("p", time.Minute)
					c.Sweep()
					for _, action := range []engine.WorkerAction{engine.WorkerRenew, engine.WorkerRelease} {
						if _, err := c.do(action, id); err != nil {
							t.Fatal(err)
						}
					}
				}

				runtime.ReadMemStats(&after)
				mallocs = after.Mallocs - before.Mallocs
			})

			return mallocs
		}

		if few, many := work(200), work(4000); many > 2*few {
			t.Errorf("with leases in %q, the work grows from %d to %d", crowded, few, many)
		}
	}
}

// TestSweepUsesSmallCommits checks that no request waits for the removal of all expired leases.
func TestSweepUsesSmallCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.fill("careless", 5*maxSwept+1, time.Second)
		time.Sleep(2 * time.Second)
		commit := c.config.Commit
		sizes := []int(nil)

		c.config.Commit = func(ctx context.Context, x *engine.Commit) error {
			sizes = append(sizes, len(x.Writes))
			return commit(ctx, x)
		}

		c.lease("p", time.Hour)
		c.Sweep()
		time.Sleep(time.Second)
		synctest.Wait()

		if len(sizes) != 7 || sizes[0] != 2 || sizes[1] != maxSwept || sizes[6] != 1 {
			t.Errorf("the commits have %v writes", sizes)
		}
	})
}

func TestDatabasesDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		commit := c.config.Commit
		resume := make(chan struct{})
		defer close(resume)

		c.config.Commit = func(ctx context.Context, x *engine.Commit) error {
			if x.Database != database {
				<-resume
				return errDown
			}
			return commit(ctx, x)
		}

		const template1 = 1
		go func() {
			_, _ = c.Do(context.Background(), template1, engine.WorkerRequest{Do: engine.WorkerLease, ID: tenSeconds})
		}()

		synctest.Wait()
		c.lease("p", time.Second)
	})
}

// TestLateRenewalKeepsTheNumber renews a lease that the index already lists as expired.
func TestLateRenewalKeepsTheNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.lease("p", time.Second)
		late := c.lease("p", time.Second)
		time.Sleep(2 * time.Second)
		c.lease("p", time.Hour)

		if _, err := c.do(engine.WorkerRenew, late); err != nil {
			t.Fatal(err)
		}
		if next := c.lease("p", time.Hour); next.Number != 2 {
			t.Errorf("leased %d, want 2", next.Number)
		}

		time.Sleep(2 * time.Second)
		if next := c.lease("p", time.Hour); next.Number != 1 {
			t.Errorf("leased %d after the second expiry, want 1", next.Number)
		}
	})
}

// TestLowestNumberIsLeased compares random requests with a model.
func TestLowestNumberIsLeased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithRoles(t)
		rng := rand.New(rand.NewPCG(1, 2))
		held := map[slot]engine.LeasedID{}
		until := map[slot]time.Time{}
		hold := func(id engine.LeasedID, since time.Time) {
			s := slotOf(&id.WorkerID)
			held[s] = id
			until[s] = since.Add(time.Duration(id.Millis) * time.Millisecond * 11 / 10)
		}
		for range 5000 {
			time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
			now := time.Now()
			s := slot{[]string{"p", "q"}[rng.IntN(2)], rng.Int64N(150)}
			id, known := held[s]
			switch step := rng.IntN(100); {
			case step < 50:
				for s.number = 0; !until[s].Before(now); {
					s.number++
				}
				id = c.lease(s.pool, time.Duration(1+rng.IntN(60))*time.Second)
				if id.Number != s.number {
					t.Fatalf("leased %d, want %d", id.Number, s.number)
				}
				hold(id, now)
			case step < 52:
				c.Sweep()
				time.Sleep(time.Second)
			case !known:
			case step < 65:
				_, _ = c.do(engine.WorkerRelease, id)
				delete(until, s)
			default:
				if _, err := c.do(engine.WorkerRenew, id); err == nil {
					hold(id, now)
				} else if until[s].After(now) {
					t.Fatal(err)
				}
			}
		}

		time.Sleep(time.Hour)
		c.Sweep()
		time.Sleep(time.Second)
		c.as(ann, engine.WorkerRelease, tenSeconds, sqlstate.SuccessfulCompletion)

		if x := &c.registry(database).index; len(x.numbers)+len(x.pools)+len(x.expired)+len(x.counts) > 0 {
			t.Errorf("the index is not empty: %+v", x)
		}
	})
}
