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
	"seqd/raftfsm/usage"
)

// The leader counts how sequences are used (package usage). What it can't see the other nodes report:
// who their sessions are, and which values these had cached and will not hand out. The answer has what
// changed in the leader's table, so every node has a copy of it.

// reporter has what this node is to tell the leader.
type reporter struct {
	who atomic.Pointer[func(session uint32) engine.Holder] // see Identify

	stop    context.CancelFunc // ends shareUses
	stopped chan struct{}      // closed when shareUses has returned

	mu    sync.Mutex
	skips usage.Report       // those that are in no report yet
	stock map[*Sequence]bool // the sequences of which this node may have a stock

	// The rest belongs to the goroutine of shareUses, and to reportLast after that has returned.
	last         usage.Report // the report that is sent, again and again until there is an answer
	sent         bool         // there was none yet
	queuedEnd    uint64       // position in the outbox after the runs of last
	life, serial uint64       // of the last copy
}

const (
	// usesEvery is how often the leader counts.
	usesEvery = time.Second
	// oldLeaderPause is the time until the next report to a leader that does not know reports.
	oldLeaderPause = 10 * time.Second
	// reportRetry is the time until a report is sent again while the leader is changing.
	reportRetry = 50 * time.Millisecond
	// mostSkips is how many sequences a report has at most.
	mostSkips = 10_000
)

// Identify sets what tells who the sessions of this node are.
func (b *Backend) Identify(who func(session uint32) engine.Holder) { b.reporter.who.Store(&who) }

func (b *Backend) holder(session uint32) engine.Holder {
	if who := b.reporter.who.Load(); who != nil {
		return (*who)(session)
	}
	return engine.Holder{}
}

// Unused records that values were discarded from the cache of a session, or from the node cache if
// session is 0. counted reports whether the statistics have counted them as allocated.
func (s *Sequence) Unused(session uint32, b sequence.Block, why engine.SkipReason, counted bool) {
	if counted {
		s.skip(b.Count(), why)
	}
	if db, ok := s.b.node.Catalog().DatabaseByOID(s.id.Database); ok && s.b.usage != nil && db.Audited(s.id.Sequence) {
		taker := engine.Taker{PID: session}
		if session == 0 {
			taker.Node = s.b.name
		}
		s.b.note(s.id, engine.Run{Block: b, Fate: engine.Skipped(why), Taker: taker})
	}
}

// skip is Unused for the statistics alone.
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
		if len(r.skips.Skips) < mostSkips {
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

// stocked notes that this node has taken values of a sequence ahead.
func (r *reporter) stocked(s *Sequence) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stock == nil {
		r.stock = map[*Sequence]bool{}
	}
	r.stock[s] = true
}

// held returns what this node has in stock.
func (r *reporter) held() (list []usage.Skip) {
	r.mu.Lock()
	stock := slices.Collect(maps.Keys(r.stock))
	r.mu.Unlock()
	for _, s := range stock {
		s.stock.mu.Lock()
		if n := s.stock.left; n > 0 {
			list = append(list, usage.Skip{ID: s.id, Count: n})
		} else if s.stock.refill == nil {
			r.mu.Lock()
			delete(r.stock, s)
			r.mu.Unlock()
		}
		s.stock.mu.Unlock()
	}
	return list
}

// startReports starts shareUses. reportLast stops it.
func (b *Backend) startReports() {
	m := &b.reporter
	m.addSkips(b.usage.TakeDeferred()...)
	ctx, stop := context.WithCancel(b.ctx)
	m.stop, m.stopped = stop, make(chan struct{})
	b.tasks.Go(func() {
		defer close(m.stopped)
		b.shareUses(ctx)
	})
}

// shareUses counts while this node leads, and reports to the leader otherwise.
func (b *Backend) shareUses(ctx context.Context) {
	for ctx.Err() == nil {
		r := b.route.Load()
		err := b.share(ctx, r, false)
		_ = b.usage.Save(false) // statistics are no reason to trouble anybody
		pause := usesEvery
		switch {
		case err == nil && !r.self:
			continue // the leader has kept the report waiting
		case sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported:
			pause = oldLeaderPause
		case errors.Is(err, allocator.ErrNotServing):
			pause = reportRetry
		}
		wait := time.NewTimer(pause)
		select {
		case <-wait.C:
		case <-r.over:
		case <-ctx.Done():
		}
		wait.Stop()
	}
}

// share passes this node's skips and audit records to the leader, which may be this node. If last is
// set, the leader answers at once.
func (b *Backend) share(ctx context.Context, r *route, last bool) error {
	switch {
	case r.self:
		b.withdrawReport()
		b.countUses()
		return b.keepBlocks()
	case r.client == nil:
		return errNobody
	}
	return b.report(ctx, r, last)
}

// withdrawReport takes back the skips of a report that no leader has answered. Its audit records are
// still in the outbox.
func (b *Backend) withdrawReport() {
	if m := &b.reporter; m.sent {
		m.sent = false
		m.addSkips(m.last.Skips...)
	}
}

// countUses has the table count, and say who the sessions of this node are. The node must lead.
func (b *Backend) countUses() {
	b.usage.Count(b.node.Uses)
	b.usage.Hold(b.gateway, b.reporter.held())
	b.usage.Abandon()
	if skips := b.reporter.takeSkips(); !b.usage.Unused(skips...) {
		b.reporter.addSkips(skips...) // for the next leader
	}
	for _, owner := range b.usage.Unnamed(func(owner uint64) bool { return owner>>32 == 0 }) {
		b.usage.Name(owner, b.holder(uint32(owner)))
	}
}

