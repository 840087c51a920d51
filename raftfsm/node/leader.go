package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
)

// A leadership lasts from raft's election of this node to the moment at which the node stops
// serving.
//
// A new leader serves and proposes nothing, setval and Commit included, before its predecessor's
// lease is over. Otherwise the predecessor could hand out values that are older than what was
// acknowledged here. For the same reason a new leader proposes no lease of its own before that.
//
// A node that is the only voter needs no lease. Nobody else can be elected unless this node adds a
// voter first, and before it does that it takes a lease (promote). Such a node still waits for the
// end of somebody else's lease, since the last other voter may have been removed while it served.

// leadership is one time of serving in one term.
type leadership struct {
	term   uint64
	stop   chan struct{} // closed at its end; renewLease and organize return then
	beside sync.WaitGroup
}

// watchLeadership begins and ends leaderships as raft elects and deposes this node, and runs what
// order gives it. Its goroutine is the leadership goroutine: it alone changes whether this node
// serves.
func (n *Node) watchLeadership() {
	defer close(n.left)
	for {
		select {
		case leads := <-n.raft.LeaderCh():
			// Changes may have been merged: whatever came before is over.
			n.stopServing()
			if leads {
				n.serve()
			}
		case order := <-n.orders:
			order()
		case <-n.leave:
			return
		}
	}
}

// order runs do on the leadership goroutine, between two changes of leadership, and returns its
// error.
func (n *Node) order(ctx context.Context, do func() error) error {
	done := make(chan error, 1)
	select {
	case n.orders <- func() { done <- do() }:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-n.left:
		return raft.ErrRaftShutdown
	}
	select {
	case err := <-done: // ctx does not end what was begun
		return err
	case <-n.left: // the node ended first: Fatal need not return
	}
	select {
	case err := <-done:
		return err
	default:
		return raft.ErrRaftShutdown
	}
}

// leads tells whether this node is still the leader of a term.
func (n *Node) leads(term uint64) bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// serve begins a leadership when three things are certain: everything logged before is applied,
// nobody else can serve any more, and this node has led all the while in one term.
func (n *Node) serve() {
	term, elected := n.raft.CurrentTerm(), time.Now()
	if !n.applyAll(term) {
		return // leadership is gone again, or the node is closing
	}
	applied := time.Now()
	if !n.waitForLease(term) {
		return // raft has deposed this node and is about to say so, or the node is closing
	}
	waited := time.Now()
	last := n.waiter.Record() // a leader ends its lease in the entry that commits the exact positions
	released := last.Holder != "" && last.Millis == 0 && !n.onlyVoter()
	n.allocator.SetPredecessor(n.succession.began.Load())
	if !n.takeLease(term) {
		return
	}
	if len(n.servers()) == 1 {
		_ = n.raiseFormat(term, n.leave) // if this fails, organize tries again later
	}
	n.openGrants()
	l := &leadership{term: term, stop: make(chan struct{})}
	n.leadership = l
	if len(n.servers()) > 1 {
		n.allocator.GraceKeys(n.succession.members(n.servers()))
	}
	n.workers.Start()
	if n.config.Usage != nil {
		n.config.Usage.Begin(n.identity.Cluster, n.fsm, released)
	}
	n.allocator.Start(term)
	n.gate.open(term)
	l.beside.Go(func() { n.renewLease(l) })
	l.beside.Go(func() { n.organize(l) })
	l.beside.Go(func() { n.sweepWorkers(l) })
	n.nowReady()
	n.changes.tell()
	if len(n.servers()) > 1 {
		n.config.Logger.Info("this node leads and serves", "term", term, "log applied after", applied.Sub(elected).Round(time.Millisecond),
			"waited for the last leader's lease", waited.Sub(applied).Round(time.Millisecond), "own lease after", time.Since(waited).Round(time.Millisecond))
	}
}

// retryAfter is the pause before raft is asked again what it refused.
const retryAfter = 10 * time.Millisecond

// applyAll waits until everything that was logged before is applied. It asks raft for as long as
// this node leads, since nothing else would ever make the node serve. But raft may refuse for ever
// (hashicorp/raft issue 696). Then this node gives its leadership up, so that another one can
// lead.
func (n *Node) applyAll(term uint64) bool {
	for begun := time.Now(); n.leads(term); {
		err := n.await(func() error { return n.raft.Barrier(0).Error() }, n.leave)
		if err == nil {
			n.fsm.Settle()
			return true
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) && time.Since(begun) > tellAfter*n.timing.Election {
			n.resign(term, err.Error())
		}
		select {
		case <-n.leave:
			return false
		case <-time.After(retryAfter):
		}
	}
	return false
}

