package netlab

import (
	"net"
	"sync"
	"time"
)

// Distance simulates network latency between nodes on one machine, without root privileges. Each node is reached
// through a proxy that delays all data.
type Distance struct {
	way time.Duration // One-way delay.

	mu    sync.Mutex
	ends  []net.Listener
	conns []net.Conn
}

// NewDistance returns a network with the given round-trip time.
func NewDistance(trip time.Duration) *Distance { return &Distance{way: trip / 2} }

// To starts a proxy that forwards to addr with a delay, and returns the proxy's address.
func (d *Distance) To(addr string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	d.Forward(l, addr)
	return l.Addr().String(), nil
}

// Forward is like To, with the given listener.
func (d *Distance) Forward(l net.Listener, addr string) {
	d.mu.Lock()
	d.ends = append(d.ends, l)
	d.mu.Unlock()

	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return // The listener was closed.
			}
			go d.pass(near, addr)
		}
	}()
}

func (d *Distance) pass(near net.Conn, addr string) {
	time.Sleep(2 * d.way) // The TCP handshake takes one round trip.
	far, err := net.Dial("tcp", addr)
	if err != nil {
		_ = near.Close()
		return
	}

	d.mu.Lock()
	d.conns = append(d.conns, near, far)
	d.mu.Unlock()

	go d.carry(near, far)
	go d.carry(far, near)
}

// piece is the data from one read, with the time at which to deliver it. The last piece can be empty.
type piece struct {
	bytes []byte
	due   time.Time
}

func (d *Distance) carry(from, to net.Conn) {
	way := make(chan piece, 1<<12)
	go func() {
		defer close(way)

		for {
			b := make([]byte, 32<<10)
			n, err := from.Read(b)
			way <- piece{b[:n], time.Now().Add(d.way)}
			if err != nil {
				return
			}
		}
	}()

	for p := range way {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.bytes); err != nil {
			_ = from.Close()
		}
	}

	_ = to.Close()
}

// Close closes all listeners and connections.
func (d *Distance) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, l := range d.ends {
		_ = l.Close()
	}

	for _, c := range d.conns {
		_ = c.Close()
	}
}
