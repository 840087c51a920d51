package forward

import (
	"context"
	"math"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/offline"
)

// offlineCache is the additional state of the node cache of an offline sequence. It is guarded by nodeCache.mu.
//
// A value that comes directly from the leader invalidates the node cache (see nodeCache), and an offline cache is too
// large to lose. A session that finds the cache empty therefore waits for a refill for as long as it would wait for a
// leader. It fetches values directly only if the leader has declined to refill the cache.
type offlineCache struct {
	demand  offline.Demand
	use     offline.Use   // Values returned since the last measurement.
	limit   uint64        // The leader's limit on the size of the cache; see allocator.PendingTopUp.
	limitAt time.Duration // Clock reading at which the leader reported the limit.
	epoch   uint64        // The sequence's epoch at that time.
	waiting uint64        // Number of values that waiting sessions need.
	blocked bool          // The last refill failed because the sequence was locked.
	// directUntil is the time until which sessions fetch values directly, because the leader has declined a refill.
	directUntil time.Duration
}

// limitLifetime is how long a node keeps using the cache size limit that the leader reported. The limit rises when
// a CYCLE sequence wraps around, or when a node with a larger --prelog-max becomes the leader.
const limitLifetime = 5 * time.Second

// offlineCache returns k.offline, which is allocated on first use. k.mu must be held.
func (k *nodeCache) offlineCache() *offlineCache {
	if k.offline == nil {
		k.offline = &offlineCache{limit: math.MaxUint64}
	}
	return k.offline
}

// nextOffline takes values from the node cache for a session that has n nextval calls pending, and waits for a refill if
// the cache is empty. If ok is false, the caller must fetch values from the leader directly.
func (s *Sequence) nextOffline(ctx context.Context, owner, n uint64) (b sequence.Block, epoch uint64, ok bool, err error) {
	if cache := uint64(s.local.PerNode()); cache > 1 {
		n = (max(n, 1)-1)/cache*cache + cache // A session takes whole multiples of CACHE.
	}
	for retry := true; retry && s.keepsOffline(); {
		if s.cache.any.Load() {
			if epoch, err = s.confirmed(ctx, owner); err != nil {
				return b, 0, false, err
			}
			if b, ok = s.takeOffline(owner, epoch, n); ok {
				return b, epoch, true, nil
			}
		}
		if retry, err = s.awaitOfflineRefill(ctx, owner, n); err != nil {
			return b, 0, false, s.clientError(err)
		}
	}
	return b, 0, false, nil
}

// takeOffline is like takeCached, for an offline sequence.
func (s *Sequence) takeOffline(owner, epoch, n uint64) (sequence.Block, bool) {
	k := &s.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left == 0 || k.epoch != epoch {
		return sequence.Block{}, false
	}
	b, n := k.take(owner, max(n, 1))
	s.countUse(owner, n)
	if k.left < k.low {
		s.review()
	}
	return b, true
}

// countUse records that a session has received n values. s.cache.mu must be held.
func (s *Sequence) countUse(owner, n uint64) {
	u := &s.cache.offlineCache().use
	if u.Count == 0 {
		s.b.offline.queues.addUsed(s)
	}
	u.Count, u.Owner = u.Count+n, uint32(owner)
}

// takeUse returns and resets the count of returned values.
func (s *Sequence) takeUse() (u offline.Use) {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	o := s.cache.offlineCache()
	u, o.use = o.use, offline.Use{}
	u.ID = s.id
	return u
}

