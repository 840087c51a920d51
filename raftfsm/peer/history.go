package peer

import "context"

// Fingerprint summarizes what a node has made of the Raft log up to a committed entry. See package containment.
type Fingerprint struct {
	Hash    uint64 `json:"hash"`    // See raftfsm.History.
	Members string `json:"members"` // The ID and the suffrage of each member, in a canonical form.
}

// CompareRequest carries a leader's fingerprint at a committed entry of its own term.
type CompareRequest struct {
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
	Index  uint64 `json:"index"`
	Fingerprint
	// Confirmed is true if a quorum has agreed with the leader in this term. Its fingerprint then decides who differs.
	Confirmed bool `json:"confirmed,omitempty"`
}

// CompareReply carries a member's fingerprint at the same entry.
type CompareReply struct {
	Node        string       `json:"node"`
	Fingerprint *Fingerprint `json:"fingerprint,omitempty"` // Nil if the node cannot compute it at the moment.
	// The node knows that it differs, so its answer does not count.
	Differs bool `json:"differs,omitempty"`
}

// Compare exchanges fingerprints with the contacted node.
func (c *AdminClient) Compare(ctx context.Context, r CompareRequest) (reply CompareReply, err error) {
	err = c.call(ctx, AdminCompare, r, &reply)
	return reply, err
}
