//go:build unix

package wire

import (
	"bytes"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/ports"
)

func socketPair(t *testing.T, network string) (net.Conn, *Conn) {
	t.Helper()

	address := "127.0.0.1:0"
	if network == "unix" {
		address = filepath.Join(ports.SocketDir(t), "s")
	}

	ln, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	client, err := net.Dial(network, ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}

	c := New(server, Config{})
	t.Cleanup(func() {
		_ = client.Close()
		_ = c.Close()
	})

	return client, c
}

// TestSlowReader checks that output that does not fit in the socket buffer is delivered, however late the client
// reads.
func TestSlowReader(t *testing.T) {
	for _, network := range []string{"tcp", "unix"} {
		client, c := socketPair(t, network)
		if c.loop != nil {
			c.loop.SetPeerTimeout(4 * time.Millisecond)
		}

		row := &pgproto3.CommandComplete{CommandTag: bytes.Repeat([]byte("x"), 30_000)}
		const rows = 1000
		for range 2 {
			sent := make(chan error, 1)
			go func() {
				for range rows {
					c.Send(row)
				}
				sent <- c.Flush()
			}()

			time.Sleep(50 * time.Millisecond)
			if n, err := io.CopyN(io.Discard, client, rows*(30_000+6)); err != nil {
				t.Fatalf("%s: %d bytes: %v", network, n, err)
			}
			if err := <-sent; err != nil {
				t.Fatal(err)
			}
		}
	}
}
