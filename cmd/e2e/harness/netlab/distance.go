package netlab

import (
	"net"
	"sync"
	"time"
)

// Distance puts nodes far away from each other, on one machine and without root: each is
// reached by way of a listener that passes on what comes as late as the way takes.
type Distance struct {
	way time.Duration // there, and as long back

	mu    sync.Mutex
	ends  []net.Listener
	conns []net.Conn
}

// NewDistance makes a network in which a message and its answer take trip together.
func NewDistance(trip time.Duration) *Distance { return &Distance{way: trip / 2} }

// To returns an address that leads to another one, from afar.
func (d *Distance) To(addr string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	d.mu.Lock()
	d.ends = append(d.ends, l)
	d.mu.Unlock()
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return // closed
			}
			go d.pass(near, addr)
		}
	}()
	return l.Addr().String(), nil
}

func (d *Distance) pass(near net.Conn, addr string) {
	time.Sleep(2 * d.way) // a connection takes a message and its answer to make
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

// piece is what was read at a time; without bytes: the end.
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

// Close ends all connections.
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
