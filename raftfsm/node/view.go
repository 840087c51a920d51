package node

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// This file reads the members and the leader from Raft. None of its functions waits.

func (n *Node) servers() []raft.Server { return n.raft.GetConfiguration().Configuration().Servers }

// otherMembers returns the voters and non-voters other than this node.
func (n *Node) otherMembers() (list []raft.Server) {
	for _, x := range n.servers() {
		if string(x.ID) != n.identity.Node {
			list = append(list, x)
		}
	}
	return list
}

// otherVoters returns all voters except this node.
func (n *Node) otherVoters() (list []raft.Server) {
	for _, x := range n.servers() {
		if x.Suffrage == raft.Voter && string(x.ID) != n.identity.Node {
			list = append(list, x)
		}
	}
	return list
}

// quorum returns the size of a quorum. This node must be a voter.
func (n *Node) quorum() int { return peer.Quorum(len(n.otherVoters()) + 1) }

// hasVoter reports whether the cluster has a voter with the given ID.
func (n *Node) hasVoter(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool {
		return string(s.ID) == id && s.Suffrage == raft.Voter
	})
}

// IsVoter reports whether this node is a voter, and can therefore become the leader.
func (n *Node) IsVoter() bool { return n.hasVoter(n.identity.Node) && n.startup.isAdmitted() }

// onlyVoter reports whether this node is the cluster's only voter.
func (n *Node) onlyVoter() bool {
	return n.startup.isAdmitted() && onlyVoter(n.servers(), n.identity.Node)
}

// onlyMember reports whether this node is the cluster's only member. A removed node can also know just one member.
func (n *Node) onlyMember() bool { return len(n.servers()) == 1 && n.onlyVoter() }

func onlyVoter(servers []raft.Server, node string) bool {
	voters := 0
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
			if s.ID != raft.ServerID(node) {
				return false
			}
		}
	}

	return voters == 1
}

// EachMember calls f with the ID and the cluster address of every member that this node knows, including itself. It
// does not wait for Raft or for the state machine.
func (n *Node) EachMember(f func(id, addr string)) {
	for _, s := range n.servers() {
		f(string(s.ID), string(s.Address))
	}
}

// addressOf returns the cluster address of the member with the given ID, or "" if there is none.
func (n *Node) addressOf(id string) string {
	for _, s := range n.servers() {
		if string(s.ID) == id {
			return string(s.Address)
		}
	}
	return ""
}

// name returns the name and the cluster address of a member, for use in a message.
func (n *Node) name(id string) string { return peer.Name(id, n.addressOf(id)) }

// memberNames lists the names and cluster addresses of all members, for use in a message.
func (n *Node) memberNames() string {
	var names []string
	for _, s := range n.servers() {
		names = append(names, peer.Name(string(s.ID), string(s.Address)))
	}
	return strings.Join(names, ", ")
}

// Leader returns the current leader as known to this node. nodeID is empty if no leader is known.
func (n *Node) Leader() (nodeID, clusterAddr string, isSelf bool) {
	addr, id := n.raft.LeaderWithID()
	return string(id), string(addr), string(id) == n.identity.Node
}

// Term returns the latest Raft term that this node knows of.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// leads reports whether this node is still the Raft leader of the given term.
func (n *Node) leads(term uint64) bool {
	return transport.LeadsInTerm(n.raft.Raft, term)
}

// commitIndex returns the highest index that this node knows to be committed, even if it is withheld from Raft.
func (n *Node) commitIndex() uint64 { return max(n.raft.CommitIndex(), n.raftLog.WithheldCommit()) }

func (n *Node) notLeader() error {
	id, addr, self := n.Leader()
	// Do not redirect the caller. Either no leader is known, or this node is the Raft leader but is not serving at
	// the moment.
	if id == "" || self {
		addr = ""
	}

	return &peer.NotLeader{LeaderAddr: addr}
}

func (n *Node) notServing() error {
	var elsewhere *peer.NotLeader
	if err := n.notLeader(); errors.As(err, &elsewhere) && elsewhere.LeaderAddr != "" {
		return err
	}
	return allocator.ErrNotServing
}
