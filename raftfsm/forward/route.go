package forward

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// route says where requests go. When the leader changes there is a new route, and over of the old
// one is closed.
//
// Calls that are under way on the old route go on for a while. A leader that hands over answers
// each of them, with the values that it gave out or with "not serving". If nobody listened, the
// values would be lost. A leader that has failed does not answer, but waiting for it costs no
// time, since its successor is not there sooner.
type route struct {
	self      bool
	addr      string          // "": nobody is known to lead
	client    Client          // nil if self, or nobody is known
	over      chan struct{}   // closed when there is a new route
	ctx       context.Context // the context of calls; it ends afterGrace after over was closed
	end       context.CancelFunc
	attach    sync.Once
	old       atomic.Bool // the leader runs a release that does not know kindExecute and kindReclaimed
	grantless atomic.Bool // the leader runs a release that gives no grants, and waits for none
}

// afterGrace is how long this node waits for answers of a leader that it knows to lead no more. It
// is shorter than an election takes.
const afterGrace = 500 * time.Millisecond

func (r *route) replaced() bool {
	select {
	case <-r.over:
		return true
	default:
		return false
	}
}

// unreadable returns the error for an answer that could not be decoded.
func (r *route) unreadable(err error) error {
	return sqlstate.Errorf(sqlstate.InternalError, "could not decode the answer of the node at %s: %w", r.addr, err)
}

// follow keeps the route up to date.
func (b *Backend) follow() {
	for {
		changed := b.node.LeaderChanged()
		b.look()
		select {
		case <-changed:
		case <-b.ctx.Done():
			b.setRoute(nil, "", false)
			return
		}
	}
}

// look sets the route to the leader that the node knows. A node that leads but does not serve yet
// is no leader to ask.
func (b *Backend) look() {
	_, addr, self := b.node.Leader()
	if self {
		addr, self = "", b.node.Serving()
	}
	b.setRoute(nil, addr, self)
}

// setRoute changes the route. If old is not nil, it does so only while old is still the route.
func (b *Backend) setRoute(old *route, addr string, self bool) {
	b.routing.Lock()
	defer b.routing.Unlock()
	now := b.route.Load()
	if (old != nil && now != old) || (now != nil && now.self == self && now.addr == addr) {
		return
	}
	r := &route{self: self, addr: addr, over: make(chan struct{})}
	r.ctx, r.end = context.WithCancel(b.ctx)
	if !self && addr != "" {
		r.client = b.dial(addr)
	}
	b.route.Store(r)
	b.keys.look()
	b.rows.look()
	if now != nil {
		close(now.over)
		time.AfterFunc(afterGrace, now.end)
	}
}

// failure says what an error means for a request that can be repeated.
type failure byte

const (
	failedForGood failure = iota // or no failure at all
	failedSafe                   // nothing happened, try again
	failedLost                   // something may have happened, try again
	failedBlocked                // nothing happened: the sequence is locked
)

func kindOf(err error) failure {
	switch {
	case err == nil:
		return failedForGood
	case sqlstate.OutcomeOf(err) == sqlstate.Unknown, errors.Is(err, peer.ErrLost):
		return failedLost
	case errors.Is(err, allocator.ErrNotServing), errors.Is(err, peer.ErrNotSent), errors.Is(err, errNobody):
		return failedSafe
	case errors.Is(err, allocator.ErrBlocked):
		return failedBlocked
	}
	return failedForGood
}

// errNobody says that no leader is known that could be asked.
var errNobody = errors.New("no leader is known")

// ask calls the leader of a route, and reads the head of its answer. If the status is not
// statusDone it returns an error.
func (b *Backend) ask(ctx context.Context, r *route, kind byte, q *request) (*reply, error) {
	q.gateway, q.applied = b.gateway, b.node.Applied()
	body := q.encode(kind)
	if len(body) > peer.OldMaxBody && b.node.Format() < codec.LargeFormat {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"a transaction of %d bytes is too large to forward while the cluster has nodes of an older release", len(body)).
			WithHint("Upgrade all nodes, split the transaction, or run it on the leader.")
	}
	b.calls.Add(1)
	answer, err := r.client.Call(ctx, kind, body)
	if kind >= kindExecute && sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		r.old.Store(true)
		return nil, peer.ErrNotSent // The next attempt uses a request that this leader knows.
	}
	if err != nil {
		return nil, err
	}
	p := &reply{from: r}
	if err := p.decode(answer); err != nil {
		return nil, r.unreadable(err)
	}
	switch p.status {
	case statusNotServing:
		if p.leader != "" && p.leader != r.addr {
			b.setRoute(r, p.leader, false)
		}
		return nil, allocator.ErrNotServing
	case statusBlocked:
		return nil, allocator.ErrBlocked
	case statusUnknown:
		return nil, sqlstate.UnknownOutcome(nil)
	case statusRefused:
		if p.err.Code == sqlstate.UndefinedTable {
			b.await(b.ctx, p.applied, lagMax) // so that this node has dropped it, too
		}
		return nil, p.err
	}
	return p, nil
}

// Waits between two attempts. A change of the route ends one early, but not for
// ever: nodes may disagree about who leads.
const (
	backoffMin = 2 * time.Millisecond
	backoffMax = 25 * time.Millisecond
	hastyMax   = 4
	// lagMax is how long an answer is held back until this node has caught up with it, where the
	// session could do without.
	lagMax = time.Second
)

