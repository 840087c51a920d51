package forward

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

// nodeCache holds values that this node has fetched in advance, for a sequence with order=node (engine.OrderNode).
// The values may be used only under the same two conditions as a session cache:
//   - AwaitCurrent has confirmed that this node is up to date.
//   - No command such as setval has invalidated the values by starting a new epoch.
//
// Invariant: a node returns values in the order in which the leader allocated them. A session that finds the cache
// empty therefore waits for the next refill. If the leader provides no refill, the session fetches a value directly
// from the leader. The cache and any refill in flight are then discarded, because their values may be older than
// the fetched value.
//
// The leader needs no node cache, but first uses up any values that it cached as a follower. The exception is
// a sequence with the option "offline", whose cache is filled and used differently (see offlineCache).
type nodeCache struct {
	any atomic.Bool // Whether the cache holds any values. It can be read without holding mu.
	// toppedUp is set once the cache has been refilled for the option "offline". Such refills also run on the leader, and
	// one can still be in flight after the option has been removed.
	toppedUp atomic.Bool

	mu     sync.Mutex
	epoch  uint64
	blocks []sequence.Block // Cached values, in allocation order.
	left   uint64

	pace      allocator.Pace
	low       uint64        // A refill starts when fewer than this many cached values remain.
	wanted    uint64        // Number of values that waiting sessions need.
	refill    chan struct{} // Closed when the refill in flight finishes; nil if there is none.
	serial    uint64        // Incremented to invalidate the refill in flight.
	lastOwner uint64        // The session that used the cache last.
	notBefore time.Duration // Earliest time of the next refill; set after a refill returns no values.
	rtt       time.Duration // Moving average of a refill's round-trip time.

	offline *offlineCache // Nil unless the sequence has or had the option "offline".
}

const (
	// refillSpan is how long the values in one refill of the node cache should last under load. If the leader is
	// far away, they should last longer: tripsAhead times the round-trip time. The next refill is requested when
	// half of the values are used. The other half must last until the reply arrives, even during a latency spike.
	refillSpan = 250 * time.Millisecond
	tripsAhead = 8
	// maxRefill is the maximum number of values in one refill. The leader applies its own limit as well.
	maxRefill = 1 << 20
	// refillPause is how long to wait before retrying after the leader has declined to refill the node cache.
	refillPause = 100 * time.Millisecond
	// refillTries is how many refills of the node cache a session waits for before it asks the leader for a value
	// directly. One refill may not be enough, because other sessions can take all of its values first.
	refillTries = 4
)

// nextPerNode takes values from the node cache, waiting for a refill if necessary. The "cache" parameter is the
// maximum number of values to take. If ok is false, the caller must fetch values from the leader directly.
func (s *Sequence) nextPerNode(ctx context.Context, owner, cache uint64) (b sequence.Block, epoch uint64, ok bool, err error) {
	for range refillTries {
		if s.cache.any.Load() {
			if epoch, err = s.confirmed(ctx, owner); err != nil {
				return b, 0, false, err
			}
			if b, ok = s.takeCached(owner, epoch, cache); ok {
				return b, epoch, true, nil
			}
		}
		arrived := s.awaitRefill(owner, cache)
		if arrived == nil {
			break
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return b, 0, false, allocator.Canceled(ctx)
		}
	}
	return b, 0, false, nil
}

// confirmed waits until this node is up to date, unless the offline lease covers the sequence, and until no other
// session holds the sequence's lock. It returns the sequence's current epoch. Only values that were cached in that epoch
// may be used.
func (s *Sequence) confirmed(ctx context.Context, owner uint64) (uint64, error) {
	for {
		if !s.Offline() {
			if err := s.b.AwaitCurrent(ctx); err != nil {
				return 0, err
			}
		}
		if s.Free(owner) { // This check must follow AwaitCurrent. Before that call, this node might not know of a new lock.
			return s.Epoch(), nil
		}
		if err := s.AwaitFree(ctx, owner); err != nil {
			return 0, err
		}
	}
}

// takeCached takes up to n values of the given epoch from the node cache, and starts a refill if few are left.
func (s *Sequence) takeCached(owner, epoch, n uint64) (sequence.Block, bool) {
	k := &s.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left == 0 || k.epoch != epoch {
		return sequence.Block{}, false
	}
	head, n := k.take(owner, n)
	k.pace.Use(n)
	if k.left < k.low {
		s.startRefill()
	}
	return head, true
}

// take removes up to n values from the first block of the cache, and returns them with their number. The cache must not
// be empty, and k.mu must be held.
func (k *nodeCache) take(owner, n uint64) (sequence.Block, uint64) {
	k.lastOwner = owner
	n = min(n, k.blocks[0].Count())
	head, rest, more := k.blocks[0].Cut(n)
	if more {
		k.blocks[0] = rest
	} else {
		k.blocks = slices.Delete(k.blocks, 0, 1)
	}
	k.left -= n
	k.any.Store(k.left > 0)
	return head, n
}

