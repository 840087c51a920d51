package compat

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

// failingNodes is a pair of proxies that an application sees as two nodes. The node on 127.0.0.2 freezes when it
// receives the second request for IDs: it stops responding, but keeps its connections open. The node on 127.0.0.3
// keeps working.
type failingNodes struct {
	port        string
	requests    atomic.Int32 // Requests for IDs that the first node has received.
	connections atomic.Int32 // Connections on which the second node has received a request for IDs.
}

func startFailingNodes(t *testing.T, server string) *failingNodes {
	address := seqdserver.AddrForTest(t)
	n := &failingNodes{}
	_, n.port, _ = net.SplitHostPort(address)
	startProxy(t, "127.0.0.2:"+n.port, server, func(bool) bool { return n.requests.Add(1) < 2 })
	startProxy(t, "127.0.0.3:"+n.port, server, func(first bool) bool {
		if first {
			n.connections.Add(1)
		}
		return true
	})
	return n
}

// check verifies that the application met the frozen node, and did not open a connection for each block of IDs.
func (n *failingNodes) check(t *testing.T) {
	if n.requests.Load() < 2 {
		t.Error("the node never froze")
	}
	if c := n.connections.Load(); c < 1 || c > 4 {
		t.Errorf("the application opened %d connections to the working node, want 1 to 4", c)
	}
}

// startProxy forwards connections to the server. It calls allow for each request that names the sequence; the
// argument is true for a connection's first such request. If allow returns false, the proxy drops the request and
// stops listening.
func startProxy(t *testing.T, address, server string, allow func(first bool) bool) {
	l, err := net.Listen("tcp", address)
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			t.Error(err)
			return
		}
		defer upstream.Close()
		go func() { _, _ = io.Copy(client, upstream) }()
		for b, first := make([]byte, 64<<10), true; ; {
			n, err := client.Read(b)
			if err != nil {
				return
			}
			if bytes.Contains(b[:n], []byte("orders")) {
				if !allow(first) {
					_ = l.Close()
					_, _ = io.Copy(io.Discard, client)
					return
				}
				first = false
			}
			if _, err := upstream.Write(b[:n]); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go forward(client)
		}
	}()
}
