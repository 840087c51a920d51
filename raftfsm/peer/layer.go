package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// RaftLayer returns the stream layer for raft.NewNetworkTransport. Incoming Raft connections are refused until
// RaftLayer is first called. Closing the layer closes only the Raft connections.
func (t *Transport) RaftLayer() raft.StreamLayer {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.raft == nil {
		t.raft = &raftLayer{
			t:        t,
			accepted: make(chan net.Conn),
			closed:   make(chan struct{}),
			conns:    map[*raftConn]struct{}{},
		}
	}
	return t.raft
}

type raftLayer struct {
	t        *Transport
	accepted chan net.Conn
	closed   chan struct{}

	sending atomic.Int64 // The time that Transport.SendingUntil returns, in Unix nanoseconds.
	spares  spares

	mu   sync.Mutex
	done bool
	// Open connections. The layer's Close method closes them, because hashicorp/raft does not.
	conns map[*raftConn]struct{}
	// Closed when an incoming connection closes; nil if Transport.RaftConnected has not been called since.
	disconnected chan struct{}
}

type raftConn struct {
	net.Conn
	layer *raftLayer
	from  string // ID of the node that dialed; "" for an outgoing connection.
	to    string // ID of the node that was dialed; "" for an incoming connection.
	flow  flow
	// These two fields describe the message being sent: "timeout" is how long hashicorp/raft waits for the response
	// (0 means forever), and "sent" is the number of bytes written so far. No lock is needed, because only one
	// goroutine uses a connection at a time.
	timeout time.Duration
	sent    int
}

// maxStall is how long a write may make no progress before it fails. The snapshot timeout of hashicorp/raft is too
// long to detect a stall, because it includes the time to restore the snapshot.
const maxStall = 10 * time.Second

// SetDeadline implements net.Conn. hashicorp/raft sets a single deadline for a request and its response, regardless
// of their size. A large message on a slow link would miss that deadline, so raftConn restarts the timeout after
// each chunk that it writes.
func (c *raftConn) SetDeadline(t time.Time) error {
	c.sent = 0
	c.timeout = 0
	if !t.IsZero() {
		c.timeout = time.Until(t)
	}
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn. If the message has a deadline and exceeds writeChunkSize, Write uses flow control, and
// fails only on an error or a stall. It then restarts the timeout for the response, and adds the time that the message
// may still be in transit.
func (c *raftConn) Write(b []byte) (int, error) {
	if c.timeout <= 0 || c.sent+len(b) <= writeChunkSize {
		c.sent += len(b)
		return c.Conn.Write(b)
	}

	n, err := c.flow.write(b, min(c.timeout, maxStall), c.recordProgress)
	if err == nil {
		err = c.Conn.SetReadDeadline(time.Now().Add(c.timeout + MaxTransitTime(c.sent)))
	}

	return n, err
}

// recordProgress is called after part of a large message has been written. It extends the time that
// Transport.SendingUntil returns. The first bytes of a message do not extend it, because the socket buffer accepts them
// even if the peer is unreachable.
func (c *raftConn) recordProgress(bytes int) {
	c.sent += bytes
	if c.sent > 2*minWindow {
		wait := min(c.timeout, maxStall) + MaxTransitTime(c.sent)
		c.layer.sending.Store(time.Now().Add(wait).UnixNano())
	}
}

// SendingUntil returns the time until which a large Raft message may still be in transit. That time is extended
// whenever the message makes progress. New log entries may be unable to commit until the message has arrived. Until
// the returned time, the leader's health check therefore does not treat a lack of commits as a failure.
func (t *Transport) SendingUntil() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.raft == nil {
		return time.Time{}
	}
	return time.Unix(0, t.raft.sending.Load())
}

// Close implements net.Conn. For an incoming connection, it wakes the callers of Transport.RaftConnected.
func (c *raftConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	if c.from != "" && c.layer.disconnected != nil {
		close(c.layer.disconnected)
		c.layer.disconnected = nil
	}
	c.layer.mu.Unlock()

	return c.Conn.Close()
}

// Read implements net.Conn. If the connection was closed locally, it returns io.EOF. This keeps a normal close out
// of the server log, because hashicorp/raft logs every error except io.EOF.
//
// If the deadline passes, Read extends it by as long as the peer's slow disk may need (see Members.DiskWait).
func (c *raftConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	for extra := time.Duration(0); ; extra += diskWaitStep {
		timedOut := n == 0 && errors.Is(err, os.ErrDeadlineExceeded)
		if !timedOut || extra >= c.diskWait() {
			break
		}

		err = c.Conn.SetReadDeadline(time.Now().Add(diskWaitStep))
		if err == nil {
			n, err = c.Conn.Read(b)
		}
	}

	if errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}

	return n, err
}

// diskWaitStep is the time by which Read extends its deadline while the peer is waiting for a slow disk.
const diskWaitStep = 250 * time.Millisecond

func (c *raftConn) diskWait() time.Duration {
	if m := c.layer.t.members.Load(); m != nil {
		return (*m).DiskWait(c.to)
	}
	return 0
}

// keep wraps a connection and adds it to the open connections.
// If the layer is closed, it closes the connection instead.
func (l *raftLayer) keep(conn net.Conn, from, to string) (net.Conn, error) {
	c := &raftConn{Conn: conn, layer: l, from: from, to: to, flow: newFlow(conn)}

	l.mu.Lock()
	if !l.done {
		l.conns[c] = struct{}{}
		l.mu.Unlock()
		return c, nil
	}
	l.mu.Unlock()

	_ = conn.Close()
	return nil, ErrClosed
}

// deliver passes a connection that was accepted from the given node to raft. It closes the connection instead if raft
// does not accept it within handshakeTimeout, or if the layer or the Transport is closed.
func (l *raftLayer) deliver(conn net.Conn, from string) {
	c, err := l.keep(conn, from, "")
	if err != nil {
		return
	}

	late := time.NewTimer(handshakeTimeout)
	defer late.Stop()

	select {
	case l.accepted <- c:
		return
	case <-late.C:
	case <-l.closed:
	case <-l.t.ctx.Done():
	}

	_ = c.Close()
}

// Accept implements net.Listener.
func (l *raftLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
	case <-l.t.ctx.Done():
	}

	return nil, ErrClosed
}

// Dial implements raft.StreamLayer. The target must come from RaftTarget. Dial uses an idle connection from KeepReady
// if there is one. If another node answers, every write to the returned connection fails (see misdirected).
func (l *raftLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, addr := splitTarget(target)
	if ready := l.spares.take(id, addr); ready != nil {
		return l.keep(ready, "", id)
	}

	if timeout <= 0 || timeout > handshakeTimeout {
		timeout = handshakeTimeout
	}
	conn, other, err := l.t.handshake(addr, StreamRaft, timeout)
	if err != nil {
		return nil, err
	}
	if other.NodeID != id {
		return misdirected{Conn: conn, err: l.t.wrongNode(addr, id, other.NodeID)}, nil
	}

	return l.keep(conn, "", id)
}

// Close implements net.Listener.
func (l *raftLayer) Close() error {
	l.mu.Lock()
	conns := make([]*raftConn, 0, len(l.conns))
	if !l.done {
		l.done = true
		close(l.closed)
		for c := range l.conns {
			conns = append(conns, c)
		}
	}
	l.mu.Unlock()

	for _, c := range conns {
		_ = c.Close()
	}

	return nil
}

// Addr implements net.Listener.
func (l *raftLayer) Addr() net.Addr { return address(l.t.addr) }

// address is the advertised host:port.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
