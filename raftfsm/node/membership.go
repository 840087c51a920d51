package node

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// This file holds the leader's side of adding, promoting and removing members.

// anyPrevIndex makes Raft change the members regardless of the index of the previous change.
const anyPrevIndex = 0

// memberChanges orders the changes of the members.
type memberChanges struct {
	turn   chan struct{} // A semaphore.
	joined chan struct{} // Tells manageMembership that another node has just joined.
}

// lock starts a change of the members, and returns false if stop is closed first. After a result of true, the caller
// must call unlock. Each change checks a node and then acts on its ID. Without the lock, a promotion could apply to a
// node that has been replaced since the check.
func (m *memberChanges) lock(stop <-chan struct{}) bool {
	select {
	case m.turn <- struct{}{}:
		return true
	case <-stop:
		return false
	}
}

func (m *memberChanges) unlock() { <-m.turn }

// manageMembership runs for as long as this node serves as leader, unless the node has no cluster port. It first calls
// registerSelf. It then promotes joining nodes to voters once they have caught up, and raises the cluster's format
// version once all members support a newer one.
func (n *Node) manageMembership(l *leadership) {
	if n.config.Peer == nil {
		return
	}

	n.registerSelf(l)
	tick := time.NewTicker(n.timing.Election / 4)
	defer tick.Stop()

	ticks := 0
	for {
		select {
		case <-n.membership.joined:
			n.promoteSoon(l)
		case <-tick.C:
			n.promoteCaughtUp(l)
			if ticks%formatEvery == 0 {
				if err := n.raiseFormat(l.term, l.stop); err != nil {
					n.config.Logger.Debug("could not upgrade the cluster's data format", "error", err)
				}
			}
			ticks++
		case <-l.stop:
			return
		}
	}
}

// registerSelf writes the leader's own address and version to the Raft log if they are missing or outdated. It also
// corrects the leader's address in Raft's list of members. It ignores failures.
func (n *Node) registerSelf(l *leadership) {
	self := codec.Member{
		ID:      n.identity.Node,
		Address: n.config.Peer.Addr(),
		Version: uint64(n.config.maxFormat()),
		Voter:   true,
	}
	if !slices.Contains(n.fsm.Members(), self) {
		// If this fails, the node tries again the next time it becomes the leader.
		_, _ = n.log(codec.Entry{Term: l.term, Member: &codec.PutMember{Member: self}}, l.stop)
	}

	for _, x := range n.servers() {
		// Correct this node's address in the Raft configuration. If the node was first started without a cluster
		// port, its node ID is stored there in place of an address.
		if string(x.ID) == self.ID && string(x.Address) != self.Address {
			_ = n.await(func() error {
				return n.raft.AddVoter(x.ID, raft.ServerAddress(self.Address), anyPrevIndex, enqueueTimeout).Error()
			}, l.stop)
		}
	}
}

// awaitsPromotion reports whether x has joined in order to vote, but is not a voter yet.
func (n *Node) awaitsPromotion(x raft.Server) bool {
	return x.Suffrage != raft.Voter &&
		slices.ContainsFunc(n.fsm.Members(), func(m codec.Member) bool { return m.Voter && m.ID == string(x.ID) })
}

// promoteSoon checks the joining nodes at short intervals, and promotes those that have caught up, because a joining
// node is not ready until it is a voter. It leaves a slow node to the regular checks.
func (n *Node) promoteSoon(l *leadership) {
	for pause := joinPoll; pause < n.timing.Election/4; pause *= 2 {
		if !slices.ContainsFunc(n.servers(), n.awaitsPromotion) {
			return
		}

		select {
		case <-time.After(pause):
			n.promoteCaughtUp(l)
		case <-l.stop:
			return
		}
	}
}

// promoteCaughtUp makes voters of the joining nodes that have caught up with the log and have this leader's fingerprint
// (see containment.Guard.Agrees). It stops at the first promotion that fails.
func (n *Node) promoteCaughtUp(l *leadership) {
	if !n.membership.lock(l.stop) {
		return
	}
	defer n.membership.unlock()

	for _, x := range n.servers() {
		if !n.awaitsPromotion(x) || !n.reportsCaughtUp(x) {
			continue
		}
		if !n.guard.Agrees(untilClosed(l.stop), l.barrier, x) {
			continue
		}

		if err := n.promote(l, x); err != nil {
			n.config.Logger.Warn("could not promote node to voter", "node", x.ID, "address", x.Address, "error", err)
			return
		}
	}
}

