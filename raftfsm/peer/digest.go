package peer

import (
	"context"
	"fmt"
)

// DigestRequest asks a node for the latest digest of its state. See package digest.
type DigestRequest struct {
	// After is the leader's applied index, or 0 if the sender is not the leader. The node computes a digest at every
	// marker after that index.
	After uint64 `json:"after,omitempty"`
}

// DigestReply describes the latest digest of a node's state.
type DigestReply struct {
	ClusterID string `json:"cluster"`
	Node      string `json:"node"`
	Build     string `json:"build"` // Only the digests of one build can be compared.
	Applied   uint64 `json:"applied"`
	Index     uint64 `json:"index"` // Log index of the digest; 0 if this process has not computed one.
	Sum       string `json:"sum"`   // The digest; empty while it is being computed.
	Busy      bool   `json:"busy"`  // It is too early for the next digest.
	Due       bool   `json:"due"`   // It is time for the next digest.
}

// Digest returns the contacted node's latest digest.
func (c *AdminClient) Digest(ctx context.Context, r DigestRequest) (reply DigestReply, err error) {
	err = c.call(ctx, AdminDigest, r, &reply)
	return reply, err
}

// Difference returns the text of Status.Difference. It is the same on both nodes.
func Difference(id, other string, index uint64) string {
	a, b := NameOf(id), NameOf(other)
	return fmt.Sprintf("nodes %q and %q had different data at Raft log entry %d", min(a, b), max(a, b), index)
}

// DifferenceRemedy tells the operator what to do about Status.Difference.
const DifferenceRemedy = "values may repeat, so follow docs/runbook.md#replicas-differ before you stop or replace a node"
