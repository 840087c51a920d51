package forward

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// The leader keeps the usage statistics of sequences (see package usage). Followers report the information that the
// leader lacks: the details of their sessions, and the cached values that they have discarded. The leader's reply
// to each report contains the latest changes to the statistics, so every node has a copy of them.

// reporter holds the statistics that this node has yet to report to the leader.
type reporter struct {
	// Looks up a session's role, application and address; set by Backend.Identify.
	who atomic.Pointer[func(session uint32) engine.Holder]

	stop    context.CancelFunc // Stops shareUses.
	stopped chan struct{}      // Closed when shareUses has returned.

	mu     sync.Mutex
	skips  usage.Report       // Counts of skipped values that have not been put into a report yet.
	cached map[*Sequence]bool // Sequences whose node cache may be non-empty.
	// order lists the keys of cached, or is nil after they have changed. A stable order makes reports cheap to compare.
	order []*Sequence

	// The remaining fields need no lock. Only the shareUses goroutine uses them, and reportLast after that
	// goroutine has exited.
	last    usage.Report // The current report, which is resent until it is acknowledged.
	sent    bool         // The current report has been sent but not acknowledged.
	inDoubt bool         // An attempt to send the current report may have reached the leader.
	// Position in the queue of unsent audit records, just after the last record that the current report includes.
	queuedEnd uint64
	// life and serial identify the version of the statistics that this node last received from the leader.
	life, serial uint64
}

const (
	// usesEvery is the interval at which the leader updates the statistics.
	usesEvery = time.Second
	// reportRetry is the delay before a report is resent during a leader change.
	reportRetry = 50 * time.Millisecond
	// maxSkips is the maximum number of entries for skipped values in one report.
	maxSkips = 10_000
)

// Identify sets the function that looks up the role, application and address of a session on this node.
func (b *Backend) Identify(who func(session uint32) engine.Holder) { b.reporter.who.Store(&who) }

func (b *Backend) holder(session uint32) engine.Holder {
	if who := b.reporter.who.Load(); who != nil {
		return (*who)(session)
	}
	return engine.Holder{}
}

// Unused is called when cached values are discarded, and records them as skipped. A session number of 0 means that
// they were in the node cache. The "counted" parameter is true if the usage statistics have already counted these
// values as allocated.
func (s *Sequence) Unused(session uint32, b sequence.Block, why engine.SkipReason, counted bool) {
	if counted {
		s.skip(b.Count(), why)
	}

	if db, ok := s.b.node.Catalog().DatabaseByOID(s.id.Database); ok && s.b.usage != nil && db.Audited(s.id.Sequence) {
		taker := engine.Taker{PID: session}
		if session == 0 {
			taker.Node = peer.NameOf(s.b.name)
		}
		s.b.addRecord(s.id, engine.AllocationRecord{Block: b, Fate: engine.Skipped(why), Taker: taker})
	}
}

// skip counts n values as skipped in the usage statistics. Unlike the Unused method, it does not record them in the
// allocation audit.
func (s *Sequence) skip(n uint64, why engine.SkipReason) {
	if s.b.usage == nil || n == 0 {
		return
	}
	s.b.reporter.addSkips(usage.Skip{ID: s.id, Count: n, Reason: why})
}

func (r *reporter) addSkips(skips ...usage.Skip) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, s := range skips {
		if len(r.skips.Skips) < maxSkips {
			r.skips.Add(s)
		}
	}
}

func (r *reporter) takeSkips() []usage.Skip {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.skips.Skips
	r.skips.Skips = nil
	return list
}

// addCached records that a sequence's node cache has been refilled.
func (r *reporter) addCached(s *Sequence) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.cached == nil {
		r.cached = map[*Sequence]bool{}
	}
	if !r.cached[s] {
		r.cached[s] = true
		r.order = nil
	}
}

// unused returns the number of values in each non-empty node cache.
func (r *reporter) unused() (list []usage.Skip) {
	r.mu.Lock()
	if r.order == nil {
		r.order = slices.Collect(maps.Keys(r.cached))
	}

	cached := r.order
	r.mu.Unlock()

	for _, s := range cached {
		s.cache().mu.Lock()
		if n := s.cache().left; n > 0 {
			list = append(list, usage.Skip{ID: s.id, Count: n})
		} else if s.cache().refill == nil {
			r.mu.Lock()
			delete(r.cached, s)
			r.order = nil
			r.mu.Unlock()
		}
		s.cache().mu.Unlock()
	}

	return list
}