// trouble counts failed attempts in a row.
type trouble struct {
	attempts int
	since    time.Time
	lost     bool // an attempt may have had an effect
}

// failed notes a failed attempt.
func (t *trouble) failed(err error) {
	if t.attempts++; t.attempts == 1 {
		t.since = time.Now()
	}
	t.lost = t.lost || kindOf(err) == failedLost
}

// pause waits before the next attempt. done ends it early.
func (t *trouble) pause(r *route, done <-chan struct{}) {
	wait := time.NewTimer(min(backoffMin<<min(t.attempts-1, 10), backoffMax))
	defer wait.Stop()
	changed := r.over
	if t.attempts > hastyMax {
		changed = nil
	}
	select {
	case <-wait.C:
	case <-changed:
	case <-done:
	}
}

// operation is something that a session asks for.
type operation struct {
	kind    byte
	request func() *request                 // for each attempt
	local   func(ctx context.Context) error // does it on this node, which serves
	answer  func(*reply)                    // reads statusDone
	waits   bool                            // on the leader it may wait for other sessions, for as long as they like
	changes bool                            // it changes replicated state, so its outcome can be unknown
	before  func(*route) error              // if set, called before each attempt; an error ends the operation
	inDoubt bool                            // set by run: an attempt that failed may have had an effect
	// unblock waits for a lock because of which the operation was not begun. If it is nil, run
	// returns ErrBlocked. lost is trouble.lost.
	unblock func(ctx context.Context, lost bool) error
}

// run does an operation here or on the leader.
func (b *Backend) run(ctx context.Context, o *operation) error {
	var t trouble
	for {
		if ctx.Err() != nil {
			return o.outcome(&t, allocator.Canceled(ctx))
		}
		if b.ctx.Err() != nil {
			return o.outcome(&t, b.errNoLeader(nil))
		}
		r := b.route.Load()
		began := time.Now()
		err := b.attempt(ctx, r, o)
		if o.waits && time.Since(began) > b.callTimeout {
			t.attempts = 0 // it waited in a leader's queue: the leader was there
		}
		switch kindOf(err) {
		case failedForGood:
			return o.outcome(&t, err)
		case failedBlocked:
			if o.unblock == nil {
				return err
			}
			if err := o.unblock(ctx, t.lost); err != nil {
				return o.outcome(&t, err)
			}
			t.attempts = 0
			continue
		}
		t.failed(err)
		o.inDoubt = t.lost
		if time.Since(t.since) >= b.maxWait {
			return o.outcome(&t, b.errNoLeader(err))
		}
		t.pause(r, ctx.Done())
	}
}

// outcome returns the error with which an operation ends. If an earlier attempt may have had an
// effect, the error of the last attempt proves nothing, and the outcome is unknown. The same is true
// if the leader's answer could not be decoded.
func (o *operation) outcome(t *trouble, err error) error {
	if err != nil && o.changes && (t.lost || errors.Is(err, errMalformed)) {
		return sqlstate.UnknownOutcome(err)
	}
	return err
}

func (b *Backend) attempt(ctx context.Context, r *route, o *operation) error {
	if !r.self && r.client == nil {
		return errNobody
	}
	if o.before != nil {
		if err := o.before(r); err != nil {
			return err
		}
	}
	if r.self {
		return o.local(ctx)
	}
	q := o.request()
	call, cancel := b.callContext(r, o.waits, q.work)
	defer cancel()
	type result struct {
		reply *reply
		err   error
	}
	// The session's context belongs to its own goroutine, so the call has another.
	done := make(chan result, 1)
	go func() {
		p, err := b.ask(call, r, o.kind, q)
		done <- result{p, err}
	}()
	var got result
	select {
	case got = <-done:
	case <-ctx.Done():
		// A change cannot be canceled once it was sent, like a commit in PostgreSQL. It does not
		// wait for other sessions, so wait for its outcome.
		if !o.changes {
			cancel()
		}
		got = <-done
		if !o.changes && kindOf(got.err) != failedForGood {
			return allocator.Canceled(ctx)
		}
	}
	if got.err != nil {
		return got.err
	}
	o.answer(got.reply)
	if err := got.reply.body.end(); err != nil {
		return r.unreadable(err)
	}
	if o.changes {
		b.await(ctx, got.reply.applied, b.maxWait+peer.Allowance(q.work))
	}
	return nil
}

// callContext returns the context of one call. It ends with the route. If the call waits for no
// other session it also ends after some time. size is the uncompressed length of a log entry in the
// request, which has to reach the leader and then be replicated and applied.
func (b *Backend) callContext(r *route, waits bool, size int) (context.Context, context.CancelFunc) {
	if waits {
		return context.WithCancel(r.ctx)
	}
	return context.WithTimeout(r.ctx, b.callTimeout+2*peer.Allowance(size))
}

// await waits until this node has applied index, up to which the leader had come, so that the
// session sees what it did. It gives up when ctx ends or most is over: what was done stays done.
// It returns whether the node has applied index.
func (b *Backend) await(ctx context.Context, index uint64, most time.Duration) bool {
	if b.node.Applied() >= index {
		return true
	}
	wait, cancel := context.WithTimeout(b.ctx, most)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- b.node.WaitApplied(wait, index) }()
	select {
	case err := <-done:
		return err == nil
	case <-ctx.Done():
		return false
	}
}