// reportsCaughtUp asks the node x for its status, and reports whether it is within maxPromotionLag of this leader.
func (n *Node) reportsCaughtUp(x raft.Server) bool {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	status, err := n.config.Peer.Admin(string(x.Address)).StatusHere(ctx)
	cancel()
	if err != nil || status.Node != string(x.ID) {
		return false
	}

	return status.Applied+maxPromotionLag >= n.fsm.Applied() && status.Applied != 0
}

// promote makes the node x a voter. If this leader has been the only voter so far, it has no leader lease. It
// acquires the lease first, because another leader can be elected once x is a voter.
func (n *Node) promote(l *leadership, x raft.Server) error {
	if n.lease.holder.Exempted() {
		n.lease.holder.Exempt(false)
		if err := n.proposeLease(l.term, l.stop); err != nil {
			n.lease.holder.Exempt(n.onlyVoter())
			return err
		}
	}

	return n.await(func() error {
		return n.raft.AddVoter(x.ID, x.Address, anyPrevIndex, enqueueTimeout).Error()
	}, l.stop)
}

// Join adds a node to the cluster, and first removes the members that the node replaces (see prepareJoin). The node
// starts as a non-voter, so that adding it cannot cause a loss of quorum. Unless it asked to remain one,
// manageMembership promotes it after it has caught up.
func (a admin) Join(ctx context.Context, r peer.JoinRequest) (peer.JoinReply, error) {
	n := a.n
	term, err := n.awaitServing(ctx)
	if err != nil {
		return peer.JoinReply{}, err
	}

	if n.config.Alone != nil {
		return peer.JoinReply{}, n.config.Alone
	}
	if n.startup.undecided.Load() && len(n.servers()) == 1 {
		return peer.JoinReply{}, errChoosingCluster
	}
	if r.ID == "" || r.Addr == "" {
		return peer.JoinReply{}, sqlstate.New(sqlstate.ProtocolViolation,
			"a join request must contain a node ID and an address")
	}

	if !n.membership.lock(ctx.Done()) {
		return peer.JoinReply{}, context.Cause(ctx)
	}
	defer n.membership.unlock()

	// The lock keeps raiseFormat from changing the format until the node is a member.
	if format := n.fsm.Format(); uint64(r.Version) < format {
		return peer.JoinReply{}, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"node %s supports only data formats up to %d, but the cluster uses format %d",
			peer.Name(r.ID, r.Addr), r.Version, format).
			WithHint("Upgrade the node to the release that the other nodes run.")
	}

	var founded time.Time
	if n.isNew() { // Check this first, because prepareJoin may remove a voter.
		founded = n.identity.Founded
	}

	if err := n.prepareJoin(ctx, r); err != nil {
		return peer.JoinReply{}, err
	}
	if err := n.retireRecords(term, r.ID); err != nil {
		return peer.JoinReply{}, err
	}

	m := codec.Member{ID: r.ID, Address: r.Addr, Version: uint64(r.Version), Voter: !r.NonVoter}
	if _, err := n.log(codec.Entry{Term: term, Member: &codec.PutMember{Member: m}}, n.life.leaving()); err != nil {
		return peer.JoinReply{}, err
	}

	err = n.await(func() error {
		return n.raft.AddNonvoter(raft.ServerID(r.ID), raft.ServerAddress(r.Addr), anyPrevIndex, enqueueTimeout).Error()
	}, n.life.leaving())
	if err != nil {
		return peer.JoinReply{}, sqlstate.Errorf(sqlstate.CannotConnectNow, "could not add node %s: %w",
			peer.Name(r.ID, r.Addr), err)
	}

	// A single-node cluster issues no cache leases. Enable them, because the cluster now has another member.
	n.caches.leases.SetDisabled(false)
	signal(n.membership.joined)
	return peer.JoinReply{ClusterID: n.identity.Cluster, Nodes: n.nodes(), Founded: founded, Term: term}, nil
}

