package forward

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// giveUp makes a lock request that times out, because the leader grants the lock but delays its reply.
func giveUp(t *testing.T, leader *fakeNode, ask func(context.Context) error) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	leader.lingers.Store(int64(time.Second))
	if ask(ctx) == nil {
		t.Fatal("the request was answered in time")
	}
}

// TestCanceledLockRequest checks that the cleanup of a canceled lock request does not release the session's other
// locks, whether they belong to the next transaction or were acquired before a savepoint.
func TestCanceledLockRequest(t *testing.T) {
	for _, when := range []string{"later", "earlier"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, &faults{delay: time.Millisecond})
			c.lead(0)
			leader := c.nodes[0]
			b := c.nodes[1].backend
			slow := c.nodes[1].create(t, "slow", nil).at(t, leader)
			kept := c.nodes[1].create(t, "kept", nil).at(t, leader)

			lock := func() {
				if _, err := b.Lock(t.Context(), 7, kept.id); err != nil {
					t.Fatal(err)
				}
			}
			if when == "earlier" {
				lock()
			}

			giveUp(t, leader, func(ctx context.Context) error {
				_, err := b.Lock(ctx, 7, slow.id)
				return err
			})

			if when == "later" {
				b.Unlock(7)
				lock()
			}

			time.Sleep(2 * time.Second)
			if kept.Free(8) {
				t.Errorf("the %s lock was released by the canceled request", when)
			}

			b.Unlock(7)
			time.Sleep(time.Second)
			if !kept.Free(8) || !slow.Free(8) {
				t.Errorf("%s: a lock was never released", when)
			}
		})
	}
}

func TestCanceledAdvisoryLockRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, &faults{delay: time.Millisecond})
		c.lead(0)
		tag := engine.LockTag{Class: engine.LockAdvisory, Number: 1}

		try := func(ctx context.Context, node int) (bool, error) {
			return c.nodes[node].backend.LockTag(ctx, 7, tag, true, true, func() {})
		}

		giveUp(t, c.nodes[0], func(ctx context.Context) error {
			_, err := try(ctx, 1)
			return err
		})

		if got, err := try(t.Context(), 1); !got {
			t.Fatal("the second attempt failed: ", err)
		}

		time.Sleep(time.Second)
		if got, err := try(t.Context(), 2); got || err != nil {
			t.Errorf("a second session's try-lock returned %v, %v; want false, nil", got, err)
		}
	})
}
