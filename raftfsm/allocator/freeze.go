package allocator

import (
	"context"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// A command that stores the positions of sequences, or that replaces or drops sequences, freezes them until it has been
// applied. There are two reasons:
//
//   - The stored position must still be the exact one when the command reaches the Raft log. Otherwise a value that was
//     allocated in between would be allocated again, by the altered sequence or by its copy.
//   - The state machine may apply the command in the background. A reservation or a setval of one of these sequences
//     would have to wait for it (see engine.Conflicts), and so would every later entry.
//
// Invariant: a frozen sequence allocates no value, and has no reservation, release or setval in flight.
//
// A freeze takes its turn in the queue of each sequence, so that a series of freezes cannot starve other requests. It
// enters all of its queues before the next freeze enters any, so two freezes cannot deadlock. Unlike a lock, a freeze
// does not depend on any client, and does not affect the values that sessions and nodes have cached.

// scope is a set of sequences in one database.
type scope struct {
	database  engine.OID
	sequences map[engine.OID]bool // If it is nil, the scope is the whole database.
}

func (c scope) contains(id engine.SequenceID) bool {
	return id.Database == c.database && (c.sequences == nil || c.sequences[id.Sequence])
}

// freeze is the state of one command's freeze.
type freeze struct {
	scope
	// held lists the sequences that were in use when the freeze began. Only the command's goroutine uses it.
	held []*Sequence
	// added lists the sequences whose handles were created afterward, already frozen. Allocator.mu guards it.
	added []*Sequence
	ended chan struct{}
}

// freeze freezes the sequences in a scope. It waits for its turn in the queue of each sequence, and ignores the
// sequences that are dropped meanwhile. Unless it fails, the caller must call thaw.
func (a *Allocator) freeze(ctx context.Context, c scope) (*freeze, error) {
	f := &freeze{scope: c, ended: make(chan struct{})}
	waiters, err := a.enterQueues(ctx, f)

	// Wait for every request, even after an error. The cause of an error, such as Stop or a canceled context, ends the
	// other waits too.
	for _, w := range waiters {
		failure := w.seq.wait(ctx, w)
		switch {
		case failure == nil:
			f.held = append(f.held, w.seq)
		case !isDropped(failure):
			err = failure
		}
	}

	// Stop clears the term before it waits for the freezes, so it either waits for this one or makes it fail.
	if err == nil && a.term.Load() == 0 {
		err = ErrNotServing
	}

	if err != nil {
		a.thaw(f)
		return nil, err
	}

	return f, nil
}

// enterQueues freezes each sequence that has an empty queue and nothing in flight. It queues a request for each other
// sequence, and returns these requests. Even after an error, the caller must wait for all of them and call thaw.
func (a *Allocator) enterQueues(ctx context.Context, f *freeze) (waiters []*waiter, err error) {
	a.freezeOrder.Lock()
	defer a.freezeOrder.Unlock()

	for _, s := range a.register(f) {
		s.mu.Lock()
		if len(s.queue) == 0 && s.quiescent() {
			s.freezes++
			f.held = append(f.held, s)
		} else {
			w, failure := s.enqueue(ctx, wantFreeze, noOwner, defaultSize)
			switch {
			case failure == nil:
				waiters = append(waiters, w)
			case !isDropped(failure):
				err = failure
			}
		}
		s.mu.Unlock()
	}

	return waiters, err
}

// register makes a freeze apply to the handles that are created from now on, and returns the existing ones.
func (a *Allocator) register(f *freeze) (handles []*Sequence) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.freezes = append(a.freezes, f)

	if f.sequences == nil {
		return a.handlesOfLocked(f.database)
	}

	for oid := range f.sequences {
		id := engine.SequenceID{Database: f.database, Sequence: oid}
		if s := a.sequences[id]; s != nil {
			handles = append(handles, s)
		}
	}

	return handles
}

// joinFreezes applies the current freezes to a handle that is not published yet. a.mu must be held.
func (a *Allocator) joinFreezes(s *Sequence) {
	for _, f := range a.freezes {
		if f.contains(s.id) {
			s.freezes++
			f.added = append(f.added, s)
		}
	}
}

// thaw ends a freeze, and serves the requests that have waited for it.
func (a *Allocator) thaw(f *freeze) {
	defer close(f.ended)

	a.mu.Lock()
	a.freezes = slices.DeleteFunc(a.freezes, func(other *freeze) bool { return other == f })
	a.mu.Unlock()

	for _, s := range append(f.held, f.added...) {
		s.mu.Lock()
		s.freezes--
		s.serveQueue()
		s.mu.Unlock()
	}
}

// awaitThaw waits for the current freezes to end, so that no position is proposed after the leadership that read it.
func (a *Allocator) awaitThaw() {
	a.mu.RLock()
	current := slices.Clone(a.freezes)
	a.mu.RUnlock()

	for _, f := range current {
		<-f.ended
	}
}

// frozen reports whether a command has frozen the sequence. s.mu must be held.
func (s *Sequence) frozen() bool { return s.freezes > 0 }

// quiescent reports whether no reservation, release or setval of the sequence is in flight. s.mu must be held.
func (s *Sequence) quiescent() bool { return !s.inflight && s.setvals == 0 }

func isDropped(err error) bool { return sqlstate.CodeOf(err) == sqlstate.UndefinedTable }
