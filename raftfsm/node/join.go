package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/peer"
)

// A node normally waits joinRetryMin between attempts to join a cluster. The address may belong to an unrelated
// server, which may log every attempt. In that case the delay doubles after each attempt, up to joinRetryMax.
const (
	joinRetryMin = 200 * time.Millisecond
	joinRetryMax = 30 * time.Second
)

// retryDelay returns the delay before the next attempt to join, given the last attempt's error and the previous
// delay.
func retryDelay(err error, last time.Duration) time.Duration {
	if errors.Is(err, peer.ErrNoNode) {
		return min(2*last, joinRetryMax)
	}
	return joinRetryMin
}

// joinOrBootstrap makes a new node join the cluster at one of the addresses in Config.Join, or bootstrap a new
// cluster. If Config.BootstrapExpect is set and no cluster exists, the nodes wait until that many of them are
// running. The node with the lowest ID then bootstraps the cluster, and the others join it.
func (n *Node) joinOrBootstrap(ctx context.Context) error {
	addrs := strings.Join(n.config.Join, ", ")
	what := fmt.Sprintf("looking for a cluster to join at %s", addrs)
	if n.config.BootstrapExpect > 0 {
		what = fmt.Sprintf("looking for a cluster to join at %s; if none exists, a new cluster is created when %d nodes are running", addrs, n.config.BootstrapExpect)
	}
	search := n.beginWait(what)
	defer search.end()
	for pause := joinRetryMin; ; {
		joined, err := n.join(ctx)
		if joined {
			return nil
		}
		if n.config.BootstrapExpect > 0 && n.shouldBootstrap(ctx) {
			n.identity.Cluster = newIdentity("").Cluster
			n.publishIdentity()
			return nil
		}
		search.failed(err)
		pause = retryDelay(err, pause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("could not join a cluster at %v: %w", n.config.Join, errors.Join(context.Cause(ctx), err))
		}
	}
}

// join sends a join request to each address in Config.Join until one succeeds.
func (n *Node) join(ctx context.Context) (bool, error) {
	var failed error
	for _, addr := range n.config.Join {
		if addr == n.config.Peer.Addr() {
			continue // Skip this node's own address, which is in the list if all nodes use the same --join option.
		}
		ask, cancel := context.WithTimeout(ctx, 4*askTimeout)
		reply, err := n.config.Peer.Admin(addr).Join(ask, peer.JoinRequest{
			ID: n.identity.Node, Addr: n.config.Peer.Addr(), Version: n.config.maxFormat(), NonVoter: n.config.NonVoter})
		cancel()
		if err == nil && reply.ClusterID != "" {
			n.identity.Cluster = reply.ClusterID
			n.joining = true
			n.publishIdentity()
			return true, nil
		}
		if errors.Is(err, allocator.ErrNotServing) { // This is normal while a cluster forms, so drop the error's hint.
			err = fmt.Errorf("the node at %s is not in a cluster with a leader yet", addr)
		}
		failed = errors.Join(failed, err)
	}
	if failed == nil {
		failed = errors.New("--join lists no node other than this one")
	}
	return false, failed
}

// shouldBootstrap reports whether this node must bootstrap the cluster: all expected nodes are running, none of
// them belongs to a cluster, and this node has the lowest ID.
func (n *Node) shouldBootstrap(ctx context.Context) bool {
	there := map[string]bool{n.identity.Node: true}
	for _, addr := range n.config.Join {
		other, err := n.config.Peer.Identify(addr)
		switch opening := new(peer.Refused); {
		case ctx.Err() != nil || errors.As(err, &opening):
			return false // The node is still opening its data directory, which may belong to a cluster.
		case err != nil:
			continue
		case other.ClusterID != "" || other.NodeID < n.identity.Node:
			return false
		}
		there[other.NodeID] = true
	}
	return len(there) >= n.config.BootstrapExpect
}

// publishIdentity passes the cluster ID and node ID to this node's storage and transport. The transport sends both
// IDs in its handshakes.
func (n *Node) publishIdentity() {
	if n.storage != nil {
		n.storage.setIdentity(n.identity)
	}
	id := peer.Identity{ClusterID: n.identity.Cluster, NodeID: n.identity.Node}
	n.published.Store(&id)
	if n.config.Identified != nil {
		n.config.Identified(id)
	}
}

// awaitInitialState waits until a node that has just joined has received the cluster's state, and then marks the
// node as ready.
func (n *Node) awaitInitialState(ctx context.Context) {
	defer n.beginWait("waiting to receive the cluster's data after joining").end()
	for ctx.Err() == nil {
		changed := time.After(5 * time.Millisecond)
		if id, _, _ := n.Leader(); id != "" && n.fsm.Applied() > 0 && n.fsm.Applied() >= n.commitIndex() {
			if n.storage != nil && n.joining {
				if err := n.storage.markJoined(); err != nil {
					n.failed(err)
				}
			}
			n.markReady()
			return
		}
		select {
		case <-changed:
		case <-n.down:
			return
		}
	}
}

// markReady marks the node as ready, which lets the function Open return.
func (n *Node) markReady() { n.once.Do(func() { close(n.ready) }) }
