package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/logsink"
	"seqd/protocol/loopback"
)

// Transport listens on a node's cluster port and dials the cluster ports of other nodes.
type Transport struct {
	config   Config
	listener net.Listener // Nil if the Transport only dials.
	addr     string
	tls      *atomic.Pointer[tls.Config] // Nil without TLS. See SetTLS.
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	serving  sync.WaitGroup // Counts the accepted connections that are serving calls.
	raft     *raftLayer
	members  atomic.Pointer[Members]
	foreign  atomic.Pointer[func(ForeignCall)]
	offered  offeredSocket

	// Semaphore that limits the number of concurrent refusal messages to processes of other OS users.
	refusing chan struct{}
	refusals logsink.Throttle[[2]string] // Throttles log messages by remote host and reason.

	mu         sync.Mutex
	closed     bool
	conns      map[*tracked]struct{} // All open connections.
	handlers   map[StreamType]handlers
	clients    map[clientKey]*Client
	handshakes int
}

type clientKey struct {
	addr   string
	stream StreamType
	bulk   bool
}

// Listen opens the cluster port.
func Listen(c Config) (*Transport, error) {
	t, err := newTransport(c)
	if err != nil {
		return nil, err
	}
	if c.Network != nil {
		return t, t.listenOn(c.Network)
	}

	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return nil, fmt.Errorf("cluster address %q: expected host:port", c.Listen)
	}
	if t.tls == nil && !loopbackHost(host) {
		return nil, fmt.Errorf("cluster address %q: connections to other machines require TLS; configure cluster certificates, or listen on a loopback address", c.Listen)
	}

	network := "tcp"
	if net.ParseIP(host).To4() != nil {
		network = "tcp4" // With "tcp", Go would also listen on IPv6 for 0.0.0.0.
	}

	l, err := net.Listen(network, c.Listen)
	if err != nil {
		return nil, fmt.Errorf("could not open the cluster port: %w", err)
	}

	at, isTCP := l.Addr().(*net.TCPAddr)
	t.addr = c.Advertise
	if t.addr == "" && isTCP {
		t.addr = at.String()
	}

	switch {
	case t.tls == nil && (!isTCP || !at.IP.IsLoopback()):
		err = fmt.Errorf("cluster address %q is not a loopback address, so it requires cluster certificates", c.Listen)
	case c.Advertise == "" && at.IP.IsUnspecified():
		err = fmt.Errorf("cluster address %q: a wildcard address requires --cluster-advertise", c.Listen)
	}

	if err != nil {
		_ = l.Close()
		return nil, err
	}

	t.listener = l
	t.running.Go(func() { t.accept(t.listener) })
	return t, nil
}

func (t *Transport) listenOn(n Network) (err error) {
	t.listener, err = n.Listen(t.config.Listen)
	if err != nil {
		return fmt.Errorf("could not open the cluster port: %w", err)
	}

	t.addr = cmp.Or(t.config.Advertise, t.listener.Addr().String())
	t.running.Go(func() { t.accept(t.listener) })
	return nil
}

// Dialer returns a Transport that dials but does not listen. Command-line tools use it.
func Dialer(c Config) (*Transport, error) { return newTransport(c) }

// Anonymous returns a dial-only Transport that has no cluster ID or node ID, like a command-line tool. Nodes of
// other clusters therefore accept its administrative requests. The caller must close it.
func (t *Transport) Anonymous() (*Transport, error) {
	c := t.config
	c.Identity = func() Identity { return Identity{} }
	if t.tls != nil {
		c.TLS = t.tls.Load() // SetTLS may have replaced the certificates.
	}
	return Dialer(c)
}

