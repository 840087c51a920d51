package session

import (
	"context"
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// quotas enforces seqd.max_values_per_second, which limits the combined allocation rate of a role's sessions on
// this node. Roles without that setting have no quota.
type quotas struct {
	mu sync.Mutex
	of map[engine.OID]*quota
}

// forRole returns the quota of the role with the given OID, and creates the quota on first use.
func (q *quotas) forRole(oid engine.OID) *quota {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.of[oid] == nil {
		if q.of == nil {
			q.of = map[engine.OID]*quota{}
		}
		q.of[oid] = &quota{}
	}
	return q.of[oid]
}

// quota is a token bucket that limits one role's allocation rate. It holds at most one second's worth of values.
// Waiting sessions get equal shares, so a large request does not starve small ones.
type quota struct {
	mu           sync.Mutex
	rate         float64 // Limit in values per second. Each request sets it from the requesting session's settings.
	free         float64 // Values available now; negative if a session allocated more than it requested.
	at           time.Time
	queue        []*quotaWaiter // Waiting sessions, served round-robin.
	distributing bool           // Whether a goroutine is running the distribute method.
}

type quotaWaiter struct {
	needs float64
	done  chan struct{} // Closed when the request is satisfied.
}

// The distribute method sleeps between rounds of handing out quota to waiting sessions. These are the bounds on
// that sleep.
const (
	minDistributeInterval = time.Millisecond
	maxDistributeInterval = 100 * time.Millisecond
)

// take waits until the quota allows n more values, and deducts them from it. If ctx is canceled first, nothing is
// deducted.
func (q *quota) take(ctx context.Context, n uint64, rate int64) error {
	q.mu.Lock()
	q.refill(rate)
	if len(q.queue) == 0 && q.free >= float64(n) {
		q.free -= float64(n)
		q.mu.Unlock()
		return nil
	}
	w := &quotaWaiter{needs: float64(n), done: make(chan struct{})}
	q.queue = append(q.queue, w)
	if !q.distributing {
		q.distributing = true
		go q.distribute()
	}
	q.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range q.queue {
		if q.queue[i] == w {
			q.queue = append(q.queue[:i:i], q.queue[i+1:]...)
			break
		}
	}
	q.free += float64(n) - w.needs
	return ctx.Err()
}

// adjust corrects the quota if a session was charged for more or fewer values than it actually allocated.
func (q *quota) adjust(charged, allocated uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free += float64(charged) - float64(allocated)
}

// refill adds the tokens that the bucket has earned since the last call, and then sets the new rate. The caller
// must hold mu.
func (q *quota) refill(rate int64) {
	now := time.Now()
	if q.at.IsZero() {
		q.free = float64(rate)
	} else {
		q.free += q.rate * now.Sub(q.at).Seconds()
	}
	q.rate, q.at = float64(rate), now
	q.free = min(q.free, q.rate)
}

// distribute divides the bucket's tokens equally among the waiting sessions as they become available. It returns
// when no session is waiting.
func (q *quota) distribute() {
	for {
		q.mu.Lock()
		q.refill(int64(q.rate))
		for len(q.queue) > 0 && q.free >= 1 {
			w := q.queue[0]
			part := min(w.needs, max(1, float64(int64(q.free)/int64(len(q.queue)))))
			w.needs -= part
			q.free -= part
			q.queue = q.queue[1:]
			if w.needs > 0 {
				q.queue = append(q.queue, w)
			} else {
				close(w.done)
			}
		}
		if len(q.queue) == 0 {
			q.distributing = false
			q.mu.Unlock()
			return
		}
		pause := time.Duration((1 - q.free) / q.rate * float64(time.Second))
		q.mu.Unlock()
		time.Sleep(min(max(pause, minDistributeInterval), maxDistributeInterval))
	}
}

// awaitQuota implements sessionHooks. It waits until the role's rate limit allows n more values.
func (s *Session) awaitQuota(n uint64, rate int64) error {
	s.activity.setWaitEvent("Extension", "MaxValuesPerSecond")
	defer s.activity.setWaitEvent("", "")
	return s.directory.quotas.forRole(s.user.OID).take(s.interrupt, n, rate)
}

// adjustQuota implements sessionHooks. It corrects the role's quota once the actual number of allocated values is
// known.
func (s *Session) adjustQuota(charged, allocated uint64) {
	s.directory.quotas.forRole(s.user.OID).adjust(charged, allocated)
}

// chargeFetch waits until the role's quota allows the session to allocate more values from a sequence.
//
// The result "charged" is the number of values deducted from the quota, or 0 if the role has no quota. It is
// rounded up to a multiple of CACHE, as allocations are. If it is not 0, the caller must call adjustQuota after the
// allocation.
//
// The result "fetch" is the number of values that the caller should request, at most n. To keep the wait short, it
// is limited to about a tenth of a second's quota.
func (s *state) chargeFetch(oid engine.OID, n uint64) (charged, fetch uint64, err error) {
	rate := s.cachedSettings().valuesPerSecond
	if rate == 0 {
		return 0, n, nil
	}
	cache := uint64(1)
	if seq, err := s.sequenceByOID(oid); err == nil { // Ignore a lookup error here; the allocation that follows reports it.
		cache = uint64(seq.Params.Cache)
	}
	fetch = min(n, uint64(rate)/10+1)
	charged = max(fetch, cache)
	if more := charged % cache; more != 0 {
		charged += cache - more
	}
	return charged, fetch, s.chargeQuota(charged, rate)
}

// allocatedCount returns the number of values in an allocated block, or 0 if the allocation failed.
func allocatedCount(b sequence.Block, err error) uint64 {
	if err != nil {
		return 0
	}
	return b.Count()
}

// chargeQuota waits until the role's quota allows n more values, and deducts them from it.
func (s *state) chargeQuota(n uint64, rate int64) error {
	s.yieldCPU()
	err := s.session.awaitQuota(n, rate)
	if err == nil {
		return nil
	}
	why := *s.clientError(err)
	if n > uint64(rate) {
		why.WithHint("The statement allocates %d values at once, to fill the sequence's CACHE or to return a range of values. "+
			"The role is limited to %d values per second (seqd.max_values_per_second). Allocate fewer values at once, or raise the limit.", n, rate)
	}
	return &why
}

// chargePrivate is like chargeQuota, for a sequence that the current transaction has created or rewritten.
// Temporary sequences are exempt, because using them does not affect other sessions. The caller must pass the
// result of the allocation to the returned function.
func (s *state) chargePrivate(oid engine.OID, n uint64) (adjust func(sequence.Block, error), err error) {
	rate := s.cachedSettings().valuesPerSecond
	if rate == 0 || engine.IsTemporary(oid) {
		return func(sequence.Block, error) {}, nil
	}
	return func(b sequence.Block, err error) { s.session.adjustQuota(n, allocatedCount(b, err)) }, s.chargeQuota(n, rate)
}
