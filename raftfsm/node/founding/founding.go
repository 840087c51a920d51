// Package founding decides which cluster a starting node belongs to. A wrong answer would start a second history, whose
// sequences repeat the values of the first.
//
// A server never creates a cluster. The commands seqd init, seqd restore and seqd cluster recover write a cluster of one
// node, and empty nodes join it. Two kinds of node therefore need a decision:
//
//   - An empty node joins a cluster if it finds one. Otherwise it waits, and says how it can get data.
//   - A node that is the only member of its cluster, and has a --join list, serves only if no other cluster can be at
//     those addresses. It rejects requests to join until then.
//
// Invariants, which TestEveryCluster checks for three nodes:
//
//  1. No decision discards data, and no message advises discarding the only directory that has some.
//  2. Of two nodes with different clusters that can reach each other, at most one keeps its cluster.
//
// The second one relies on the order of a node's steps: it leads its own cluster before it asks the others, so at least
// one of two such nodes sees the other.
//
// The package is pure: it reads no clock, does no I/O and changes nothing in the node. The node collects the [Facts],
// and [Decide] judges them.
package founding

import (
	"cmp"
	"errors"

	"seqd/raftfsm/peer"
)

// Kind says what a node's data directory holds.
type Kind uint8

// These are the kinds. From Unused on, the node is the only member of its cluster.
const (
	Empty      Kind = iota // No cluster.
	Filled                 // A cluster that the directory has received while the node was waiting.
	Unused                 // A cluster that has not served since seqd init, or in which nothing was ever created.
	Standalone             // A cluster that has served, and never had other voters.
	Restored               // A cluster from a backup or an archive.
	Survivor               // A cluster that has had other voters, or was recovered from one that had.
)

// Facts holds what a node knows when it decides.
type Facts struct {
	Own   Own
	Peers []Peer // One survey of the addresses in --join, without the node's own.
	// Expect is --bootstrap-expect, or 0 if the node waits for all addresses.
	Expect int
	// Archive is the target of the node's archive, or "".
	Archive string
	// Incompatible is the error for a peer whose release cannot be in a cluster with this one, or nil.
	Incompatible error
}

// Own describes the node that decides.
type Own struct {
	Kind     Kind
	Dir      string // The absolute path of the data directory, or "" if the node is ephemeral.
	Addr     string // The cluster address.
	Identity peer.Identity
	Instance string // See peer.Status.Instance.
	// Caller describes a member of another cluster that has called the node's address, or is "". Release tells the
	// operator how to make the node forget that call.
	Caller, Release string

	// The remaining fields apply to an empty node.

	Init       string // The command line of seqd init for this node.
	Restore    string // The command line of seqd restore for this node, with a placeholder for the file.
	BeforeInit string // What the operator must do first, or "".
	Nearby     string // A data directory above or below Dir, or "".
	Disturbed  error  // Why the directory can no longer be used without a restart, or nil.
	Archived   error  // Why the archive permits no new cluster, or nil.
}

// Peer is the answer from an address in --join.
type Peer struct {
	Addr   string
	Status peer.Status
	Silent error // Why there is no status, or nil.
	// Unrelated is the reason why the archive of an empty node forbids it to join this peer's cluster, or nil.
	Unrelated error
}

// Action is what a node does next.
type Action uint8

// These are the actions.
const (
	Wait Action = iota // Collect the facts again.
	Join               // Ask to join a cluster, and decide again if that fails.
	Keep               // Serve the cluster that the data directory holds.
	Fail               // Exit.
)

// Decision is the result of Decide.
type Decision struct {
	Action Action
	Addrs  []string // Where to ask, in this order; only for Join.
	Reason string   // The state of the node; empty for Keep.
	Remedy string   // What the operator can do; empty if the node needs no help.
	Cause  error    // Further details for the server log, or nil.
}

// String returns the reason and the remedy as one text.
func (d Decision) String() string {
	if d.Remedy == "" {
		return d.Reason
	}
	return d.Reason + ". " + d.Remedy
}

// Decide returns what a node does, given the facts.
func Decide(f Facts) Decision {
	s := classify(f)

	var d Decision
	switch f.Own.Kind {
	case Filled:
		return Decision{Action: Keep}
	case Empty:
		d = f.decideEmpty(s)
	default:
		d = f.decideAlone(s)
	}

	if d.Action == Wait {
		d.Cause = cmp.Or(d.Cause, s.silence)
	}

	return d
}

