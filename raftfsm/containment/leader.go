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

// These are the values of the parameter "confirmed" of Guard.ask.
const (
	asUnconfirmedLeader = false
	asConfirmedLeader   = true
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

// deviation says how a member's fingerprint relates to the leader's. It is zero if they are equal. Two members that
// agree with each other have the same deviation, even if they were asked about different entries.
type deviation struct {
	hash    uint64
	members string
}

func (d deviation) isZero() bool { return d == deviation{} }

// opinion is a member's answer to the leader.
type opinion struct {
	deviation
	node       string
	index      uint64
	abstains   bool   // The member knows that it differs.
	difference string // Empty unless the fingerprints differ.
}

func (o opinion) agrees() bool { return o.difference == "" && !o.abstains }

// Confirm waits until a quorum has this leader's fingerprint, and then marks the leader as confirmed and as not
// differing. Before engine.ChecksFormat, it does that without asking. The barrier must be an entry of the leader's term
// that the leader has applied.
//
// If a quorum agrees on another fingerprint, Confirm marks this node as differing and returns an Outvoted. Any other
// error is the cause of ctx, or says that the leadership has ended.
func (g *Guard) Confirm(ctx context.Context, barrier EntryID) error {
	if g.active() && !g.isConfirmed(barrier.Term) {
		if err := g.awaitQuorum(ctx, barrier); err != nil {
			return err
		}
	}

	g.update(func() {
		g.confirmed = barrier.Term
		g.clearDifferences()
	})
	return nil
}

func (g *Guard) isConfirmed(term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.confirmed == term
}

// awaitQuorum asks the other voters until a quorum has the same fingerprint. It returns nil if that fingerprint is this
// leader's. Otherwise it marks this node as differing, and returns an Outvoted. It fails earlier if the leadership ends
// or ctx is done. A leader that knows no other voter waits until mayConfirmItself is true.
func (g *Guard) awaitQuorum(ctx context.Context, barrier EntryID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	g.update(func() { g.asked = barrier.Term })
	others := g.otherVoters()
	opinions := make(chan opinion)
	for _, voter := range others {
		go g.askUntilSame(ctx, barrier, voter, opinions)
	}

	voters := len(others) + 1
	quorum := peer.Quorum(voters)
	votes := tally{}

	tick := time.NewTicker(poll)
	defer tick.Stop()

	for g.config.Replica.Leads(barrier.Term) {
		if o, outvoted := votes.againstLeader(quorum); outvoted {
			g.markOutvoted(o.index)
			return Outvoted{By: o.node}
		}
		if votes.forLeader() >= quorum {
			if len(others) > 0 || g.mayConfirmItself() {
				return nil
			}
		}

		select {
		case o := <-opinions:
			g.hear(barrier.Term, o)
			votes.add(o)
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	return errDeposed
}

// tally holds the latest opinion of each other voter, by node ID. It omits the voters that abstain.
type tally map[string]opinion

// add replaces a voter's earlier opinion.
func (t tally) add(o opinion) {
	if o.abstains {
		delete(t, o.node)
		return
	}
	t[o.node] = o
}

// forLeader returns the number of voters that have the leader's fingerprint, including the leader.
func (t tally) forLeader() int {
	count := 1
	for _, o := range t {
		if o.deviation.isZero() {
			count++
		}
	}
	return count
}

// againstLeader reports whether a quorum shares a fingerprint that is not the leader's. If so, it returns the opinion
// of one member of that quorum.
func (t tally) againstLeader(quorum int) (opinion, bool) {
	counts := map[deviation]int{}
	for _, o := range t {
		if o.deviation.isZero() {
			continue
		}
		counts[o.deviation]++
		if counts[o.deviation] >= quorum {
			return o, true
		}
	}
	return opinion{}, false
}

// markOutvoted records that this node differs from a quorum at the given entry.
func (g *Guard) markOutvoted(index uint64) {
	g.update(func() {
		g.differs = fmt.Sprintf("this node's data differs from that of a quorum at Raft log entry %d", index)
		g.differsAt = index
		g.dispute = ""
	})
}

// mayConfirmItself reports whether a leader that knows no other voter counts as a quorum. A wrong list of members can
// make a node take itself for the only voter.
func (g *Guard) mayConfirmItself() bool {
	return !g.Differs(g.config.Node) && !g.usesOtherMembers()
}

// hear records a voter's opinion of a leader that is not confirmed yet. Any disagreement becomes the dispute that
// Health reports. A different fingerprint is also an objection, which holds back snapshots, unless the voter knows that
// it differs. Otherwise such a voter would keep a healthy leader from sending a snapshot to the node that could confirm
// the leader.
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

// askUntilSame asks one voter until it agrees or ctx is done, and sends each answer to opinions. The voter's answer can
// change, for example when it receives a snapshot.
func (g *Guard) askUntilSame(ctx context.Context, barrier EntryID, voter raft.Server, opinions chan<- opinion) {
	timeout := g.config.Election / 2
	for pause := askPauseMin; ctx.Err() == nil; pause = min(2*pause, askPauseMax) {
		o, err := g.ask(ctx, timeout, barrier, voter, asUnconfirmedLeader)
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
			g.config.Disconnect(string(voter.Address))
			timeout *= 2
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// ask compares this leader with a member, at the last entry that the leader has applied, and records the outcome (see
// recordComparison). If confirmed is true, the request can also mark the member as differing, or clear that mark. An
// error means that a fingerprint is missing, and never that the two differ.
func (g *Guard) ask(
	ctx context.Context, timeout time.Duration, barrier EntryID, member raft.Server, confirmed bool,
) (opinion, error) {
	at := EntryID{Index: max(barrier.Index, g.config.FSM.Latest()), Term: barrier.Term}
	own, ok := g.leaderFingerprint(at) // It fails after this term, so no successor has written the entry.
	if !ok {
		return opinion{}, errUnknown
	}

	request := peer.CompareRequest{
		Leader:      g.config.Node,
		Term:        at.Term,
		Index:       at.Index,
		Fingerprint: own,
		Confirmed:   confirmed,
	}
	reply, err := g.awaitFingerprint(ctx, timeout, member, request)
	if err != nil {
		return opinion{}, err
	}

	o := opinion{node: reply.Node, index: at.Index, abstains: reply.Differs}
	o.deviation.hash = reply.Fingerprint.Hash - own.Hash
	if reply.Fingerprint.Members != own.Members {
		o.deviation.members = "other: " + reply.Fingerprint.Members
	}

	o.difference = g.recordComparison(o.node, at.Index, o.deviation.isZero(), reply.Differs)
	return o, nil
}

// awaitFingerprint repeats a request until the member has the entry. The request keeps its entry, because under load a
// member that lags would never have the leader's latest one. The timeout limits each request, and also the time during
// which requests are repeated. The error is errSilent if a request timed out or was canceled, and otherwise errUnknown.
func (g *Guard) awaitFingerprint(
	ctx context.Context, timeout time.Duration, member raft.Server, r peer.CompareRequest,
) (peer.CompareReply, error) {
	deadline := time.Now().Add(timeout)
	for pause := askPauseMin; ; pause = min(2*pause, timeout/8) {
		call, cancel := context.WithTimeout(ctx, timeout)
		reply, err := g.config.Ask(call, string(member.Address), r)
		silent := call.Err() != nil
		cancel()

		switch {
		case err != nil && silent:
			return reply, errSilent
		case err != nil || reply.Node != string(member.ID):
			return reply, errUnknown
		case reply.Fingerprint != nil:
			return reply, nil
		case time.Now().After(deadline):
			return reply, errUnknown
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return reply, errUnknown
		}
	}
}

// Agrees reports whether a member has this confirmed leader's fingerprint. A wrong node must not become a voter,
// because the cluster could then need it for a quorum. The result is false if the comparison fails, and always true
// before engine.ChecksFormat.
func (g *Guard) Agrees(ctx context.Context, barrier EntryID, x raft.Server) bool {
	if !g.active() {
		return true
	}
	o, err := g.ask(ctx, g.config.Election, barrier, x, asConfirmedLeader)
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
				asking.Go(func() {
					_, _ = g.ask(ctx, interval/2, barrier, x, asConfirmedLeader) // The next round asks again.
				})
			}
		}
		asking.Wait()

		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// AwaitSnapshotPermit waits until the leader of the given term may send a snapshot, which is normally when it is
// confirmed. It fails if the leadership ends first, and does not wait before engine.ChecksFormat.
//
// The leader may need the snapshot's receiver in order to commit or to be confirmed. It therefore sends the snapshot
// anyway once it has waited an election timeout for a commit or a confirmation, and no voter has objected in this term.
// Time in which it only applies its log does not count.
func (g *Guard) AwaitSnapshotPermit(term uint64) error {
	r := g.config.Replica
	neededSince := time.Now()

	for g.active() && !g.isConfirmed(term) {
		g.mu.Lock()
		asked := g.asked == term
		objected := g.objected == term
		g.mu.Unlock()

		switch {
		case !r.Leads(term):
			return errDeposed
		case objected:
			neededSince = time.Now()
		case !asked && r.CommitTerm() == term: // The leader has committed, and is only applying its log.
			neededSince = time.Now()
		case time.Since(neededSince) >= g.config.Election:
			return nil
		}

		time.Sleep(poll)
	}

	return nil
}