// startReports starts the goroutine that sends usage statistics to the leader. The reportLast method stops it.
func (b *Backend) startReports() {
	m := &b.reporter
	b.usage.SetOwners(func(id engine.SequenceID) engine.OID { return b.node.Catalog().SequenceOwner(id) })
	m.addSkips(b.usage.TakeDeferred()...)
	ctx, stop := context.WithCancel(b.ctx)
	m.stop = stop
	m.stopped = make(chan struct{})

	b.tasks.Go(func() {
		defer close(m.stopped)
		b.shareUses(ctx)
	})
}

// shareUses runs until ctx is canceled. It updates the statistics while this node is the leader, and sends reports
// to the leader otherwise.
func (b *Backend) shareUses(ctx context.Context) {
	for ctx.Err() == nil {
		r := b.route.Load()
		err := b.share(ctx, r, false)
		b.measureAudit(b.node.Catalog())
		_ = b.usage.Save(false) // A failure to save statistics is not worth reporting.

		pause := usesEvery
		switch {
		case err == nil && !r.self:
			continue // Send the next report without sleeping. The leader paces the reports by delaying each reply.
		case errors.Is(err, allocator.ErrNotServing):
			pause = reportRetry
		}

		wait := time.NewTimer(pause)
		select {
		case <-wait.C:
		case <-r.superseded:
		case <-ctx.Done():
		}

		wait.Stop()
	}
}

// share passes this node's counts of skipped values and its allocation records to the leader, which may be this
// node. Normally the leader delays its reply by up to a second. If "last" is true, the leader replies immediately.
func (b *Backend) share(ctx context.Context, r *route, last bool) error {
	switch {
	case r.self:
		b.withdrawReport()
		b.countUses()
		return b.writeAudit()
	case r.client == nil:
		// Sessions may still return cached values. The queue holds far more of their records than the buffer does.
		b.usage.Queue(b.drainAudit()...)
		return errLeaderUnknown
	}

	return b.report(ctx, r, last)
}

// withdrawReport abandons a usage report that the leader has not acknowledged. It puts the report's counts of
// skipped values back, to be reported again. The allocation records do not have to be put back, because they stay
// queued until they are acknowledged.
func (b *Backend) withdrawReport() {
	if m := &b.reporter; m.sent {
		m.sent = false
		m.addSkips(m.last.Skips...)
	}
}

// countUses updates the statistics from the allocator and from this node's own sessions. This node must be the
// leader.
func (b *Backend) countUses() {
	b.usage.Count(b.node.Uses)
	b.usage.SetOwnCaches(b.gateway, b.reporter.unused())
	b.usage.ExpireSilentNodes()

	if skips := b.reporter.takeSkips(); !b.usage.Unused(skips...) {
		b.reporter.addSkips(skips...) // Keep them for the next leader.
	}

	for _, owner := range b.usage.Unnamed(func(owner uint64) bool { return owner>>32 == 0 }) {
		b.usage.Name(owner, b.holder(uint32(owner)))
	}
}

// reportLast sends this node's final usage report to the leader during shutdown. The report contains the remaining
// allocation records and the counts of skipped values. It also states that the node caches are empty. Undelivered
// data is saved to disk and sent after the next start.
func (b *Backend) reportLast() {
	if b.usage == nil {
		return
	}

	m := &b.reporter
	m.stop()
	<-m.stopped
	b.usage.Queue(b.drainAudit()...)
	ctx, cancel := context.WithTimeout(b.ctx, returnTimeout)
	defer cancel()

	for ctx.Err() == nil {
		// If the previous report was not acknowledged, this round only resends it. Another round is then needed to
		// send the newer data.
		repeated := m.sent
		err := b.share(ctx, b.route.Load(), true)

		queued, _, _ := b.usage.Queued()
		if len(queued) == 0 && (err != nil || !repeated) {
			break
		}
		if err != nil {
			time.Sleep(reportRetry)
		}
	}

	if m.inDoubt { // The next process has another ID, so the leader could not recognize a repeated report.
		for i := range m.last.Skips {
			m.last.Skips[i].Unsure = true
		}
	}

	b.withdrawReport()
	b.usage.Defer(m.takeSkips())
}

// report sends a report to the leader. If the previous report was not acknowledged, it sends that one again.
func (b *Backend) report(stop context.Context, r *route, last bool) error {
	m := &b.reporter
	b.usage.Queue(b.drainAudit()...)
	more := false
	if !m.sent {
		m.last.Skips = m.takeSkips()
		m.sent = true
		m.inDoubt = false
		m.last.Taken, m.queuedEnd, more = b.usage.Queued()
		m.last.Number++
	}

	m.last.Life, m.last.Serial, m.last.Cached, m.last.Last = m.life, m.serial, m.unused(), last || more
	body, err := json.Marshal(&m.last)
	if err != nil {
		return err
	}

	ctx, cancel := b.callContext(r, false, len(body))
	defer cancel()
	defer context.AfterFunc(stop, cancel)()

	p, err := b.ask(ctx, r, kindReport, &request{entry: body})
	if err != nil {
		m.inDoubt = m.inDoubt || kindOf(err) != failedSafe
		return err
	}

	a, err := usage.DecodeCopy([]byte(p.body.string()))
	if err != nil {
		return err
	}

	b.usage.Dequeue(m.queuedEnd)
	b.usage.Merge(a)
	m.life = a.Life
	m.serial = a.Serial
	m.sent = false
	m.last.Names = make(map[uint32]engine.Holder, len(a.Who))

	for _, session := range a.Who {
		m.last.Names[session] = b.holder(session)
	}

	return nil
}

