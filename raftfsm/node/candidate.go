package node

import "github.com/hashicorp/raft"

// demoteStuckCandidate turns this node back into a follower if it is a Raft candidate that also has a known leader.
// Such a candidate rejects all vote requests, because it has a leader. It also never notices a failure of that
// leader, because only followers time out on heartbeats. If the other nodes need its vote, the cluster has no
// leader until the old one returns.
//
// hashicorp/raft reaches this state in two ways: a candidate installs a snapshot from its own term, or the target
// of a leadership transfer hears from a leader of its own term. Normally the next heartbeat makes the node a
// follower. If the leader fails before sending it, this function injects a synthetic heartbeat. The node then times
// out as usual, forgets the leader, and starts an election.
func (t *transport) demoteStuckCandidate() {
	r := t.raft.Load()
	if r == nil {
		return
	}
	// Read the term first. If it were read after the checks below, the synthetic heartbeat could carry a newer term
	// than the one that was checked.
	term := r.CurrentTerm()
	if r.State() != raft.Candidate {
		return
	}
	address, id := r.LeaderWithID()
	if id == "" || address == t.LocalAddr() {
		return // This is an ordinary candidate, or it has just been elected.
	}
	t.deliver(raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: t.header(id, address), Term: term},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}
