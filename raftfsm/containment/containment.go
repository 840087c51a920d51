// Package containment keeps a replica that has gone wrong from serving, and from spreading its state. It is a second
// line of defense, for the faults of the consensus layer that nobody has found yet.
//
// Nodes compare fingerprints: the hash of their commands and their list of members, as of one committed entry
// (fingerprint.go). Four rules build on that, once the cluster has reached engine.ChecksFormat:
//
//  1. A new leader serves only after a quorum has the same fingerprint (Guard.Confirm).
//  2. A confirmed leader regularly sends its fingerprint to all members (Guard.Share). A member that has another one
//     differs, and so does a new leader against which a quorum agrees. A node that differs neither serves, campaigns
//     nor confirms, until a confirmed leader finds it equal.
//  3. A node campaigns only while Raft uses the list of members that is on its disk (Guard.MayCampaign). Even if it
//     never served, its empty entries would have a later term, and could replace committed ones.
//  4. A leader that is not confirmed holds back snapshots, because their receiver would agree with it
//     (Guard.AwaitSnapshotPermit).
//
// A confirmed leader is never outvoted. Clients have received values from its state, so a majority that took over with
// another state could repeat them.
//
// Invariants:
//   - A fingerprint is exact or missing. Lag, a failed read and a changing log give no answer, and never a wrong one.
//   - A node that differs still does after a restart. Its snapshot may have kept the wrong state, and the
//     nodes that could object may be down. The restart may also have repaired it, so it confirms a leader
//     with which it then agrees.
//
// A joining node becomes a voter only after a comparison. The hash ignores what commands do, so different builds agree
// on it.
//
// # Limits
//
// Fingerprints cannot catch the following:
//
//   - A command that has different effects on two nodes, or a snapshot that is written wrongly. For those, the leader
//     appends a marker to the log after a start or a join, and then hourly. Each node hashes its whole state at that
//     entry, and compares the digest with those of identical builds (node.TestReplicasAreCompared). Such a difference
//     is only reported, because it does not show which side is wrong. No report is cleared by a later match, because
//     the wrong state may have spread.
//   - A leader that goes wrong while it serves. Clients have received values from its state, so that state prevails.
//     All followers then differ, until they receive its snapshot.
//   - A quorum that goes wrong in the same way before a confirmed leader has noticed, or that has lost commits.
//   - A wrong node that is elected before it has been found out, while the healthy voter is silent. Its snapshot, or a
//     wrong entry in its log, can then reach the third node.
//   - Requests that a wrong follower computes from its data in the two seconds before it is found out.
package containment

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/peer"
)

// Replica is a node's Raft instance, log and snapshots. Its methods may be called at any time, and none waits for Raft.
type Replica interface {
	Term() uint64
	Leads(term uint64) bool
	// Servers returns the list of members that Raft uses.
	Servers() []raft.Server
	// Handled returns what Raft has finished: the last entry that it has appended to its log, and the last index of the
	// snapshot that it has taken or installed.
	Handled() (last EntryID, snapshot uint64)
	// CommitTerm returns the term of the last entry that is known to be committed.
	CommitTerm() uint64

	// These methods read what is on disk. Snapshot returns the zero value if there is none.
	Entry(index uint64, l *raft.Log) error
	LastIndex() (uint64, error)
	Snapshot() (raft.SnapshotMeta, error)
}

// EntryID identifies a log entry.
type EntryID struct{ Index, Term uint64 }

// Config connects a Guard to its node.
type Config struct {
	Node     string
	Election time.Duration // The election timeout, from which all waits are derived.
	Replica  Replica
	FSM      *raftfsm.FSM

	Ask        func(ctx context.Context, addr string, r peer.CompareRequest) (peer.CompareReply, error)
	Disconnect func(addr string) // Makes the next Ask use a new connection.
	// Report is called with each new difference, and Changed when Health may have changed. Neither may block.
	Report  func(difference string)
	Changed func()
	// Record stores why this node differs, or "" once it no longer does. Recorded is what an earlier
	// process has stored.
	Record   func(verdict string) error
	Recorded string
}

// Guard applies the rules on one node.
type Guard struct {
	config    Config
	stored    storedMembers
	answering sync.Mutex // Held during an answer, so that requests do not pile up behind a disk that hangs.

	recording sync.Mutex
	recorded  string // Guarded by recording.

	mu sync.Mutex
	// differs says why this node differs, and is empty if it does not. No entry before differsAt can clear it.
	differs   string
	differsAt uint64 // 0 if only an earlier process has seen the difference.
	// dispute describes a difference for which nobody knows the wrong side. A confirmed leader ends it.
	dispute string
	// others holds the members whose last fingerprint was not this node's. The value is true if the member knows that.
	others  map[string]bool
	matched uint64 // The latest term whose confirmed leader has found this node equal.

	asked     uint64 // The latest term in which this leader began to ask the voters.
	objected  uint64 // The latest term in which a voter objected to this leader.
	confirmed uint64 // The latest term in which this leader was confirmed.
}

// New returns a Guard. It starts no goroutine.
func New(c Config) *Guard {
	return &Guard{config: c, others: map[string]bool{}, differs: c.Recorded, recorded: c.Recorded}
}

// active reports whether the cluster has reached the format from which the rules apply.
func (g *Guard) active() bool { return g.config.FSM.Format() >= engine.ChecksFormat }

// Remedy tells an operator what to do about a node that differs, or about a leader that is not confirmed.
const Remedy = "Keep every data directory, and follow docs/runbook.md#replicas-differ"

