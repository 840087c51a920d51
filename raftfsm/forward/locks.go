package forward

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
)

// locks has the locks on sequences that sessions of this node hold.
type locks struct {
	mu     sync.Mutex
	owners map[uint64]*holder // Sessions that may hold locks on another node that leads, or led.
	// taken has, for each session, the locks that it was granted.
	taken map[uint64]map[engine.SequenceID]takenLock
}

// takenLock is the first grant of a lock on a sequence to a transaction.
type takenLock struct {
	at        engine.Position
	from      *route
	reclaimed bool // The lock may have been lost, and was granted again.
}

// holder is a session that may hold locks.
type holder struct {
	routes   []*route      // to all leaders that were asked for a lock
	released chan struct{} // not nil: the locks are being given back; closed when that is done
}

// Lock keeps all other owners from using a sequence until Unlock, and returns its exact position.
// When it returns, this node has applied all that was committed under earlier locks.
func (b *Backend) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	return b.lock(ctx, owner, id, false)
}

func (b *Backend) lock(ctx context.Context, owner uint64, id engine.SequenceID, reclaim bool) (p engine.Position, err error) {
	if err := b.locks.begin(ctx, owner); err != nil {
		return p, err
	}
	var index uint64
	var from *route
	err = b.run(ctx, &operation{
		kind: kindLock, waits: true,
		request: func() *request { return &request{id: id, owner: uint32(owner)} },
		local: func(ctx context.Context) (err error) {
			p, err = b.node.Lock(ctx, owner, id)
			return err
		},
		answer: func(r *reply) { p, index = r.body.position(), r.applied },
		before: func(r *route) error {
			if from = r; !r.self {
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

// regainSequences locks a session's sequences again after the locks were lost. It fails if one of them
// has been used in the meantime, or cannot be locked soon.
func (b *Backend) regainSequences(owner uint64) error {
	for _, s := range b.locks.sequences(owner) {
		ctx, cancel := context.WithTimeout(b.ctx, b.callTimeout)
		p, err := b.lock(ctx, owner, s.ID, true)
		cancel()
		if err != nil || !s.Unmoved(p) {
			return allocator.ErrLocksLost
		}
	}
	return nil
}

// AwaitUnlock waits until no other owner has the sequence locked, and until this node has applied
// what was committed under the lock.
func (b *Backend) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	var index uint64
	err := b.run(ctx, &operation{
		kind: kindAwaitUnlock, waits: true,
		request: func() *request { return &request{id: id, owner: uint32(owner)} },
		local:   func(ctx context.Context) error { return b.node.AwaitUnlock(ctx, owner, id) },
		answer:  func(p *reply) { index = p.applied },
	})
	return b.caughtUp(ctx, index, err)
}

// note records a grant of a lock on a sequence. The position of the session's first grant is kept.
func (l *locks) note(owner uint64, id engine.SequenceID, grant takenLock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.taken[owner] == nil {
		l.taken[owner] = map[engine.SequenceID]takenLock{}
	}
	if first, known := l.taken[owner][id]; known {
		grant.at, grant.reclaimed = first.at, grant.reclaimed || first.reclaimed || grant.from != first.from
	}
	l.taken[owner][id] = grant
}

// had reports whether owner has locked a sequence.
func (l *locks) had(owner uint64, id engine.SequenceID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.taken[owner][id]
	return ok
}

// sequences lists the sequences that owner has locked, ordered by OID.
func (l *locks) sequences(owner uint64) (list []allocator.HeldSequence) {
	l.mu.Lock()
	taken := l.taken[owner] // Only the owner changes this map.
	l.mu.Unlock()
	for id, x := range taken {
		list = append(list, allocator.HeldSequence{ID: id, At: x.at, Reclaimed: x.reclaimed})
	}
	slices.SortFunc(list, func(a, b allocator.HeldSequence) int { return cmp.Compare(a.ID.Sequence, b.ID.Sequence) })
	return list
}

// Locks implements session.Backend.
func (b *Backend) Locks() []engine.LockState { return b.node.Locks() }

// Unlock gives back every lock of owner: those on this node at once, and those on another leader
// soon after.
func (b *Backend) Unlock(owner uint64) {
	b.node.Unlock(owner)
	b.locks.mu.Lock()
	defer b.locks.mu.Unlock()
	delete(b.locks.taken, owner)
	h := b.locks.owners[owner]
	if h == nil || h.released != nil {
		return
	}
	h.released = make(chan struct{})
	go b.release(owner, h)
}

// begin waits until the leader has freed the locks that owner gave back before. An unlock that is
// still on its way would also free locks that are taken now.
func (l *locks) begin(ctx context.Context, owner uint64) error {
	l.mu.Lock()
	h := l.owners[owner]
	l.mu.Unlock()
	if h == nil || h.released == nil {
		return nil // only owner itself changes that
	}
	select {
	case <-h.released:
		return nil
	case <-ctx.Done():
		return allocator.Canceled(ctx)
	}
}

// hold notes that another node, which leads, is about to be asked for a lock. It also starts
// attach, by which that leader knows that this node lives.
func (b *Backend) hold(owner uint64, r *route) {
	r.attach.Do(func() { go b.attach(r) })
	b.locks.mu.Lock()
	defer b.locks.mu.Unlock()
	h := b.locks.owners[owner]
	if h == nil {
		h = &holder{}
		b.locks.owners[owner] = h
	}
	for _, known := range h.routes {
		if known == r {
			return
		}
	}
	h.routes = append(h.routes, r)
}

// retryEvery is the pause before something in the background is tried again.
const retryEvery = 50 * time.Millisecond

// attach keeps one call to the leader open for as long as the route is in use. When the call ends
// the leader frees all locks of this node's sessions.
func (b *Backend) attach(r *route) {
	for !r.replaced() && r.ctx.Err() == nil {
		_, _ = b.ask(r.ctx, r, kindAttach, &request{}) // it ends with an error in any case
		rest(r.ctx)
	}
}

// release gives the locks of a session back to all leaders that it has asked. A leader to which
// there is no route any more frees them by itself (see attach).
func (b *Backend) release(owner uint64, h *holder) {
	for _, r := range h.routes {
		for to := b.heir(r); to != nil; to = b.heir(r) {
			ctx, cancel := b.callContext(to, false, 0)
			_, err := b.ask(ctx, to, kindUnlock, &request{owner: uint32(owner)})
			cancel()
			if err == nil || errors.Is(err, allocator.ErrNotServing) {
				break // who stops serving frees all locks
			}
			rest(to.ctx)
		}
	}
	b.locks.mu.Lock()
	delete(b.locks.owners, owner)
	b.locks.mu.Unlock()
	close(h.released)
}

// heir returns the route by which the leader that r led to can be asked now, nil if there is none.
func (b *Backend) heir(r *route) *route {
	if !r.replaced() {
		return r
	}
	if now := b.route.Load(); now.client != nil && now.addr == r.addr && !now.replaced() {
		return now
	}
	return nil
}

func rest(ctx context.Context) {
	t := time.NewTimer(retryEvery)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
