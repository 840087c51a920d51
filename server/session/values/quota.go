package values

import (
	"context"
	"maps"
	"sync"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Quotas enforces seqd.max_values_per_second, which limits the combined allocation rate of a role's sessions on
// this node. Roles without that setting have no quota.
type Quotas struct {
	mu      sync.Mutex
	of      map[engine.OID]*Quota
	sweepAt int // When the map reaches this size, dropped roles are removed from it.
}

// ForRole returns the quota of the role with the given OID, and creates the quota on first use.
func (q *Quotas) ForRole(c *engine.Catalog, oid engine.OID) *Quota {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.of[oid] == nil {
		if q.of == nil {
			q.of = map[engine.OID]*Quota{}
		}

		if len(q.of) >= q.sweepAt {
			maps.DeleteFunc(q.of, func(role engine.OID, _ *Quota) bool {
				_, exists := c.RoleByOID(role)
				return !exists
			})
			q.sweepAt = 2 * len(q.of)
		}

		q.of[oid] = &Quota{}
	}

	return q.of[oid]
}

// Quota is a token bucket that limits one role's allocation rate. It holds at most one second's worth of values.
// Waiting sessions get equal shares, so a large request does not starve small ones.
type Quota struct {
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

// take waits until the quota allows n more values, and deducts them from it. If ctx ends the wait, nothing is
// deducted.
func (q *Quota) take(ctx context.Context, n uint64, rate int64) error {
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

	q.free += float64(n) - w.needs // Refund the part that the request has already received.
	return ctx.Err()
}

// adjust corrects the quota if a session was charged for more or fewer values than it actually allocated.
func (q *Quota) adjust(charged, allocated uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free += float64(charged) - float64(allocated)
}

// refill adds the tokens that the bucket has earned since the last call, and then sets the new rate. The caller
// must hold mu.
func (q *Quota) refill(rate int64) {
	now := time.Now()
	if q.at.IsZero() {
		q.free = float64(rate)
	} else {
		q.free += q.rate * now.Sub(q.at).Seconds()
	}

	q.at = now
	q.rate = float64(rate)
	q.free = min(q.free, q.rate)
}

// distribute divides the bucket's tokens equally among the waiting sessions as they become available. It returns
// when no session is waiting.
func (q *Quota) distribute() {
	for {
		q.mu.Lock()
		q.refill(int64(q.rate))

		for len(q.queue) > 0 && q.free >= 1 {
			w := q.queue[0]
			share := float64(int64(q.free) / int64(len(q.queue)))
			part := min(w.needs, max(1, share))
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

		untilNextToken := time.Duration((1 - q.free) / q.rate * float64(time.Second))
		q.mu.Unlock()
		time.Sleep(min(max(untilNextToken, minDistributeInterval), maxDistributeInterval))
	}
}

// cacheCharge returns how many values to request and to charge for a call that fills the session cache. To keep the
// wait short, the request is limited to about a tenth of a second's quota. The charge is rounded up to a multiple of
// CACHE, as allocations are. A private position always allocates CACHE values.
func (s *Caller) cacheCharge(c *Call) (size, charge uint64) {
	cache := uint64(1)
	if seq, err := s.Host.Sequence(c.entry.oid); err == nil { // The allocation that follows reports the error.
		cache = uint64(seq.Params.Cache)
	}
	if c.private != nil {
		return cache, cache
	}

	size = min(c.Count, uint64(s.View.Rate)/10+1)
	return size, (size + cache - 1) / cache * cache
}

// takeQuota waits until the role's quota allows n more values, and deducts them from it.
func (s *Caller) takeQuota(n uint64) error {
	s.Host.Yield()
	q, showWait := s.Host.Quota()
	showWait(true)
	err := q.take(s.Interrupt, n, s.View.Rate)
	showWait(false)

	if err == nil {
		return nil
	}

	why := *sqlstate.From(s.clientError(err))
	if n > uint64(s.View.Rate) {
		why.WithHint("The statement allocates %d values at once, "+
			"to fill the sequence's CACHE or to return a range of values. "+
			"The role is limited to %d values per second (seqd.max_values_per_second). "+
			"Allocate fewer values at once, or raise the limit.", n, s.View.Rate)
	}

	return &why
}
