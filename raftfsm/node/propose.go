package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// enqueueTimeout is how long a proposal waits for raft to take it.
const enqueueTimeout = 5 * time.Second

// gate lets proposals through while the node serves, and counts those that are under way. It lets
// a proposal in and counts it in one step. So none can slip in between close and the wait for the
// last one (awaitProposals).
type gate struct {
	term atomic.Uint64 // 0: closed; written under mu

	mu    sync.Mutex
	under int
	idle  chan struct{} // closed when nothing is under way; nil: nobody waits for it
}

func (g *gate) open(term uint64) {
	g.mu.Lock()
	g.term.Store(term)
	g.mu.Unlock()
}

// close lets nothing new in and returns the term. The proposals under way go on.
func (g *gate) close() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.term.Swap(0)
}

// current is the term that is served, 0 if none is.
func (g *gate) current() uint64 { return g.term.Load() }

// enter returns the term that is served; if it is not 0, leave must follow.
func (g *gate) enter() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	term := g.term.Load()
	if term != 0 {
		g.under++
	}
	return term
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.under--; g.under == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// empty returns a channel that is closed once nothing is under way.
func (g *gate) empty() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.idle == nil {
		g.idle = make(chan struct{})
	}
	idle := g.idle
	if g.under == 0 {
		close(g.idle)
		g.idle = nil
	}
	return idle
}

// Propose puts a command into the log and returns when it has been applied here.
// ErrNotServing and 53100 mean that nothing happened. Once raft has the command
// ctx counts no more, as PostgreSQL can't cancel a commit; if the outcome can't be
// known the error is 40003.
func (n *Node) Propose(ctx context.Context, c engine.Command) (engine.Result, error) {
	return n.Execute(ctx, codec.Request{}, allocator.Held{}, c)
}

// awaitNodes returns when no node can use a catalog or values that a change has invalidated.
func (n *Node) awaitNodes(r raftfsm.Response) error {
	// Nobody knows whether the first attempt of a repeated request was waited for.
	if (r.Voids || r.Repeated) && !n.config.Seams.Mistakes.NoGrants && !n.awaitApplied(r.Index) {
		return sqlstate.UnknownOutcome(raft.ErrRaftShutdown)
	}
	return nil
}

// propose logs a command without the wait for other nodes. That wait can go on whoever leads, so it
// takes place outside of the gate, where it does not hold up a transfer of leadership.
func (n *Node) propose(ctx context.Context, id codec.Request, h allocator.Held, c engine.Command) (r raftfsm.Response, err error) {
	term := n.gate.enter()
	if term == 0 {
		return r, allocator.ErrNotServing
	}
	defer n.gate.leave()
	if ctx.Err() != nil {
		return r, context.Cause(ctx)
	}
	if err := n.disk.check(); err != nil {
		return r, err
	}
	stalled, now := n.stall.watch()
	if now {
		return r, errDiskFull()
	}
	e := codec.Entry{Term: term, Request: id, Command: c}
	switch c := c.(type) {
	case *engine.Reserve:
		if !n.holder.Exempted() {
			e.Lease = n.newLease(term)
		}
		r, err = n.log(e, nil) // Sessions that wait for it hear of a stall from the allocator.
		if sqlstate.OutcomeOf(err) == sqlstate.Unknown {
			err = allocator.ErrNotServing // a lost reservation is a gap, no more
		}
		return r, err
	case *engine.Commit:
		if n.config.isLarge(c) && n.fsm.Format() >= piecesFormat {
			return n.logPieces(e, h, c, stalled)
		}
	}
	return n.logPinned(e, h, c, stalled)
}

// logPinned logs the entry that completes a command c, if the session holds the locks in h. The locks
// are kept until the log has decided, even if the caller does not wait for that.
func (n *Node) logPinned(e codec.Entry, h allocator.Held, c engine.Command, stalled <-chan struct{}) (raftfsm.Response, error) {
	unpin, err := n.allocator.Pin(h, c)
	switch {
	case err == allocator.ErrLocksLost && n.config.Seams.Mistakes.NoPin:
		return n.log(e, stalled)
	case err == allocator.ErrLocksLost:
		e.Command = allocator.Rejected(c)
		r, err := n.log(e, stalled)
		if err == nil && !r.Repeated {
			r.Result.Err = allocator.ErrLocksLost
		}
		return r, err
	case err != nil:
		return raftfsm.Response{}, err
	}
	var r raftfsm.Response
	if gaveUp := n.await(func() error {
		if r, err = n.log(e, nil); err == nil && r.Result.Err == nil {
			unpin(r.Index)
		} else {
			unpin(0)
		}
		return nil
	}, stalled); gaveUp != nil {
		return raftfsm.Response{}, outcome(gaveUp)
	}
	return r, err
}

// log proposes an entry, and waits until it is applied here, the node ends, or stalled is closed.
func (n *Node) log(e codec.Entry, stalled <-chan struct{}) (r raftfsm.Response, err error) {
	if codec.RequiredFormat(e) > n.fsm.Format() && e.Format == 0 {
		return r, codec.ErrOldFormat(n.fsm.Format())
	}
	b, err := codec.EncodeEntry(e)
	if err != nil {
		return r, sqlstate.From(err)
	}
	b = codec.Pack(b, n.fsm.Format())
	n.config.Seams.Propose()
	var f raft.ApplyFuture
	err = n.await(func() error {
		f = n.raft.Apply(b, enqueueTimeout)
		return f.Error()
	}, stalled)
	if err != nil {
		return r, outcome(err)
	}
	r, ok := f.Response().(raftfsm.Response)
	switch {
	case !ok:
		return r, sqlstate.UnknownOutcome(nil)
	case r.Fenced:
		return r, allocator.ErrNotServing
	case r.Late != nil:
		select {
		case r = <-r.Late:
		case <-n.down:
			return r, sqlstate.UnknownOutcome(raft.ErrRaftShutdown)
		}
	}
	return r, nil
}

// await runs ask, which waits for an answer of raft, and returns its error. It stops waiting when
// the node ends or stalled is closed: raft never answers what is still queued when it shuts down.
func (n *Node) await(ask func() error, stalled <-chan struct{}) error {
	done := make(chan error, 1)
	go func() { done <- ask() }()
	select {
	case err := <-done:
		return err
	case <-stalled:
		return errStalled
	case <-n.down:
		return raft.ErrRaftShutdown
	}
}

var errStalled = errors.New("the disk is full")

// outcome tells what an error of raft.Apply means for the command.
func outcome(err error) *sqlstate.Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return allocator.ErrNotServing
	}
	return sqlstate.UnknownOutcome(err)
}

// stall is the state "the log store waits for disk space".
type stall struct {
	mu    sync.Mutex
	now   bool
	begun chan struct{} // closed when it begins
}

func (s *stall) watch() (begun <-chan struct{}, now bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun, s.now
}

func (s *stall) set(now bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case now && !s.now:
		close(s.begun)
	case !now && s.now:
		s.begun = make(chan struct{})
	}
	s.now = now
}
