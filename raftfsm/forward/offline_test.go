package forward

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
)

// offlineCluster returns a cluster whose leader is node 0, and each node's handle of a sequence with offline=30s. The
// caches are already filled.
func offlineCluster(t *testing.T, size int, change func(*sequence.Params)) (*fakeCluster, []*Sequence) {
	c := newCluster(t, size, nil)
	return c, c.createOffline(t, change)
}

// createForOffline makes all nodes members, and creates a sequence that is not offline yet.
func (c *fakeCluster) createForOffline(t *testing.T, change func(*sequence.Params)) *Sequence {
	c.lead(0)
	for _, name := range c.names() {
		e := codec.Entry{
			Format: engine.NewestFormat,
			Member: &codec.PutMember{ID: name, Voter: true},
		}
		if _, err := c.nodes[0].log(e); err != nil {
			t.Fatal(err)
		}
	}

	return c.nodes[0].create(t, "s", change)
}

func (c *fakeCluster) createOffline(t *testing.T, change func(*sequence.Params)) (handles []*Sequence) {
	first := c.createForOffline(t, change)
	first.setOffline(t, 30)
	time.Sleep(time.Second)

	for _, n := range c.nodes {
		handles = append(handles, first.at(t, n))
	}

	return handles
}

// setOffline gives the sequence the label "order=node", with the option "offline" unless seconds is 0.
func (s *Sequence) setOffline(t testing.TB, seconds uint32) {
	t.Helper()

	db, _ := s.b.Catalog().DatabaseByOID(s.id.Database)
	def, _ := db.SequenceByOID(s.id.Sequence)
	next := *def
	next.Order = engine.OrderNode
	next.Options = nil
	if seconds != 0 {
		next.Options = &engine.LabelOptions{Offline: seconds}
	}

	put := &engine.PutSequence{Sequence: next, Expect: def.Version, Move: engine.MoveNone}
	_, err := s.b.Commit(t.Context(), 1, &engine.Commit{Database: s.id.Database, Writes: []engine.Write{put}})
	if err != nil {
		t.Fatal(err)
	}
}

// load allocates values at a fixed rate, and checks that they are unique and that they increase on each node.
type load struct {
	t    *testing.T
	seen map[int64]bool
	last map[*Sequence]int64
}

func newLoad(t *testing.T) *load { return &load{t, map[int64]bool{}, map[*Sequence]int64{}} }

// run allocates 1,000 values per second for the duration d. It returns the time that the calls spent waiting.
func (l *load) run(s *Sequence, d time.Duration) (waited time.Duration) {
	l.t.Helper()
	const every, perCall = 50 * time.Millisecond, 50
	for range d / every {
		began := time.Now()

		for n := uint64(perCall); n > 0; {
			b, _, err := s.NextBlock(l.t.Context(), 1, n)
			if err != nil || b.First <= l.last[s] {
				l.t.Fatalf("%+v after %d: %v", b, l.last[s], err)
			}

			for v := b.First; v <= b.Last; v++ {
				if l.seen[v] {
					l.t.Fatalf("duplicate value %d", v)
				}
				l.seen[v] = true
			}

			l.last[s], n = b.Last, n-b.Count()
		}

		waited += time.Since(began)
		time.Sleep(every)
	}

	return waited
}