// decideEmpty is Decide for a node without a cluster. The first case that applies decides.
func (f Facts) decideEmpty(s survey) Decision {
	var joinable []string
	var unrelated error
	for _, p := range s.led {
		if p.Unrelated == nil {
			joinable = append(joinable, p.Addr)
		}
		unrelated = cmp.Or(unrelated, p.Unrelated)
	}

	switch own := f.Own; {
	case f.Incompatible != nil:
		return Decision{Action: Fail, Reason: f.Incompatible.Error(), Cause: f.Incompatible}
	case own.Disturbed != nil:
		return f.disturbed()
	case len(joinable) > 0:
		return f.joining(joinable)
	case unrelated != nil:
		return f.emptyAnd(unrelated)
	case own.Archived != nil: // This comes before a lost quorum, because only it shows the ID to restore.
		return f.emptyAnd(own.Archived)
	case own.Caller != "" || len(s.leaderless) > 0:
		return f.cannotRejoin(s)
	case s.objection != nil:
		return f.emptyAnd(s.objection)
	}

	return f.nothingFound()
}

// decideAlone is Decide for the only member of a cluster. The first case that applies decides.
func (f Facts) decideAlone(s survey) Decision {
	for _, p := range s.led {
		if !p.Status.Unused {
			return f.rival(p)
		}
	}

	expected := cmp.Or(f.Expect, s.others+1)
	switch kind := f.Own.Kind; {
	case s.twin != "":
		return twinRuns(s.twin)
	case len(s.led) > 0:
		return f.unusedRival(s.led[0])
	case f.Own.Caller != "":
		return f.called()
	case kind == Survivor: // It is the intended cluster already, and its other nodes may be gone.
		return Decision{Action: Keep}
	case s.objection != nil && (kind == Unused || s.disturbed):
		return f.aloneAnd(s.objection)
	case kind != Restored && len(s.leaderless) > 0:
		return f.leaderlessRival(s.leaderless[0])
	case len(s.empty)+1 >= expected:
		return Decision{Action: Keep}
	case kind != Restored:
		return f.awaitingOthers(s, expected)
	}

	// The remaining nodes of the cluster that was restored do not matter if they cannot have a quorum.
	blocking := s.blocking()
	if len(s.empty)+len(s.occupied)-len(blocking)+1 >= expected {
		return Decision{Action: Keep}
	}
	if len(blocking) > 0 {
		return f.oldClusterMayRun(blocking)
	}

	return f.awaitingOthers(s, expected)
}

// survey sorts the answers of the peers.
type survey struct {
	others     int             // Number of addresses that do not belong to this node.
	empty      map[string]bool // IDs of the nodes without a cluster.
	vacant     map[string]bool // Addresses of those nodes, and of this one.
	occupied   []Peer          // All other addresses, including the silent ones.
	led        []Peer          // Members of another cluster that know a leader.
	leaderless []Peer          // Members of another cluster that know none.
	twin       string          // Address of another process that has this node's identity, or "".
	objection  error           // The evidence of a node without a cluster that data may exist.
	disturbed  bool            // One of those nodes has found files in its directory.
	silence    error           // The errors of the addresses that did not answer.
}

func classify(f Facts) survey {
	s := survey{empty: map[string]bool{}, vacant: map[string]bool{f.Own.Addr: true}}
	for _, p := range f.Peers {
		status, own := p.Status, f.Own.Identity
		switch {
		case p.Silent != nil:
			s.silence = errors.Join(s.silence, p.Silent)
		case status.Instance == f.Own.Instance:
			continue // The address is an alias of this node.
		case status.Disturbed:
			s.disturbed = true
			s.objection = cmp.Or(s.objection, f.objectionOf(p))
		case status.ClusterID == "":
			s.empty[status.Node], s.vacant[p.Addr] = true, true
			s.objection = cmp.Or(s.objection, f.objectionOf(p))
		case status.ClusterID == own.ClusterID && status.Node == own.NodeID:
			s.twin = p.Addr
		case status.ClusterID == own.ClusterID:
		case status.Leader != "":
			s.led = append(s.led, p)
		default:
			s.leaderless = append(s.leaderless, p)
		}

		s.others++
		if !s.vacant[p.Addr] {
			s.occupied = append(s.occupied, p)
		}
	}

	return s
}

// blocking returns the addresses at which another cluster may be able to serve. It omits a node whose cluster cannot
// have a quorum, because nodes without that cluster's data run at the addresses of at least half of its voters.
func (s survey) blocking() (addrs []string) {
	for _, p := range s.occupied {
		voters := 0
		lost := 0
		for _, m := range p.Status.Nodes {
			if m.Voter {
				voters++
				if s.vacant[m.Addr] {
					lost++
				}
			}
		}

		if voters == 0 || voters-lost >= peer.Quorum(voters) {
			addrs = append(addrs, p.Addr)
		}
	}

	return addrs
}
