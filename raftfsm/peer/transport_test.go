package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestListenRejectsInvalidConfig(t *testing.T) {
	ca := newAuthority(t)
	noRoots := ca.config(t)
	noClients := ca.config(t)
	noCertificate := ca.config(t)
	noRoots.RootCAs = nil
	noClients.ClientCAs = nil
	noCertificate.Certificates = nil
	taken := listen(t, node("a"))
	for _, c := range []struct {
		name   string
		config Config
		want   string
	}{
		{"every address", Config{Listen: "0.0.0.0:0"}, "require TLS"},
		{"no host", Config{Listen: ":0"}, "require TLS"},
		{"IPv6, every address", Config{Listen: "[::]:0"}, "require TLS"},
		{"another host's", Config{Listen: "192.0.2.1:0"}, "require TLS"},
		{"no port", Config{Listen: "127.0.0.1"}, "host:port"},
		{"every address without --advertise", Config{Listen: "0.0.0.0:0", TLS: ca.config(t)},
			"requires --cluster-advertise"},
		{"system roots for servers", Config{Listen: "127.0.0.1:0", TLS: noRoots}, "requires both"},
		{"system roots for clients", Config{Listen: "127.0.0.1:0", TLS: noClients}, "requires both"},
		{"no certificate", Config{Listen: "127.0.0.1:0", TLS: noCertificate}, "requires both"},
		{"port taken", Config{Listen: taken.Addr()}, "address already in use"},
	} {
		c.config.Identity = func() Identity { return node("a") }
		tr, err := Listen(c.config)
		if err == nil {
			_ = tr.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// When a connection is refused, the caller gets ErrNotSent and the reason.
func TestConnectionsAreRefused(t *testing.T) {
	for _, c := range []struct {
		name     string
		from, to Identity
		stream   StreamType
		want     string
	}{
		{"another cluster", Identity{"d", "b"}, node("a"), StreamRPC, `cluster "d"`},
		{"another cluster's administrator", Identity{"d", "b"}, node("a"), StreamAdmin, `cluster "d"`},
		{"not a member", Identity{"", "b"}, node("a"), StreamRPC, "members"},
		{"no Raft handler", node("b"), node("a"), StreamRaft, "does not accept raft"},
	} {
		a, b := listen(t, c.to), listen(t, c.from)
		a.Handle(StreamRPC, echo)
		a.Handle(StreamAdmin, echo)
		_, err := b.Client(a.Addr(), c.stream).Call(soon(t), kindEcho, nil)
		exactlyOne(t, err, ErrNotSent, ErrLost)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}

	a, b := listen(t, node("a")), listen(t, Identity{"", "b"})
	a.Handle(StreamAdmin, echo)
	if reply, err := b.Client(a.Addr(), StreamAdmin).Call(soon(t), kindWho, nil); string(reply) != "/b" || err != nil {
		t.Errorf("joining: %q, %v", reply, err)
	}
}

// A client that does not speak the protocol is disconnected without a response.
func TestOtherProtocolsGetNoResponse(t *testing.T) {
	a := listen(t, node("a"))
	a.Handle(StreamRPC, echo)

	for _, what := range []string{
		"GET / HTTP/1.1\r\nHost: example.org\r\n\r\n",
		"\x00\x00\x00\x08\x04\xd2\x16\x2f",
		"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00",
	} {
		conn, err := net.Dial("tcp", a.Addr())
		if err != nil {
			t.Fatal(err)
		}

		_ = conn.SetDeadline(time.Now().Add(testTimeout))
		_, _ = io.WriteString(conn, what)
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
		}

		got, err := io.ReadAll(conn)
		if len(got) != 0 || errors.Is(err, net.ErrClosed) {
			t.Errorf("%q was answered with %q (%v)", what, got, err)
		}

		_ = conn.Close()
	}

	// A client that sends nothing is disconnected after a timeout.
	conn, err := net.Dial("tcp", a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	if n, err := conn.Read(make([]byte, 1)); n != 0 || errors.Is(err, net.ErrClosed) {
		t.Error(n, err)
	} else if late, ok := err.(net.Error); ok && late.Timeout() {
		t.Error("a silent connection was kept")
	}
}

func TestCertificates(t *testing.T) {
	ca := newAuthority(t)
	other := newAuthority(t)
	server := listen(t, node("a"), withTLS(ca.config(t)))
	server.Handle(StreamRPC, echo)
	stranger := ca.config(t)
	stranger.Certificates = []tls.Certificate{other.certificate(t)}
	none := ca.config(t)
	none.Certificates = nil
	none.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &tls.Certificate{}, nil }

	for _, c := range []struct {
		name   string
		config *tls.Config
		want   string // Expected error text; empty if the connection is admitted.
	}{
		{"a member", ca.config(t), ""},
		{"another authority's certificate", stranger, "unknown certificate authority"},
		{"an expired certificate", ca.config(t, expired), "expired certificate"},
		{"a certificate not for clients", ca.config(t, serverOnly), "bad certificate"},
		{"no certificate", none, "certificate required"},
		{"a node that trusts another authority", other.config(t), "signed by unknown authority"},
		{"no TLS", nil, "If the cluster uses TLS"},
	} {
		d, err := Dialer(Config{TLS: c.config, Identity: func() Identity { return node("b") }})
		if err != nil {
			t.Fatal(err)
		}

		_, err = d.Client(server.Addr(), StreamRPC).Call(soon(t), kindEcho, nil)
		if c.want == "" {
			if err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
		} else {
			exactlyOne(t, err, ErrNotSent, ErrLost)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.name, err, c.want)
			}
		}

		_ = d.Close()
	}

	// In the other direction, a member refuses servers with these certificates.
	for _, c := range []struct {
		name   string
		change func(*x509.Certificate)
		want   string
	}{
		{"an expired node", expired, "expired"},
		{"a certificate of another address", elsewhere, "192.0.2.1"},
	} {
		bad := listen(t, node("b"), withTLS(ca.config(t, c.change)))
		bad.Handle(StreamRPC, echo)
		_, err := server.Client(bad.Addr(), StreamRPC).Call(soon(t), kindEcho, nil)
		exactlyOne(t, err, ErrNotSent, ErrLost)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}

	plain := listen(t, node("b"))
	plain.Handle(StreamRPC, echo)
	if _, err := server.Client(plain.Addr(), StreamRPC).Call(soon(t), kindEcho, nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("a node without TLS: %v", err)
	}
}

