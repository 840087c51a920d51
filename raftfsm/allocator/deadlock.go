package allocator

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// wait is a blocked lock request, which is a node in the wait-for graph. Its methods require locks.mu.
type wait interface {
	ownerID() uint64     // The blocked session.
	blockers() []blocker // The sessions that currently block the request.
	describe() string    // The lock mode and object, for error messages.
}

// blocker is a session that blocks another one.
type blocker struct {
	owner uint64
	// covered is true if the search for a deadlock cycle need not follow this blocker's own waits. The search
	// visits the sessions that the blocker waits for anyway, by another path.
	covered bool
}

// block records that w is waiting for the holder of its sequence's lock. It returns an error instead if the wait
// would cause a deadlock.
func (l *locks) block(w *waiter) *sqlstate.Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.addWait(w); err != nil {
		return sqlstate.From(err)
	}
	return nil
}

// addWait adds w to the wait-for graph, or returns an error if that would cause a deadlock. This is the only
// deadlock check, because only a new wait can complete a cycle. Granting a lock never completes one, because the
// session that gets the lock stops waiting.
func (l *locks) addWait(w wait) error {
	for l.mayBlockOthers(w.ownerID()) {
		cycle := l.findCycle(w)
		if cycle == nil {
			break
		}

		switch l.breakCycle(cycle) {
		case nil:
			return deadlock(cycle)
		case w:
			return nil
		}
	}

	l.waits[w.ownerID()] = w
	l.waiting(w.ownerID())
	return nil
}

// breakCycle tries to resolve a deadlock without failing a request. It searches the cycle for a table lock request
// that conflicts with no lock holder. Such a request is waiting only for its turn in the queue. breakCycle grants
// the request out of order and returns it, or returns nil if there is none.
func (l *locks) breakCycle(cycle []link) wait {
	// The cycle starts with the newest request. Go backward, so that older requests are preferred.
	for _, step := range slices.Backward(cycle) {
		if w, ok := step.w.(*tagWaiter); ok && w.lock.tag.Class == engine.LockTable && w.lock.compatible(w) {
			w.dequeue()
			delete(l.waits, w.owner)
			l.grant(w)
			return w
		}
	}

	return nil
}

// mayBlockOthers reports whether another session may be waiting for a lock that the given session holds. A session
// that blocks nobody cannot be part of a deadlock, so the deadlock search can be skipped. Most waiting sessions
// block nobody, which makes joining a long lock queue cheap.
func (l *locks) mayBlockOthers(owner uint64) bool {
	if len(l.granted[owner]) > 0 {
		return true
	}

	for k := range l.owned[owner] {
		if len(k.queue) > 0 {
			return true
		}
	}

	return false
}

// link is one edge of a deadlock cycle: a blocked request and the session that blocks it.
type link struct {
	w       wait
	blocker uint64
}

// findCycle returns the shortest cycle in the wait-for graph that starts with the request w. It returns nil if
// there is none.
func (l *locks) findCycle(w wait) []link {
	type step struct {
		w      wait
		before int // Index in the steps slice of the waiting request that this one blocks; -1 for the first.
	}

	steps := []step{{w: w, before: -1}}
	seen := map[uint64]struct{}{}
	for i := 0; i < len(steps); i++ {
		for _, b := range steps[i].w.blockers() {
			l.visited++
			if b.owner == w.ownerID() {
				var cycle []link
				for owner := b.owner; i >= 0; i = steps[i].before {
					cycle = append(cycle, link{steps[i].w, owner})
					owner = steps[i].w.ownerID()
				}
				slices.Reverse(cycle)
				return cycle
			}

			if _, ok := seen[b.owner]; ok || b.covered {
				continue
			}

			seen[b.owner] = struct{}{}
			if next := l.waits[b.owner]; next != nil {
				steps = append(steps, step{next, i})
			}
		}
	}

	return nil
}

// deadlock returns PostgreSQL's "deadlock detected" error for a cycle. locks.mu must be held.
func deadlock(cycle []link) *sqlstate.Error {
	lines := make([]string, len(cycle))
	for i, s := range cycle {
		lines[i] = fmt.Sprintf("Process %d waits for %s; blocked by process %d.",
			pid(s.w.ownerID()), s.w.describe(), pid(s.blocker))
	}

	return sqlstate.New(sqlstate.DeadlockDetected, "deadlock detected").
		WithDetail("%s", strings.Join(lines, "\n")).
		WithHint("See server log for query details.")
}
