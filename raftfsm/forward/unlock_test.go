package forward

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// A follower releases sequence locks asynchronously. The tests in this file delay, reject or lose that request.

// delayUnlocks delays each unlock request on its way to the leader.
func (c *fakeCluster) delayUnlocks(d time.Duration) {
	c.intercept(kindUnlock, func(_ int, send func() ([]byte, error)) ([]byte, error) {
		time.Sleep(d)
		return send()
	})
}

// TestLateUnlockCausesNoDeadlock lets a follower's session release a sequence, and then wait for another lock. The
// holder of that lock then locks the sequence, while the unlock request is still in transit.
func TestLateUnlockCausesNoDeadlock(t *testing.T) {
	const waiter, holder = 7, 8

	for name, wait := range map[string]func(ctx context.Context, b *Backend, owner uint64, other *Sequence) error{
		"table": func(ctx context.Context, b *Backend, owner uint64, _ *Sequence) error {
			_, err := b.LockRows(ctx, owner, engine.TableTag(engine.PostgresDatabase, 16400), engine.Exclusive, false)
			return err
		},
		"advisory": func(ctx context.Context, b *Backend, owner uint64, _ *Sequence) error {
			_, err := b.LockTag(ctx, owner, advisory(1), true, false, func() {})
			return err
		},
		"sequence": func(ctx context.Context, b *Backend, owner uint64, other *Sequence) error {
			_, err := b.Lock(ctx, owner, other.id)
			return err
		},
		"await unlock": func(ctx context.Context, b *Backend, owner uint64, other *Sequence) error {
			return b.AwaitUnlock(ctx, owner, other.id)
		},
		"nextval": func(ctx context.Context, _ *Backend, owner uint64, other *Sequence) error {
			return other.nextAlone(ctx, owner).Err
		},
		"setval": func(ctx context.Context, b *Backend, owner uint64, other *Sequence) error {
			_, err := b.execute(ctx, owner, &engine.SetVal{ID: other.id, State: sequence.State{LastValue: 5}})
			return err
		},
		"range": func(ctx context.Context, _ *Backend, owner uint64, other *Sequence) error {
			_, _, err := other.NextRange(ctx, owner, 10, false)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 2, nil)
				c.delayUnlocks(200 * time.Millisecond)
				c.lead(0)
				leader := c.nodes[0].backend
				follower := c.nodes[1].backend
				s := c.nodes[1].create(t, "s", nil)
				other := c.nodes[1].create(t, "other", nil)

				// The holder takes the lock that the waiter will need.
				if err := wait(t.Context(), leader, holder, other); err != nil {
					t.Fatal(err)
				}
				if _, err := leader.Lock(t.Context(), holder, other.id); err != nil {
					t.Fatal(err)
				}

				if _, err := follower.Lock(t.Context(), waiter, s.id); err != nil {
					t.Fatal(err)
				}

				time.AfterFunc(100*time.Millisecond, func() {
					if _, err := leader.Lock(t.Context(), holder, s.id); err != nil {
						t.Errorf("the holder cannot lock the released sequence: %v", err)
					}
					leader.Unlock(holder)
					leader.UnlockRows(holder, 0)
					leader.UnlockTag(holder, advisory(1), true)
				})

				follower.Unlock(waiter)
				if err := wait(t.Context(), follower, waiter, other); err != nil {
					t.Errorf("the waiter failed: %v", err)
				}
			})
		})
	}
}

// TestChangeFollowsUnlock checks that a command does not overtake the session's unlock request. CREATE DATABASE could
// otherwise wait for its template while the leader still counts the released lock.
func TestChangeFollowsUnlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.delayUnlocks(200 * time.Millisecond)
		c.lead(0)
		follower := c.nodes[1].backend
		s := c.nodes[1].create(t, "s", nil)
		other := c.nodes[1].create(t, "other", nil)

		if _, err := follower.Lock(t.Context(), 7, s.id); err != nil {
			t.Fatal(err)
		}
		follower.Unlock(7)

		change := &engine.SetVal{ID: other.id, State: sequence.State{LastValue: 5}}
		if _, err := follower.execute(t.Context(), 7, change); err != nil {
			t.Fatal(err)
		}
		if held := c.nodes[0].backend.Locks(); len(held) != 0 {
			t.Errorf("the command has finished, but the leader still has the locks %v", held)
		}
	})
}

// TestLateUnlockSparesLocalLock lets a new leader take a lock through its own cluster port, as it can just after its
// election. The unlock request must not release the lock that the session then takes directly.
func TestLateUnlockSparesLocalLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.delayUnlocks(200 * time.Millisecond)
		c.lead(0)
		leader := c.nodes[0].backend
		s := c.nodes[0].create(t, "s", nil)

		leader.setRoute(nil, "0", false)
		if _, err := leader.Lock(t.Context(), 7, s.id); err != nil {
			t.Fatal(err)
		}
		leader.Unlock(7)
		synctest.Wait()

		leader.updateRoute()
		if _, err := leader.Lock(t.Context(), 7, s.id); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		if held := leader.Locks(); len(held) != 1 {
			t.Errorf("the leader has the locks %v, want the session's second one", held)
		}
	})
}

