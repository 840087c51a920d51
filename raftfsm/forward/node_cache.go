package forward

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/invariant"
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
// a sequence with the option "offline"; see cachePolicy.
type nodeCache struct {
	any atomic.Bool // Whether the cache holds any values. It can be read without holding mu.
	// toppedUp is set once the cache has been refilled for the option "offline". Such refills also run on the leader,
	// and one can still be in flight after the option has been removed.
	toppedUp atomic.Bool

	mu     sync.Mutex
	epoch  uint64
	blocks []cachedBlock // Cached values, in allocation order.
	left   uint64

	low       uint64        // A refill starts when fewer than this many cached values remain.
	refill    chan struct{} // Closed when the refill in flight finishes; nil if there is none.
	serial    uint64        // Incremented to invalidate the refill in flight.
	notBefore time.Duration // Earliest time of the next refill; set after a refill returns no values.
	lastOwner uint64        // The session that used the cache last.

	paced   paceState
	offline *demandState // Nil unless the sequence has or had the option "offline".
}

// cache returns the sequence's node cache, which it creates on first use.
func (s *Sequence) cache() *nodeCache {
	if s.nodeCache.Load() == nil {
		s.nodeCache.CompareAndSwap(nil, &nodeCache{paced: paceState{pace: allocator.NewPace()}})
	}
	return s.nodeCache.Load()
}

// hasCached reports whether the node cache holds any values.
func (s *Sequence) hasCached() bool {
	k := s.nodeCache.Load()
	return k != nil && k.any.Load()
}

// toppedUp reports whether the node cache has ever been refilled for the option "offline".
func (s *Sequence) toppedUp() bool {
	k := s.nodeCache.Load()
	return k != nil && k.toppedUp.Load()
}

// cachedBlock is the unused part of one refill.
type cachedBlock struct {
	sequence.Block
	granted sequence.Block // The whole refill, as the leader allocated it.
}

// noSession is the session number that Sequence.Unused takes for the values of a node cache.
const noSession = 0

// refillPause is how long to wait before retrying after the leader has declined to refill the node cache.
const refillPause = 100 * time.Millisecond

// cachePolicy decides how many values a node cache holds, and requests them from the leader. The uniqueness of values
// does not depend on it. There are two policies:
//   - byPace caches values for a fraction of a second, to hide the round trip to the leader.
//   - byDemand caches values for the whole period of the option "offline".
type cachePolicy interface {
	// portion returns the maximum number of values for a session that has n nextval calls pending, given the sequence's
	// CACHE setting.
	portion(cache, n uint64) uint64
	// used records that a session has taken n values, and starts a refill if few are left. nodeCache.mu must be held.
	used(owner, n uint64)
	// awaitRefill waits until the cache is worth another try, for a session that has missed it the given number of
	// times. It returns false if the session must fetch its n values from the leader directly.
	awaitRefill(ctx context.Context, owner, n uint64, misses int) (retry bool, err error)
}

func (s *Sequence) cachePolicy() cachePolicy {
	if s.keepsOffline() {
		return byDemand{s}
	}
	return byPace{s}
}

// nextCached takes values from the node cache for a session that has n nextval calls pending, and waits for a refill if
// necessary. If ok is false, the caller must fetch values from the leader directly.
func (s *Sequence) nextCached(
	ctx context.Context, owner, cache, n uint64,
) (b sequence.Block, epoch uint64, ok bool, err error) {
	for misses := 1; ; misses++ {
		p := s.cachePolicy()
		want := p.portion(cache, n)
		if s.hasCached() {
			epoch, err = s.awaitFinalEpoch(ctx, owner)
			if err != nil {
				return b, 0, false, err
			}
			b, ok = s.takeCached(p, owner, epoch, want)
			if ok {
				return b, epoch, true, nil
			}
		}

		if retry, err := p.awaitRefill(ctx, owner, want, misses); !retry || err != nil {
			return b, 0, false, s.clientError(err)
		}
	}
}

