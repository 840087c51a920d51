package forward

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/gather"
	"seqd/raftfsm/offline"
)

// One goroutine refills the caches of all offline sequences, with one request for many sequences. An idle sequence with
// a full cache is in none of the queues below, so it causes no periodic work.

// offlineQueues lists the offline sequences that need attention. Its mutex is acquired after nodeCache.mu.
type offlineQueues struct {
	mu       sync.Mutex
	used     []*Sequence        // Sequences that have returned values since the last measurement.
	deferred map[*Sequence]bool // Sequences to review at the next renewal of the lease.

	due  gather.Queue[*Sequence] // Sequences that wait for a refill. The queue has its own mutex.
	wake chan struct{}           // Signaled when that queue needs its sender.

	warned time.Time // Time of the last warning about a limit. Only refillOfflineCaches uses it.
}

func (q *offlineQueues) addUsed(s *Sequence) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.used = append(q.used, s)
}

func (q *offlineQueues) takeUsed() (list []*Sequence) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list = q.used
	q.used = nil
	return list
}

func (q *offlineQueues) addDeferred(s *Sequence) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deferred == nil {
		q.deferred = map[*Sequence]bool{}
	}
	q.deferred[s] = true
}

// reviewDeferred reviews the caches whose refill could not be started earlier.
func (b *Backend) reviewDeferred() {
	q := &b.offline.queues
	q.mu.Lock()
	deferred := q.deferred
	q.deferred = nil
	q.mu.Unlock()

	for s := range deferred {
		s.reviewCache(0)
	}
}

// maxTopUps is the maximum number of sequences in one kindTopUp request.
const maxTopUps = 1024

// topUp is the part of a kindTopUp request and reply that concerns one sequence.
type topUp struct {
	id engine.SequenceID
	allocator.TopUp
	serial uint64 // nodeCache.serial at the time of the request; not sent.

	limit uint64 // See allocator.PendingTopUp.
	fetch allocator.Fetch
}

// refillOfflineCaches is the sender of the queue of refills. A refill is retried until a leader answers.
func (b *Backend) refillOfflineCaches(ctx context.Context) {
	q := &b.offline.queues
	never := func() time.Duration { return math.MaxInt64 }
	for received(ctx, q.wake) {
		sendBatches(ctx, b, &q.due, maxTopUps, never, func(r *route, batch []*refillTicket) ([]*refillTicket, error) {
			if !r.hasLeader() {
				received(ctx, r.superseded) // No refill can expire, so there is no reason to poll.
				return batch, nil
			}
			return b.topUp(ctx, r, batch)
		})
	}
}

type refillTicket = gather.Ticket[*Sequence]

// topUp makes one attempt to refill the caches of a batch of sequences.
func (b *Backend) topUp(ctx context.Context, r *route, batch []*refillTicket) (failed []*refillTicket, cause error) {
	list := make([]topUp, len(batch))
	for i, ticket := range batch {
		list[i] = ticket.Value.planTopUp()
	}

	var index uint64
	rechecked := b.node.Rechecked()

	err := b.attempt(ctx, r, &operation{
		kind:    kindTopUp,
		request: func() *request { return &request{entry: appendTopUps(nil, list)} },
		local: func(ctx context.Context) error {
			topUpOnLeader(ctx, b.node, list)
			return nil
		},
		answer: func(p *reply) { index = p.body.topUpResults(list) },
	})

	// A sequence counts as unlocked only once this node has applied everything that the last lock holder committed.
	unknown := slices.ContainsFunc(batch, func(t *refillTicket) bool { return t.Value.unlockedAt.Load() != rechecked })
	caughtUp := err == nil && unknown && b.await(ctx, index, lagMax)
	for i, ticket := range batch {
		s := ticket.Value
		t := &list[i]
		if err != nil {
			t.fetch = allocator.Fetch{Err: err}
		}
		if retryable(t.fetch.Err) {
			failed = append(failed, ticket)
			cause = t.fetch.Err
			continue
		}
		if t.fetch.Err == nil && caughtUp {
			s.unlockedAt.Store(rechecked)
		}

		ticket.Complete(nil) // This must come first, because finishTopUp may add the ticket again.
		s.finishTopUp(t)
		b.warnAboutLimit(s, t)
	}

	return failed, cause
}