// TestRejectedUnlockIsRepeated has a leader that keeps its locks, but answers "not serving" once. It does so if it has
// not applied the log as far as the follower in time.
func TestRejectedUnlockIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.intercept(kindUnlock, func(n int, send func() ([]byte, error)) ([]byte, error) {
			if n == 0 {
				return (&reply{status: statusNotServing}).encode(), nil
			}
			return send()
		})
		c.lead(0)
		follower := c.nodes[1]

		if _, err := follower.backend.Lock(t.Context(), 7, follower.create(t, "s", nil).id); err != nil {
			t.Fatal(err)
		}
		follower.backend.Unlock(7)

		time.Sleep(time.Second)
		if held := c.nodes[0].backend.Locks(); len(held) != 0 {
			t.Errorf("the leader still has the locks %v", held)
		}
	})
}

// TestUndeliveredUnlockBlocksNoOfflineCall cuts a follower off just before its session releases a lock.
func TestUndeliveredUnlockBlocksNoOfflineCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		follower := c.nodes[1]
		if _, err := follower.backend.Lock(t.Context(), 7, follower.create(t, "other", nil).id); err != nil {
			t.Fatal(err)
		}

		follower.isolated.Store(true)
		follower.backend.Unlock(7)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := handles[1].AwaitFree(ctx, 7); err != nil {
			t.Errorf("the offline sequence waits for the leader: %v", err)
		}
	})
}

// TestUnlockSurvivesRouteChange releases a lock while the follower has briefly lost its route to the leader, which
// keeps serving. The session's next transaction must not inherit the lock.
func TestUnlockSurvivesRouteChange(t *testing.T) {
	for name, detour := range map[string]string{"no leader": "", "another node": "2"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)

				// Each lock request arrives after the keep-alive call of its route.
				c.intercept(kindLock, func(_ int, send func() ([]byte, error)) ([]byte, error) {
					time.Sleep(time.Millisecond)
					return send()
				})
				c.lead(0)
				follower := c.nodes[1].backend
				s := c.nodes[1].create(t, "s", nil)
				other := c.nodes[1].create(t, "other", nil)

				if _, err := follower.Lock(t.Context(), 7, s.id); err != nil {
					t.Fatal(err)
				}

				follower.setRoute(nil, detour, false)
				follower.Unlock(7)
				time.Sleep(100 * time.Millisecond)
				follower.updateRoute()

				if _, err := follower.Lock(t.Context(), 7, other.id); err != nil {
					t.Fatal(err)
				}

				time.Sleep(time.Minute)
				if held := c.nodes[0].backend.Locks(); len(held) != 1 {
					t.Errorf("the leader has the locks %v, want only the session's second one", held)
				}
			})
		})
	}
}

// TestUnlockFollowsFailover checks that an unlock request that the old leader never answers does not block the session
// on the new one.
func TestUnlockFollowsFailover(t *testing.T) {
	for name, successor := range map[string]int{"the session's node": 1, "another node": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				c.lead(0)
				follower := c.nodes[1].backend
				s := c.nodes[1].create(t, "s", nil)

				if _, err := follower.Lock(t.Context(), 7, s.id); err != nil {
					t.Fatal(err)
				}

				c.nodes[0].isolated.Store(true)
				follower.Unlock(7)
				time.Sleep(time.Second)
				c.lead(successor)

				if _, err := follower.Lock(t.Context(), 7, s.id); err != nil {
					t.Fatal(err)
				}

				time.Sleep(time.Minute)
				if held := c.nodes[successor].backend.Locks(); len(held) != 1 {
					t.Errorf("the new leader has the locks %v, want the session's second one", held)
				}
			})
		})
	}
}

// TestOfflineCallWaitsAfterFailover releases a lock during an outage. Once there is a leader again, the failures of
// that unlock request are no reason to ignore the lock on an offline sequence.
func TestOfflineCallWaitsAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, handles := offlineCluster(t, 3, nil)
		node := c.nodes[1]
		if _, err := node.backend.Lock(t.Context(), 7, node.create(t, "other", nil).id); err != nil {
			t.Fatal(err)
		}

		node.backend.setRoute(nil, "", false)
		node.backend.Unlock(7)
		time.Sleep(time.Second)

		c.lead(1)
		synctest.Wait()
		if _, err := node.backend.Lock(t.Context(), 8, handles[1].id); err != nil {
			t.Fatal(err)
		}
		defer node.backend.Unlock(8)

		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := handles[1].AwaitFree(ctx, 7); ctx.Err() == nil {
			t.Errorf("the session has not waited for the lock, and got the error %v", err)
		}
	})
}