// prepareJoin returns an error if a node cannot be added to the cluster. It also removes the members that the new node
// replaces: the member at its address, which has lost its data, and a stopped non-voter with its name.
//
// The new node has no record of the replaced member's votes. It starts Raft only after that voter's removal is
// committed, and it votes only after it has caught up.
func (n *Node) prepareJoin(ctx context.Context, r peer.JoinRequest) error {
	members := n.nodes()
	replaced, err := namesakes(members, r, n.answers)
	if err != nil {
		return err
	}

	for _, x := range members {
		if x.Addr == r.Addr {
			replaced = append(replaced, x.ID)
		}
	}

	const anyCluster = ""
	if err := n.checkNodeAt(ctx, r.ID, r.Addr, anyCluster); err != nil {
		return err
	}
	if len(replaced) == 0 {
		return nil
	}

	// The request may be a delayed copy. Only the process at the new address can show that it still wants to join.
	there, err := n.config.Peer.Identify(r.Addr)
	if err != nil {
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "node %q is unreachable at %s: %w",
			peer.NameOf(r.ID), r.Addr, err)
	}
	if there.ClusterID != "" {
		return sqlstate.Errorf(sqlstate.ObjectInUse, "node %s is already a member", n.name(replaced[0]))
	}

	joinerAsNonVoter := func(x peer.NodeStatus) bool { return x.ID == r.ID && !x.Voter }
	for _, id := range replaced {
		if id == r.ID && slices.ContainsFunc(members, joinerAsNonVoter) {
			continue // The node repeats its request. Its entry is only updated.
		}

		n.config.Logger.Warn("replacing a member that has lost its data",
			"node", id, "address", r.Addr, "new_node", r.ID)
		if err := n.remove(ctx, id); err != nil {
			return err
		}
	}

	return nil
}

// Remove removes the node with the given name or ID from the cluster. If that node is this leader, Remove only
// transfers the leadership, and returns an error.
func (a admin) Remove(ctx context.Context, name string) error {
	n := a.n
	if _, err := n.awaitServing(ctx); err != nil {
		return err
	}

	id, err := n.idOf(name)
	if err != nil {
		return err
	}

	if id != n.identity.Node {
		if !n.membership.lock(ctx.Done()) {
			return context.Cause(ctx)
		}
		defer n.membership.unlock()
		return n.remove(ctx, id)
	}

	if n.onlyVoter() {
		return sqlstate.New(sqlstate.ObjectInUse, "cannot remove the only voter")
	}

	// A leader does not remove itself. It transfers leadership, and then returns an error that tells the caller to
	// repeat the request on the new leader.
	handOverToAny := func() error { return n.handOver(ctx, "") }
	if err := n.onLeadershipLoop(ctx, handOverToAny); err != nil {
		return err
	}

	return n.notServing()
}

// remove takes another node out of Raft's list of members, and then logs its removal. If Raft does not list the node
// but its member record remains, remove only logs the removal. The caller must hold the lock of n.membership.
func (n *Node) remove(ctx context.Context, id string) error {
	isMember := slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id })
	if !isMember {
		if term := n.gate.current(); term != 0 && n.hasMemberRecord(id) {
			return n.logRemoval(term, id) // A leader failed in the middle of this node's join or removal.
		}
		return sqlstate.Errorf(sqlstate.UndefinedObject, "the cluster has no node %q", peer.NameOf(id))
	}

	return n.onLeadershipLoop(ctx, func() error {
		if !n.Serving() {
			return n.notServing()
		}

		term := n.gate.role.Load().term

		// Only one node will remain. A single-node cluster assumes that no cache leases exist, so wait until the
		// departing node's cache lease has expired.
		if len(n.servers()) == 2 {
			if err := n.awaitGrants(ctx); err != nil {
				return err
			}
		}

		err := n.await(func() error {
			return n.raft.RemoveServer(raft.ServerID(id), anyPrevIndex, enqueueTimeout).Error()
		}, n.life.leaving())
		if err != nil {
			n.caches.leases.SetDisabled(false)
			return sqlstate.Errorf(sqlstate.CannotConnectNow, "could not remove node %s: %w", n.name(id), err)
		}

		if n.onlyVoter() {
			n.lease.holder.Exempt(true)
		}

		return n.logRemoval(term, id)
	})
}
