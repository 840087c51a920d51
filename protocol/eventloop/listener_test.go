//go:build linux

package eventloop

import (
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A listener must not lose connections between two accept loops, and Close must free its port.
func TestListener(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	l := Listen(plain).(*listener)
	const early = 3 * acceptBurst
	accepted := make(chan net.Conn, early+1)
	ended := make(chan error)
	clients := map[string]bool{}

	dial := func() {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		clients[fmt.Sprint(c.LocalAddr(), c.RemoteAddr())] = true
	}

	welcome := func() {
		c := (<-accepted).(*Conn)
		defer c.Release()
		noDelay, _ := unix.GetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY)
		if ends := fmt.Sprint(c.RemoteAddr(), c.LocalAddr()); !clients[ends] || noDelay == 0 {
			t.Errorf("accepted %s with TCP_NODELAY %d", ends, noDelay)
		}
	}

	for _, want := range []error{os.ErrDeadlineExceeded, net.ErrClosed} {
		for range early {
			dial()
		}

		_ = l.SetDeadline(time.Time{})
		go func() {
			ended <- l.AcceptAll(func(c net.Conn) error {
				accepted <- c
				return nil
			})
		}()

		for range early {
			welcome()
		}

		dial()
		welcome()

		if want == net.ErrClosed {
			_ = l.Close()
		} else {
			_ = l.SetDeadline(time.Unix(1, 0))
		}

		if err := <-ended; !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}

	again, err := net.Listen("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	_ = again.Close()
}
