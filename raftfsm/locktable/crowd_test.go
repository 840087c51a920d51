package locktable

import (
	"math/rand"
	"slices"
	"testing"
	"testing/synctest"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// crowd makes n sessions wait for one lock, and then passes the lock to each in turn. It returns the number of
// blockers that deadlock searches examined.
func crowd(t *testing.T, n int, exclusive, uncovered bool) uint64 {
	t.Helper()

	l := startedLeader()
	defer l.stop()

	var done []chan error
	for owner := range uint64(n + 1) {
		if uncovered { // Each session also holds a lock that another one is waiting for.
			ended(t, lockAsync(t.Context(), l, owner, 1000+owner, true), "own lock")
			if owner > 0 {
				lockAsync(t.Context(), l, uint64(n)+owner, 1000+owner, true)
			}
		}
		done = append(done, lockAsync(t.Context(), l, owner, 7, exclusive || owner == 0))
	}

	for owner := range uint64(n + 1) {
		if err := ended(t, done[owner], "the next"); err != nil {
			t.Fatal(err)
		}
		l.unlockTags(owner)
	}

	return l.visited
}

// TestManyWaitersOnOneLock checks the cost of deadlock detection when many sessions wait for one lock, as when all
// replicas of a service run migrations at startup. The cost of a new waiter must be constant, or at most linear in
// the queue length if every waiter holds a contended lock.
func TestManyWaitersOnOneLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 200
		for _, exclusive := range []bool{true, false} {
			if looked := crowd(t, n, exclusive, false); looked > 0 {
				t.Errorf("exclusive %v: the deadlock check visited %d blockers for %d waiters that hold no contended lock, want 0",
					exclusive, looked, n)
			}
			if looked := crowd(t, n, exclusive, true); looked > n*(n+1) {
				t.Errorf("exclusive %v: the deadlock check visited %d blockers for %d waiters that hold contended locks, want at most n*(n+1)",
					exclusive, looked, n)
			}
		}
	})
}

// TestDeadlockInLongQueue checks that a deadlock is detected in a long queue, and that the error lists only the
// sessions in the cycle.
func TestDeadlockInLongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startedLeader()
		defer l.stop()

		ended(t, lockAsync(t.Context(), l, 50, 7, true), "the holder")
		for owner := range uint64(40) {
			ended(t, lockAsync(t.Context(), l, owner+1, 100+owner, true), "own lock")
			waits(t, lockAsync(t.Context(), l, owner+1, 7, owner%3 == 0), "the crowd")
		}

		err := ended(t, lockAsync(t.Context(), l, 50, 130, true), "the holder for one of the crowd")
		want := "Process 50 waits for ExclusiveLock on advisory lock [5,0,130,1]; blocked by process 31.\n" +
			"Process 31 waits for ExclusiveLock on advisory lock [5,0,7,1]; blocked by process 50."
		wantCode(t, err, "40P01", "deadlock detected")

		if got := sqlstate.From(err).Detail; got != want {
			t.Errorf("detail:\n%s\nwant:\n%s", got, want)
		}
	})
}

// TestDeadlockDetectionMatchesNaiveSearch compares deadlock detection with a naive search of the wait-for graph, on
// random lock requests.
func TestDeadlockDetectionMatchesNaiveSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		found := 0
		for seed := range int64(300) {
			found += randomWaits(t, seed)
		}
		if found < 50 {
			t.Errorf("only %d deadlocks occurred, want at least 50 for a meaningful test", found)
		}
	})
}

// randomWaits makes eight sessions randomly request and release five locks. It returns the number of deadlocks.
func randomWaits(t *testing.T, seed int64) (circles int) {
	l := startedLeader()
	defer l.stop()

	random := rand.New(rand.NewSource(seed))
	for range 60 {
		owner := uint64(1 + random.Intn(8))
		k := tag(uint64(random.Intn(5)))
		exclusive := random.Intn(2) == 0
		if l.waits[owner] != nil {
			continue
		}
		if random.Intn(4) == 0 {
			l.UnlockTag(owner, k, exclusive)
			continue
		}

		want := closesCycle(l.Table, owner, k, exclusive)
		_, _, err := l.acquireTag(owner, k, TagRequest{Exclusive: exclusive})
		if (err != nil) != want {
			t.Fatalf("seed %d: owner %d requested %v, exclusive %v: got %v, want deadlock: %v",
				seed, owner, k, exclusive, err, want)
		}
		if want {
			circles++
		}
	}

	return circles
}

// closesCycle reports whether a request would make owner wait for itself, using a naive search of the wait-for
// graph.
func closesCycle(l *Table, owner uint64, tag engine.LockTag, exclusive bool) bool {
	k := l.tagged[tag]
	if k == nil {
		return false
	}

	blockers := func(w *tagWaiter, before []*tagWaiter) (owners []uint64) {
		for o, h := range w.lock.holders {
			if o != w.owner && ((h.modes()|w.modes)&engine.Exclusive != 0) {
				owners = append(owners, o)
			}
		}

		for _, b := range before {
			if (b.modes|w.modes)&engine.Exclusive != 0 {
				owners = append(owners, b.owner)
			}
		}

		return owners
	}

	before := k.queue
	if _, holds := k.holders[owner]; holds {
		before = nil
	}

	seen := map[uint64]bool{}
	next := blockers(&tagWaiter{owner: owner, modes: engine.ShareOrExclusive(exclusive), lock: k}, before)
	for len(next) > 0 {
		o := next[0]
		next = next[1:]
		if o == owner {
			return true
		}
		if w, ok := l.waits[o].(*tagWaiter); ok && !seen[o] {
			seen[o] = true
			next = append(next, blockers(w, w.lock.queue[:slices.Index(w.lock.queue, w)])...)
		}
	}

	return false
}