func newTransport(c Config) (*Transport, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.peerUser == nil {
		c.peerUser = loopback.Peer
	}

	t := &Transport{
		config:   c,
		conns:    map[*tracked]struct{}{},
		handlers: map[StreamType]handlers{},
		clients:  map[clientKey]*Client{},
	}
	if c.OnRefusedUser == nil {
		t.config.OnRefusedUser = t.logRefusal
	}

	t.refusals.Every = time.Hour
	t.refusing = make(chan struct{}, maxRefusals)

	if c.TLS != nil {
		t.tls = new(atomic.Pointer[tls.Config])
		if err := t.SetTLS(c.TLS); err != nil {
			return nil, err
		}
	}

	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

func loopbackHost(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || (ip != nil && ip.IsLoopback())
}

// Addr returns the advertised host:port, at which other nodes reach this node.
func (t *Transport) Addr() string { return t.addr }

// ListenAddr returns the address that the Transport listens on.
func (t *Transport) ListenAddr() string { return t.listener.Addr().String() }

// Handle sets the handler for calls on a stream. Connections for a stream without a handler are refused.
func (t *Transport) Handle(s StreamType, h Handler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	both := t.handlers[s]
	both.full = h
	t.handlers[s] = both
}

// HandleFast sets the FastHandler that is tried first for each call on a stream.
func (t *Transport) HandleFast(s StreamType, q FastHandler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.handlers[s]
	h.fast = q
	t.handlers[s] = h
}

// Client returns the shared client for an address and a stream.
func (t *Transport) Client(addr string, s StreamType) *Client {
	return t.client(clientKey{addr, s, false})
}

func (t *Transport) client(key clientKey) *Client {
	t.mu.Lock()
	defer t.mu.Unlock()

	c := t.clients[key]
	if c == nil {
		c = &Client{t: t, addr: key.addr, stream: key.stream, bulk: key.bulk}
		t.clients[key] = c
	}

	return c
}

// Close cancels the contexts of all handlers, sends their pending replies, and closes every connection. It waits
// for all goroutines of the Transport to exit, including handlers, so a handler must not call it.
func (t *Transport) Close() error {
	t.mu.Lock()
	first := !t.closed
	t.closed = true
	t.mu.Unlock()

	var err error
	if first {
		t.cancel()
		if t.listener != nil {
			err = t.listener.Close()
		}

		answered := make(chan struct{})
		go func() {
			t.serving.Wait()
			close(answered)
		}()

		select {
		case <-answered:
		case <-time.After(drainTotalLimit + drainIdleLimit):
		}

		t.mu.Lock()
		for c := range t.conns {
			_ = c.closeRaw()
		}
		t.mu.Unlock()
	}

	t.running.Wait()
	return err
}

// spawn runs f in a goroutine that Close waits for. It returns false without running f if the Transport is closed.
func (t *Transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.closed {
		return false
	}

	t.running.Go(f)
	return true
}

// tracked is a connection that is registered with the Transport, so that Transport.Close can close it.
type tracked struct {
	net.Conn
	t *Transport
}

func (c *tracked) Close() error {
	c.t.mu.Lock()
	delete(c.t.conns, c)
	c.t.mu.Unlock()
	return c.closeRaw()
}

// closeRaw closes the connection without sending the TLS close_notify alert, which could block. The peer still
// detects truncated data, because all messages are framed.
func (c *tracked) closeRaw() error { return c.raw().Close() }

// raw returns the connection underneath TLS.
func (c *tracked) raw() net.Conn {
	if encrypted, ok := c.Conn.(*tls.Conn); ok {
		return encrypted.NetConn()
	}
	return c.Conn
}

// track registers a connection with the Transport, or closes it if the Transport is closed.
func (t *Transport) track(conn net.Conn) (net.Conn, error) {
	c := &tracked{conn, t}
	t.mu.Lock()
	if !t.closed {
		t.conns[c] = struct{}{}
		t.mu.Unlock()
		return c, nil
	}
	t.mu.Unlock()

	_ = conn.Close()
	return nil, ErrClosed
}

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5}

// handshake connects to a peer, and returns the connection and the peer's identity. If it returns an error, nothing
// except the handshake has been sent.
func (t *Transport) handshake(
	addr string, s StreamType, timeout time.Duration,
) (_ net.Conn, other Identity, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()

	raw, err := t.connect(ctx, addr)
	if err != nil {
		return nil, other, err
	}

	conn, other, err := t.introduce(ctx, raw, addr, s)
	if path, isReferral := referredTo(err); isReferral && !t.skipsUserCheck() {
		raw, err = followReferral(ctx, path, raw.RemoteAddr())
		if err == nil {
			conn, other, err = t.introduce(ctx, raw, addr, s)
		}
	}

	switch {
	case errors.Is(err, ErrNoNode):
		return nil, other, err // The message already contains the address.
	case err != nil:
		return nil, other, fmt.Errorf("%s: %w", addr, err)
	}

	return conn, other, conn.SetDeadline(time.Time{})
}

