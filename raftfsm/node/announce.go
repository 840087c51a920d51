package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// A member may restart with a new address or version, so that its record in the Raft log is outdated. The member
// can still reach the other members, but the leader would keep dialing the old address. The member therefore
// announces itself to the leader, and the leader updates the Raft configuration in place. Removing the member and
// adding it again would also work, but the member could not vote for a while.

// announceEvery is the interval, in election timeouts, at which a node resends its changed address or version to
// the leader.
const announceEvery = 2

// announceWarnAfter is the number of failed announcements after which a node with a new address logs a warning.
const announceWarnAfter = 3

// announce periodically sends this node's address and version to the leader, until the cluster has recorded them.
func (n *Node) announce() {
	tick := time.NewTicker(announceEvery * n.timing.Election)
	defer tick.Stop()

	for failures := 0; !n.isRegistered(); {
		select {
		case <-tick.C:
		case <-n.life.down():
			return
		}

		if n.Serving() {
			continue // The leader records its own address in registerSelf.
		}

		err := n.notifyLeader()
		if err == nil {
			continue
		}

		failures++
		if old := n.addressOf(n.identity.Node); failures == announceWarnAfter && old != "" && old != n.self().Addr {
			cause, remedy := n.addressConflict()
			n.config.Logger.Warn("the cluster has not recorded this node's new address",
				"old_address", old, "error", cmp.Or(cause, err.Error()),
				"remedy", cmp.Or(remedy,
					"restart this node at its old address, and move it only while the other voters have a quorum"))
		}
	}
}

// addressConflict describes why the cluster cannot record this node's address, if it has that on record for another
// member. Otherwise both results are empty.
func (n *Node) addressConflict() (cause, remedy string) {
	recorded := n.addressOf(n.identity.Node)
	if n.config.Peer == nil || recorded == "" {
		return "", ""
	}

	addr := n.config.Peer.Addr()
	for _, x := range n.servers() {
		if string(x.Address) == addr && string(x.ID) != n.identity.Node {
			other := peer.NameOf(string(x.ID))
			return fmt.Sprintf("this node runs at %s, which the cluster has on record for node %q", addr, other),
				fmt.Sprintf("restart this node at %s, and if the two have swapped their addresses, restart node %q at %s",
					recorded, other, addr)
		}
	}

	return "", ""
}

func (n *Node) self() peer.Announcement {
	return peer.Announcement{ID: n.identity.Node, Addr: n.config.Peer.Addr(), Version: n.config.maxFormat()}
}

// isRegistered reports whether the cluster has recorded this node's current address and version, according to the
// log entries applied on this node.
func (n *Node) isRegistered() bool {
	self := n.self()
	return slices.ContainsFunc(n.servers(), func(x raft.Server) bool {
		return string(x.ID) == self.ID && string(x.Address) == self.Addr
	}) && slices.ContainsFunc(n.fsm.Members(), func(m codec.Member) bool {
		return m.ID == self.ID && m.Address == self.Addr && m.Version == uint64(self.Version)
	})
}

// contacts returns the addresses at which this node can ask about its own membership. A node whose join was interrupted
// may know no members, or only former ones, so it also uses Config.Join.
func (n *Node) contacts() (addrs []string) {
	for _, x := range n.otherMembers() {
		addrs = append(addrs, string(x.Address))
	}

	if n.isJoining() {
		for _, addr := range n.config.Join {
			if addr != n.config.Peer.Addr() && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}

	return addrs
}

// notifyLeader sends this node's address and version to each member in turn, until one request reaches the leader.
func (n *Node) notifyLeader() (err error) {
	self := n.self()
	for _, addr := range n.contacts() {
		ctx, cancel := context.WithTimeout(context.Background(), 4*askTimeout)
		err = n.config.Peer.Admin(addr).Announce(ctx, self)
		cancel()
		if err == nil {
			return nil
		}
	}

	return err
}

// Announce records a member's new address and version. It runs on the leader, and first checks that the member
// responds at that address.
func (a admin) Announce(ctx context.Context, r peer.Announcement) error {
	n := a.n
	term, err := n.awaitServing(ctx)
	if err != nil {
		return err
	}
	if !n.membership.lock(ctx.Done()) {
		return context.Cause(ctx)
	}
	defer n.membership.unlock()

	servers := n.servers() // A name is not enough here, or a replaced data directory could displace its successor.
	i := slices.IndexFunc(servers, func(x raft.Server) bool { return string(x.ID) == r.ID })
	if i < 0 {
		return sqlstate.Errorf(sqlstate.UndefinedObject, "the cluster has no node %q with this data directory",
			peer.NameOf(r.ID))
	}

	for _, x := range servers {
		if string(x.Address) == r.Addr && string(x.ID) != r.ID {
			return sqlstate.Errorf(sqlstate.ObjectInUse, "node %q already has the address %s",
				peer.NameOf(string(x.ID)), r.Addr).
				WithHint("If that node now has a different address, start it first, so that the cluster learns its new address.")
		}
	}

	if err := n.checkNodeAt(ctx, r.ID, r.Addr, n.identity.Cluster); err != nil {
		return err
	}

	if string(servers[i].Address) != r.Addr {
		n.config.Logger.Info("member address changed",
			"node", r.ID, "old_address", servers[i].Address, "new_address", r.Addr)
		if err := n.await(func() error { return n.readdress(servers[i], r.Addr) }, n.life.leaving()); err != nil {
			return sqlstate.Errorf(sqlstate.CannotConnectNow, "could not change the address of node %s to %s: %w",
				n.name(r.ID), r.Addr, err)
		}
	}

	m := codec.Member{ID: r.ID, Address: r.Addr, Version: uint64(r.Version), Voter: servers[i].Suffrage == raft.Voter}
	members := n.fsm.Members()
	if j := slices.IndexFunc(members, func(m codec.Member) bool { return m.ID == r.ID }); j >= 0 {
		m.Voter = members[j].Voter
	}

	_, err = n.log(codec.Entry{Term: term, Member: &codec.PutMember{Member: m}}, n.life.leaving())
	return err
}

// readdress changes a member's address without changing its voting status.
func (n *Node) readdress(x raft.Server, addr string) error {
	if x.Suffrage == raft.Voter {
		return n.raft.AddVoter(x.ID, raft.ServerAddress(addr), 0, enqueueTimeout).Error()
	}
	return n.raft.AddNonvoter(x.ID, raft.ServerAddress(addr), 0, enqueueTimeout).Error()
}

// checkNodeAt returns an error unless the node with the given ID responds at addr. If cluster is not empty, the
// node must also belong to that cluster.
func (n *Node) checkNodeAt(ctx context.Context, id, addr, cluster string) error {
	ask, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	status, err := n.config.Peer.Admin(addr).StatusHere(ask)
	switch {
	case err != nil:
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "node %q is unreachable at %s: %w",
			peer.NameOf(id), addr, err).
			WithHint("Check the address that the node advertises.")
	case status.Node != id:
		n.config.Peer.Client(addr, peer.StreamAdmin).Disconnect() // The address may be correct at the next attempt.
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "address %s belongs to %s",
			addr, peer.WrongNode(status.Node, id)).
			WithHint("Check the DNS record or the proxy of this address, and --cluster-advertise on both nodes.")
	case cluster != "" && status.ClusterID != cluster:
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "node %q at %s belongs to another cluster",
			peer.NameOf(id), addr)
	}

	return nil
}
