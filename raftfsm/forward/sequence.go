package forward

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/gather"
)

// Sequence is the handle of one sequence, shared by all sessions on this node.
type Sequence struct {
	b     *Backend
	id    engine.SequenceID
	local *allocator.Sequence
	cache nodeCache
	// unlockedAt caches the leader's last confirmation that the sequence is unlocked. The leader announces new
	// sequence locks with engine.Recheck log entries, and this field holds the index of the last such entry at the
	// time of the request. The confirmation is valid until this node applies another one.
	unlockedAt atomic.Uint64
	announced  atomic.Pointer[chan struct{}] // See awaitAnnouncement.

	mu      sync.Mutex
	pending []*waiter // Sessions that are waiting for the next batch.
	sending bool      // The sendBatches goroutine is running.
	gather  gather.Group
	batch   batch // Used only by sendBatches.
}

// Sequence returns the handle of a sequence, or nil if this node does not know the sequence.
func (b *Backend) Sequence(id engine.SequenceID) *Sequence {
	b.mu.RLock()
	s := b.sequences[id]
	b.mu.RUnlock()
	if s != nil {
		return s
	}
	local := b.node.Sequence(id)
	if local == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.sequences[id]; s != nil {
		return s
	}
	if len(b.sequences) >= b.sweepAt {
		b.sweep()
	}
	s = &Sequence{b: b, id: id, local: local, cache: nodeCache{pace: allocator.NewPace()}}
	b.sequences[id] = s
	return s
}

// sweepMin is the minimum number of sequence handles that triggers a cleanup of the handles of dropped sequences.
const sweepMin = 1024

// sweep removes the handles of dropped sequences. b.mu must be held.
func (b *Backend) sweep() {
	for id := range b.sequences {
		if b.node.Sequence(id) == nil {
			delete(b.sequences, id)
		}
	}
	b.sweepAt = max(sweepMin, 2*len(b.sequences))
}

// Epoch returns the sequence's current epoch as this node knows it. The epoch changes whenever a command such as
// setval sets the position. Values that were cached in any other epoch are invalid.
func (s *Sequence) Epoch() uint64 { return s.local.Epoch() }

// Free returns true if this node knows that no other session holds the sequence's lock. A false result means locked
// or unknown. The caller must then call AwaitFree, which asks the leader. An offline sequence also counts as free
// while this node cannot reach the leader.
func (s *Sequence) Free(owner uint64) bool {
	if s.b.route.Load().self {
		return s.local.Free(owner) || s.ignoresLocks()
	}
	return s.unlockedAt.Load() == s.b.node.Rechecked() || s.ignoresLocks() || s.b.locks.had(owner, s.id)
}

// AwaitFree waits until no other session holds the sequence's lock. Another session may lock the sequence again
// before AwaitFree returns. The caller must therefore repeat its checks with the methods AwaitCurrent and Free.
func (s *Sequence) AwaitFree(ctx context.Context, owner uint64) error {
	if s.Offline() {
		return s.awaitFreeOffline(ctx, owner)
	}
	rechecked := s.b.node.Rechecked()
	if err := s.b.AwaitUnlock(ctx, owner, s.id); err != nil {
		return s.clientError(err)
	}
	s.unlockedAt.Store(rechecked)
	return nil
}

// Next allocates CACHE values, or fewer if the sequence reaches its limit or the node cache runs out. It waits
// while another session holds the sequence's lock.
func (s *Sequence) Next(ctx context.Context, owner uint64) (sequence.Block, uint64, error) {
	return s.NextBlock(ctx, owner, 1)
}

// maxForwardedValues is the maximum number of values that one NextBlock call requests from a remote leader.
const maxForwardedValues = 1024

