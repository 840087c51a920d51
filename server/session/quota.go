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

// role returns a role's quota, which it creates on first use.
func (q *quotas) role(oid engine.OID) *quota {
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
	rate         float64 // Values per second, from the setting of the session that called last.
	free         float64 // Values available now; negative if a session allocated more than it requested.
	at           time.Time
	queue        []*quotaWaiter // Waiting sessions, served round-robin.
	distributing bool           // The distribute goroutine is running.
}

type quotaWaiter struct {
	needs float64
	done  chan struct{} // Closed when the request is satisfied.
}

// Minimum and maximum intervals between two rounds of distribute.
const (
	minDistributeInterval = time.Millisecond
	maxDistributeInterval = 100 * time.Millisecond
)

// take waits until the quota allows n values, and charges them. If ctx is canceled first, nothing is charged.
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

// adjust corrects the quota when the number of values allocated differs from the number that take charged.
func (q *quota) adjust(charged, allocated uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free += float64(charged) - float64(allocated)
}

// refill adds the values accrued since the last call, and sets the rate. The caller must hold mu.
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

// distribute divides newly accrued values among the waiters, until the queue is empty.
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

// awaitQuota implements sessionHooks.
func (s *Session) awaitQuota(n uint64, rate int64) error {
	s.activity.setWaitEvent("Extension", "MaxValuesPerSecond")
	defer s.activity.setWaitEvent("", "")
	return s.directory.quotas.role(s.user.OID).take(s.interrupt, n, rate)
}

// adjustQuota implements sessionHooks.
func (s *Session) adjustQuota(charged, allocated uint64) {
	s.directory.quotas.role(s.user.OID).adjust(charged, allocated)
}

// chargeFetch waits until the role's quota allows a fetch from a sequence. It returns the number of values charged,
// and the number that the caller should request.
//
// fetch is at most n, and is limited to about a tenth of a second's worth so that the wait stays short. charged is
// rounded up to a multiple of CACHE, because values are allocated in such multiples. It is 0 if the role has no
// quota. Otherwise the caller must call adjustQuota after the fetch.
func (s *state) chargeFetch(oid engine.OID, n uint64) (charged, fetch uint64, err error) {
	rate := s.cachedSettings().valuesPerSecond
	if rate == 0 {
		return 0, n, nil
	}
	cache := uint64(1)
	if seq, err := s.sequenceByOID(oid); err == nil { // If the lookup fails, the fetch reports the error.
		cache = uint64(seq.Params.Cache)
	}
	fetch = min(n, uint64(rate)/10+1)
	charged = max(fetch, cache)
	if more := charged % cache; more != 0 {
		charged += cache - more
	}
	return charged, fetch, s.chargeQuota(charged, rate)
}

// allocatedCount returns the number of values that a fetch allocated, which is 0 if it failed.
func allocatedCount(b sequence.Block, err error) uint64 {
	if err != nil {
		return 0
	}
	return b.Count()
}

// chargeQuota waits until the role's quota allows n values, and charges them.
func (s *state) chargeQuota(n uint64, rate int64) error {
	s.yieldCPU()
	err := s.session.awaitQuota(n, rate)
	if err == nil {
		return nil
	}
	why := *s.clientError(err)
	if n > uint64(rate) {
		why.WithHint("The statement allocates %d values at once (because of CACHE or a range), but the role is limited to %d per second "+
			"(seqd.max_values_per_second).", n, rate)
	}
	return &why
}

// chargePrivate is like chargeQuota, for a sequence whose position is private to the transaction. Temporary
// sequences are exempt, because using them does not affect other sessions. The caller must call adjust with the
// result of the allocation.
func (s *state) chargePrivate(oid engine.OID, n uint64) (adjust func(sequence.Block, error), err error) {
	rate := s.cachedSettings().valuesPerSecond
	if rate == 0 || engine.IsTemporary(oid) {
		return func(sequence.Block, error) {}, nil
	}
	return func(b sequence.Block, err error) { s.session.adjustQuota(n, allocatedCount(b, err)) }, s.chargeQuota(n, rate)
}
