package forward

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/locktable"
)

// locks tracks the sequence locks that the sessions on this node hold.
type locks struct {
	mu     sync.Mutex
	owners map[uint64]*holder // Sessions that may hold locks on a remote leader, current or former.
	// taken records the locks that each session has been granted.
	taken map[uint64]map[engine.SequenceID]takenLock
}

// takenLock records a transaction's lock on a sequence. The "at" field is the position that the sequence had when
// the transaction first locked it.
type takenLock struct {
	at        engine.Position
	from      *route
	reclaimed bool // The transaction had to acquire the lock again, so it may not have held the lock continuously.
}

// holder is a session that may hold sequence locks on a remote leader.
type holder struct {
	// attempted is non-nil while the locks are being released. It is closed when the next unlock request has finished.
	attempted chan struct{}
	failedOn  *route // The route of the last unlock request that has failed.
}

// Lock prevents all other sessions from using a sequence until Unlock, and returns its exact position. When Lock
// returns, this node has applied everything that earlier holders of the lock committed.
func (b *Backend) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	return b.lock(ctx, owner, id, false)
}

func (b *Backend) lock(
	ctx context.Context, owner uint64, id engine.SequenceID, reclaim bool,
) (p engine.Position, err error) {
	var index uint64
	var from *route
	err = b.run(ctx, &operation{
		kind:    kindLock,
		owner:   owner,
		waits:   true,
		request: func() *request { return &request{id: id, owner: uint32(owner)} },
		local: func(ctx context.Context) (err error) {
			p, err = b.node.Lock(ctx, owner, id)
			return err
		},
		answer: func(r *reply) {
			p = r.body.position()
			index = r.applied
		},
		before: func(r *route) error {
			from = r
			if !r.self {
				b.hold(owner, r)
			}
			return nil
		},
	})
	if err == nil {
		b.locks.note(owner, id, takenLock{p, from, reclaim})
	}

	return p, b.caughtUp(ctx, index, err)
}

// reclaimSequences reacquires a session's sequence locks after they were lost. It fails if one of the sequences has
// been used in the meantime, or cannot be locked within callTimeout.
func (b *Backend) reclaimSequences(owner uint64) error {
	for _, s := range b.locks.sequences(owner) {
		ctx, cancel := context.WithTimeout(b.ctx, b.callTimeout)
		p, err := b.lock(ctx, owner, s.ID, true)
		cancel()
		if err != nil || !s.Unmoved(p) {
			return locktable.ErrLocksLost
		}
	}

	return nil
}

// AwaitUnlock waits until no other session holds the sequence's lock, and this node has applied everything that the
// holder committed.
func (b *Backend) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	var index uint64
	err := b.run(ctx, b.unlockOperation(owner, id, &index))
	return b.caughtUp(ctx, index, err)
}

// unlockOperation returns the operation that waits until no other session holds a sequence's lock. It stores the log
// index that this node must apply afterward.
func (b *Backend) unlockOperation(owner uint64, id engine.SequenceID, index *uint64) *operation {
	return &operation{
		kind:    kindAwaitUnlock,
		owner:   owner,
		waits:   true,
		request: func() *request { return &request{id: id, owner: uint32(owner)} },
		local:   func(ctx context.Context) error { return b.node.AwaitUnlock(ctx, owner, id) },
		answer:  func(p *reply) { *index = p.applied },
	}
}

// note records that a sequence lock was granted. If the transaction had already locked the sequence, the record
// keeps the sequence position from that first lock.
func (l *locks) note(owner uint64, id engine.SequenceID, grant takenLock) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.taken[owner] == nil {
		l.taken[owner] = map[engine.SequenceID]takenLock{}
	}
	if first, known := l.taken[owner][id]; known {
		grant.at = first.at
		grant.reclaimed = grant.reclaimed || first.reclaimed || grant.from != first.from
	}

	l.taken[owner][id] = grant
}

// had reports whether the current transaction of the session identified by owner has locked the sequence.
func (l *locks) had(owner uint64, id engine.SequenceID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.taken[owner][id]
	return ok
}

// sequences lists the sequences that a session has locked, ordered by OID.
func (l *locks) sequences(owner uint64) (list []allocator.LockedSequence) {
	l.mu.Lock()
	// Only the session itself changes this inner map, so it can be read after the mutex is released.
	taken := l.taken[owner]
	l.mu.Unlock()

	for id, x := range taken {
		list = append(list, allocator.LockedSequence{ID: id, At: x.at, Reclaimed: x.reclaimed})
	}

	slices.SortFunc(list, func(a, b allocator.LockedSequence) int { return cmp.Compare(a.ID.Sequence, b.ID.Sequence) })
	return list
}

