package node

import (
	"bytes"
	"context"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// A running standalone node can be told to join another cluster, provided that it holds no data. The node shuts
// down, discards its one-node cluster, and restarts as if --join had been given. The ordinary startup code then
// joins the cluster.

// Enter handles an administrator's request that this standalone node join another cluster. It checks that the node
// can do so, and then calls Config.Enter, which restarts the node.
func (a admin) Enter(ctx context.Context, r peer.EnterRequest) (peer.EnterReply, error) {
	n := a.n
	reply := peer.EnterReply{Node: n.identity.Node}
	if _, err := n.awaitServing(ctx); err != nil {
		return reply, err
	}
	if n.startup.undecided.Load() {
		return reply, errChoosingCluster
	}
	if n.config.Alone != nil {
		return reply, n.config.Alone
	}
	if n.config.Enter == nil {
		return reply, sqlstate.New(sqlstate.FeatureNotSupported,
			"this node does not support requests to join another cluster")
	}

	if others := len(n.servers()) - 1; others > 0 {
		return reply, sqlstate.Errorf(sqlstate.ObjectInUse, "node %s already belongs to a cluster of %d nodes",
			n.name(reply.Node), others+1).
			WithHint("Remove the node from its current cluster, then start the node with an empty data directory and --join.")
	}
	if !n.Blank() {
		return reply, sqlstate.Errorf(sqlstate.ObjectInUse,
			"node %s cannot join: objects have been created on it, and joining would delete its data",
			n.name(reply.Node)).
			WithHint("Start the node with an empty data directory and --join. Alternatively, to keep the node's data, make the other nodes join it.")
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
	case status.ClusterID == n.identity.Cluster:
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
	n.config.Enter(r)
	return reply, nil
}

// Unused reports whether the node is standalone and holds no data, so that storage.Forget would lose nothing. The node
// must be ready. It has then applied its whole log, unless it has other members or its state differs.
func (n *Node) Unused() bool { return n.onlyMember() && !n.guard.Differs(n.identity.Node) && n.Blank() }

// Blank reports whether the node's state is identical to that of a newly created cluster, in any locale.
func (n *Node) Blank() bool {
	_, store, _ := n.fsm.State()
	fresh := engine.NewStoreWithLocale(store.Catalog().InitialLocale())
	if store.Catalog().NextOID() != fresh.Catalog().NextOID() {
		return false
	}

	content := func(s *engine.Store) []byte {
		var b bytes.Buffer
		if err := codec.WriteSnapshot(&b, codec.Header{}, s, &codec.Cluster{Format: engine.NewestFormat}); err != nil {
			return nil
		}
		return b.Bytes()
	}

	have := content(store)
	return have != nil && bytes.Equal(have, content(fresh))
}
