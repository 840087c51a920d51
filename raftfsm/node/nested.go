package node

import (
	"context"
	"errors"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// checkNotNested returns an error if the data directory is new, and is above or below an existing one. Such a node may
// join a cluster, but must not create one.
func (n *Node) checkNotNested() error {
	if n.config.Ephemeral || n.config.Seams.Disk != nil {
		return nil
	}

	other := storage.NestedWith(n.config.DataDir)
	if other == "" {
		return nil
	}

	return nestedError{sqlstate.Errorf(sqlstate.CannotConnectNow,
		"this node cannot create a new cluster in %s, because %s already holds seqd's data, "+
			"and sequences would return the same values again", n.config.DataDir, other).
		WithHint("To use that data, pass --data-dir %s. If a backup was restored there by mistake, stop this node and restore it with --data-dir %s. "+
			"Otherwise, join a running cluster with --join, or choose a directory elsewhere.", other, n.config.DataDir)}
}

// nestedError includes the hint in its text, because the process prints only that text when it exits.
type nestedError struct{ cause *sqlstate.Error }

func (e nestedError) Error() string { return e.cause.Message + ". " + e.cause.Hint }
func (e nestedError) Unwrap() error { return e.cause }

// awaitClusterIfNested makes a new node with a nested data directory wait until a cluster exists at an address in
// Config.Join. The node must not have published its identity yet. The other new nodes then see it as still opening its
// data directory, so they do not create a cluster either.
func (n *Node) awaitClusterIfNested(ctx context.Context) error {
	nested := n.checkNotNested()
	if nested == nil {
		return nil
	}

	search := n.beginWait("looking for an existing cluster to join at " + strings.Join(n.config.Join, ", "))
	defer search.end()

	for {
		fresh := map[string]bool{}
		for _, addr := range n.config.Join {
			if other, err := n.config.Peer.Identify(addr); err == nil && other.ClusterID != "" {
				return nil
			} else if err == nil {
				fresh[peer.NameOf(other.NodeID)] = true
			}
		}

		if expect := n.config.BootstrapExpect; expect >= max(2, len(n.config.Join)) && len(fresh) == expect-1 {
			return nested // All other nodes are new, and they are too few to create a cluster once this one has exited.
		}

		search.failed(errors.Unwrap(nested))
		select {
		case <-time.After(joinRetryMin):
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), nested)
		}
	}
}
