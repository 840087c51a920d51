package locktable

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
func lockAsync(ctx context.Context, l *leader, owner, n uint64, exclusive bool) chan error {
	done := make(chan error, 1)
	go func() {
		_, err := l.LockTag(ctx, owner, tag(n), TagRequest{Exclusive: exclusive})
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

func TestTaggedLocksAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startedLeader()
		defer l.stop()

		ctx := t.Context()
		if err := ended(t, lockAsync(ctx, l, 1, 7, false), "shared"); err != nil {
			t.Fatal(err)
		}

		exclusive := lockAsync(ctx, l, 2, 7, true)
		waits(t, exclusive, "exclusive behind shared")
		shared := lockAsync(ctx, l, 3, 7, false)
		waits(t, shared, "shared behind a waiting exclusive")

		if got, err := l.LockTag(ctx, 4, tag(7), TagRequest{Try: true}); got || err != nil {
			t.Errorf("a try-lock with waiters in the queue returned %v, %v; want false, nil", got, err)
		}
		if err := ended(t, lockAsync(ctx, l, 1, 7, true), "a holder of the lock"); err != nil {
			t.Fatal(err)
		}

		l.UnlockTag(1, tag(7), true)
		waits(t, exclusive, "exclusive while shared is still held")
		l.unlockTags(1)

		if err := ended(t, exclusive, "exclusive"); err != nil {
			t.Fatal(err)
		}

		waits(t, shared, "shared behind exclusive")
		l.UnlockTag(2, tag(7), true)
		if err := ended(t, shared, "shared"); err != nil {
			t.Fatal(err)
		}

		l.UnlockTag(3, tag(7), false)
		if len(l.tagged) != 0 || len(l.waits) != 0 || len(l.owned) != 0 {
			t.Errorf("lock state was leaked: %v, %v, %v", l.tagged, l.waits, l.owned)
		}
	})
}

func TestTaggedLocksCancelAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startedLeader()
		ended(t, lockAsync(t.Context(), l, 1, 7, false), "first")
		ctx, cancel := context.WithCancel(t.Context())
		exclusive := lockAsync(ctx, l, 2, 7, true)
		shared := lockAsync(t.Context(), l, 3, 7, false)
		waits(t, shared, "shared")
		cancel()

		if err := ended(t, exclusive, "canceled"); sqlstate.CodeOf(err) != sqlstate.QueryCanceled {
			t.Error(err)
		}
		if err := ended(t, shared, "who stood behind it"); err != nil {
			t.Error(err)
		}

		stopped := lockAsync(t.Context(), l, 4, 7, true)
		l.stop()
		if err := ended(t, stopped, "at the end of leadership"); !errors.Is(err, errNotServing) {
			t.Error(err)
		}
	})
}

// TestTaggedLocksDeadlock checks that a deadlock is detected, and that the request that closes the cycle fails.
func TestTaggedLocksDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startedLeader()
		defer l.stop()

		ctx, cancel := context.WithCancel(t.Context())
		for _, o := range []uint64{1, 2, 3} {
			ended(t, lockAsync(ctx, l, o, o, true), "own lock")
		}

		one := lockAsync(ctx, l, 1, 2, true)
		two := lockAsync(ctx, l, 2, 3, false)
		waits(t, one, "1 for 2")
		waits(t, two, "2 for 3")
		err := ended(t, lockAsync(ctx, l, 3, 1, true), "3 for 1")

		e := sqlstate.From(err)
		if e.Code != sqlstate.DeadlockDetected || !strings.Contains(e.Detail,
			"Process 3 waits for ExclusiveLock on advisory lock [5,0,1,1]; blocked by process 1.") {
			t.Errorf("%v: %s", err, e.Detail)
		}

		l.unlockTags(3)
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
		l := newLeader()
		l.StartGracePeriod([]string{"silent"})
		l.start()
		defer l.stop()

		ctx := t.Context()
		other := lockAsync(ctx, l, 2, 7, true)
		waits(t, other, "another session")

		if got, err := l.LockTag(ctx, 1, tag(7), TagRequest{Exclusive: true, Again: true}); !got || err != nil {
			t.Fatal(got, err)
		}

		time.Sleep(2 * LockLease)
		waits(t, other, "another session, behind the one that was back")
		if got, err := l.LockTag(ctx, 3, tag(7), TagRequest{Exclusive: true, Again: true}); got || err != nil {
			t.Errorf("reclaiming a lock after the grace period succeeded or returned an error: %v", err)
		}

		l.unlockTags(1)
		if err := ended(t, other, "another session"); err != nil {
			t.Fatal(err)
		}
	})
}

// unlockTags releases all locks that owner took with LockTag.
func (l *Table) unlockTags(owner uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k := range l.owned[owner] {
		l.setHold(k, owner, tagHold{tx: k.holders[owner].tx})
		l.grantWaiters(k)
	}
}
