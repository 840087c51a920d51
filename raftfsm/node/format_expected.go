package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// A node cannot join a cluster whose format it does not support, and the founder is at first the only member. While a
// cluster has fewer members than Config.BootstrapExpect, the nodes in Config.Join therefore limit its format too. The
// leader asks them each time, so the rule survives a restart and a failover.

// expectedNodes summarizes the answers of the nodes that belong to this node's cluster or wait to join it.
type expectedNodes struct {
	count     int         // Number of distinct nodes, including all members.
	oldest    peer.Status // The node that supports the fewest formats; it has only a Version if that is this node.
	addr      string      // Address of that node.
	objection error       // See Node.checkObjection.
}

// askExpected asks the nodes in Config.Join for their formats.
func (n *Node) askExpected(ctx context.Context) (e expectedNodes) {
	e.oldest.Version = n.config.maxFormat()
	names := map[string]bool{peer.NameOf(n.identity.Node): true}
	if n.life.reached(stageStarted) {
		n.EachMember(func(id, _ string) { names[peer.NameOf(id)] = true })
	}

	// Only a member's address may see the cluster ID (see claim.go).
	anonymous, err := n.config.Peer.Anonymous()
	if err != nil {
		return e
	}
	defer anonymous.Close()

	ctx, cancel := context.WithTimeout(ctx, 4*askTimeout) // Each call also needs a new connection.
	defer cancel()

	answers := make([]peer.Status, len(n.config.Join))
	var asking sync.WaitGroup
	for i, addr := range n.config.Join {
		if addr != n.config.Peer.Addr() {
			// An error leaves the status empty.
			asking.Go(func() { answers[i], _ = anonymous.Admin(addr).StatusBrief(ctx) })
		}
	}
	asking.Wait()

	for i, s := range answers {
		inOtherCluster := s.ClusterID != "" && s.ClusterID != n.identity.Cluster
		if s.Node == "" || inOtherCluster {
			continue
		}
		names[peer.NameOf(s.Node)] = true

		addr := n.config.Join[i]
		objection := n.checkObjection(s, addr)
		e.objection = cmp.Or(e.objection, objection)

		if s.Version < e.oldest.Version {
			e.oldest = s
			e.addr = addr
		}
	}

	e.count = len(names)
	return e
}

// tooOld returns an error that names the oldest node.
func (e expectedNodes) tooOld() *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "node %s runs %s and supports only data formats up to %d",
		peer.Name(e.oldest.Node, e.addr), cmp.Or(e.oldest.Release, "an older release"), e.oldest.Version)
}

// errExpectedSilent means that the format of an expected node is unknown.
var errExpectedSilent = sqlstate.New(sqlstate.CannotConnectNow, "fewer nodes respond than --bootstrap-expect requires")

// chooseFormat sets n.startup.foundingFormat before this node creates a cluster. It returns an error if an expected
// node could not join that cluster, or objects to it.
func (n *Node) chooseFormat(ctx context.Context) error {
	e := n.askExpected(ctx)
	if e.count < n.config.BootstrapExpect {
		return errExpectedSilent
	}
	if e.objection != nil {
		return e.objection
	}

	// A cluster with an initial state or an archive starts from a snapshot in the newest format.
	seeded := n.config.InitialState != nil || n.config.Archive.Store != nil
	if seeded && e.addr != "" {
		return e.tooOld().
			WithHint("Upgrade that node. A cluster that is created with an archive, or with options such as --init, needs data format %d.",
				n.config.maxFormat())
	}

	n.startup.foundingFormat = uint64(e.oldest.Version)
	return nil
}

// expectedFormat is like commonFormat for the expected nodes that have not joined yet. A node that does not respond
// blocks the upgrade only while the cluster is new. Later, it has more likely been removed.
func (n *Node) expectedFormat() (uint64, error) {
	if len(n.servers()) >= n.config.BootstrapExpect {
		return uint64(n.config.maxFormat()), nil
	}
	if n.fsm.Format() < n.startup.foundingFormat {
		return n.startup.foundingFormat, nil // This node has just asked them.
	}

	e := n.askExpected(context.Background())
	switch {
	case e.count < n.config.BootstrapExpect && time.Since(n.identity.Founded) < newClusterAge:
		return 0, errExpectedSilent
	case e.addr != "":
		return uint64(e.oldest.Version), e.tooOld()
	}

	return uint64(n.config.maxFormat()), nil
}