// fetchedDirectly is called when a session has received a block from the leader's allocator, for a sequence that has
// or had the option "offline".
func (s *Sequence) fetchedDirectly(owner uint64, b sequence.Block) {
	if s.invalidateCache(); !s.keepsOffline() {
		return
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	s.countUse(owner, b.Count()) // The next measurement also reviews the cache.
	s.cache.offline.use.Direct += b.Count()
}

// awaitOfflineRefill waits until the cache is worth another try. It returns false if the session must fetch values from
// the leader directly.
func (s *Sequence) awaitOfflineRefill(ctx context.Context, owner, n uint64) (retry bool, err error) {
	k := &s.cache
	k.mu.Lock()
	o := k.offlineCache()
	if epoch := k.epoch; k.left > 0 && epoch >= s.Epoch() {
		k.mu.Unlock()
		// A refill has just arrived. It may belong to a setval that this node has not applied yet.
		return true, s.b.caughtUp(ctx, epoch, nil)
	}
	if s.b.node.Now() < o.directUntil {
		k.mu.Unlock()
		return false, nil
	}
	o.waiting += n
	s.queueRefill()
	done := k.refill
	k.mu.Unlock()

	timeout := time.NewTimer(s.b.maxWait)
	defer timeout.Stop()
	select {
	case <-done:
	case <-timeout.C:
		err = s.b.errNoLeader(nil)
	case <-s.b.ctx.Done():
		err = s.b.errNoLeader(nil)
	case <-ctx.Done():
		err = allocator.Canceled(ctx)
	}
	k.mu.Lock()
	o.waiting -= n
	blocked := o.blocked
	k.mu.Unlock()
	switch {
	case err != nil || !blocked:
		return true, err
	case s.b.locks.had(owner, s.id):
		return false, nil // Only the lock holder can allocate values.
	}
	return true, s.b.AwaitUnlock(ctx, owner, s.id)
}

// reviewCache records an allocation rate, which may be 0, and starts a refill if the cache needs one.
func (s *Sequence) reviewCache(perSecond uint64) {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	s.cache.offlineCache().demand.Observe(perSecond, s.b.demandTime())
	s.review()
}

// review discards invalid values, and starts a refill if the cache is low. A refill also confirms that the sequence is
// unlocked, so that no session has to ask. s.cache.mu must be held.
func (s *Sequence) review() {
	k, epoch := &s.cache, s.Epoch()
	if k.epoch < epoch && k.left > 0 {
		s.skip(k.left, engine.SkippedBySetval)
		k.clear()
	}
	k.low = 0
	if !s.keepsOffline() {
		return
	}
	o, now, target := k.offlineCache(), s.b.node.Now(), s.target()
	if o.epoch == epoch && now-o.limitAt < limitLifetime {
		target = min(target, o.limit)
	}
	switch low := allocator.LowWater(target); {
	case k.left >= low && s.unlockedAt.Load() == s.b.node.Rechecked():
		k.low = low
	case k.refill != nil || now < k.notBefore:
		s.b.offline.queues.addDeferred(s)
	default:
		s.queueRefill()
	}
}

// target returns the number of values that the cache should hold. s.cache.mu must be held.
func (s *Sequence) target() uint64 {
	o := s.cache.offlineCache()
	// The last two terms let the cache grow under a sudden load, before the rate has been measured.
	return max(o.demand.Target(s.b.demandTime(), offline.Period(s.local.Offline()), s.local.PerNode()), o.use.Count, o.waiting)
}

// queueRefill adds the sequence to the next refill request, unless a refill is in progress. s.cache.mu must be held.
func (s *Sequence) queueRefill() {
	if s.cache.refill == nil {
		s.cache.refill = make(chan struct{})
		s.cache.toppedUp.Store(true)
		s.b.offline.queues.addDue(s)
	}
}

// ignoresLocks reports whether sessions may use the cached values of an offline sequence although the sequence may be
// locked. That is the case while this node cannot ask the leader. Uniqueness does not depend on the lock, because the
// holder's commit waits for this node.
func (s *Sequence) ignoresLocks() bool {
	return s.Offline() && (s.b.offline.unreachable.Load() || !s.b.Current())
}

// awaitFreeOffline is like AwaitFree, but does not wait for a leader to become available.
func (s *Sequence) awaitFreeOffline(ctx context.Context, owner uint64) error {
	var index uint64
	rechecked := s.b.node.Rechecked()
	err := s.b.attempt(ctx, s.b.route.Load(), s.b.unlockOperation(owner, s.id, &index))
	switch {
	case err == nil && s.b.await(ctx, index, lagMax):
		s.unlockedAt.Store(rechecked)
	case ctx.Err() != nil:
		return allocator.Canceled(ctx)
	case err != nil && kindOf(err) == failedFinal:
		return s.clientError(err)
	default:
		s.b.offline.unreachable.Store(true)
	}
	return nil
}
