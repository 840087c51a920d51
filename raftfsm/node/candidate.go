package node

import "github.com/hashicorp/raft"

// demoteStuckCandidate works around a state in which hashicorp/raft gets stuck: the node is a candidate but also
// has a known leader. The node then rejects all vote requests, because it has a leader. It also never notices when
// that leader fails, because only followers time out on heartbeats. If the other nodes need its vote, they cannot
// elect a new leader.
//
// The state arises in two ways:
//   - A candidate installs a snapshot from its own term.
//   - The target of a leadership transfer hears from a leader of its own term.
//
// Normally the next heartbeat makes the node a follower again. The leader may fail before sending one, so this
// function injects a synthetic heartbeat. The node then times out as usual and starts an election.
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
