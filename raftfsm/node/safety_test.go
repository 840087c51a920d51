package node

import (
	"context"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/locktable"
	"seqd/raftfsm/node/internal/rafttest"
)

// This file tests the rules that keep values unique and in order, one at a time. For the rule that
// a new leader waits for the previous lease, see TestEarlyElectionWaitsForTheLease.

// TestExpiredLeaderLeaseStopsAllocation simulates a leader that wakes from a pause without contact to the other nodes.
// It still considers itself the leader, but must not return its reserved values.
func TestExpiredLeaderLeaseStopsAllocation(t *testing.T) {
	for name, leader := range map[string]string{"founder of the cluster": "A", "elected leader": "B"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				x := newVirtualCluster(t, 3)
				n := x.nodes[0]
				if leader != "A" {
					must(t, n.Admin().Transfer(t.Context(), leader))
					n, _ = x.await((*Node).Serving)
				}

				s := n.Sequence(create(t, n, "s", nil))
				next(t, s)
				x.Cut(rafttest.DialHangs, leader, "A", "B", "C")
				next(t, s) // The lease is still valid.
				x.hosts[leader].paused.Store(int64(defaultTiming.Lease))
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()

				if b, _, err := s.Next(ctx, me); err == nil {
					t.Errorf("the leader returned %d after its lease had expired", b.First)
				}
			})
		})
	}
}

// TestChangesWaitForCacheLeases checks that a request that invalidates cached values returns only when the holder of a
// cache lease has applied it, or when that lease has expired.
func TestChangesWaitForCacheLeases(t *testing.T) {
	for name, change := range map[string]func(context.Context, *Node, engine.SequenceID) error{
		"setval": func(ctx context.Context, n *Node, id engine.SequenceID) error {
			_, err := setVal(ctx, n, id, sequence.State{LastValue: 100})
			return err
		},
		"drop": func(ctx context.Context, n *Node, id engine.SequenceID) error {
			def, _, _ := n.fsm.Sequence(id)
			drop := &engine.DropSequence{OID: id.Sequence, Expect: def.Version}
			_, err := n.Commit(ctx, me, &engine.Commit{Database: id.Database, Writes: []engine.Write{drop}})
			return err
		},
		"lock": func(ctx context.Context, n *Node, id engine.SequenceID) error {
			_, err := n.Lock(ctx, me, id)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := newVirtualCluster(t, 2).nodes[0]
				cached := func(p *sequence.Params) { p.Cache = 10 }
				first := create(t, n, "first", cached)
				second := create(t, n, "second", cached)

				renew := func() (time.Duration, error) {
					_, d, err := n.IssueCacheLease(t.Context(), 77, n.Applied())
					return d, err
				}

				began := time.Now()
				duration, err := renew()
				must(t, err)
				must(t, change(t.Context(), n, first))

				if took := time.Since(began); took < duration {
					t.Errorf("the request returned after %v, although a silent node has a cache lease for %v",
						took, duration)
				}

				began = time.Now()
				_, err = renew()
				must(t, err)
				must(t, n.AwaitUnlock(t.Context(), me, second)) // The node asks whether it may use its cached values.
				time.AfterFunc(duration/4, func() { _, _ = renew() })
				must(t, change(t.Context(), n, second))

				if took := time.Since(began); took < duration/4 || took >= duration {
					t.Errorf("the request returned after %v, but the node reported after %v that it had applied it",
						took, duration/4)
				}
			})
		})
	}
}

// TestChangeNeedsItsLocks checks that a command has no effect if the session has lost a lock that it lists.
func TestChangeNeedsItsLocks(t *testing.T) {
	n := open(t, Config{Ephemeral: true})
	id := create(t, n, "s", nil)
	at, err := n.Lock(t.Context(), me, id)
	must(t, err)
	n.Unlock(me)

	for name, held := range map[string]allocator.Locks{
		"row": {Owner: me, Top: 1},
		"advisory": {Owner: me,
			Tags: []locktable.LockedTag{{Tag: engine.LockTag{Class: engine.LockAdvisory, Number: 1}}}},
		"sequence": {Owner: me, Sequences: []allocator.LockedSequence{{ID: id, At: at}}},
	} {
		def, _, _ := n.fsm.Sequence(id)
		drop := &engine.Commit{
			Database: id.Database,
			Writes:   []engine.Write{&engine.DropSequence{OID: id.Sequence, Expect: def.Version}},
		}
		r, err := n.Execute(t.Context(), codec.Request{}, held, drop)
		if _, exists := n.Replicated(id); err != nil || r.Err != locktable.ErrLocksLost || !exists {
			t.Fatalf("DROP without its %s lock: result %v, error %v, sequence exists: %v; want ErrLocksLost",
				name, r.Err, err, exists)
		}
	}
}

// TestAlterAfterLostLockRepeatsNoValue lets another session allocate values between the ALTER SEQUENCE and the commit
// of a transaction. The commit may fail, but must not restore the position that the transaction read.
func TestAlterAfterLostLockRepeatsNoValue(t *testing.T) {
	const other = me + 1
	n := open(t, Config{Ephemeral: true, PrelogMax: DefaultPrelogMax})
	id := create(t, n, "s", nil)
	next(t, n.Sequence(id)) // Later values come from this reservation, so the Raft log shows no conflict.
	at, err := n.Lock(t.Context(), other, id)
	must(t, err)
	def, _, _ := n.fsm.Sequence(id)
	tx := engine.Begin(n.Catalog(), id.Database, nil)
	must(t, tx.AlterSequence(def, engine.Definition{Params: def.Params, State: at.State}, at))
	n.Unlock(other)
	last := next(t, n.Sequence(id))

	_, err = n.Commit(t.Context(), other, tx.Commit())
	if err != nil {
		wantCode(t, err, sqlstate.SerializationFailure)
	}
	if got := next(t, n.Sequence(id)); got <= last {
		t.Errorf("nextval returned %d after %d; the commit returned %v", got, last, err)
	}
}

// TestVotersLimitTheWallClock checks that time-ordered sequences follow the leader's clock only if a quorum of the
// voters has reached that time.
func TestVotersLimitTheWallClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newVirtualCluster(t, 3)
		for _, step := range []struct {
			host string
			want time.Duration
		}{{"A", 0}, {"B", time.Hour}} {
			x.hosts[step.host].skew.Store(int64(time.Hour))
			millis, err := x.nodes[0].WallTime(t.Context())
			must(t, err)
			if ahead := time.Until(time.UnixMilli(millis)).Round(time.Second); ahead != step.want {
				t.Errorf("after the clock of %s was advanced by an hour, the time is %v ahead, want %v",
					step.host, ahead, step.want)
			}
			time.Sleep(5 * time.Second) // The comparison of the clocks expires.
		}
	})
}
