package allocator

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// locks is the leader's lock table. It records the holders of sequence locks and key locks, and the wait-for graph.
// A session executes one statement at a time, so it waits for at most one lock.
type locks struct {
	mu       sync.Mutex
	held     map[uint64][]*Sequence
	waits    map[uint64]wait // The lock request that each owner is blocked on.
	keys     map[engine.LockKey]*keyLock
	owned    map[uint64]map[*keyLock]struct{} // The keys that each owner holds.
	txs      map[uint64]*txLocks              // The transaction locks of each owner.
	changed  [1024]uint64                     // Log indexes of recent commits, hashed by key; see changedAt.
	reclaims reclaims
	// visited counts the blockers that deadlock searches have examined. Only tests read it.
	visited uint64
}

// Lock prevents all other sessions from using a sequence until Unlock. It returns the exact position, which only
// owner can change until then. Sequences may be locked in any order: a request that would cause a deadlock fails
// with 40P01 (deadlock_detected).
func (a *Allocator) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	w, err := a.await(ctx, wantLock, owner, id)
	if err != nil {
		return engine.Position{}, err
	}
	return w.position, nil
}

// AwaitUnlock waits until no other session holds the sequence's lock.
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

// Unlock releases all sequence locks that owner holds. A pinned lock is released when it is unpinned.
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
			s.serveQueue()
		}
		s.mu.Unlock()
	}
}

func (s *Sequence) setLocker(owner uint64) {
	s.a.locks.mu.Lock()
	s.setLocked(owner)
	s.a.locks.mu.Unlock()
}

// setLocked sets the holder of the sequence's lock; 0 means unlocked. s.mu and locks.mu must be held.
func (s *Sequence) setLocked(owner uint64) {
	s.locker = owner
	if owner == 0 {
		s.lock = nil
	}
	s.lockedBy.Store(owner)
}

// claim makes owner the holder of the sequence's lock. s.mu must be held.
func (l *locks) claim(owner uint64, s *Sequence) {
	l.mu.Lock()
	s.setLocked(owner)
	l.held[owner] = append(l.held[owner], s)
	l.mu.Unlock()
}

// noteGrant records the position at which owner was granted the lock. s.mu must be held.
func (s *Sequence) noteGrant(owner uint64, at engine.Position) {
	switch {
	case s.lock == nil:
		s.lock, s.wasLocked = &sequenceLock{seq: s, at: at, first: !s.wasLocked}, true
	case s.lock.released: // The owner's next transaction takes over a lock that is still pinned.
		s.lock.at, s.lock.released, s.lock.first = at, false, false
		s.a.locks.claim(owner, s)
	}
}

// release undoes claim. s.mu must be held.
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

// pid returns the process ID of an owner's session, which is the low 32 bits. For a session on another node, the
// high 32 bits identify that node.
func pid(owner uint64) uint32 { return uint32(owner) }

// ownerID implements wait.
func (w *waiter) ownerID() uint64 { return w.owner }

// blockers implements wait.
func (w *waiter) blockers() []blocker { return []blocker{{owner: w.seq.locker}} }

// describe implements wait.
func (w *waiter) describe() string {
	return fmt.Sprintf("%s on relation %d of database %d", w.want.lockMode(), w.seq.id.Sequence, w.seq.id.Database)
}
