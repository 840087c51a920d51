package locktable

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Wait is a blocked lock request, which is a node in the wait-for graph. The table calls its methods with Config.Mutex
// held, and compares requests with ==.
type Wait interface {
	OwnerID() uint64     // The blocked session.
	Blockers() []Blocker // The sessions that currently block the request.
	Describe() string    // The lock mode and object, for error messages.

	State(now time.Duration) engine.LockState // The request's entry in the list of locks.
}

// Blocker is a session that blocks another one.
type Blocker struct {
	Owner uint64
	// covered is true if the search for a deadlock cycle need not follow this blocker's own waits. The search
	// visits the sessions that the blocker waits for anyway, by another path.
	covered bool
}

// Block records that w is waiting for a lock outside the table, until Unblock is called. It returns an error instead
// if the wait would cause a deadlock.
func (l *Table) Block(w Wait) *sqlstate.Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.addWait(w); err != nil {
		return sqlstate.From(err)
	}
	return nil
}

// Unblock removes w from the wait-for graph, if it is there.
func (l *Table) Unblock(w Wait) {
	l.mu.Lock()
	if l.waits[w.OwnerID()] == w {
		delete(l.waits, w.OwnerID())
	}
	l.mu.Unlock()
}

// addWait adds w to the wait-for graph, or returns an error if that would cause a deadlock. This is the only
// deadlock check, because only a new wait can complete a cycle. Granting a lock never completes one, because the
// session that gets the lock stops waiting.
func (l *Table) addWait(w Wait) error {
	for l.mayBlockOthers(w.OwnerID()) {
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

	l.waits[w.OwnerID()] = w
	l.config.Waiting(w.OwnerID())
	return nil
}

// breakCycle tries to resolve a deadlock without failing a request. It searches the cycle for a table lock request
// that conflicts with no lock holder. Such a request is waiting only for its turn in the queue. breakCycle grants
// the request out of order and returns it, or returns nil if there is none.
func (l *Table) breakCycle(cycle []link) Wait {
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
func (l *Table) mayBlockOthers(owner uint64) bool {
	if l.config.HoldsSequence(owner) {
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
	w       Wait
	blocker uint64
}

// findCycle returns the shortest cycle in the wait-for graph that starts with the request w. It returns nil if
// there is none.
func (l *Table) findCycle(w Wait) []link {
	type step struct {
		w      Wait
		before int // Index in the steps slice of the waiting request that this one blocks; -1 for the first.
	}

	steps := []step{{w: w, before: -1}}
	seen := map[uint64]struct{}{}
	for i := 0; i < len(steps); i++ {
		for _, b := range steps[i].w.Blockers() {
			l.visited++
			if b.Owner == w.OwnerID() {
				var cycle []link
				for owner := b.Owner; i >= 0; i = steps[i].before {
					cycle = append(cycle, link{steps[i].w, owner})
					owner = steps[i].w.OwnerID()
				}
				slices.Reverse(cycle)
				return cycle
			}

			if _, ok := seen[b.Owner]; ok || b.covered {
				continue
			}

			seen[b.Owner] = struct{}{}
			if next := l.waits[b.Owner]; next != nil {
				steps = append(steps, step{next, i})
			}
		}
	}

	return nil
}

// deadlock returns PostgreSQL's "deadlock detected" error for a cycle. Table.mu must be held.
func deadlock(cycle []link) *sqlstate.Error {
	lines := make([]string, len(cycle))
	for i, s := range cycle {
		lines[i] = fmt.Sprintf("Process %d waits for %s; blocked by process %d.",
			pid(s.w.OwnerID()), s.w.Describe(), pid(s.blocker))
	}

	return sqlstate.New(sqlstate.DeadlockDetected, "deadlock detected").
		WithDetail("%s", strings.Join(lines, "\n")).
		WithHint("See server log for query details.")
}

// pid returns a session's process ID, which is the low 32 bits of its owner ID. For a session on another node, the
// high 32 bits identify that node.
func pid(owner uint64) uint32 { return uint32(owner) }