// awaitFinalEpoch waits until this node is up to date, unless the offline lease covers the sequence, and until no other
// session holds the sequence's lock. It returns the sequence's current epoch. Only values that were cached in that
// epoch may be used.
func (s *Sequence) awaitFinalEpoch(ctx context.Context, owner uint64) (uint64, error) {
	for {
		if !s.Offline() {
			if err := s.b.AwaitCurrent(ctx); err != nil {
				return 0, err
			}
		}

		// This check must follow AwaitCurrent. Before that call, this node might not know of a new lock.
		if s.Free(owner) {
			return s.Epoch(), nil
		}
		if err := s.AwaitFree(ctx, owner); err != nil {
			return 0, err
		}
	}
}

// takeCached takes up to n values of the given epoch from the first block of the node cache. If ok is false, the cache
// has no values of that epoch. Otherwise the policy p may start a refill. Every value leaves the cache for a session
// here.
func (s *Sequence) takeCached(p cachePolicy, owner, epoch, n uint64) (head sequence.Block, ok bool) {
	k := s.cache()
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.left == 0 || k.epoch != epoch {
		return sequence.Block{}, false
	}

	first := &k.blocks[0]
	n = min(n, first.Count())
	head, rest, more := first.Cut(n)
	if !within(head, first.granted) {
		invariant.Broken(invariant.WithinReservation,
			"sequence %v: the node cache has the values %+v, but the leader granted %+v", s.id, head, first.granted)
	}

	first.Block = rest
	if !more {
		k.blocks = slices.Delete(k.blocks, 0, 1)
	}
	k.left -= n
	k.lastOwner = owner
	k.any.Store(k.left > 0)

	p.used(owner, n)
	return head, true
}

// within reports whether both ends of b lie in the outer block.
func within(b, outer sequence.Block) bool {
	lo := min(outer.First, outer.Last)
	hi := max(outer.First, outer.Last)
	return lo <= min(b.First, b.Last) && max(b.First, b.Last) <= hi
}

// finishRefill ends the refill in flight, and wakes the sessions that are waiting for it. The serial is that of the
// cache when the refill was requested. If the cache has been invalidated since then, the values are skipped instead of
// cached. If the leader provided no values, the result is false, and the next refill must wait for refillPause.
// nodeCache.mu must be held.
func (s *Sequence) finishRefill(f allocator.Fetch, serial uint64) (provided bool) {
	k := s.cache()
	provided = f.Err == nil && f.Block.Increment != 0
	switch {
	case !provided:
		k.notBefore = s.b.node.Now() + refillPause
	case serial == k.serial:
		discarded := k.add(f.Block, f.Epoch)
		s.skip(discarded, engine.SkippedBySetval)
		s.b.reporter.addCached(s)
	default:
		// This node may have returned later values in the meantime, so these would be out of order.
		s.Unused(noSession, f.Block, engine.SkippedByNode, true /* counted */)
	}

	close(k.refill)
	k.refill = nil
	return provided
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
		k.epoch = epoch
		k.blocks = nil
		k.left = 0
	}

	k.blocks = append(k.blocks, cachedBlock{Block: b, granted: b})
	k.left += b.Count()
	k.any.Store(true)
	return discarded
}

// discardNodeCache discards the node cache and any refill in flight. It is called when a session gets a value
// directly from the leader. The cached values are older than that value, so returning them later would break the
// order.
func (s *Sequence) discardNodeCache() {
	k := s.nodeCache.Load()
	if k == nil {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	k.serial++
	for _, left := range k.blocks {
		s.Unused(noSession, left.Block, engine.SkippedByNode, true /* counted */)
	}
	k.clear()
}

// clear removes all values from the cache. k.mu must be held.
func (k *nodeCache) clear() {
	k.blocks = nil
	k.left = 0
	k.any.Store(false)
}
