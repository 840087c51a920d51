package allocator

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

func tag(n uint64) engine.LockTag {
	return engine.LockTag{Class: engine.LockAdvisory, Database: 5, Number: n}
}

// lockAsync requests a lock in the background, and returns a channel that receives the result.
func lockAsync(ctx context.Context, a *Allocator, owner, n uint64, exclusive bool) chan error {
	done := make(chan error, 1)
	go func() {
		_, err := a.LockTag(ctx, owner, tag(n), TagRequest{Exclusive: exclusive})
		done <- err
	}()

	synctest.Wait()
	return done
}

func waits(t *testing.T, done chan error, what string) {
	t.Helper()

	synctest.Wait()
	select {
	case err := <-done:
		t.Fatalf("%s: did not wait (%v)", what, err)
	default:
	}
}

func ended(t *testing.T, done chan error, what string) error {
	t.Helper()

	synctest.Wait()
	select {
	case err := <-done:
		return err
	default:
		t.Fatalf("%s: still waits", what)
		return nil
	}
}

func startedForLocks() *Allocator {
	a := New(Config{Now: func() time.Duration { return 0 }})
	a.Start(1)
	return a
}

func TestTaggedLocksAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startedForLocks()
		defer a.Stop()

		ctx := t.Context()
		if err := ended(t, lockAsync(ctx, a, 1, 7, false), "shared"); err != nil {
			t.Fatal(err)
		}

		exclusive := lockAsync(ctx, a, 2, 7, true)
		waits(t, exclusive, "exclusive behind shared")
		shared := lockAsync(ctx, a, 3, 7, false)
		waits(t, shared, "shared behind a waiting exclusive")

		if got, err := a.LockTag(ctx, 4, tag(7), TagRequest{Try: true}); got || err != nil {
			t.Errorf("a try-lock with waiters in the queue returned %v, %v; want false, nil", got, err)
		}
		if err := ended(t, lockAsync(ctx, a, 1, 7, true), "a holder of the lock"); err != nil {
			t.Fatal(err)
		}

		a.UnlockTag(1, tag(7), true)
		waits(t, exclusive, "exclusive while shared is still held")
		a.unlockTags(1)

		if err := ended(t, exclusive, "exclusive"); err != nil {
			t.Fatal(err)
		}

		waits(t, shared, "shared behind exclusive")
		a.UnlockTag(2, tag(7), true)
		if err := ended(t, shared, "shared"); err != nil {
			t.Fatal(err)
		}

		a.UnlockTag(3, tag(7), false)
		if len(a.locks.tagged) != 0 || len(a.locks.waits) != 0 || len(a.locks.owned) != 0 {
			t.Errorf("lock state was leaked: %v, %v, %v", a.locks.tagged, a.locks.waits, a.locks.owned)
		}
	})
}

func TestTaggedLocksCancelAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startedForLocks()
		ended(t, lockAsync(t.Context(), a, 1, 7, false), "first")
		ctx, cancel := context.WithCancel(t.Context())
		exclusive := lockAsync(ctx, a, 2, 7, true)
		shared := lockAsync(t.Context(), a, 3, 7, false)
		waits(t, shared, "shared")
		cancel()

		if err := ended(t, exclusive, "canceled"); sqlstate.CodeOf(err) != sqlstate.QueryCanceled {
			t.Error(err)
		}
		if err := ended(t, shared, "who stood behind it"); err != nil {
			t.Error(err)
		}

		stopped := lockAsync(t.Context(), a, 4, 7, true)
		a.Stop()
		if err := ended(t, stopped, "at the end of leadership"); !errors.Is(err, ErrNotServing) {
			t.Error(err)
		}
	})
}

// TestTaggedLocksDeadlock checks that a deadlock is detected, and that the request that closes the cycle fails.
func TestTaggedLocksDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startedForLocks()
		defer a.Stop()

		ctx, cancel := context.WithCancel(t.Context())
		for _, o := range []uint64{1, 2, 3} {
			ended(t, lockAsync(ctx, a, o, o, true), "own lock")
		}

		one := lockAsync(ctx, a, 1, 2, true)
		two := lockAsync(ctx, a, 2, 3, false)
		waits(t, one, "1 for 2")
		waits(t, two, "2 for 3")
		err := ended(t, lockAsync(ctx, a, 3, 1, true), "3 for 1")

		e := sqlstate.From(err)
		if e.Code != sqlstate.DeadlockDetected || !strings.Contains(e.Detail,
			"Process 3 waits for ExclusiveLock on advisory lock [5,0,1,1]; blocked by process 1.") {
			t.Errorf("%v: %s", err, e.Detail)
		}

		a.unlockTags(3)
		if err := ended(t, two, "2 for 3"); err != nil {
			t.Error(err)
		}

		cancel()
		ended(t, one, "1")
	})
}

// TestTaggedLocksGrace checks that a new leader grants locks to their previous holders first, and to other sessions
// only after the grace period.
func TestTaggedLocksGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(Config{Now: func() time.Duration { return 0 }})
		a.StartGracePeriod([]string{"silent"})
		a.Start(2)
		defer a.Stop()

		ctx := t.Context()
		other := lockAsync(ctx, a, 2, 7, true)
		waits(t, other, "another session")

		if got, err := a.LockTag(ctx, 1, tag(7), TagRequest{Exclusive: true, Again: true}); !got || err != nil {
			t.Fatal(got, err)
		}

		time.Sleep(2 * LockLease)
		waits(t, other, "another session, behind the one that was back")
		if got, err := a.LockTag(ctx, 3, tag(7), TagRequest{Exclusive: true, Again: true}); got || err != nil {
			t.Errorf("reclaiming a lock after the grace period succeeded or returned an error: %v", err)
		}

		a.unlockTags(1)
		if err := ended(t, other, "another session"); err != nil {
			t.Fatal(err)
		}
	})
}

// unlockTags releases all locks that owner took with LockTag.
func (a *Allocator) unlockTags(owner uint64) {
	a.locks.mu.Lock()
	defer a.locks.mu.Unlock()
	for k := range a.locks.owned[owner] {
		a.locks.setHold(k, owner, tagHold{tx: k.holders[owner].tx})
		a.locks.grantWaiters(k)
	}
}