// report receives a follower's usage report (request kindReport). It delays the reply for up to a second (long
// polling). When a client queries the statistics, the leader replies early, which makes the follower send a fresh
// report immediately.
func (s *Server) report(ctx context.Context, q *request) ([]byte, error) {
	b := s.own
	if b == nil || b.usage == nil {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "sequence usage statistics are not enabled on this node")
	}

	var r usage.Report
	if err := json.Unmarshal(q.entry, &r); err != nil {
		return nil, sqlstate.Errorf(sqlstate.ProtocolViolation,
			"could not decode the usage report from another node: %w", err)
	}

	over := s.node.LeaderChanged()
	gateway := s.gateways.owner(q.gateway, 0)

	// Update the allocation counts first, because the report may refer to values that were allocated since the last
	// update.
	b.countUses()
	for session, h := range r.Names {
		b.usage.Name(gateway|uint64(session), h)
	}

	if len(r.Taken) > 0 && !b.usage.HasReport(q.gateway, r.Number) {
		if err := b.writeAudit(r.Taken...); err != nil {
			return nil, err
		}
	}

	if !b.usage.AcceptReport(q.gateway, &r) {
		return nil, allocator.ErrNotServing
	}

	if r.Last {
		b.usage.SkipPoll(q.gateway)
	} else {
		b.usage.LongPoll(ctx, q.gateway, over)
	}

	if s.node.Serving() {
		b.countUses()
	}

	a := b.usage.Since(r.Life, r.Serial)
	for _, owner := range b.usage.Unnamed(func(owner uint64) bool { return owner>>32 == gateway>>32 }) {
		a.Who = append(a.Who, uint32(owner))
	}

	body, err := a.Encode()
	return appendBytes(nil, body), err
}

// SequenceUses returns the usage statistics of a database's sequences, omitting sequences that have never been
// used.
func (b *Backend) SequenceUses(ctx context.Context, database engine.OID) (uses []engine.SequenceUse, err error) {
	if b.usage == nil {
		return nil, nil
	}

	err = b.run(ctx, &operation{
		kind:    kindUses,
		request: func() *request { return &request{id: engine.SequenceID{Database: database}} },
		local: func(ctx context.Context) (err error) {
			uses, err = b.gatherUses(ctx, database)
			return err
		},
		answer: func(p *reply) {
			if json.Unmarshal([]byte(p.body.string()), &uses) != nil {
				p.body.fail()
			}
		},
	})

	return uses, err
}

// gatherUses collects a fresh report from every node, and returns the updated statistics. This node must be the
// leader.
func (b *Backend) gatherUses(ctx context.Context, database engine.OID) ([]engine.SequenceUse, error) {
	if !b.node.Serving() {
		return nil, allocator.ErrNotServing
	}

	b.countUses()
	complete := b.usage.Gather(ctx)

	if len(b.usage.Unnamed(func(uint64) bool { return true })) > 0 {
		// Collect a second round of reports. In the first round, the leader asked the followers to identify the
		// sessions that it does not know. Their answers come with the next reports.
		b.usage.Gather(ctx)
	}

	if err := b.writeAudit(); err != nil {
		return nil, err
	}

	uses := b.usage.List(database)
	if !complete {
		markEstimated(uses)
	}

	return uses, b.node.Confirm(ctx)
}

func markEstimated(uses []engine.SequenceUse) {
	for i := range uses {
		uses[i].Estimated = true
	}
}

func (s *Server) uses(ctx context.Context, q *request) ([]byte, error) {
	if s.own == nil || s.own.usage == nil {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "sequence usage statistics are not enabled on this node")
	}

	list, err := s.own.gatherUses(ctx, q.id.Database)
	if err != nil {
		return nil, err
	}

	body, err := json.Marshal(list)
	return appendBytes(nil, body), err
}

// Replicated returns a sequence's position as stored in the Raft log. Callers use it for a sequence that has no
// usage statistics. The next value of such a sequence follows this position.
func (b *Backend) Replicated(id engine.SequenceID) (engine.Position, bool) {
	return b.node.Replicated(id)
}