// reportLast delivers the remaining skips and audit records of a node that is stopping, and tells the
// leader that the node cache is empty. Whatever it cannot deliver is saved with the statistics, and is
// delivered after the next start.
func (b *Backend) reportLast() {
	if b.usage == nil {
		return
	}
	m := &b.reporter
	m.stop()
	<-m.stopped
	b.usage.Queue(b.takeBlocks()...)
	ctx, cancel := context.WithTimeout(b.ctx, returnLimit)
	defer cancel()
	for ctx.Err() == nil {
		repeated := m.sent // an unanswered report is sent again unchanged, so another one must follow it
		err := b.share(ctx, b.route.Load(), true)
		queued, _, _ := b.usage.Queued()
		if len(queued) == 0 && (err != nil || !repeated) || sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
			break
		}
		if err != nil {
			time.Sleep(reportRetry)
		}
	}
	b.withdrawReport()
	b.usage.Defer(m.takeSkips())
}

// answer is the answer to a report.
type answer struct {
	usage.Copy
	Who []uint32 // the sessions that the next report is to name
}

// report sends a report to the leader. Until one is answered, it sends the same report again.
func (b *Backend) report(stop context.Context, r *route, last bool) error {
	m := &b.reporter
	b.usage.Queue(b.takeBlocks()...)
	more := false
	if !m.sent {
		m.last.Skips, m.sent = m.takeSkips(), true
		m.last.Taken, m.queuedEnd, more = b.usage.Queued()
		m.last.Number++
	}
	m.last.Life, m.last.Serial, m.last.Held, m.last.Last = m.life, m.serial, m.held(), last || more
	body, err := json.Marshal(&m.last)
	if err != nil {
		return err
	}
	ctx, cancel := b.callContext(r, false, len(body))
	defer cancel()
	defer context.AfterFunc(stop, cancel)()
	p, err := b.ask(ctx, r, kindReport, &request{entry: body})
	if err != nil {
		return err
	}
	var a answer
	if err := json.Unmarshal([]byte(p.body.string()), &a); err != nil {
		return err
	}
	b.usage.Dequeue(m.queuedEnd)
	b.usage.Merge(a.Copy)
	m.life, m.serial = a.Life, a.Serial
	m.sent, m.last.Names = false, make(map[uint32]engine.Holder, len(a.Who))
	for _, session := range a.Who {
		m.last.Names[session] = b.holder(session)
	}
	return nil
}

// report answers kindReport. It keeps the report waiting for a second, so that somebody who looks at the
// statistics meanwhile can have a new one at once.
func (s *Server) report(ctx context.Context, q *request) ([]byte, error) {
	b := s.own
	if b == nil || b.usage == nil {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "this node keeps no statistics of sequences")
	}
	var r usage.Report
	if err := json.Unmarshal(q.entry, &r); err != nil {
		return nil, sqlstate.Errorf(sqlstate.ProtocolViolation, "the report of another node can't be read: %w", err)
	}
	over := s.node.LeaderChanged()
	gateway := s.gateways.owner(q.gateway, 0)
	b.countUses() // what the report is about
	for session, h := range r.Names {
		b.usage.Name(gateway|uint64(session), h)
	}
	if len(r.Taken) > 0 && !b.usage.Knows(q.gateway, r.Number) {
		if err := b.keepBlocks(r.Taken...); err != nil {
			return nil, err
		}
	}
	if !b.usage.Told(q.gateway, &r) {
		return nil, allocator.ErrNotServing
	}
	if r.Last {
		b.usage.Leave(q.gateway)
	} else {
		b.usage.Visit(ctx, q.gateway, over)
	}
	if s.node.Serving() {
		b.countUses()
	}
	a := answer{Copy: b.usage.Since(r.Life, r.Serial)}
	for _, owner := range b.usage.Unnamed(func(owner uint64) bool { return owner>>32 == gateway>>32 }) {
		a.Who = append(a.Who, uint32(owner))
	}
	body, err := json.Marshal(&a)
	return appendBytes(nil, body), err
}

// SequenceUses returns the statistics of the sequences of a database that have been used. If the
// leader runs a release without statistics, it returns this node's last copy, marked as estimated.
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
	if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		uses = b.usage.List(database)
		markEstimated(uses)
		return uses, nil
	}
	return uses, err
}

// gatherUses has all nodes report, and returns what is known then. This node must lead.
func (b *Backend) gatherUses(ctx context.Context, database engine.OID) ([]engine.SequenceUse, error) {
	if !b.node.Serving() {
		return nil, allocator.ErrNotServing
	}
	b.countUses()
	complete := b.usage.Gather(ctx)
	if len(b.usage.Unnamed(func(uint64) bool { return true })) > 0 {
		b.usage.Gather(ctx) // a report was on its way when it was asked who they are
	}
	if err := b.keepBlocks(); err != nil {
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
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "this node keeps no statistics of sequences")
	}
	list, err := s.own.gatherUses(ctx, q.id.Database)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(list)
	return appendBytes(nil, body), err
}

// Replicated returns the position that the log has of a sequence. A sequence that is not among the
// SequenceUses goes on from there.
func (b *Backend) Replicated(id engine.SequenceID) (engine.Position, bool) {
	return b.node.Replicated(id)
}
