package forward

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/raftfsm/offline"
)

const (
	// offlineLeaseInterval is the interval at which the offline lease is renewed.
	offlineLeaseInterval = 200 * time.Millisecond
	// measureAfter is the minimum time over which this node measures allocation rates. Every second renewal carries a
	// measurement.
	measureAfter = offlineLeaseInterval * 3 / 2
	// scanAfter is the minimum time between two checks of all offline sequences. It limits the cost of frequent DDL.
	scanAfter = offlineLeaseInterval / 2
)

// offlineRenewer is the state of the maintainOfflineLease goroutine.
type offlineRenewer struct {
	ticket   uint64        // Ticket from the leader's last reply.
	route    *route        // Route of the last renewal.
	latest   uint64        // codec.OfflineState.Latest at the last renewal.
	measured time.Duration // Clock reading at the last measurement.

	tracked map[engine.SequenceID]*Sequence // The offline sequences that the last scan found.
	// The channel from Node.LastInvalidation at the last scan; each change replaces it.
	nextChange <-chan struct{}
	scannedAt  time.Time
}

// maintainOfflineLease renews the offline lease periodically, after a leader change, and as soon as this node has
// applied a change that the leader is waiting for. It also notices which caches need a refill. While there is no
// offline sequence and no unconfirmed change, it only waits for the next change.
func (b *Backend) maintainOfflineLease(ctx context.Context) {
	m := &b.offline.renewer
	var tick <-chan time.Time
	for due := true; ctx.Err() == nil; {
		_, invalidated := b.node.LastInvalidation()
		r := b.route.Load()
		state := b.node.Offline()
		var rerouted <-chan struct{}
		if len(b.node.OfflineSequences()) > 0 || len(state.Unconfirmed) > 0 || len(m.tracked) > 0 {
			rerouted = r.superseded
			if tick == nil {
				tick = time.After(offlineLeaseInterval)
			}

			if b.updateClustered() {
				if due || r != m.route || state.Latest != m.latest {
					m.route = r
					m.latest = state.Latest
					due = false
					// With an offline lease, statements do not wait for the cache lease. Get that first, and
					// keep it warm.
					b.TryCurrent(ctx)
					b.renewOfflineLease(ctx, r)
					b.reviewDeferred()
				}
				b.scanOfflineSequences()
			}
		}

		b.pruneOfflineWaits()
		select {
		case <-tick:
			tick = nil
			due = true
		case <-invalidated:
		case <-rerouted:
		case <-ctx.Done():
		}
	}
}

// updateClustered reports whether the cluster has more than one member. If it has not, the node gives up its offline
// lease. So does a node whose data differs, because it may have missed the command that invalidated its values.
func (b *Backend) updateClustered() bool {
	o := &b.offline
	_, members := b.node.Membership()
	o.clustered.Store(members > 1)

	if members <= 1 {
		o.since.Store(0)
		o.renewer.tracked = nil
	}
	if b.node.Health().Withdraws() {
		o.since.Store(0)
	}

	return members > 1
}

// scanOfflineSequences checks the cache of every offline sequence, if this node has applied a change since the last
// scan. The change may have created a sequence, invalidated its values, changed its period or limits, or locked it.
func (b *Backend) scanOfflineSequences() {
	m := &b.offline.renewer
	_, next := b.node.LastInvalidation()
	if (m.tracked != nil && next == m.nextChange) || time.Since(m.scannedAt) < scanAfter {
		return
	}

	ids := b.node.OfflineSequences()
	tracked := make(map[engine.SequenceID]*Sequence, len(ids))
	longest := uint32(0)
	for _, id := range ids {
		if s := b.Sequence(id); s != nil {
			tracked[id], longest = s, max(longest, s.local.Offline())
			s.reviewCache(0)
		}
	}

	for id, s := range m.tracked {
		if tracked[id] != s {
			s.reviewCache(0) // Discard the values of a dropped sequence.
		}
	}

	m.tracked = tracked
	m.nextChange = next
	m.scannedAt = time.Now()
	b.offline.longest.Store(int64(offline.Period(longest)))
}