// awaitRefill starts a refill unless one is in flight, and returns a channel that is closed when the refill
// finishes. It returns nil if no refill can be started.
func (s *Sequence) awaitRefill(owner, n uint64) <-chan struct{} {
	k := &s.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted, k.lastOwner = k.wanted+n, owner
	s.startRefill()
	if k.refill == nil {
		k.wanted = 0
	}
	return k.refill
}

// startRefill requests values from the leader in the background. It does nothing if there is no remote leader, a
// refill is in flight, or refills are paused. s.cache.mu must be held.
func (s *Sequence) startRefill() {
	k, r, now := &s.cache, s.b.route.Load(), s.b.node.Now()
	if r.client == nil || k.refill != nil || now < k.notBefore {
		return
	}
	by := k.lastOwner
	want := min(max(k.pace.Step(now, max(refillSpan, tripsAhead*k.rtt), maxRefill), k.wanted), maxRefill)
	done, serial := make(chan struct{}), k.serial
	k.refill, k.low, k.wanted = done, want/2, 0
	s.b.spawn(func() {
		defer close(done)
		f, ok := s.fetchAhead(r, by, want)
		then := s.b.node.Now()
		k.mu.Lock()
		defer k.mu.Unlock()
		k.refill = nil
		k.rtt += (then - now - k.rtt) / 8
		switch {
		case !ok:
			k.notBefore = then + refillPause
		case serial == k.serial && s.b.route.Load() == r:
			s.skip(k.add(f.Block, f.Epoch), engine.SkippedBySetval)
			s.b.reporter.addCached(s)
		// Discard the refill. This node may have returned later values in the meantime, so these would be out of
		// order.
		default:
			s.Unused(0, f.Block, engine.SkippedByNode, true)
		}
	})
}

// add appends a block of values to the cache, and returns the number of values that it discarded. Values are
// discarded if the block and the cache belong to different epochs: only the newer epoch's values are kept. k.mu
// must be held.
func (k *nodeCache) add(b sequence.Block, epoch uint64) (discarded uint64) {
	switch {
	case epoch < k.epoch:
		return b.Count()
	case epoch > k.epoch:
		discarded = k.left
		k.epoch, k.blocks, k.left = epoch, nil, 0
	}
	k.blocks = append(k.blocks, b)
	k.left += b.Count()
	k.any.Store(true)
	return discarded
}

// invalidateCache discards the node cache and any refill in flight. It is called when a session gets a value
// directly from the leader. The cached values are older than that value, so returning them later would break the
// order.
func (s *Sequence) invalidateCache() {
	k := &s.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	k.serial++
	for _, left := range k.blocks {
		s.Unused(0, left, engine.SkippedByNode, true)
	}
	k.clear()
}

// clear removes all values from the cache. k.mu must be held.
func (k *nodeCache) clear() {
	k.blocks, k.left = nil, 0
	k.any.Store(false)
}

// fetchAhead makes one request to the leader for values to refill the node cache. The result ok is false if the
// leader provided none.
func (s *Sequence) fetchAhead(r *route, by, want uint64) (f allocator.Fetch, ok bool) {
	ctx, cancel := s.b.callContext(r, false, 0)
	defer cancel()
	p, err := s.b.ask(ctx, r, kindAhead, &request{id: s.id, owner: uint32(by), count: uint32(want)})
	if err != nil {
		return f, false
	}
	list := make([]allocator.Fetch, p.body.count(1))
	if p.body.fetches(list) != nil || len(list) == 0 || list[0].Err != nil {
		return f, false
	}
	// The leader may have allocated these values after a setval that this node has not applied yet. Wait for that
	// command, because the values cannot be used until then.
	s.b.await(s.b.ctx, list[0].Epoch, lagMax)
	return list[0], true
}

// ahead allocates values for another node's cache (request kindAhead). The reply contains one block of values, or
// is empty.
func (s *Server) ahead(ctx context.Context, q *request) ([]byte, error) {
	seq, err := s.sequence(q.id)
	if err != nil {
		return nil, err
	}
	f := seq.NextAhead(ctx, uint64(q.count))
	seq.SetLastOwner(s.gateways.owner(q.gateway, q.owner))
	switch {
	case f.Err != nil:
		return nil, f.Err
	case f.Block.Increment == 0:
		return binary.AppendUvarint(nil, 0), nil
	}
	return appendFetches(binary.AppendUvarint(nil, 1), []allocator.Fetch{f}), nil
}
