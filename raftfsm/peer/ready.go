package peer

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// Opening a connection takes several round trips, and more with TLS: about half a second between continents. During
// a failover, the new leader needs several connections at once for votes and heartbeats, and every other node needs
// a connection to it. Before that, the followers ask each other whether the leader has exited (see LeaderExit).
// These connections are therefore opened in advance.

// sparesKept is the number of idle Raft connections kept for each peer: one for votes and replication, and one for
// heartbeats.
const sparesKept = 2

// KeepReady opens idle connections to the given addresses in advance, so that a failover does not have to wait for new
// connections. It closes idle Raft connections to any other address. It must be called periodically. It dials in the
// background, and does nothing if Config.Network replaces TCP or RaftLayer has not been called.
func (t *Transport) KeepReady(addrs []string) {
	t.mu.Lock()
	layer := t.raft
	t.mu.Unlock()

	if t.config.Network != nil || layer == nil {
		return
	}

	layer.spares.keepOnly(addrs)

	for _, addr := range addrs {
		for _, s := range []StreamType{StreamRPC, StreamAdmin} {
			t.spawn(func() {
				ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
				defer cancel()
				_ = t.Client(addr, s).Connect(ctx) // On failure, the next call of KeepReady retries.
			})
		}

		for range layer.spares.reserveDials(addr) {
			dial := func() { layer.spares.put(addr, layer.dialSpare(addr)) }
			if !t.spawn(dial) {
				layer.spares.put(addr, nil)
			}
		}
	}
}

// dialSpare opens an idle connection to addr and starts watching it. It returns nil if that fails.
func (l *raftLayer) dialSpare(addr string) *spare {
	conn, other, err := l.t.handshake(addr, StreamRaft, handshakeTimeout)
	if err != nil {
		return nil
	}

	s := &spare{conn: conn, node: other.NodeID, woken: make(chan struct{})}
	if !l.t.spawn(s.awaitClose) {
		_ = conn.Close()
		return nil
	}

	return s
}

// spare is an idle Raft connection that has completed its handshake.
type spare struct {
	conn  net.Conn
	node  string        // ID of the node that answered.
	woken chan struct{} // Closed when awaitClose returns.
	err   error         // The read error that ended awaitClose.
}

// awaitClose blocks until the peer closes the idle connection. The method spare.take interrupts this wait when the
// connection is needed.
func (s *spare) awaitClose() {
	_, s.err = s.conn.Read(make([]byte, 1))
	close(s.woken)
}

// take stops watching the idle connection (see awaitClose) and returns it. If the connection is no longer usable, take
// closes it and returns nil.
func (s *spare) take() net.Conn {
	_ = s.conn.SetReadDeadline(time.Unix(1, 0)) // A deadline in the past interrupts awaitClose.
	<-s.woken

	interrupted := errors.Is(s.err, os.ErrDeadlineExceeded)
	if !interrupted || s.conn.SetReadDeadline(time.Time{}) != nil {
		_ = s.conn.Close()
		return nil
	}

	return s.conn
}

// over reports whether the peer has closed the connection.
func (s *spare) over() bool {
	select {
	case <-s.woken:
		return true
	default:
		return false
	}
}

// spares is the pool of idle Raft connections, by address.
type spares struct {
	mu    sync.Mutex
	ready map[string][]*spare
	due   map[string]int // Number of dials in progress, by address.
}

// keepOnly closes the idle connections to addresses that are not in the given list. It also discards the
// connections that the peer has closed.
func (s *spares) keepOnly(addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for addr, list := range s.ready {
		s.ready[addr] = slices.DeleteFunc(list, func(x *spare) bool {
			useless := x.over() || !slices.Contains(addrs, addr)
			if useless {
				_ = x.conn.Close()
			}
			return useless
		})
	}
}

// reserveDials returns how many more idle connections to addr the pool needs, and counts them as dials in progress. The
// caller must try to open that many, and report the result of each attempt by calling spares.put.
func (s *spares) reserveDials(addr string) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := sparesKept - len(s.ready[addr]) - s.due[addr]
	if n <= 0 {
		return 0
	}

	if s.due == nil {
		s.due = map[string]int{}
		s.ready = map[string][]*spare{}
	}
	s.due[addr] += n
	return n
}

// put adds the idle connection x to the pool. It must be called once for each connection that spares.reserveDials asked
// for. If the connection attempt failed, x is nil.
func (s *spares) put(addr string, x *spare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due[addr]--
	if x != nil {
		s.ready[addr] = append(s.ready[addr], x)
	}
}

// take removes and returns an idle connection to the given node at addr, or nil if there is none. It closes the
// connections that it skips because they are broken or lead to another node.
func (s *spares) take(node, addr string) net.Conn {
	for {
		s.mu.Lock()
		list := s.ready[addr]
		if len(list) == 0 {
			s.mu.Unlock()
			return nil
		}

		x := list[len(list)-1]
		s.ready[addr] = list[:len(list)-1]
		s.mu.Unlock()

		if x.node != node {
			_ = x.conn.Close()
			continue
		}
		if conn := x.take(); conn != nil {
			return conn
		}
	}
}