// waitForLease waits until nobody else can serve.
func (n *Node) waitForLease(term uint64) bool {
	const look = 5 * time.Millisecond
	for n.leads(term) {
		d := n.waiter.Wait()
		if n.config.Seams.Mistakes.NoWait {
			d = 0
		}
		if d == 0 {
			return true
		}
		select {
		case <-time.After(min(d, look)):
		case <-n.leave:
			return false
		}
	}
	return false
}

// takeLease lets the lease's holder begin with this term, and gets a lease, unless this node is
// the only voter. It is false if the node leads no more, or closes.
func (n *Node) takeLease(term uint64) bool {
	alone := n.onlyVoter()
	n.holder.Open(term, alone || n.config.Seams.Mistakes.NoLease)
	if alone {
		return true
	}
	for n.leads(term) {
		if err := n.proposeLease(term, n.leave); err == nil {
			return true
		}
		select {
		case <-n.leave:
		case <-time.After(retryAfter):
			continue
		}
		break
	}
	n.holder.Close()
	return false
}

// newLease returns a lease for this node that counts from now. The clock is read here, before the
// entry is proposed: package lease relies on that order.
func (n *Node) newLease(term uint64) *codec.Lease {
	l := n.endedLease(term)
	l.Millis, l.Asked = uint64(n.timing.Lease/time.Millisecond), uint64(n.clock())
	return l
}

// endedLease returns the record by which this node gives its lease back.
func (n *Node) endedLease(term uint64) *codec.Lease {
	return &codec.Lease{Record: lease.Record{Holder: n.identity.Node, Boot: n.boot, Term: term}}
}

func (n *Node) proposeLease(term uint64, stop <-chan struct{}) error {
	_, err := n.log(codec.Entry{Term: term, Lease: n.newLease(term)}, stop)
	return err
}

// renewLease renews the lease during a leadership, while it is in use.
func (n *Node) renewLease(l *leadership) {
	tick := time.NewTicker(n.timing.Renew / 5)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.stop:
			return
		}
		if n.holder.Due(n.timing.Renew) {
			// If this fails the lease lapses, and the next request that needs it has a new one
			// proposed.
			_ = n.proposeLease(l.term, l.stop)
		}
	}
}

// stopServing ends the leadership and returns its term, 0 if there was none. When it returns,
// nothing is served from memory any more. Of this leadership's proposals only those of SetVal and
// Commit can still be under way; awaitProposals waits for them.
func (n *Node) stopServing() (term uint64) {
	n.gate.close()
	n.holder.Close()
	n.allocator.Stop()
	if l := n.leadership; l != nil {
		if n.config.Usage != nil {
			n.config.Usage.Count(n.allocator.Uses)
			n.config.Usage.End()
		}
		now := time.Now()
		n.served.Store(&now)
		n.leadership = nil
		close(l.stop)
		l.beside.Wait()
		term = l.term
		n.changes.tell()
	}
	return term
}

// release commits the exact positions and gives the lease back. Serving must have been stopped
// before, or two leaders could serve. release does not wait for disk space.
//
// over is closed when raft has finished with the entry. This node must not serve again before
// that: the entry would set back positions from which the node has gone on.
func (n *Node) release(term uint64) (over <-chan struct{}) {
	done := make(chan struct{})
	e := codec.Entry{Term: term}
	if c := n.allocator.Release(); c != nil {
		e.Command = engine.Command(c)
	}
	if r := n.waiter.Record(); r.Term == term && r.Millis != 0 {
		e.Lease = n.endedLease(term)
	}
	if e.Command == nil && e.Lease == nil {
		close(done)
		return done
	}
	go func() {
		defer close(done)
		if _, err := n.log(e, nil); err != nil {
			n.config.Logger.Warn("the exact positions could not be committed: values reserved ahead are lost", "error", err)
		}
	}()
	stalled, _ := n.stall.watch()
	select {
	case <-done:
	case <-stalled:
		n.config.Logger.Warn("the exact positions can't be committed for lack of disk space")
	}
	return done
}
