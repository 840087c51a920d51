package mock

import (
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"seqd/cmd/seqd/tools/proc"
)

// Network is a set of relays on the loopback interface. It can delay data by a fraction of a
// millisecond.
type Network struct {
	Delay time.Duration // Delay in each direction.

	relays []*proc.Process
}

// To starts a relay that forwards connections to addr, and returns the relay's address.
func (n *Network) To(addr string) (string, error) {
	p, relay, err := start(relayKind, addr, n.Delay)
	if err == nil {
		n.relays = append(n.relays, p)
	}
	return relay, err
}

// Close stops the relays.
func (n *Network) Close() {
	for _, p := range n.relays {
		_ = p.Stop(syscall.SIGKILL, timeout)
	}
}

// RoundTrip measures the median round-trip time through a relay.
func (n *Network) RoundTrip() (time.Duration, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()

	go func() {
		if echo, err := l.Accept(); err == nil {
			_, _ = io.Copy(echo, echo)
			_ = echo.Close()
		}
	}()

	addr, err := n.To(l.Addr().String())
	if err != nil {
		return 0, err
	}

	c, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()

	_ = c.SetDeadline(time.Now().Add(timeout))
	times := make([]time.Duration, 100)
	b := []byte{0}
	for i := range times {
		began := time.Now()
		_, errWrite := c.Write(b)
		if _, err := c.Read(b); err != nil || errWrite != nil {
			return 0, errors.Join(errWrite, err)
		}
		times[i] = time.Since(began)
	}

	slices.Sort(times)
	return times[len(times)/2], nil
}