// TestOfflineOutage moves the whole load to one node when the cluster loses its leader. No call may wait until the
// period is over, even on a node that has never used the sequence.
func TestOfflineOutage(t *testing.T) {
	for survivor, name := range []string{"idle leader", "busy follower", "idle follower"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, handles := offlineCluster(t, 3, nil)
				l := newLoad(t)
				s := handles[survivor]
				time.Sleep(10 * time.Millisecond) // No call coincides with a measurement.
				l.run(handles[1], 1500*time.Millisecond)

				if x := s.offlineStatus(); x.Lasts < x.Period || x.Rate < 1000 || x.Rate > 1200 || x.Limited {
					t.Errorf("status %+v", x)
				}

				c.lead(-1)
				if waited := l.run(s, 29*time.Second); waited != 0 {
					t.Errorf("the calls waited for %v", waited)
				}

				began := time.Now()
				if !s.b.ServesOffline() || s.b.TryCurrent(t.Context()) || time.Since(began) != 0 {
					t.Error("TryCurrent must fail at once during the period")
				}

				time.Sleep(time.Second)
				_, _, err := s.Next(t.Context(), 1)
				wantCode(t, err, sqlstate.CannotConnectNow)

				if s.Offline() || s.b.ServesOffline() {
					t.Error("the lease outlasts the period")
				}

				c.lead(2)
				l.run(s, time.Second)
				if x := s.offlineStatus(); x.Lasts < x.Period || x.Lease < 29*time.Second {
					t.Errorf("status after the outage: %+v", x)
				}
			})
		})
	}
}

// TestOfflineCacheSurvivesFailovers checks that leader changes discard no cached values, and that a cache does not
// split into ever more blocks.
func TestOfflineCacheSurvivesFailovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		l := newLoad(t)
		s := handles[1]
		for _, leader := range []int{1, -1, 2, -1, 1, 0} {
			if waited := l.run(s, 10*time.Second); waited != 0 {
				t.Errorf("the calls waited for %v", waited)
			}
			c.lead(leader)
		}

		synctest.Wait()
		if s.cache().serial != 0 || len(s.cache().blocks) > 12 {
			t.Errorf("the cache was discarded %d times, and has %d blocks", s.cache().serial, len(s.cache().blocks))
		}
	})
}

// TestEmptyOfflineCache checks that a call waits for the next leader if the cache runs out, and keeps the refill.
func TestEmptyOfflineCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		s := handles[1]
		c.lead(-1)

		if b, _, err := s.NextBlock(t.Context(), 1, 5000); err != nil || b.Count() != 1024 {
			t.Fatalf("%+v, %v", b, err)
		}

		_, _, err := s.Next(t.Context(), 1)
		wantCode(t, err, sqlstate.CannotConnectNow)
		time.AfterFunc(time.Second, func() { c.lead(2) })
		value(t, s, 1)

		if x := s.offlineStatus(); x.Cached < 1023 {
			t.Errorf("status %+v", x)
		}
	})
}

// TestOfflineRemovedDuringRefill checks that the leader discards a refill that arrives after its sessions have received
// later values directly.
func TestOfflineRemovedDuringRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 2, nil)
		s := handles[0]
		s.b.stopOffline()
		s.discardNodeCache()
		s.reviewCache(0)
		list := []topUp{s.planTopUp()}
		topUpOnLeader(t.Context(), c.nodes[0], list)
		s.setOffline(t, 0)
		direct := value(t, s, 1)
		s.finishTopUp(&list[0])

		if next := value(t, s, 1); next <= direct || list[0].fetch.Block.Count() != 1024 {
			t.Errorf("%d after %d, with the refill %+v", next, direct, list[0].fetch)
		}
	})
}

// TestSetvalInvalidatesOfflineCache checks that a call rejects the values of an old epoch by itself, without relying on
// the background refill to discard them first.
func TestSetvalInvalidatesOfflineCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, handles := offlineCluster(t, 2, nil)
		for _, s := range handles {
			s.b.offline.stop()
			s.b.offline.tasks.Wait()
			value(t, s, 1) // The cache is filled, and the offline lease is valid.
		}

		if _, err := handles[1].SetVal(t.Context(), 1, sequence.State{LastValue: 1_000_000}, 0); err != nil {
			t.Fatal(err)
		}

		for i, s := range handles {
			if b, _, err := s.Next(t.Context(), 1); sqlstate.CodeOf(err) != sqlstate.CannotConnectNow {
				t.Errorf("node %d returned %+v, %v after a setval; want it to wait for a refill until the timeout",
					i, b, err)
			}
		}
	})
}

func TestOfflineBlocksAreMultiplesOfCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, handles := offlineCluster(t, 2, func(p *sequence.Params) { p.Cache = 10 })
		for n, want := range map[uint64]uint64{1: 10, 10: 10, 101: 110} {
			if b, _, err := handles[1].NextBlock(t.Context(), 1, n); err != nil || b.Count() != want {
				t.Errorf("%d calls: %+v, %v", n, b, err)
			}
		}
	})
}

// TestIdleOfflineCacheAllowsForCache checks that a node that was idle can fill the caches of many sessions.
func TestIdleOfflineCacheAllowsForCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, handles := offlineCluster(t, 2, func(p *sequence.Params) { p.Cache = 50 })
		if cached := handles[1].offlineStatus().Cached; cached < 1000*50 {
			t.Errorf("the node has cached only %d values", cached)
		}
	})
}

// setvalAndWait restarts the sequence, and returns the duration, notices and error of the wait for offline leases.
func setvalAndWait(ctx context.Context, t *testing.T, s *Sequence) (d time.Duration, notices []string, err error) {
	t.Helper()

	if _, err := s.SetVal(ctx, 1, sequence.State{LastValue: 1}, 0); err != nil {
		t.Fatal(err)
	}

	began := time.Now()
	err = s.b.AwaitOffline(ctx, 1, func(e *sqlstate.Error) { notices = append(notices, e.Message) })
	return time.Since(began), notices, err
}

func TestSetvalWaitsForOfflineLease(t *testing.T) {
	for _, x := range []struct {
		name     string
		prepare  func(*testing.T, *fakeCluster, *Sequence)
		min, max time.Duration
	}{
		{"all nodes answer", func(*testing.T, *fakeCluster, *Sequence) {}, 0, 0},
		{"clean shutdown", func(_ *testing.T, c *fakeCluster, _ *Sequence) {
			c.nodes[2].backend.Close()
			c.nodes[2].partition(true)
		}, 0, 0},
		{"partition", func(_ *testing.T, c *fakeCluster, _ *Sequence) { c.nodes[2].partition(true) },
			37 * time.Second, 38 * time.Second},
		{"node returns", func(_ *testing.T, c *fakeCluster, _ *Sequence) {
			c.nodes[2].partition(true)
			time.AfterFunc(5*time.Second, func() { c.nodes[2].partition(false) })
		}, 5 * time.Second, 6 * time.Second},
		{"failover", func(_ *testing.T, c *fakeCluster, _ *Sequence) {
			c.nodes[2].partition(true)
			time.AfterFunc(5*time.Second, func() { c.lead(1) })
		}, 42 * time.Second, 43 * time.Second},
		{"option removed", func(t *testing.T, c *fakeCluster, s *Sequence) {
			c.nodes[2].partition(true)
			s.setOffline(t, 0)
			s.b.offline.waits.take(1)
		}, 37 * time.Second, 38 * time.Second},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, handles := offlineCluster(t, 3, nil)
				x.prepare(t, c, handles[1])

				d, notices, err := setvalAndWait(t.Context(), t, handles[1])
				if err != nil || d < x.min || d > x.max {
					t.Errorf("waited for %v: %v", d, err)
				}
				if named := len(notices) == 1 && strings.Contains(notices[0], `node "2"`); named != (x.min > 0) {
					t.Errorf("notices %q", notices)
				}
				if s := handles[2]; s.Offline() && s.Epoch() != handles[1].Epoch() {
					t.Error("node 2 can still return old values")
				}
			})
		})
	}
}

func TestOfflineWaitIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		c.nodes[2].partition(true)

		check := func(ctx context.Context, s *Sequence) {
			t.Helper()

			_, _, err := setvalAndWait(ctx, t, s)
			wantCode(t, err, sqlstate.StatementCompletionUnknown)
			if !strings.Contains(sqlstate.From(err).Detail, `committed, but node "2"`) {
				t.Errorf("detail %q", sqlstate.From(err).Detail)
			}
			if s.b.offline.waits.any.Load() {
				t.Error("the wait is still pending")
			}
		}

		for _, s := range handles[:2] {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			check(ctx, s)
			cancel()
		}

		time.AfterFunc(2*time.Second, func() { c.lead(-1) })
		check(t.Context(), handles[1])
	})
}

// TestAbandonedOfflineWait checks that a session which closes without calling AwaitOffline leaves nothing behind.
func TestAbandonedOfflineWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 2, nil)
		s := handles[1]
		leader := c.nodes[0]
		if _, err := s.SetVal(t.Context(), 1, sequence.State{LastValue: 1}, 0); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		pending := s.b.offline.waits.any.Load()
		if _, err := leader.log(codec.Entry{OfflineConfirmed: leader.leases.Confirmable()}); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		if !pending || s.b.offline.waits.any.Load() {
			t.Errorf("pending before the confirmation: %v", pending)
		}
		if x := handles[0].offlineStatus(); x.Cached != 1024 {
			t.Errorf("the idle node has not refilled its cache after the setval: %+v", x)
		}
	})
}

// TestOfflineSequenceIsLocked checks that a lock blocks other sessions only while their node can reach the leader.
func TestOfflineSequenceIsLocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		leader := c.nodes[0]
		s := handles[1]
		lock := func() {
			if _, err := leader.backend.Lock(t.Context(), 7, s.id); err != nil {
				t.Fatal(err)
			}

			_, err := leader.Execute(t.Context(), codec.Request{}, allocator.Locks{}, &engine.Recheck{})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}

		lock()
		time.AfterFunc(3*time.Second, func() { leader.backend.Unlock(7) })
		began := time.Now()
		value(t, s, 1)

		if time.Since(began) != 3*time.Second {
			t.Errorf("the call waited for %v", time.Since(began))
		}

		time.Sleep(time.Second)
		if !handles[2].Free(1) {
			t.Error("the idle node has not learned that the sequence is unlocked")
		}

		lock()

		// The lock holder can use more values than its node has cached.
		for range 3 {
			if _, _, err := handles[0].NextBlock(t.Context(), 7, 5000); err != nil {
				t.Fatal(err)
			}
		}

		c.lead(-1)
		began = time.Now()
		value(t, s, 1)

		if time.Since(began) != 0 || !s.b.Current() {
			t.Errorf("without a leader, the call waited for %v", time.Since(began))
		}
	})
}

// TestOfflineExhaustion checks that idle nodes hold at most 1/1024 of the range each, and warn if that is too little.
func TestOfflineExhaustion(t *testing.T) {
	for _, limit := range []int64{100, 20_000} {
		synctest.Test(t, func(t *testing.T) {
			_, handles := offlineCluster(t, 3, func(p *sequence.Params) { p.Max = limit })
			var log strings.Builder
			s := handles[1]
			returned := int64(0)
			synctest.Wait()
			s.b.logger = slog.New(slog.NewTextHandler(&log, nil))
			s.b.offline.queues.warned = time.Time{}

			for last := int64(0); ; {
				b, _, err := s.NextBlock(t.Context(), 1, 100)
				if err != nil {
					wantCode(t, err, sqlstate.SequenceGeneratorLimitExceeded)
					break
				}
				if b.First <= last {
					t.Fatalf("%d after %d", b.First, last)
				}

				last = b.Last
				returned += int64(b.Count())
			}

			synctest.Wait()
			if returned < limit-2*(limit/1024) || !s.offlineStatus().Limited ||
				strings.Count(log.String(), "sequence=s") != 1 {
				t.Errorf("%d of %d values; status %+v; log %q", returned, limit, s.offlineStatus(), log.String())
			}
		})
	}
}

