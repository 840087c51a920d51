package allocator

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// wait is somebody who is blocked. locks.mu is held.
type wait interface {
	waiting() uint64     // the owner
	blockers() []blocker // whom it waits for now
	what() string        // in which lock mode, on what
}

// blocker is an owner that somebody waits for.
type blocker struct {
	owner uint64
	// covered spares the search a step: whatever this owner waits for is among the waiter's own
	// blockers, or is found through one of them that is not covered.
	covered bool
}

// block notes that w waits for the holder of its sequence. It refuses the wait if the holder waits
// for w's owner in turn, directly or through others.
func (l *locks) block(w *waiter) *sqlstate.Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.noteWait(w); err != nil {
		return sqlstate.From(err)
	}
	return nil
}

// noteWait notes a wait, or refuses it if it would complete a deadlock. A deadlock is always found
// by its last wait: when a lock passes to another owner, that owner stops waiting.
func (l *locks) noteWait(w wait) error {
	for l.inTheWay(w.waiting()) {
		circle := l.circle(w)
		if circle == nil {
			break
		}
		switch l.letPass(circle) {
		case nil:
			return deadlock(circle)
		case w:
			return nil
		}
	}
	l.waits[w.waiting()] = w
	return nil
}

// letPass breaks a circle in which somebody waits for a table only because others have asked before: it
// gives that one the lock, and returns its wait. It returns nil if there is none.
func (l *locks) letPass(circle []link) wait {
	for _, step := range slices.Backward(circle) { // the newest wait is the first, and the last to pass
		if w, ok := step.w.(*keyWaiter); ok && w.lock.key.Class == engine.LockTable && w.lock.compatible(w) {
			w.leave()
			delete(l.waits, w.owner)
			l.give(w)
			return w
		}
	}
	return nil
}

// inTheWay tells whether somebody may be waiting for owner. Without that there is no deadlock to
// look for. Most who wait hold nothing that others want, however many they are.
func (l *locks) inTheWay(owner uint64) bool {
	if len(l.held[owner]) > 0 {
		return true
	}
	for k := range l.owned[owner] {
		if len(k.queue) > 0 {
			return true
		}
	}
	return false
}

// link is one step of a deadlock: a wait, and the blocker through which the circle goes on.
type link struct {
	w       wait
	blocker uint64
}

// circle returns the shortest way from a wait back to its owner, nil if there is none.
func (l *locks) circle(w wait) []link {
	type step struct {
		w      wait
		before int // the step whose blocker w's owner is
	}
	steps := []step{{w: w, before: -1}}
	seen := map[uint64]struct{}{}
	for i := 0; i < len(steps); i++ {
		for _, b := range steps[i].w.blockers() {
			l.looked++
			if b.owner == w.waiting() {
				var circle []link
				for owner := b.owner; i >= 0; i = steps[i].before {
					circle = append(circle, link{steps[i].w, owner})
					owner = steps[i].w.waiting()
				}
				slices.Reverse(circle)
				return circle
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

// deadlock is PostgreSQL's error. l.mu is held, since it reads the holders.
func deadlock(circle []link) *sqlstate.Error {
	lines := make([]string, len(circle))
	for i, s := range circle {
		lines[i] = fmt.Sprintf("Process %d waits for %s; blocked by process %d.", pid(s.w.waiting()), s.w.what(), pid(s.blocker))
	}
	return sqlstate.New(sqlstate.DeadlockDetected, "deadlock detected").
		WithDetail("%s", strings.Join(lines, "\n")).
		WithHint("See server log for query details.")
}
