package allocator

import (
	"errors"
	"testing"
	"testing/synctest"

	"seqd/cmd/e2e/harness/must"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/locktable"
)

// lockTag acquires the advisory lock 7 in exclusive mode.
func lockTag(t *testing.T, a *Allocator, owner uint64) error {
	_, err := a.LockTable().LockTag(bounded(t), owner, tag(7), locktable.TagRequest{Exclusive: true})
	return err
}

// TestDeadlockAcrossLockTable closes a cycle with a session that holds only a sequence lock.
func TestDeadlockAcrossLockTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, 0, nil)
		s := l.create("s", nil)
		holdSequence(t, s, 1)
		must.OK(t, lockTag(t, l.a, 2))

		later(func() error { return l.a.AwaitUnlock(t.Context(), 2, s.id) })
		wantCode(t, lockTag(t, l.a, 1), sqlstate.DeadlockDetected, "deadlock detected")
	})
}

// TestStopResetsLockTable checks that the locks in the table last for one leadership, and can be reclaimed in the next.
func TestStopResetsLockTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFakeLog(t, 0, nil).a
		must.OK(t, lockTag(t, a, 1))
		_, waiting := later(func() error { return lockTag(t, a, 2) })

		held := Locks{Owner: 1, Tags: []locktable.LockedTag{{Tag: tag(7), Exclusive: true}}}
		pin := func(when string, want error) {
			t.Helper()
			unpin, err := a.Pin(held, nil)
			if !errors.Is(err, want) {
				t.Fatalf("%s, Pin returned %v, want %v", when, err, want)
			}
			if err == nil {
				unpin(0)
			}
		}

		pin("before Stop", nil)
		a.Stop()
		synctest.Wait()
		if !errors.Is(*waiting, ErrNotServing) {
			t.Errorf("the waiting request returned %v, want %v", *waiting, ErrNotServing)
		}

		pin("after Stop", ErrNotServing)
		a.Start(a.lastTerm.Load())
		pin("after Start", locktable.ErrLocksLost)

		_, err := a.LockTable().LockTag(t.Context(), 1, tag(7), locktable.TagRequest{Exclusive: true, Again: true})
		must.OK(t, err)
		pin("after the reclaim", nil)

		a.LockTable().UnlockTag(1, tag(7), true)
		if list := a.Locks(); len(list) != 0 {
			t.Errorf("locks were leaked: %+v", list)
		}
	})
}