// TestManyOfflineSequences checks that the numbers of requests and log entries do not depend on the number of
// sequences, and that dropping the sequences ends all background work.
func TestManyOfflineSequences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 1500

		// Requests must take time. Otherwise the size of each batch would depend on the scheduler.
		c := newCluster(t, 2, &faults{delay: time.Millisecond})
		handles := c.createOffline(t, nil)
		leader := c.nodes[0]
		b := handles[1].b

		def, _, _ := leader.fsm.Sequence(handles[0].id)
		create := &engine.Commit{Database: engine.PostgresDatabase}
		drop := &engine.Commit{Database: engine.PostgresDatabase}
		for i := range count {
			next := *def
			next.OID = def.OID + engine.OID(1+i)
			next.Name = fmt.Sprint("s", i)
			create.Writes = append(create.Writes, &engine.PutSequence{
				Sequence: next,
				Position: &sequence.State{LastValue: 1},
			})
		}

		commit := func(c *engine.Commit, idle time.Duration) (calls int64, entries uint64) {
			calls = b.calls.Load()
			entries = leader.Applied()
			if c != nil {
				if _, err := leader.backend.Commit(t.Context(), 1, c); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(idle)
			return b.calls.Load() - calls, leader.Applied() - entries
		}

		if calls, _ := commit(create, 2*time.Second); calls > 30 {
			t.Errorf("%d requests filled the caches", calls)
		}

		for _, x := range b.OfflineStatus() {
			if x.Cached != 1024 || x.Lasts != 37500*time.Millisecond {
				t.Fatalf("status %+v", x)
			}
			def, _, _ := leader.fsm.Sequence(x.ID)
			drop.Writes = append(drop.Writes, &engine.DropSequence{OID: def.OID, Expect: def.Version})
		}

		if calls, entries := commit(nil, 10*time.Second); calls > 102 || entries != 0 || len(drop.Writes) != count+1 {
			t.Errorf("%d requests and %d log entries for %d idle sequences", calls, entries, len(drop.Writes))
		}

		commit(drop, time.Second)
		if _, err := leader.log(codec.Entry{OfflineConfirmed: leader.leases.Confirmable()}); err != nil {
			t.Fatal(err)
		}

		time.Sleep(15 * time.Second)
		if calls, _ := commit(nil, 10*time.Second); calls != 0 || len(b.reporter.unused()) != 0 || b.ServesOffline() {
			t.Errorf("%d requests and %d caches after the drop", calls, len(b.reporter.unused()))
		}
	})
}

func TestOfflineOnSingleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, handles := offlineCluster(t, 1, nil)
		s := handles[0]
		value(t, s, 1)

		p, err := s.Position(t.Context())
		if err != nil || p.State.LastValue != 1 || s.Offline() || s.b.OfflineStatus() != nil {
			t.Errorf("position %+v, status %+v: %v", p, s.b.OfflineStatus(), err)
		}
		if _, err := s.SetVal(t.Context(), 1, sequence.State{LastValue: 1}, 0); err != nil {
			t.Fatal(err)
		}

		ctx, _ := contextEnded()
		if err := s.b.AwaitOffline(ctx, 1, nil); err != nil {
			t.Error(err)
		}
	})
}

// TestFirstOfflineLease checks that an idle follower gets its cache lease before its offline lease. Otherwise, it would
// briefly act as in an outage: its queries would read an unverified catalog, and warn about an unreachable leader.
func TestFirstOfflineLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		s := c.createForOffline(t, nil)
		follower := c.nodes[1].backend
		time.Sleep(2*lease.WarmFor + time.Millisecond)
		c.nodes[0].cacheLeaseDelay = 100 * time.Millisecond
		s.setOffline(t, 30)

		for synctest.Wait(); !follower.ServesOffline(); synctest.Wait() {
			time.Sleep(time.Millisecond)
		}

		if !follower.TryCurrent(t.Context()) {
			t.Error("the follower is not current, although it reaches the leader")
		}
	})
}
