package node

import (
	"context"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// An administrator can tell an empty node where to join. A serving standalone node can be told too, provided that it
// holds no data. That node shuts down, discards its one-node cluster, and restarts as if --join had been given.

// Enter handles an administrator's request that this node join a cluster.
func (a admin) Enter(ctx context.Context, r peer.EnterRequest) (peer.EnterReply, error) {
	n := a.n
	own := *n.callers.published.Load()
	reply := peer.EnterReply{Node: own.NodeID}

	enter := func(r peer.EnterRequest) { n.startup.entered.Store(&r) }
	if own.ClusterID != "" {
		if err := n.checkMayLeave(ctx); err != nil {
			return reply, err
		}
		enter = n.config.Enter
	}

	anonymous, err := n.config.Peer.Anonymous()
	if err != nil {
		return reply, err
	}
	defer anonymous.Close()

	status, err := anonymous.Admin(r.Addr).Status(ctx)
	switch {
	case err != nil:
		return reply, sqlstate.Errorf(sqlstate.CannotConnectNow,
			"could not get the status of the node at %s: %w", r.Addr, err)
	case status.Instance == n.process.id || (own.ClusterID != "" && status.ClusterID == own.ClusterID):
		return reply, sqlstate.Errorf(sqlstate.ObjectInUse,
			"address %s belongs to this node; specify a node of the cluster to join", r.Addr)
	case status.ClusterID == "" || status.Leader == "":
		return reply, sqlstate.Errorf(sqlstate.CannotConnectNow,
			"the node at %s does not belong to a cluster that has a leader", r.Addr)
	}

	if err := n.checkFormats(answer{r.Addr, status}); err != nil {
		return reply, sqlstate.Errorf(sqlstate.FeatureNotSupported, "%w", err)
	}

	reply.Cluster = status.ClusterID
	enter(r)
	return reply, nil
}

// checkMayLeave returns an error unless this node can give up its cluster without losing anything.
func (n *Node) checkMayLeave(ctx context.Context) error {
	if !n.life.reached(stageStarted) {
		return allocator.ErrNotServing
	}

	// A follower must answer for itself, and not refer the request to its leader.
	name := n.name(n.identity.Node)
	if members := len(n.servers()); members > 1 {
		return sqlstate.Errorf(sqlstate.ObjectInUse, "node %s already belongs to a cluster of %d nodes", name, members).
			WithHint("Run seqd cluster status to see them. To move the node to another cluster, " +
				"remove it from this one, and then start it with an empty data directory and --join.")
	}
	if _, err := n.awaitServing(ctx); err != nil {
		return err
	}

	switch {
	case n.startup.undecided.Load():
		return errChoosingCluster
	case n.config.Alone != nil:
		return n.config.Alone
	case n.config.Enter == nil:
		return sqlstate.New(sqlstate.FeatureNotSupported, "this node does not support requests to join another cluster")
	case !n.Blank():
		return sqlstate.Errorf(sqlstate.ObjectInUse,
			"node %s cannot join: objects have been created on it, and joining would delete its data", name).
			WithHint("To keep the node's data, make the other nodes join it. " +
				"Only if nobody needs that data, start the node with an empty data directory and --join.")
	}

	return nil
}

// Unused reports whether the node is standalone and holds no data, so that storage.Forget would lose nothing. The node
// must be ready. It has then applied its whole log, unless it has other members or its state differs.
func (n *Node) Unused() bool { return n.onlyMember() && !n.guard.Differs(n.identity.Node) && n.Blank() }

// Blank reports whether the node's state is identical to that of a newly created cluster, in any locale.
func (n *Node) Blank() bool {
	if n.fsm.Catalog().NextOID() != storage.FirstOID() { // This check needs no copy of the state.
		return false
	}
	_, store, _ := n.fsm.State()
	return storage.Pristine(store)
}