func TestReconnects(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.Handle(StreamRPC, echo)
	addr := b.Addr()
	c := a.Client(addr, StreamRPC)
	if _, err := c.Call(soon(t), kindEcho, nil); err != nil {
		t.Fatal(err)
	}

	blocked := make(chan error, 1)
	go func() {
		_, err := c.Call(soon(t), kindBlock, nil)
		blocked <- err
	}()

	for running := 0; running == 0; { // Wait until the call is in flight.
		c.mu.Lock()
		conn := c.conn
		c.mu.Unlock()
		conn.mu.Lock()
		if len(conn.out) == 0 && conn.taken > 0 {
			running = len(conn.calls)
		}
		conn.mu.Unlock()
	}

	_ = b.Close()
	exactlyOne(t, <-blocked, ErrLost, ErrNotSent)

	_, err := c.Call(soon(t), kindEcho, nil)
	if err == nil {
		t.Fatal("the call succeeded although the peer is down, want an error")
	}

	b = listen(t, node("b"), at(addr))
	b.Handle(StreamRPC, echo)
	if reply, err := c.Call(soon(t), kindEcho, []byte("again")); string(reply) != "again" || err != nil {
		t.Errorf("%q, %v", reply, err)
	}
}

func TestCloseLeaksNothing(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.Handle(StreamRPC, echo)
	b.Handle(StreamAdmin, echo)
	results := make(chan error)
	for i := range 20 {
		go func() {
			_, err := a.Client(b.Addr(), StreamRPC+StreamType(i%2)).Call(soon(t), kindBlock, nil)
			results <- err
		}()
	}

	layerA := a.RaftLayer()
	layerB := b.RaftLayer()
	accepted := make(chan net.Conn, 1)
	go func() {
		conn, _ := layerB.Accept()
		accepted <- conn
	}()

	dialled, err := layerA.Dial(target(b), time.Second)
	if err != nil {
		t.Fatal(err)
	}

	// Dial can return before the listener has accepted the connection, so wait for that before closing.
	taken := <-accepted
	_ = b.Close()
	_ = a.Close()

	for range 20 {
		if err := <-results; errors.Is(err, ErrLost) == errors.Is(err, ErrNotSent) {
			t.Error(err)
		}
	}

	for name, conn := range map[string]net.Conn{"dialled": dialled, "accepted": taken} {
		_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Errorf("the %s raft connection is open", name)
		}
	}

	_, err = a.Client(b.Addr(), StreamRPC).Call(soon(t), kindEcho, nil)
	if !errors.Is(err, ErrNotSent) || !errors.Is(err, ErrClosed) {
		t.Error(err)
	}

	// A goroutine may take a moment to exit after it has signaled completion.
	left := leftBehind()
	for deadline := time.Now().Add(testTimeout); left != "" && time.Now().Before(deadline); left = leftBehind() {
		time.Sleep(time.Millisecond)
	}

	if left != "" {
		t.Error("leaked goroutines:", left)
	}
	if err := a.Close(); err != nil {
		t.Error("a second Close:", err)
	}
}

// leftBehind returns the stacks of the goroutines that are running methods of this package.
func leftBehind() string {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	var left []string
	for g := range strings.SplitSeq(string(stacks), "\n\n") {
		if strings.Contains(g, "raftfsm/peer.(*") {
			left = append(left, g)
		}
	}

	return strings.Join(left, "\n\n")
}

// raft's network transport works over the cluster port.
func TestRaftLayer(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	left := raft.NewNetworkTransport(a.RaftLayer(), 3, testTimeout, io.Discard)
	right := raft.NewNetworkTransport(b.RaftLayer(), 3, testTimeout, io.Discard)
	defer left.Close()

	answered := make(chan struct{})
	go func() {
		defer close(answered)
		rpc := <-right.Consumer()
		rpc.Respond(&raft.RequestVoteResponse{Term: 7, Granted: true}, nil)
	}()

	if left.LocalAddr() != raft.ServerAddress(a.Addr()) {
		t.Error(left.LocalAddr())
	}

	var vote raft.RequestVoteResponse
	if err := left.RequestVote("b", target(b), &raft.RequestVoteRequest{Term: 7}, &vote); err != nil || !vote.Granted {
		t.Errorf("%+v, %v", vote, err)
	}

	<-answered

	// Closing the Raft transport does not affect the other streams.
	_ = right.Close()
	b.Handle(StreamRPC, echo)
	if _, err := a.Client(b.Addr(), StreamRPC).Call(soon(t), kindEcho, nil); err != nil {
		t.Error(err)
	}
}

func TestCloseDuringHandshakeIsNoRefusal(t *testing.T) {
	var log strings.Builder
	tr := listen(t, node("a"), func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	silent, err := net.Dial("tcp", tr.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	for ctx, begun := soon(t), false; !begun && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		tr.mu.Lock()
		begun = tr.handshakes > 0
		tr.mu.Unlock()
	}

	if err := tr.Close(); err != nil || log.Len() > 0 {
		t.Errorf("Close returned %v, and the log has %q", err, &log)
	}
}