// introduce checks who listens at the other end of a new connection, and exchanges identities with it. After an error,
// the connection is closed.
func (t *Transport) introduce(
	ctx context.Context, raw net.Conn, addr string, s StreamType,
) (_ net.Conn, other Identity, err error) {
	conn := withRawCalls(raw)
	if t.tls != nil {
		conn = tls.Client(conn, t.clientTLS(addr))
	}

	conn, err = t.track(conn)
	if err != nil {
		return nil, other, err
	}

	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)

	if err := t.checkListener(ctx, raw, addr); err != nil {
		_ = conn.Close()
		return nil, other, err
	}

	other, err = t.sendPreface(conn, addr, s)
	if err != nil {
		_ = conn.Close()
		return nil, other, err
	}

	return conn, other, nil
}

// connect opens a plain connection, before any TLS handshake.
func (t *Transport) connect(ctx context.Context, addr string) (net.Conn, error) {
	if t.config.Network != nil {
		return t.config.Network.DialContext(ctx, addr)
	}

	d := net.Dialer{KeepAliveConfig: keepAlive}
	raw, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if at, ok := raw.RemoteAddr().(*net.TCPAddr); t.tls == nil && (!ok || !at.IP.IsLoopback()) {
		_ = raw.Close()
		return nil, refusef("%s is not a loopback address, so connecting to it requires cluster certificates", addr)
	}

	return raw, nil
}

func (t *Transport) clientTLS(addr string) *tls.Config {
	c := t.tls.Load()
	if c.ServerName != "" {
		return c
	}

	c = c.Clone()
	c.ServerName, _, _ = net.SplitHostPort(addr) // Cannot fail, because the address has been dialed.
	return c
}

// accept accepts connections until the listener is closed.
func (t *Transport) accept(l net.Listener) {
	pause := 5 * time.Millisecond
	for {
		raw, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}

		if err != nil {
			// The process may be out of file descriptors, so back off until some are closed.
			t.config.Logger.Warn("could not accept a connection on the cluster port", "error", err)
			select {
			case <-time.After(pause):
				pause = min(2*pause, time.Second)
			case <-t.ctx.Done():
			}
			continue
		}

		pause = 5 * time.Millisecond
		if tcp, ok := raw.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(keepAlive)
		}

		t.startHandshake(raw)
	}
}

// startHandshake starts the goroutine that serves a new connection. It closes the connection instead if too many
// handshakes are in progress.
func (t *Transport) startHandshake(raw net.Conn) {
	conn := withRawCalls(raw)
	if t.tls != nil {
		conn = tls.Server(conn, t.tls.Load())
	}

	conn, err := t.track(conn)
	if err != nil {
		return
	}

	t.mu.Lock()
	full := t.handshakes >= handshakesMax
	if !full {
		t.handshakes++
	}
	t.mu.Unlock()

	if full || !t.spawn(func() { t.serve(conn, raw) }) {
		_ = conn.Close()
	}
}

// handshakeDone releases the slot taken by startHandshake.
func (t *Transport) handshakeDone() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handshakes--
}

// serve handles an accepted connection until it closes or is passed to hashicorp/raft. The second argument is the
// same connection without the TLS layer.
func (t *Transport) serve(conn, raw net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := t.checkCaller(raw); err != nil {
		t.handshakeDone()
		t.refuseUser(conn, err)
		return
	}

	s, from, h, err := t.receive(conn)
	t.handshakeDone()

	if err != nil {
		_ = conn.Close()
		t.logRefusal(callerAddr(conn), err)
		return
	}

	if s == StreamRaft {
		t.raft.deliver(conn, from.NodeID)
		return
	}

	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		_ = conn.Close()
		return
	}

	t.serving.Add(1)
	t.mu.Unlock()
	defer t.serving.Done()

	err = serveConn(t.ctx, conn, h, from)
	t.config.Logger.Debug("cluster connection closed", "node", NameOf(from.NodeID), "stream", s.String(), "error", err)
}

// logRefusal logs a refused connection, at most once an hour per host and reason. An unwanted node, such as one
// left over after a recovery, may retry several times per second for days.
func (t *Transport) logRefusal(from string, why error) {
	if _, isReferral := referredTo(why); isReferral || t.ctx.Err() != nil { // Close interrupts the handshakes.
		return
	}
	if no := new(Refused); errors.As(why, &no) && no.early {
		t.config.Logger.Debug("cluster connection arrived before the node was ready", "from", from, "error", why)
		return
	}

	host, _, _ := net.SplitHostPort(from)
	reason := why.Error()
	if op := new(net.OpError); errors.As(why, &op) {
		reason = op.Err.Error() // Omit the addresses, because the remote port differs on every attempt.
	}
	if times := t.refusals.Due([2]string{host, reason}, time.Now()); times > 0 {
		t.config.Logger.Warn("cluster connection refused", "from", from, "error", why, "times", times)
	}
}
