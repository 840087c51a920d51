package node

import (
	"fmt"
	"sync"
	"time"

	"seqd/raftfsm/containment"
)

// Whether a node serves is one state machine. Its state is a role, which has one of four phases:
//
//	following ──elected──► waiting ──every condition is met──► serving
//	                        ▲   ▲                               │   │
//	                        │   └──────the archive objects──────┘   │ transfer or shutdown
//	                        └──────it has failed or ended── paused ◄┘
//
// A lost leadership leads from every phase to following. Node.prepare lists the conditions in their order.
//
// Invariants:
//   - Only Node.become changes the role, and only on the leadershipLoop goroutine or after it has exited.
//   - A node accepts requests exactly while it is serving.
//   - A leader that does not serve always has a reason, and something that ends it. While it waits, that is a step of
//     Node.prepare or a wake-up from the archive. While it is paused, it is the function that has paused it.

// phase is the state of the decision to serve.
type phase uint8

const (
	following phase = iota // The node is not Raft's leader, or has not noticed its election yet.
	waiting
	serving
	paused // The leader has stopped serving in order to commit the exact positions and give up its lease.
)

// mayBecome reports whether the state machine has a transition between two phases.
func (p phase) mayBecome(next phase) bool {
	switch next {
	case serving:
		return p == waiting
	case paused:
		return p == serving
	}

	return true
}

// reason says why a leader does not serve. It completes the sentence "the node is …".
type reason string

// These are the reasons of a waiting leader.
const (
	forLog           reason = "applying the Raft log"
	forQuorum        reason = "waiting for a quorum to confirm its data"
	forPreviousLease reason = "waiting for the previous leader's lease to expire"
	forArchive       reason = "waiting for the archive"
	forOwnLease      reason = "acquiring the leader lease"
)

// These are the reasons of a paused leader.
const (
	forTransfer  reason = "transferring the leadership"
	forDeparture reason = "letting another node shut down"
	forShutdown  reason = "shutting down"
)

// role is a node's part in serving clients. It is immutable, so any goroutine can read it.
type role struct {
	phase      phase
	term       uint64      // The term in which the node leads; 0 while it follows.
	reason     reason      // Empty while the node follows or serves.
	objection  error       // The archive's answer, if the reason is forArchive.
	leadership *leadership // Set while the node serves.
	served     time.Time   // When the node last stopped serving; zero if it never has. Node.become sets it.
}

// leadership is one continuous period during which this node serves as leader, within one term.
type leadership struct {
	term    uint64
	barrier containment.EntryID // The entry at which a quorum has confirmed the node.
	// Closed when this node stops serving as leader, to stop the background goroutines of this period.
	stop  chan struct{}
	tasks sync.WaitGroup
}

// Serving reports whether this node is the leader and is ready to serve requests.
func (n *Node) Serving() bool { return n.gate.current() != 0 }

// become changes the role. If the node was serving, it returns no more values from memory afterward. Proposals for
// setval and commits may still be in flight; see awaitProposals.
func (n *Node) become(next role) {
	old := n.gate.role.Load()
	if !old.phase.mayBecome(next.phase) {
		panic(fmt.Sprintf("node: role %+v cannot follow %+v", next, *old))
	}

	if old.phase != serving {
		next.served = old.served
		n.gate.set(&next)
		return
	}

	next.served = time.Now()
	n.gate.set(&next)
	n.stopServing(old.leadership)
	n.changes.notify()
}

func (n *Node) becomeFollower() {
	n.become(role{})
	n.archiver.Follow()
}

func (n *Node) becomeWaiting(term uint64, why reason) {
	n.become(role{phase: waiting, term: term, reason: why})
}

// becomeServing opens the node for requests. The parameter "released" is true if the previous leader stopped cleanly.
func (n *Node) becomeServing(barrier containment.EntryID, released bool) {
	term := barrier.Term
	l := &leadership{term: term, barrier: barrier, stop: make(chan struct{})}
	n.openGrants()
	n.offline.Open(term)

	if len(n.servers()) > 1 {
		n.allocator.LockTable().StartGracePeriod(n.succession.members(n.servers()))
	}

	n.workers.Start()
	if n.config.Usage != nil {
		n.leader.gap.Store(n.config.Usage.Begin(n.identity.Cluster, n.fsm, released))
	}

	n.leader.unreleased.Store(true)
	n.allocator.Start(term)
	n.become(role{phase: serving, term: term, leadership: l})
	n.startup.raise(caughtUp) // This can let Open return, so the node must be serving first.
	n.archiver.Serving()

	for _, task := range []func(*leadership){
		n.renewLease, n.manageMembership, n.sweepWorkers, n.ageRequests, n.confirmOfflineChanges,
	} {
		l.tasks.Go(func() { task(l) })
	}

	if n.config.Peer != nil {
		go n.guard.Share(untilClosed(l.stop), barrier) // It proposes nothing, so the leadership need not wait for it.
	}

	n.life.advance(stageReady)
	n.changes.notify()
}

// becomePaused stops a serving leader, and returns its term. The caller must later call prepare, unless the node loses
// the leadership or shuts down.
func (n *Node) becomePaused(why reason) (term uint64) {
	term = n.gate.role.Load().term
	n.become(role{phase: paused, term: term, reason: why})
	return term
}

// stopServing undoes becomeServing.
func (n *Node) stopServing(l *leadership) {
	n.lease.holder.Close()
	n.allocator.Stop()
	if n.config.Usage != nil {
		n.config.Usage.Count(n.allocator.Uses)
		n.config.Usage.End()
	}

	close(l.stop)
	l.tasks.Wait()
}

// leadsBut returns the term in which this node is Raft's leader but does not serve for the given reason, or 0.
func (n *Node) leadsBut(why reason) (term uint64) {
	if r := n.gate.role.Load(); r.reason == why && n.leads(r.term) {
		return r.term
	}
	return 0
}
