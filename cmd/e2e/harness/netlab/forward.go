package netlab

import (
	"io"
	"net"
	"testing"
)

// Forward relays the connections of a listener to addr, and closes the listener when the test ends. It lets a node in
// a namespace reach a server on the loopback interface.
func Forward(tb testing.TB, l net.Listener, addr string) {
	tb.Cleanup(func() { _ = l.Close() })

	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return // The listener was closed.
			}
			go relay(client, addr)
		}
	}()
}

// relay copies data in both directions until either side closes its connection.
func relay(client net.Conn, addr string) {
	defer client.Close()

	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}

	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