// renewOfflineLease asks the leader for a new offline lease, and exchanges allocation rates with it.
func (b *Backend) renewOfflineLease(ctx context.Context, r *route) {
	o := &b.offline
	m := &b.offline.renewer
	q := b.measureUses()
	b.await(ctx, m.latest, lagMax) // This node has already started to apply that entry.

	// The first request to a new leader only obtains a ticket. A request is also rejected if this node lags.
	for range 2 {
		asked := b.node.Now()
		reply, err := b.askOfflineLease(ctx, r, q)
		if err != nil {
			return
		}

		granted := b.await(ctx, reply.Index, lagMax) && reply.Granted
		if granted {
			o.since.Store(int64(max(asked, 1)))
			o.unreachable.Store(false)
		}

		for _, rate := range reply.Rates {
			if s := m.tracked[rate.ID]; s != nil {
				s.reviewCache(rate.PerSecond)
			}
		}

		if granted {
			return
		}

		q = offline.Request{}
	}
}

// measureUses returns a request with the numbers of values that this node has returned since the last measurement, if
// a measurement is due.
func (b *Backend) measureUses() (q offline.Request) {
	m := &b.offline.renewer
	now := b.node.Now()
	if now-m.measured < measureAfter {
		return q
	}

	q.Window = now - m.measured
	m.measured = now
	for _, s := range b.offline.queues.takeUsed() {
		u := s.takeUse()
		q.Uses = append(q.Uses, u)
		s.reviewCache(u.PerSecond(q.Window)) // The leader may be unreachable, so do not rely on its reply.
	}

	return q
}

// askOfflineLease makes one attempt to send q to the leader, with this node's ID, ticket and applied index.
func (b *Backend) askOfflineLease(ctx context.Context, r *route, q offline.Request) (a offline.Reply, err error) {
	m := &b.offline.renewer
	q.Node, _ = b.node.Membership()
	q.Ticket = m.ticket

	err = b.attempt(ctx, r, &operation{
		kind:    kindOfflineLease,
		request: func() *request { return &request{entry: appendLeaseRequest(nil, &q)} },
		local: func(ctx context.Context) (err error) {
			q.Applied = b.node.Applied()
			a, err = issueOfflineLease(ctx, b.node, q, 0)
			return err
		},
		answer: func(p *reply) { a = p.body.leaseReply() },
	})
	if err == nil && a.Ticket != 0 {
		m.ticket = a.Ticket
	}

	return a, err
}

// releaseOfflineLease tells the leader that this node has stopped using its offline lease. The maintainOfflineLease
// goroutine must have exited. After a failure, changes merely wait until the lease has expired.
func (b *Backend) releaseOfflineLease(ctx context.Context, r *route) {
	b.offline.since.Store(0)
	if b.offline.renewer.ticket == 0 || !b.offline.clustered.Load() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()

	// A release is valid only with the ticket of a granted request. That may take a new ticket, and catching up.
	for range 3 {
		reply, err := b.askOfflineLease(ctx, r, offline.Request{})
		switch {
		case err != nil:
			return
		case reply.Granted:
			_, _ = b.askOfflineLease(ctx, r, offline.Request{Release: true})
			return
		}

		b.await(ctx, b.node.Offline().Latest, lagMax)
	}
}

// issueOfflineLease handles a request on the leader, and adds the request's counts to the usage statistics. The last
// parameter holds the bits that distinguish the sessions of the requesting node from those of other nodes.
func issueOfflineLease(ctx context.Context, n Node, q offline.Request, ownerPrefix uint64) (offline.Reply, error) {
	for _, u := range q.Uses {
		if s := n.Sequence(u.ID); s != nil && u.Count > u.Direct {
			s.CountCacheUse(u.Count-u.Direct, ownerPrefix|uint64(u.Owner))
		}
	}
	return n.IssueOfflineLease(ctx, q)
}

// offlineLease handles a kindOfflineLease request.
func (s *Server) offlineLease(ctx context.Context, q *request) ([]byte, error) {
	r := reader{b: q.entry}
	x := r.leaseRequest()
	if err := r.end(); err != nil {
		return nil, errInvalidRequest(kindOfflineLease, err)
	}

	x.Applied = q.applied
	a, err := issueOfflineLease(ctx, s.node, x, s.gateways.owner(q.gateway, 0))
	if err != nil {
		return nil, err
	}

	return appendLeaseReply(nil, &a), nil
}
