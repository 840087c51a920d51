package allocator

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// locks knows which owner holds which sequence and which key, and who waits for whom. An owner
// waits for one thing at a time, since a session does one thing at a time.
type locks struct {
	mu       sync.Mutex
	held     map[uint64][]*Sequence
	waits    map[uint64]wait // by owner: what it waits for because of a lock
	keys     map[engine.LockKey]*keyLock
	owned    map[uint64]map[*keyLock]struct{} // the keys that an owner holds
	stacks   map[uint64]*stack                // by owner
	changed  [1024]uint64                     // see changedAt
	reclaims reclaims
	// looked counts how many blockers were looked at in searches for deadlocks. Only tests read
	// it.
	looked uint64
}

// Lock keeps all other owners from using a sequence until Unlock, and returns its exact position,
// which only owner can change until then. Sequences may be locked in any order: the owner whose
// wait would complete a deadlock gets 40P01.
func (a *Allocator) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	w, err := a.await(ctx, wantLock, owner, id)
	if err != nil {
		return engine.Position{}, err
	}
	return w.position, nil
}

// AwaitUnlock waits until no other owner has the sequence locked.
func (a *Allocator) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	_, err := a.await(ctx, wantFree, owner, id)
	return err
}

func (a *Allocator) await(ctx context.Context, what want, owner uint64, id engine.SequenceID) (*waiter, error) {
	s := a.Sequence(id)
	if s == nil {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "could not open relation with OID %d", id.Sequence)
	}
	s.mu.Lock()
	w, err := s.enqueue(ctx, what, owner, 0)
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return w, s.wait(ctx, w)
}

// Unlock gives back all locks that owner holds.
func (a *Allocator) Unlock(owner uint64) {
	a.locks.mu.Lock()
	list := a.locks.held[owner]
	delete(a.locks.held, owner)
	a.locks.mu.Unlock()
	for _, s := range list {
		s.mu.Lock()
		switch {
		case s.locker != owner:
		case s.lock != nil && s.lock.pins > 0:
			s.lock.released = true
		default:
			s.setLocker(0)
			s.pump()
		}
		s.mu.Unlock()
	}
}

func (s *Sequence) setLocker(owner uint64) {
	s.a.locks.mu.Lock()
	s.setLocked(owner)
	s.a.locks.mu.Unlock()
}

// setLocked notes who has the sequence locked; 0: nobody. s.mu and locks.mu are held.
func (s *Sequence) setLocked(owner uint64) {
	if s.locker = owner; owner == 0 {
		s.lock = nil
	}
	s.lockedBy.Store(owner)
}

// claim makes owner the holder of a free sequence; s.mu is held.
func (l *locks) claim(owner uint64, s *Sequence) {
	l.mu.Lock()
	s.setLocked(owner)
	l.held[owner] = append(l.held[owner], s)
	l.mu.Unlock()
}

// noteGrant records the position at which owner was granted the lock. s.mu is held.
func (s *Sequence) noteGrant(owner uint64, at engine.Position) {
	switch {
	case s.lock == nil:
		s.lock, s.wasLocked = &sequenceLock{seq: s, at: at, first: !s.wasLocked}, true
	case s.lock.released: // The owner's next transaction takes over a lock that is still pinned.
		s.lock.at, s.lock.released, s.lock.first = at, false, false
		s.a.locks.claim(owner, s)
	}
}

// release undoes a claim; s.mu is held.
func (l *locks) release(owner uint64, s *Sequence) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.setLocked(0)
	list := slices.DeleteFunc(l.held[owner], func(o *Sequence) bool { return o == s })
	if len(list) == 0 {
		delete(l.held, owner)
		return
	}
	l.held[owner] = list
}

func (l *locks) reset() {
	l.mu.Lock()
	clear(l.held)
	l.resetKeys()
	l.mu.Unlock()
}

func (l *locks) unblock(w *waiter) {
	l.mu.Lock()
	if l.waits[w.owner] == wait(w) {
		delete(l.waits, w.owner)
	}
	l.mu.Unlock()
}

// pid returns the process ID of an owner's session. If the session is on another node, the upper
// half of owner is that node's number.
func pid(owner uint64) uint32 { return uint32(owner) }

// waiting implements wait.
func (w *waiter) waiting() uint64 { return w.owner }

// blockers implements wait.
func (w *waiter) blockers() []blocker { return []blocker{{owner: w.seq.locker}} }

// what implements wait.
func (w *waiter) what() string {
	return fmt.Sprintf("%s on relation %d of database %d", w.want.lockMode(), w.seq.id.Sequence, w.seq.id.Database)
}
