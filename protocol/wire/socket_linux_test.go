package wire

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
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

			for _, lengths := range [][]int{
				{1}, {smallBuffer}, {largeBuffer}, {7, 3000, 7, 20_000, 7}, {300_000, 7}, {7},
			} {
				send(lengths...)
				idle(t, c)
			}

			for range 30 { // once the buffer size has adapted, each pipeline needs only one read
				go func() {
					_, _ = client.Write(append(message('Q', strings.Repeat("x", 5000), "\x00"), message('S')...))
				}()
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
