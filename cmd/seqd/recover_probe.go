package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// These timeouts limit the two steps of checking a member of the old cluster: connecting, and requesting its status.
var (
	probeDialTimeout   = 3 * time.Second
	probeStatusTimeout = 3 * time.Second
)

// probe is the result of checking whether one member of the old cluster is still running.
type probe struct {
	accepts bool // The member's address accepted a TCP connection.
	status  peer.Status
	err     error // The error from connecting or from requesting the status.
}

// probeMember checks whether a member is up by opening a plain TCP connection to it. It also requests the member's
// status, but only to make the output more informative. That request can fail for a member that is up, for example
// if the member is paused or uses other certificates.
func probeMember(t *peer.Transport, addr string) probe {
	conn, err := net.DialTimeout("tcp", addr, probeDialTimeout)
	if err != nil {
		return probe{err: err}
	}
	_ = conn.Close()

	ctx, cancel := context.WithTimeout(context.Background(), probeStatusTimeout)
	defer cancel()

	status, err := t.Admin(addr).StatusHere(ctx)
	return probe{accepts: true, status: status, err: err}
}

// probeMembers probes the members concurrently, and returns the results in the same order.
func probeMembers(t *peer.Transport, members []peer.NodeStatus) []probe {
	probes := make([]probe, len(members))
	var probing sync.WaitGroup
	for i, m := range members {
		probing.Go(func() { probes[i] = probeMember(t, m.Addr) })
	}

	probing.Wait()
	return probes
}

// handshakeHint is the advice for a member that accepts connections, but fails the handshake.
const handshakeHint = "\nA node whose handshake failed may still be running. It may be paused, it may belong to another user, or its TLS settings may differ. To see the node's state, " +
	"repeat this command with the node's --config file. Alternatively, pass the node's --cluster-cert, --cluster-key and --cluster-ca. If the cluster does not use TLS, omit these three flags."

// requireDown prints the state of every other member, and returns an error unless all are down. A member normally
// counts as up if its address accepts connections. A member named by --assume-down counts as up only if it also
// identifies itself as a node of this cluster.
func requireDown(t *peer.Transport, s *recovery.Survivor, others []peer.NodeStatus, assumeDown []string,
	out io.Writer) error {
	for _, id := range assumeDown {
		if !slices.ContainsFunc(others, func(m peer.NodeStatus) bool { return peer.NameOf(m.ID) == id }) {
			return fmt.Errorf("--assume-down %q: the cluster has no other member with this node ID", id)
		}
	}

	probes := probeMembers(t, others)

	var up []string
	var leader, hint string
	for i, m := range others {
		p := probes[i]
		where := peer.NameOf(m.ID) + " at " + m.Addr
		switch {
		case !p.accepts:
			fmt.Fprintf(out, "node %s does not accept connections, so it is considered down (%v)\n", where, p.err)
			continue
		case p.err == nil && p.status.ClusterID == s.Cluster:
			fmt.Fprintf(out, "node %s is RUNNING, and has applied Raft log entry %d in term %d\n",
				where, p.status.Applied, p.status.Term)
			// The leader of a fenced cluster never serves.
			if a := p.status.Archive; a == nil || a.State != peer.ArchiveFenced {
				leader = cmp.Or(leader, p.status.Describe(p.status.Leader))
			}
		case slices.Contains(assumeDown, peer.NameOf(m.ID)):
			fmt.Fprintf(out, "node %s accepts connections, but is considered down because of --assume-down\n", where)
			continue
		case p.err != nil:
			fmt.Fprintf(out, "node %s ACCEPTS CONNECTIONS, but the handshake failed: %v\n", where, p.err)
			hint = handshakeHint
		case p.status.ClusterID == "":
			fmt.Fprintf(out, "node %s is RUNNING, and is waiting to join a cluster\n", where)
		default:
			fmt.Fprintf(out, "node %s is RUNNING in another cluster (%s). If that cluster is a recovered or restored copy of this one, do not recover again; join that cluster instead\n",
				where, p.status.ClusterID)
		}

		up = append(up, where)
	}

	switch {
	case len(up) > 0 && divergence(s) != "":
		return fmt.Errorf("cannot recover while other members are running (%s), and they may be repeating values. Nothing was changed. Keep every data directory, %s",
			strings.Join(up, ", "), hold.Restore)
	case leader != "":
		return fmt.Errorf("the cluster has a leader (node %s), so the cluster is working and needs no recovery. "+
			"Start this node as usual, or see \"Replacing a node that lost its data\" in docs/backup-and-recovery.md",
			leader)
	case len(up) > 0:
		return fmt.Errorf("cannot recover while other members accept connections (%s): two clusters would return the same values. "+
			"Nothing was changed. If the cluster has permanently lost its quorum, stop these nodes and try again.%s",
			strings.Join(up, ", "), hint)
	}

	return nil
}
