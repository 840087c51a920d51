package node

import (
	"cmp"
	"path/filepath"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/peer"
)

// Nodes that have all lost their data look like the nodes of a new cluster. With Config.ExistingCluster, the operator
// states that they are not. An empty node with that setting then waits, and so do the other empty nodes that list it in
// Config.Join. They can still join a cluster or restore an archive, because neither starts from nothing.
//
// Invariant: an empty node that joins no cluster starts Raft only after founding.try has succeeded, which checks the
// node's own setting. Node.checkObjection checks those of the others just before.

// needsData reports whether this node's own settings forbid a cluster that starts from nothing.
func (c *Config) needsData() bool { return c.ExistingCluster && !c.restores() }

// explainExisting returns an error if Config.ExistingCluster, here or on another node, is why this node waits. If a
// cluster has called it or has a leader, this node is waiting to join that cluster instead, and the result is nil.
func (f *founding) explainExisting() error {
	n := f.n
	if n.waitsToRejoin() || f.sawLeader() {
		return nil
	}
	if n.config.needsData() {
		return n.errNeedsData()
	}

	var err error
	for _, a := range f.answers {
		err = cmp.Or(err, n.checkExistingOn(a.status, a.addr))
	}

	return err
}

// sawLeader reports whether a cluster with a leader answered the last attempt to join.
func (f *founding) sawLeader() bool {
	return slices.ContainsFunc(f.answers, func(a answer) bool { return a.status.Leader != "" })
}

// waitsToRejoin reports whether errCannotRejoin is why this empty node waits.
func (n *Node) waitsToRejoin() bool { return len(n.config.Join) > 0 && n.isClaimed() }

// checkExistingOn returns an error if another empty node forbids the cluster that this one would create.
func (n *Node) checkExistingOn(s peer.Status, addr string) error {
	if !s.ExistingCluster || s.ClusterID != "" || n.config.restores() {
		return nil
	}

	return sqlstate.Errorf(sqlstate.CannotConnectNow,
		"the data directory is empty, and --existing-cluster on the node at %s forbids a new cluster", addr).
		WithHint("%s", n.emptyAdvice())
}

func (n *Node) errNeedsData() error {
	return sqlstate.New(sqlstate.CannotConnectNow,
		"the data directory is empty, and --existing-cluster forbids a new cluster").
		WithHint("%s", n.emptyAdvice())
}

// emptyAdvice lists the ways to end the wait. The one that can repeat values comes last.
func (n *Node) emptyAdvice() string {
	dir, err := filepath.Abs(n.config.DataDir)
	if err != nil {
		dir = n.config.DataDir
	}

	advice := "This node uses " + dir + ". " +
		"If the data is elsewhere, stop the node, and correct --data-dir or mount the volume. "
	if len(n.config.Join) > 0 {
		advice += "If other nodes have it, start them, and make sure that this node can reach them. "
	} else {
		advice += "If a running cluster has it, add --join. "
	}
	if n.config.Archive.Store != nil {
		advice += "If an archive has it, check that every node's --archive names that database. "
	}

	return advice + "If it is lost, " + hold.Restore + ". " +
		"To create a new cluster, whose sequences start from the beginning, " +
		"restart every node without --existing-cluster, and then set it again."
}

// countsAsEmpty reports whether this node's cluster is only the result of starting a new installation, as the package
// does. Other nodes that joined it would start from nothing. The node must be ready.
func (n *Node) countsAsEmpty() bool {
	restored := n.store.Dir.Restored() || n.fsm.Archive().Restored != 0
	return !restored && !n.hadOthers() && n.Unused()
}

// warnIfEmpty warns if a standalone node that counts as empty has started despite Config.ExistingCluster. It may have
// found the package's directory under a missing volume. It cannot wait, because a new installation looks the same.
func (n *Node) warnIfEmpty() {
	if n.config.ExistingCluster && n.countsAsEmpty() {
		n.config.Logger.Warn("--existing-cluster is set, but nothing has been created in this cluster yet",
			"data_dir", n.config.DataDir,
			"effect", "if it has taken the place of another cluster, its sequences will repeat values",
			"remedy", "if you expected data, stop the server, and follow docs/runbook.md#an-unexpected-new-cluster")
	}
}
