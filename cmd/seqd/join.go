package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/peer"
)

// join asks a node to join another cluster and waits until the node is a member.
func join(ctx context.Context, n *peer.AdminClient, c *config.Join, out io.Writer) error {
	reply, err := n.Enter(ctx, peer.EnterRequest{Addr: c.Addr, NonVoter: c.NonVoter})
	if err != nil && !errors.Is(err, peer.ErrLost) {
		return err
	}

	for {
		status, err := n.StatusHere(ctx)
		if err == nil && hasJoined(&status, reply.Cluster) {
			_, err = fmt.Fprintf(out, "node %s is a member of cluster %s, with the address %s\n",
				peer.NameOf(status.Node), status.ClusterID, status.AddressOf(status.Node))
			return err
		}

		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the node has started to join, but is not a member yet; check its server log (%w)",
				errors.Join(ctx.Err(), err))
		}
	}
}

// hasJoined reports whether a node is one of several members of the given cluster. The cluster is "" if the reply that
// names it was lost. Any cluster counts then.
func hasJoined(s *peer.Status, cluster string) bool {
	isMember := s.ClusterID != "" && len(s.Nodes) > 1 && s.AddressOf(s.Node) != ""
	return isMember && (cluster == "" || s.ClusterID == cluster)
}
