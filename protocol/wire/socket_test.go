//go:build unix

package wire

import (
	"bytes"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/ports"
)

// TestSocketWaitsWithoutBuffer checks that a socket has an input buffer only while input is pending, that the
// buffer is sized for the client's messages, and that no bytes are lost when buffers are switched.
func TestSocketWaitsWithoutBuffer(t *testing.T) {
	for _, network := range []string{"tcp", "unix"} {
		t.Run(network, func(t *testing.T) {
			client, c := socketPair(t, network)
			send := func(lengths ...int) {
				t.Helper()

				var in []byte
				for _, n := range lengths {
					in = append(in, message('Q', strings.Repeat("x", n), "\x00")...)
				}

				go func() { _, _ = client.Write(in) }()
				for _, n := range lengths {
					msg, err := c.Receive()
					if err != nil {
						t.Fatal(err)
					}
					if got := len(msg.(*pgproto3.Query).String); got != n {
						t.Fatalf("a query of %d bytes, sent %d", got, n)
					}
				}
			}

			for _, lengths := range [][]int{{1}, {smallBuffer}, {largeBuffer}, {7, 3000, 7, 20_000, 7}, {300_000, 7}, {7}} {
				send(lengths...)
				idle(t, c)
			}

			for range 30 { // once the buffer size has adapted, each pipeline needs only one read
				go func() { _, _ = client.Write(append(message('Q', strings.Repeat("x", 5000), "\x00"), message('S')...)) }()
				for range 2 {
					if _, err := c.Receive(); err != nil {
						t.Fatal(err)
					}
				}
			}

			if c.in.pool() != largeBuffers {
				t.Error("the connection uses small buffers after large messages, want large buffers")
			}

			for range maxShortReads + 2 {
				send(1)
			}

			if c.in.pool() != smallBuffers {
				t.Error("the connection uses large buffers after small messages, want small buffers")
			}
			if err := client.Close(); err != nil {
				t.Fatal(err)
			}
			if err := c.SetReadDeadline(time.Time{}); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Receive(); err == nil || IsTimeout(err) {
				t.Errorf("after the client left: %v", err)
			}
		})
	}
}

// idle lets a read time out, and checks that the connection then holds no buffer.
func idle(t *testing.T, c *Conn) {
	t.Helper()

	if err := c.SetReadDeadline(time.Now().Add(2 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if err := c.in.fill(1); !IsTimeout(err) {
		t.Fatalf("got %v, want a timeout", err)
	}

	c.dropMessage()
	if c.in.buf != nil || c.in.lent != nil || c.message != nil {
		t.Errorf("an idle connection holds a buffer of %d bytes", len(c.in.buf))
	}
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
}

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
