package containment

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
)

const (
	// poll is the interval at which a leader that waits checks whether it still leads.
	poll = 10 * time.Millisecond
	// The pause between two questions to a voter doubles from askPauseMin to askPauseMax.
	askPauseMin = time.Millisecond
	askPauseMax = 40 * time.Millisecond
	// shareEvery is the interval at which a confirmed leader sends its fingerprint, in election timeouts.
	shareEvery = 3
)

// Outvoted is the error of a leader against which a quorum agrees.
type Outvoted struct {
	By string // A member of that quorum.
}

// Error implements error.
func (Outvoted) Error() string { return "a quorum has other data than this node" }

var (
	errDeposed = errors.New("this node is no longer the leader")
	errSilent  = errors.New("the member has not answered in time")
	errUnknown = errors.New("a fingerprint is missing")
)

// deviation says how a member's fingerprint relates to the leader's. It is zero if they are equal. Two members that agree
// with each other have the same deviation, even if they were asked about different entries.
type deviation struct {
	hash    uint64
	members string
}

// opinion is a member's answer to the leader.
type opinion struct {
	deviation
	node       string
	index      uint64
	abstains   bool   // The member knows that it differs.
	difference string // Empty unless the fingerprints differ.
}

func (o opinion) agrees() bool { return o.difference == "" && !o.abstains }

// Confirm waits until a quorum has this leader's fingerprint. The barrier must be an entry of the leader's term that it has
// applied. The error is an Outvoted, the cause of ctx, or says that the leadership has ended.
func (g *Guard) Confirm(ctx context.Context, barrier EntryID) error {
	if g.active() && !g.isConfirmed(barrier.Term) {
		if err := g.awaitQuorum(ctx, barrier); err != nil {
			return err
		}
	}

	g.update(func() { g.confirmed, g.differs, g.differsAt, g.dispute = barrier.Term, "", 0, "" })
	return nil
}

func (g *Guard) isConfirmed(term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.confirmed == term
}