// Health returns peer.ReasonDiffers if this node must not serve. It returns peer.ReasonUnconfirmed if a difference may
// be what keeps the cluster from serving, and otherwise the zero value.
func (g *Guard) Health() peer.Health {
	g.mu.Lock()
	defer g.mu.Unlock()

	switch {
	case g.differs != "":
		return peer.Health{Reason: peer.ReasonDiffers, Detail: g.differs + ". " + Remedy}
	case g.dispute != "":
		return peer.Health{
			Reason: peer.ReasonUnconfirmed,
			Detail: "no quorum has confirmed a leader's data, because " + g.dispute +
				". Start the nodes that are down. If that does not help, see docs/runbook.md#replicas-differ",
		}
	}

	return peer.Health{}
}

// Differs reports whether the given member, which may be this node, is known to differ.
func (g *Guard) Differs(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if id == g.config.Node && g.differs != "" {
		return true
	}
	return g.others[id]
}

// MayCampaign returns an error if this node must not ask for votes.
func (g *Guard) MayCampaign() error {
	if g.Differs(g.config.Node) {
		return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"the node's data differs from the cluster's, so it cannot become the leader")
	}

	// The only voter asks for no votes, so Confirm checks it instead.
	if g.active() && len(g.otherVoters()) > 0 && g.usesOtherMembers() {
		return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"the node's list of members is not the one on its disk, so it cannot become the leader")
	}

	return nil
}

// Answer compares this node's fingerprint with the one in a leader's request, and records the result (see judge). The
// reply has no fingerprint, and nothing is recorded, if this node cannot compute its own or is still answering another
// request.
func (g *Guard) Answer(ctx context.Context, r peer.CompareRequest) peer.CompareReply {
	reply := peer.CompareReply{Node: g.config.Node}
	if !g.answering.TryLock() {
		return reply
	}
	defer g.answering.Unlock()

	if own, ok := g.followerFingerprint(ctx, EntryID{r.Index, r.Term}); ok {
		reply.Fingerprint = &own
		reply.Differs = g.judge(r, own == r.Fingerprint)
	}

	return reply
}

// judge records the result of a comparison with a leader, and reports whether this node's answer must not count. Only a
// confirmed leader can mark this node as differing, or clear that mark. A difference from an unconfirmed leader is
// recorded only as a dispute.
func (g *Guard) judge(r peer.CompareRequest, same bool) (abstains bool) {
	const leaderKnowsItDiffers = false
	difference := g.recordComparison(r.Leader, r.Index, same, leaderKnowsItDiffers)

	g.update(func() {
		switch {
		case !r.Confirmed:
			if !same {
				g.dispute = difference
			}

		case !same && g.differsAt == 0:
			g.differs = fmt.Sprintf("this node's data differs from that of the leader %q at Raft log entry %d",
				peer.NameOf(r.Leader), r.Index)
			if g.matched == r.Term { // Only that leader has returned values since, and from its own state.
				g.differs += ". It was equal earlier in that leader's term, so it is safe to replace"
			}
			g.differsAt = r.Index
			g.dispute = ""

		case same && r.Index >= g.differsAt:
			g.clearDifferences()
			g.matched = r.Term
		}

		// A restart may have repaired a difference that only an earlier process has seen.
		differsSinceStart := g.differsAt != 0
		notRepaired := g.differs != "" && !same
		abstains = differsSinceStart || notRepaired
	})

	return abstains
}

// clearDifferences ends any dispute, and marks this node as not differing. The caller must hold g.mu.
func (g *Guard) clearDifferences() {
	g.differs = ""
	g.differsAt = 0
	g.dispute = ""
}

// recordComparison records the outcome of a comparison with a member, and reports a difference that is new. It returns
// the description of a difference, or "" if the member is the same.
func (g *Guard) recordComparison(id string, index uint64, same, knowsItDiffers bool) (difference string) {
	servers := g.config.Replica.Servers()
	isMember := func(node string) bool {
		return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == node })
	}

	g.mu.Lock()
	_, reported := g.others[id]
	maps.DeleteFunc(g.others, func(other string, _ bool) bool { return other == id || !isMember(other) })
	if !same {
		g.others[id] = knowsItDiffers
	}
	g.mu.Unlock()

	if same {
		return ""
	}

	difference = peer.Difference(g.config.Node, id, index)
	if !reported {
		g.config.Report(difference)
	}

	return difference
}

// update calls change with g.mu held. It then notifies the node if its health is affected, and calls record, which may
// wait for the disk.
func (g *Guard) update(change func()) {
	g.mu.Lock()
	oldDiffers := g.differs
	oldDispute := g.dispute
	change()
	changed := g.differs != oldDiffers || g.dispute != oldDispute
	g.mu.Unlock()

	if changed {
		g.config.Changed()
	}

	g.record()
}

// record stores the verdict, which is the text of g.differs, if it has changed. After a failure, the next comparison
// tries again.
func (g *Guard) record() {
	g.recording.Lock()
	defer g.recording.Unlock()

	g.mu.Lock()
	verdict := g.differs
	g.mu.Unlock()

	if verdict == g.recorded {
		return
	}
	if err := g.config.Record(verdict); err == nil {
		g.recorded = verdict
	}
}

func (g *Guard) otherVoters() (voters []raft.Server) {
	for _, x := range g.config.Replica.Servers() {
		if x.Suffrage == raft.Voter && string(x.ID) != g.config.Node {
			voters = append(voters, x)
		}
	}
	return voters
}