// Locks returns the locks that sessions hold or wait for. The list is empty unless this node is the leader.
func (b *Backend) Locks() []engine.LockState { return b.node.Locks() }

// Unlock releases all sequence locks of a session. Locks on this node are released immediately, and locks on a
// remote leader asynchronously.
func (b *Backend) Unlock(owner uint64) {
	b.node.Unlock(owner)
	b.locks.mu.Lock()
	defer b.locks.mu.Unlock()

	delete(b.locks.taken, owner)
	h := b.locks.owners[owner]
	if h == nil || h.attempted != nil {
		return
	}

	h.attempted = make(chan struct{})
	b.spawn(func() { b.release(owner, h) })
}

// awaitRelease waits until the session's asynchronous Unlock has finished. It precedes each request that can wait for a
// lock, because that request could otherwise overtake the unlock request. A late unlock request would release a new
// sequence lock too. And while the session waits, the leader would report a deadlock to a holder that needs the
// released sequence.
//
// If the unlock request cannot be delivered on the caller's route r, awaitRelease fails as if there were no leader. The
// caller's own rules for that case then limit the wait.
func (l *locks) awaitRelease(ctx context.Context, r *route, owner uint64) error {
	for {
		h := l.holder(owner)
		if h.attempted == nil {
			return nil
		}
		if h.failedOn == r {
			return errLeaderUnknown
		}

		select {
		case <-h.attempted:
		case <-r.superseded:
			return errLeaderUnknown
		case <-ctx.Done():
			return allocator.Canceled(ctx)
		}
	}
}

// holder returns a copy of a session's record, or the zero value if it has none.
func (l *locks) holder(owner uint64) holder {
	l.mu.Lock()
	defer l.mu.Unlock()

	if h := l.owners[owner]; h != nil {
		return *h
	}
	return holder{}
}

// hold records that a session is about to request a sequence lock from the remote leader r. It also starts the
// Backend.attach goroutine. That goroutine keeps a call to the leader open, so that the leader notices if this node
// fails.
func (b *Backend) hold(owner uint64, r *route) {
	r.attach.Do(func() { b.spawn(func() { b.attach(r) }) })
	b.locks.mu.Lock()
	defer b.locks.mu.Unlock()

	if b.locks.owners[owner] == nil {
		b.locks.owners[owner] = &holder{}
	}
}

// retryEvery is the delay before a background request is retried.
const retryEvery = 50 * time.Millisecond

// attach keeps one keep-alive call (kindAttach) open for as long as this node sends its requests to the leader r.
// When the call ends, the leader releases all sequence locks of this node's sessions.
func (b *Backend) attach(r *route) {
	for !r.replaced() && r.ctx.Err() == nil {
		_, _ = b.ask(r.ctx, r, kindAttach, &request{}) // The call always ends with an error.
		sleepBeforeRetry(r.ctx)
	}
}

// release asks the current leader to release a session's sequence locks, until a leader has done so or the Backend is
// closed. It must not give up when the route changes, because the route can return to a leader that has kept the locks.
// Former leaders need no request. They release the locks when this node closes its keep-alive call to them (see
// Backend.attach).
func (b *Backend) release(owner uint64, h *holder) {
	_, _ = b.retry(b.ctx, policy{resend: whileQueued}, func(r *route) error {
		if b.unlockAt(r, owner) {
			return nil
		}

		b.locks.mu.Lock()
		defer b.locks.mu.Unlock()

		close(h.attempted)
		h.attempted = make(chan struct{})
		h.failedOn = r
		return errLeaderUnknown // Every failure permits a retry.
	})

	b.locks.mu.Lock()
	defer b.locks.mu.Unlock()

	delete(b.locks.owners, owner)
	close(h.attempted)
}

// unlockAt reports whether the route's leader has released a session's sequence locks.
func (b *Backend) unlockAt(r *route, owner uint64) bool {
	if r.client == nil {
		return r.self // Backend.Unlock has already released the locks on this node.
	}

	ctx, cancel := b.callContext(r, false, 0)
	defer cancel()

	_, err := b.ask(ctx, r, kindUnlock, &request{owner: uint32(owner)})
	return err == nil
}

func sleepBeforeRetry(ctx context.Context) {
	t := time.NewTimer(retryEvery)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