func (g *Guard) awaitQuorum(ctx context.Context, barrier EntryID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	g.update(func() { g.asked = barrier.Term })
	voters, opinions := g.otherVoters(), make(chan opinion)
	for _, x := range voters {
		go g.askUntilSame(ctx, barrier, x, opinions)
	}

	quorum, latest := (len(voters)+1)/2+1, map[string]opinion{}
	tick := time.NewTicker(poll)
	defer tick.Stop()

	for g.config.Replica.Leads(barrier.Term) {
		votes := map[deviation]int{{}: 1}
		for _, o := range latest {
			votes[o.deviation]++
			if votes[o.deviation] >= quorum && o.deviation != (deviation{}) {
				g.update(func() {
					g.differs, g.differsAt, g.dispute = fmt.Sprintf("this node's data differs from that of a quorum at Raft log entry %d", o.index), o.index, ""
				})
				return Outvoted{By: o.node}
			}
		}

		// A wrong list of members can make a node take itself for the only voter.
		if votes[deviation{}] >= quorum && (len(voters) > 0 || (!g.Differs(g.config.Node) && !g.usesOtherMembers())) {
			return nil
		}

		select {
		case o := <-opinions:
			g.hear(barrier.Term, o)
			latest[o.node] = o
			if o.abstains {
				delete(latest, o.node)
			}
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	return errDeposed
}

// hear records a voter's opinion of a leader that is not confirmed yet. A voter that knows that it differs cannot object.
// Otherwise it would keep a healthy leader from sending a snapshot to the node that could confirm it.
func (g *Guard) hear(term uint64, o opinion) {
	g.update(func() {
		if o.difference != "" {
			g.dispute = o.difference
		} else if o.abstains {
			g.dispute = fmt.Sprintf("node %q has had other data than an earlier leader", peer.NameOf(o.node))
		}
		if o.difference != "" && !o.abstains {
			g.objected = term
		}
	})
}

// askUntilSame asks one voter until it agrees. Its answer can change, for example when it receives a snapshot.
func (g *Guard) askUntilSame(ctx context.Context, barrier EntryID, x raft.Server, opinions chan<- opinion) {
	timeout := g.config.Election / 2
	for pause := askPauseMin; ctx.Err() == nil; pause = min(2*pause, askPauseMax) {
		o, err := g.ask(ctx, timeout, barrier, x, false)
		if err == nil {
			select {
			case opinions <- o:
			case <-ctx.Done():
			}
			if o.agrees() {
				return
			}
		} else if err == errSilent && ctx.Err() == nil {
			// Raft has its own connections. This one may date from before the voter's machine restarted.
			g.config.Disconnect(string(x.Address))
			timeout *= 2
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// ask compares this leader with a member, at the last entry that the leader has applied.
func (g *Guard) ask(ctx context.Context, timeout time.Duration, barrier EntryID, x raft.Server, confirmed bool) (opinion, error) {
	at := EntryID{max(barrier.Index, g.config.FSM.Latest()), barrier.Term}
	own, ok := g.leaderFingerprint(at) // It fails after this term, so no successor has written the entry.
	if !ok {
		return opinion{}, errUnknown
	}

	reply, err := g.awaitFingerprint(ctx, timeout, x, peer.CompareRequest{Leader: g.config.Node, Term: at.Term, Index: at.Index, Fingerprint: own, Confirmed: confirmed})
	if err != nil {
		return opinion{}, err
	}

	o := opinion{node: reply.Node, index: at.Index, abstains: reply.Differs}
	o.hash = reply.Fingerprint.Hash - own.Hash
	if reply.Fingerprint.Members != own.Members {
		o.members = "other: " + reply.Fingerprint.Members
	}

	o.difference = g.compared(o.node, at.Index, o.deviation == deviation{}, reply.Differs)
	return o, nil
}

// awaitFingerprint repeats a request until the member has the entry. Under load, a member that lags would never have the
// leader's latest one. The timeout applies to each request, and to the start of the last one.
func (g *Guard) awaitFingerprint(ctx context.Context, timeout time.Duration, x raft.Server, r peer.CompareRequest) (peer.CompareReply, error) {
	for pause, end := askPauseMin, time.Now().Add(timeout); ; pause = min(2*pause, timeout/8) {
		call, cancel := context.WithTimeout(ctx, timeout)
		reply, err := g.config.Ask(call, string(x.Address), r)
		silent := call.Err() != nil
		cancel()

		switch {
		case err != nil && silent:
			return reply, errSilent
		case err != nil || reply.Node != string(x.ID):
			return reply, errUnknown
		case reply.Fingerprint != nil:
			return reply, nil
		case time.Now().After(end):
			return reply, errUnknown
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return reply, errUnknown
		}
	}
}

// Agrees reports whether a member has this confirmed leader's fingerprint. A wrong node must not become a voter, because
// the cluster could then need it for a quorum.
func (g *Guard) Agrees(ctx context.Context, barrier EntryID, x raft.Server) bool {
	if !g.active() {
		return true
	}
	o, err := g.ask(ctx, g.config.Election, barrier, x, true)
	return err == nil && o.agrees()
}

// Share sends this confirmed leader's fingerprint to the other members, until ctx is done. A member that has gone wrong
// thus finds out before it is elected.
func (g *Guard) Share(ctx context.Context, barrier EntryID) {
	interval := shareEvery * g.config.Election
	tick := time.NewTicker(interval)
	defer tick.Stop()

	for ctx.Err() == nil {
		var asking sync.WaitGroup
		for _, x := range g.config.Replica.Servers() {
			if g.active() && string(x.ID) != g.config.Node {
				asking.Go(func() { _, _ = g.ask(ctx, interval/2, barrier, x, true) }) // The next round asks again.
			}
		}

		asking.Wait()
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// AwaitSnapshotPermit waits until the leader of the given term may send a snapshot, and fails if the leadership ends first.
//
// The leader may need the receiver, to commit or to be confirmed. It therefore sends the snapshot anyway once it has
// spent an election timeout on either without an objection. Time in which it only applies its log does not count.
func (g *Guard) AwaitSnapshotPermit(term uint64) error {
	r := g.config.Replica
	for needed := time.Now(); g.active() && !g.isConfirmed(term); time.Sleep(poll) {
		g.mu.Lock()
		asked, objected := g.asked == term, g.objected == term
		g.mu.Unlock()

		switch {
		case !r.Leads(term):
			return errDeposed
		case objected || (!asked && r.CommitTerm() == term):
			needed = time.Now()
		case time.Since(needed) >= g.config.Election:
			return nil
		}
	}

	return nil
}
