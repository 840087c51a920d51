package peer

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// An address can lead to the wrong member, for example after a stale DNS answer. TLS does not prevent that, because
// nodes may share a certificate. The dialing side therefore checks the node ID in the answer to its handshake.
//
// Invariant: a Raft request for one member never reaches another node, so no node counts twice toward a quorum.

// Members tells a Transport what its node knows about the cluster. The methods must not block.
type Members interface {
	// Expected returns the ID of the member that should have answered at addr, if the node that did answer is known
	// to have another address. Otherwise it returns "", because this node's list of members may be outdated.
	Expected(addr, answered string) string
	// DiskWait returns how much longer than usual a member may need for a Raft request, because its disk is slow.
	DiskWait(id string) time.Duration
}

// SetMembers makes the Transport consult m from now on.
func (t *Transport) SetMembers(m Members) { t.members.Store(&m) }

// RaftTarget returns the address under which the Raft layer dials the given member. It includes the ID, because
// hashicorp/raft passes only the address to the layer, and pools its connections by address.
func RaftTarget(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + addr
}

// splitTarget reverses RaftTarget. A plain address has an empty ID, which matches no member.
func splitTarget(target raft.ServerAddress) (id, addr string) {
	i := strings.LastIndexByte(string(target), '@')
	if i < 0 {
		return "", string(target)
	}
	return string(target[:i]), string(target[i+1:])
}

// emptyNodeKept is how long a member keeps a connection to a node without a cluster. The member does not know that
// node's ID, so it cannot check that the address leads to the right node. Two members that reach an empty node at each
// other's address could otherwise never confirm a leader, and the node could never join.
const emptyNodeKept = 3 * time.Second

var errEmptyNode = errors.New("the node had no cluster when the connection was opened")

// dialForCalls opens a connection for a Client, unless the wrong member answers. A Client would otherwise keep that
// connection even after the address has been corrected. It skips the first check if the answering node has no cluster
// ID.
//
// The caller must repeat the returned check from time to time, because a starting node does not know the members yet.
func (t *Transport) dialForCalls(addr string, s StreamType) (_ net.Conn, check func() error, _ error) {
	conn, other, err := t.handshake(addr, s, handshakeTimeout)
	opened := time.Now()
	check = func() error {
		if other.ClusterID == "" && t.members.Load() != nil && time.Since(opened) > emptyNodeKept {
			return errEmptyNode
		}
		return t.checkMember(addr, other.NodeID)
	}
	if err == nil && other.ClusterID != "" {
		err = check()
		if err != nil {
			_ = conn.Close()
			return nil, nil, err
		}
	}

	return conn, check, err
}

// checkMember returns an error if another member should have answered at addr.
func (t *Transport) checkMember(addr, answered string) error {
	if m := t.members.Load(); m != nil {
		if want := (*m).Expected(addr, answered); want != "" {
			return t.wrongNode(addr, want, answered)
		}
	}
	return nil
}

// wrongNode logs that another node has answered at a member's address, and returns the error for the connection.
func (t *Transport) wrongNode(addr, want, got string) error {
	remedy := "check the DNS record or the proxy of this address, and --cluster-advertise on both nodes"
	if NameOf(got) == NameOf(want) {
		remedy = "the node runs with another data directory than the member, so check its --data-dir and its volume"
	}

	if t.refusals.Due([2]string{addr, got}, time.Now()) > 0 {
		t.config.Logger.Warn("another node answers at a member's address",
			"node", NameOf(want),
			"address", addr,
			"answered", NameOf(got),
			"effect", "the member counts as down",
			"remedy", remedy)
	}

	return &Refused{Reason: fmt.Sprintf("address %s leads to %s", addr, WrongNode(got, want)), answered: got}
}

// misdirected is a Raft connection to the wrong node. It sends only the first byte of a request, which is its type.
// That has no effect on Raft, but it tells a node of another cluster that the caller is a leader (see ForeignCall).
type misdirected struct {
	net.Conn
	err error
}

// Write implements net.Conn. It always fails, and closes the connection.
func (c misdirected) Write(b []byte) (int, error) {
	n, _ := c.Conn.Write(b[:min(len(b), 1)])
	_ = c.Close()
	return n, c.err
}