func (s *Sequence) planTopUp() topUp {
	k := s.cache()
	k.mu.Lock()
	defer k.mu.Unlock()

	t := topUp{id: s.id, serial: k.serial, Target: s.target()}
	if k.epoch >= s.Epoch() {
		t.Have = k.left
	}

	t.Waiting = k.offline.waiting > 0 && t.Have == 0
	return t
}

// finishTopUp stores the leader's answer, and wakes the sessions that are waiting for it.
func (s *Sequence) finishTopUp(t *topUp) {
	k := s.cache()
	f := t.fetch
	k.mu.Lock()
	defer k.mu.Unlock()

	o := k.offline
	o.blocked = f.Err == allocator.ErrBlocked
	if f.Err == nil {
		o.limit, o.limitAt, o.epoch = t.limit, s.b.node.Now(), max(f.Epoch, s.Epoch())
	}

	// The values stay valid if the leader has changed in the meantime. Every direct fetch increments k.serial, even on
	// the leader (see nodeCache.toppedUp).
	if !s.finishRefill(f, t.serial) && t.Waiting && !o.blocked {
		o.directUntil = k.notBefore
	}

	s.review()
}

// limitWarningInterval is the minimum time between two warnings about a limit.
const limitWarningInterval = 10 * time.Minute

// warnAboutLimit logs a warning if the leader's limit keeps a cache from lasting for the sequence's period.
func (b *Backend) warnAboutLimit(s *Sequence, t *topUp) {
	q := &b.offline.queues
	if t.fetch.Err != nil || t.limit >= t.Target ||
		(!q.warned.IsZero() && time.Since(q.warned) < limitWarningInterval) {
		return
	}

	period := offline.Period(s.local.Offline())

	s.cache().mu.Lock()
	lasts := s.cache().offline.demand.Lasts(t.limit, b.demandTime(), period)
	s.cache().mu.Unlock()

	db, ok := b.node.Catalog().DatabaseByOID(s.id.Database)
	if !ok || lasts >= period {
		return
	}

	if def, ok := db.SequenceByOID(s.id.Sequence); ok {
		q.warned = time.Now()
		b.logger.Warn("the node cache of an offline sequence is too small for its period",
			"database", db.Name, "sequence", def.Name,
			"offline", period.String(), "lasts", lasts.Round(100*time.Millisecond).String(), "limit", t.limit,
			"hint", "without a leader, the cached values would run out before the time set by the option \"offline\" has passed; "+
				"a node caches at most the leader's --prelog-max values, at most 1/1024 of the sequence's remaining values, "+
				"and during an outage of the archive at most 1/8 of its margin")
	}
}

// topUpOnLeader allocates the values for a batch of refills. It starts all of them before it waits, so that they can
// share a log entry.
func topUpOnLeader(ctx context.Context, n Node, list []topUp) {
	if attached(n) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, topUpTimeout+commitsPerRequest*n.DiskDelay())
		defer cancel()
	}

	pending := make([]allocator.PendingTopUp, len(list))
	for i := range list {
		if s := n.Sequence(list[i].id); s != nil {
			pending[i] = s.StartTopUp(ctx, list[i].TopUp)
		}
	}

	for i, p := range pending {
		list[i].limit, list[i].fetch = p.Limit, p.Wait(ctx)
	}
}

// topUp handles a kindTopUp request.
func (s *Server) topUp(ctx context.Context, q *request) ([]byte, error) {
	r := reader{b: q.entry}
	list := r.topUps()
	if err := r.end(); err != nil {
		return nil, errInvalidRequest(kindTopUp, err)
	}

	topUpOnLeader(ctx, s.node, list)
	index, _ := s.node.LastInvalidation()
	return appendTopUpResults(nil, index, list), nil
}
