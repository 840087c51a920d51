package peer

import (
	"context"
	"errors"
	"sync"
)

// Starting reports whether the responding node has not started Raft yet. Such a node reports only its identity.
func (s *Status) Starting() bool { return s.Started.IsZero() && len(s.Nodes) == 0 }

// AddressOf returns the cluster address of the member with the given ID, or "" if there is none.
func (s *Status) AddressOf(id string) string {
	for _, n := range s.Nodes {
		if n.ID == id {
			return n.Addr
		}
	}
	return ""
}

// Describe is like Name for a member of the cluster, but does not quote the name.
func (s *Status) Describe(id string) string {
	if addr := s.AddressOf(id); addr != "" && addr != id {
		return NameOf(id) + " at " + addr
	}
	return NameOf(id)
}

// IDOf is like Resolve for the members of the cluster.
func (s *Status) IDOf(name string) (string, error) {
	var ids []string
	for _, n := range s.Nodes {
		ids = append(ids, n.ID)
	}
	return Resolve(name, ids)
}

// IDAt returns the ID of the member that has the given cluster address. It returns a member's name, and any other
// text, unchanged.
func (s *Status) IDAt(addr string) string {
	found := addr
	for _, n := range s.Nodes {
		if NameOf(n.ID) == addr {
			return addr
		}
		if n.Addr == addr {
			found = n.ID
		}
	}

	return found
}

// StatusBrief is like StatusHere, but asks a leader not to query the other nodes for their lag. The request differs
// only in having a body.
func (c *AdminClient) StatusBrief(ctx context.Context) (Status, error) {
	var own Status
	err := c.call(ctx, AdminStatus, struct{}{}, &own)
	return own, err
}

// IsStatusBrief reports whether an administrative request comes from AdminClient.StatusBrief.
func IsStatusBrief(kind byte, body []byte) bool { return kind == AdminStatus && len(body) > 0 }

// StatusAt returns the brief status of the node at the address of a member of the given cluster. If another member
// answers there, the status has only that node's identity. After any other error, it is empty.
func (t *Transport) StatusAt(ctx context.Context, addr, cluster string) Status {
	s, err := t.Admin(addr).StatusBrief(ctx)
	if refused, ok := errors.AsType[*Refused](err); ok && refused.answered != "" {
		return Status{ClusterID: cluster, Node: refused.answered}
	}
	return s
}

// Update copies what a member of the given cluster reports about itself. It returns false unless the report comes
// from that member while it runs Raft. A node that has lost its data has no cluster.
func (n *NodeStatus) Update(cluster string, own *Status) bool {
	if own.ClusterID != cluster {
		return false
	}

	if own.Node != n.ID {
		if NameOf(own.Node) != NameOf(n.ID) {
			n.AnsweredBy = own.Node
		}
		return false
	}

	if own.Starting() {
		if own.Health.HasLostCommits() {
			n.Health = own.Health
		}
		return false
	}

	n.Version = own.Version
	n.DiskFull = own.DiskFull
	n.Release = own.Release
	n.Started = own.Started
	n.Health = own.Health
	n.Disk = own.Disk
	n.Difference = own.Difference
	n.Archive = own.Archive
	n.DataAtRisk = own.DataAtRisk
	n.Warnings = own.Warnings
	n.LastBackup = own.LastBackup
	return true
}

// PollNodes completes a Status that did not come from the leader, by asking each member for its own status. Only
// the leader knows the replication lag, so Lag is set to 0 for every member that responds before ctx is done.
func (t *Transport) PollNodes(ctx context.Context, s *Status) {
	var all sync.WaitGroup
	for i := range s.Nodes {
		all.Go(func() {
			n := &s.Nodes[i]
			here := *s
			if n.ID != s.Node {
				here = t.StatusAt(ctx, n.Addr, s.ClusterID)
			}
			if n.Update(s.ClusterID, &here) {
				n.Lag = new(int64)
			}
		})
	}

	all.Wait()
}
