//go:build unix

package wire

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// pairs runs do for TCP and Unix socket connections, which use the event loop, and for a pipe, which does not.
func pairs(t *testing.T, do func(t *testing.T, client net.Conn, c *Conn)) {
	for _, network := range []string{"tcp", "unix", "pipe"} {
		t.Run(network, func(t *testing.T) {
			if network != "pipe" {
				client, c := socketPair(t, network)
				do(t, client, c)
				return
			}

			client, server := net.Pipe()
			c := New(server, Config{})
			t.Cleanup(func() {
				_ = client.Close()
				_ = c.Close()
			})

			do(t, client, c)
		})
	}
}

// next calls Next as the server does, and returns when the connection has work to do.
func next(t *testing.T, c *Conn) {
	t.Helper()

	called := make(chan struct{})
	for !c.Next(func() { called <- struct{}{} }) {
		select {
		case <-called:
		case <-time.After(10 * time.Second):
			t.Fatal("the connection was not served within 10 s")
		}
	}
}

// TestNext checks that a waiting connection resumes on input, disconnect, Wake, Interrupt and Close, whether the
// event occurs before or after the call to Next.
func TestNext(t *testing.T) {
	for _, x := range []struct {
		name string
		do   func(c *Conn, client net.Conn)
		want error
	}{
		{"input", func(_ *Conn, client net.Conn) { _, _ = client.Write(message('S')) }, nil},
		{"the client leaves", func(_ *Conn, client net.Conn) { _ = client.Close() }, io.EOF},
		{"Interrupt", func(c *Conn, _ net.Conn) { c.Interrupt() }, os.ErrDeadlineExceeded},
		{"Close", func(c *Conn, _ net.Conn) { _ = c.Close() }, net.ErrClosed},
	} {
		for _, before := range []bool{false, true} {
			t.Run(x.name, func(t *testing.T) {
				pairs(t, func(t *testing.T, client net.Conn, c *Conn) {
					do := make(chan struct{})
					go func() {
						if !before {
							time.Sleep(time.Millisecond)
						}
						x.do(c, client)
						close(do)
					}()

					if before && c.loop != nil {
						<-do
					}

					next(t, c)
					if !c.Ready() {
						t.Fatal("Ready = false, want true")
					}

					_, err := c.Receive()
					if !errors.Is(err, x.want) && !(x.want == net.ErrClosed && err != nil) {
						t.Errorf("got %v, want %v", err, x.want)
					}
				})
			})
		}
	}
}

// TestWake checks that Wake ends exactly one call to Next and never interrupts Receive, even in the middle of a
// message.
func TestWake(t *testing.T) {
	pairs(t, func(t *testing.T, client net.Conn, c *Conn) {
		for range 100 {
			c.Wake()
			next(t, c)
			if c.Ready() {
				t.Fatal("Ready = true after Wake without input, want false")
			}

			go c.Wake()
			next(t, c)
			if c.Ready() {
				t.Fatal("Ready = true after Wake without input, want false")
			}
		}

		go func() {
			for _, b := range message('Q', "select 1\x00") {
				_, _ = client.Write([]byte{b})
				c.Wake()
			}
		}()

		for !c.Ready() {
			next(t, c)
		}

		if _, err := c.Receive(); err != nil {
			t.Errorf("Receive was ended by Wake: %v", err)
		}
	})
}

// TestNextAgain checks that disowning the connection after every read neither loses nor duplicates input.
func TestNextAgain(t *testing.T) {
	pairs(t, func(t *testing.T, client net.Conn, c *Conn) {
		const rounds = 2000
		go func() {
			for i := range rounds {
				b := message('S')
				if i%3 == 0 {
					_, _ = client.Write(b[:2])
					b = b[2:]
				}
				_, _ = client.Write(b)
			}

			_ = client.Close()
		}()

		for i := 0; ; {
			next(t, c)
			for c.Ready() {
				_, err := c.Receive()
				if err == io.EOF && i == rounds {
					return
				}
				if err != nil {
					t.Fatalf("message %d: %v", i, err)
				}
				i++
			}
		}
	})
}
