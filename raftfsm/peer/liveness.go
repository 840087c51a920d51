package peer

import (
	"context"
	"errors"
	"syscall"
	"time"
)

// When a process exits, the kernel closes its connections and its listener. This file lets other nodes observe
// both. Neither observation proves that the process has exited, because a firewall or a proxy can have the same
// effect.

// RaftConnected reports whether the node with the given ID has an open Raft connection to this node. The returned
// channel is closed when an incoming Raft connection from any node is next closed.
//
// The raft library closes an incoming connection only after it has processed all requests on it. If the result is
// false, no request from that node is pending.
func (t *Transport) RaftConnected(node string) (connected bool, closed <-chan struct{}) {
	t.mu.Lock()
	l := t.raft
	t.mu.Unlock()

	if l == nil {
		return false, nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.disconnected == nil {
		l.disconnected = make(chan struct{})
	}

	for c := range l.conns {
		if c.from != "" && c.from == node {
			return true, l.disconnected
		}
	}

	return false, l.disconnected
}

// Refuses dials addr and reports whether the TCP connection is refused, which normally means that no process
// listens there. Every other result is false: a timeout (an overloaded or unreachable machine, or a full accept
// queue), a connection that is accepted and then closed, and a handshake that fails or succeeds.
func (t *Transport) Refuses(addr string, timeout time.Duration) bool {
	// Perform the whole handshake. A running node logs a warning for a connection that closes without one.
	conn, _, err := t.handshake(addr, StreamAdmin, timeout)
	if conn != nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// LeaderExit is a voter's answer to the question whether the leader's process appears to have exited.
type LeaderExit struct {
	Node string `json:"node"` // ID of the responding node.
	// Term is the term whose leader appears to have exited. It is 0 if the node has observed no exit.
	Term uint64 `json:"term"`
	// LastTerm and LastIndex identify the last entry of the node's Raft log. They are valid if Term is not 0.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
}

// LeaderExit asks the contacted node whether the leader's process appears to have exited.
func (c *AdminClient) LeaderExit(ctx context.Context) (reply LeaderExit, err error) {
	err = c.call(ctx, AdminLeaderExit, nil, &reply)
	return reply, err
}