// NextBlock allocates a contiguous block of values for a session that has n nextval calls pending. The block starts
// with the values that the Next method would return. If more values are immediately available, NextBlock adds them
// until the block has n values. On a follower, NextBlock needs only one request to the leader.
func (s *Sequence) NextBlock(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	block, epoch, pending, err := s.StartBlock(ctx, owner, n, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}

// PendingBlock is a request that StartBlock has started. Wait must be called exactly once.
type PendingBlock = interface {
	Wait(context.Context) (sequence.Block, uint64, error)
}

// StartBlock is like NextBlock, but returns a pending request instead of waiting in the allocator's queue or for a
// batched request to the leader. The other results are then not set. If wake is not nil, it is called when that wait
// is over, and must not block. StartBlock itself blocks for a refill of the node cache, and for a range request.
func (s *Sequence) StartBlock(ctx context.Context, owner, n uint64, wake func()) (sequence.Block, uint64, PendingBlock, error) {
	perNode := s.local.PerNode()
	if perNode > 0 && s.keepsOffline() {
		if block, epoch, ok, err := s.nextOffline(ctx, owner, n); ok || err != nil {
			return block, epoch, nil, err
		}
	}
	s.awaitAnnouncement(ctx)
	if perNode > 0 && (s.cache.any.Load() || !s.b.route.Load().self) && !s.keepsOffline() {
		if block, epoch, ok, err := s.nextPerNode(ctx, owner, uint64(perNode)); ok || err != nil {
			return block, epoch, nil, err
		}
		s.invalidateCache() // The next value comes from the leader, so any cached values would be out of order.
	}
	if s.b.route.Load().self {
		block, epoch, queued, err := s.local.StartBlock(ctx, owner, n, wake)
		if queued != nil {
			return block, epoch, &localRequest{s, queued, owner, n}, nil
		}
		if err == nil && s.cache.toppedUp.Load() {
			s.fetchedDirectly(owner, block)
		}
		if err == nil || !errors.Is(err, allocator.ErrNotServing) {
			return block, epoch, nil, err
		}
	}
	return s.startForwarded(ctx, owner, n, wake)
}

// localRequest is a request that is waiting in this node's allocator.
type localRequest struct {
	s        *Sequence
	queued   *allocator.Pending
	owner, n uint64
}

// Wait implements PendingBlock. If this node has lost the leadership, Wait forwards the request.
func (r *localRequest) Wait(ctx context.Context) (sequence.Block, uint64, error) {
	block, epoch, err := r.queued.Wait(ctx)
	if err == nil && r.s.cache.toppedUp.Load() {
		r.s.fetchedDirectly(r.owner, block)
	}
	if err == nil || !errors.Is(err, allocator.ErrNotServing) {
		return block, epoch, err
	}
	block, epoch, pending, err := r.s.startForwarded(ctx, r.owner, r.n, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}

// startForwarded is the part of StartBlock that sends the request to whichever node is the leader.
func (s *Sequence) startForwarded(ctx context.Context, owner, n uint64, wake func()) (sequence.Block, uint64, PendingBlock, error) {
	want := 1
	if s.local.Uncached() {
		want = int(min(n, maxForwardedValues))
	}
	// For a CYCLE sequence, request a range, because a range stops at the sequence's limit. A batch of single
	// values could wrap around. The values after the wraparound would not fit into the block, and would be lost.
	if want > 1 && s.local.Cycles() {
		block, epoch, err := s.NextRange(ctx, owner, uint64(want))
		if sqlstate.CodeOf(err) != sqlstate.FeatureNotSupported { // A leader running version 0.1.0 does not support ranges.
			return block, epoch, nil, err
		}
		want = 1
	}
	if wake == nil {
		// Let the session leave the event loop first. Go runs the goroutine that was started last on this thread, and
		// that should be the sender.
		ctx.Done()
	}
	return sequence.Block{}, 0, s.join(owner, want, wake), nil
}

// Wait implements PendingBlock. If the sequence is locked, Wait repeats the request outside the batch.
func (w *waiter) Wait(ctx context.Context) (sequence.Block, uint64, error) {
	s, owner := w.seq, w.owner
	f := s.result(ctx, w)
	if f.Err == allocator.ErrBlocked {
		f = s.nextAlone(ctx, owner)
	}
	if f.Err != nil {
		return sequence.Block{}, 0, s.clientError(f.Err)
	}
	// Discard any values in the node cache, because they may be older than the value just received. While this
	// request was in flight, a refill may have started, or the sequence may have been changed to order=node.
	switch {
	case s.cache.toppedUp.Load():
		s.fetchedDirectly(owner, f.Block)
	case s.local.PerNode() > 0:
		s.invalidateCache()
	}
	return f.Block, f.Epoch, nil
}

// clientError replaces the leader's error for a dropped sequence with the local one, which includes the sequence's
// name.
func (s *Sequence) clientError(err error) error {
	if sqlstate.CodeOf(err) == sqlstate.UndefinedTable {
		if dropped := s.local.Dropped(); dropped != nil {
			return dropped
		}
	}
	return err
}

// NextRange allocates n consecutive values regardless of the sequence's CACHE and order settings, or fewer if the
// sequence reaches its limit. It takes a single request to the leader.
func (s *Sequence) NextRange(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	f := s.fetch(ctx, kindRange, &request{id: s.id, owner: uint32(owner), size: n},
		func(ctx context.Context) (sequence.Block, uint64, error) { return s.local.NextRange(ctx, owner, n) })
	if f.Err != nil {
		return sequence.Block{}, 0, s.clientError(f.Err)
	}
	return f.Block, f.Epoch, nil
}

// nextAlone allocates the values for one nextval call with a separate request. It is used when the sequence is
// locked, because a batched request cannot wait for a lock.
func (s *Sequence) nextAlone(ctx context.Context, owner uint64) allocator.Fetch {
	return s.fetch(ctx, kindNextAlone, &request{id: s.id, owner: uint32(owner)},
		func(ctx context.Context) (sequence.Block, uint64, error) { return s.local.Next(ctx, owner) })
}

// fetch allocates one block of values. If this node is the leader, it calls the given function. Otherwise it sends
// q to the leader.
func (s *Sequence) fetch(ctx context.Context, kind byte, q *request,
	local func(context.Context) (sequence.Block, uint64, error)) (f allocator.Fetch) {
	f.Err = s.b.run(ctx, &operation{
		kind: kind, waits: true,
		request: func() *request { return q },
		local: func(ctx context.Context) (err error) {
			f.Block, f.Epoch, err = local(ctx)
			return err
		},
		answer: func(p *reply) {
			one := make([]allocator.Fetch, 1)
			if p.body.fetches(one) != nil {
				p.body.fail()
			}
			f = one[0]
			s.awaitApplied(p.applied, one)
		},
	})
	return f
}

// SetVal sets the sequence's position and returns the new epoch. On success, the change has been committed and
// applied on this node.
func (s *Sequence) SetVal(ctx context.Context, owner uint64, state sequence.State) (uint64, error) {
	r, err := s.b.execute(ctx, owner, &engine.SetVal{ID: s.id, State: state})
	switch {
	case err != nil:
		return 0, s.clientError(err)
	case len(r.Effects) == 0:
		return 0, sqlstate.New(sqlstate.InternalError, "setval was committed, but the Raft state machine returned no result for it")
	}
	return r.Effects[0].Epoch, nil
}

// Position returns the sequence's exact current position, which only the leader knows. It does not wait for locks.
func (s *Sequence) Position(ctx context.Context) (p engine.Position, err error) {
	err = s.b.run(ctx, &operation{
		kind: kindPosition, request: func() *request { return &request{id: s.id} },
		local: func(ctx context.Context) (err error) {
			p, err = s.local.Position(ctx)
			return err
		},
		answer: func(r *reply) { p = r.body.position() },
	})
	return p, s.clientError(err)
}

// replacedTimeout is the timeout for asking the leader which position a sequence had before a setval. The timeout
// is short, because the client has to wait for this request but does not need its result.
const replacedTimeout = time.Second

// Replaced returns the position that the sequence had just before a command such as setval overwrote it. The
// argument is the epoch that the command started, which is the command's log index. Replaced returns false if the
// position is unknown or has been forgotten.
func (s *Sequence) Replaced(epoch uint64) (sequence.State, bool) {
	if state, ok := replacedBy(s.local.Replaced(), epoch); ok || s.b.route.Load().self {
		return state, ok
	}
	ctx, cancel := context.WithTimeout(s.b.ctx, replacedTimeout)
	defer cancel()
	var list []allocator.Replaced
	err := s.b.run(ctx, &operation{
		kind: kindReplaced, request: func() *request { return &request{id: s.id} },
		local:  func(context.Context) error { list = s.local.Replaced(); return nil },
		answer: func(r *reply) { list = r.body.replaced() },
	})
	if err != nil {
		return sequence.State{}, false
	}
	return replacedBy(list, epoch)
}

func replacedBy(list []allocator.Replaced, epoch uint64) (sequence.State, bool) {
	for _, r := range list {
		if r.By == epoch {
			return r.State, true
		}
	}
	return sequence.State{}, false
}
