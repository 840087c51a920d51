// Package load is the load generator of `make bench`. One thread drives all connections with epoll, and speaks the
// protocols of PostgreSQL, Redis and etcd, so that the client costs little, and about the same for every server.
//
// A connection has at most one call in progress. A call counts only when its last reply has arrived, and an error reply
// fails the run. The package needs Linux.
package load

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// replyTimeout limits the wait for a reply, so that a server that hangs fails the run.
const replyTimeout = time.Minute

// Workload describes a server, and the call that its clients repeat. It is SQL, Redis or Etcd.
type Workload interface {
	// dial opens a connection that is ready for its first call.
	dial() (net.Conn, session, error)
	// values returns the number of values that one call allocates.
	values() int
}

// session encodes and decodes the messages of one connection.
type session interface {
	// begin appends the first request of a call to out.
	begin(out []byte, c Call) []byte
	// receive consumes the complete messages at the start of in, and returns the rest. It appends any further request
	// to *out, and reports whether the call is complete.
	receive(in []byte, out *[]byte) (rest []byte, done bool, err error)
}

// Call identifies a call to an Argument.
type Call struct {
	Number   int64  // Number of calls that the pool has begun before this one.
	Client   int    // Index of the connection in the pool.
	Previous []byte // First field of the last row that an earlier statement of a script has returned.
}

// Argument appends the argument of a call, such as a key, to b.
type Argument func(b []byte, c Call) []byte

// appendPipeline appends depth requests, and at least one. Unless they are varied, it copies the first, which costs the
// client much less than encoding each.
func appendPipeline(out []byte, depth int, varied bool, appendRequest func([]byte) []byte) []byte {
	start := len(out)
	out = appendRequest(out)
	first := out[start:]

	for range depth - 1 {
		if varied {
			out = appendRequest(out)
		} else {
			out = append(out, first...)
		}
	}

	return out
}

// Pool is a set of connections to one server. It stays open between runs, but cannot be used after a run has failed.
type Pool struct {
	values  int64 // Values per call.
	calls   int64 // Number of calls begun.
	conns   []*conn
	free    []*conn     // Connections without a call in progress.
	backlog []time.Time // Due times of the calls that wait for a free connection.
	tally   *Tally      // Receives the results of the current run.
}

// conn is a connection that Go's network poller does not watch.
type conn struct {
	session
	pool      *Pool
	fd, index int
	in, out   []byte
	busy      bool      // A call is in progress.
	due       time.Time // Start of the latency of that call.
}

// Open opens the given number of connections.
func Open(w Workload, clients int) (*Pool, error) {
	p := &Pool{values: int64(w.values())}
	for i := range clients {
		socket, s, err := w.dial()
		if err != nil {
			p.Close()
			return nil, err
		}

		fd, err := detach(socket)
		if err != nil {
			p.Close()
			return nil, err
		}

		p.conns = append(p.conns, &conn{session: s, pool: p, fd: fd, index: i, in: make([]byte, 0, 32<<10)})
	}

	p.free = append(p.free, p.conns...)
	return p, nil
}

// detach closes a TCP connection, and returns a nonblocking duplicate of its socket.
func detach(c net.Conn) (fd int, err error) {
	defer c.Close()

	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return 0, fmt.Errorf("the connection to %s is not plain TCP", c.RemoteAddr())
	}

	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, err
	}

	failure := raw.Control(func(socket uintptr) { fd, err = unix.FcntlInt(socket, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(failure, err)
}

// Close closes the connections.
func (p *Pool) Close() {
	for _, c := range p.conns {
		_ = unix.Close(c.fd)
	}
	p.conns = nil
	p.free = nil
}

// Run runs a closed loop: each connection makes one call after another for the duration d, and at least one. Run waits
// for the last replies, and adds the results to t.
func (p *Pool) Run(d time.Duration, t *Tally) error {
	l, err := newLoop([]*Pool{p}, []*Tally{t})
	if err != nil {
		return err
	}
	defer l.close()

	began := time.Now()
	l.repeatUntil = began.Add(d)

	for len(p.free) > 0 {
		if err := p.call(time.Now()); err != nil {
			return err
		}
	}

	err = l.drain(p)
	t.Elapsed += time.Since(began)
	return err
}

// RunAtRate runs an open loop: for the duration d, each pool gets calls at random times (a Poisson process), with the
// given mean rate per second. Latency is measured from the time at which a call was due, so it includes any wait for a
// free connection. RunAtRate waits for the last replies, and adds the results of pools[i] to tallies[i].
func RunAtRate(pools []*Pool, rate float64, d time.Duration, tallies []*Tally) error {
	l, err := newLoop(pools, tallies)
	if err != nil {
		return err
	}
	defer l.close()

	// A Poisson process whose events are assigned at random yields an independent Poisson process for each pool.
	meanGap := float64(time.Second) / rate / float64(len(pools))
	for due, end := time.Now(), time.Now().Add(d); ; {
		due = due.Add(time.Duration(rand.ExpFloat64() * meanGap))
		if due.After(end) {
			break
		}
		if err := l.serveUntil(due); err != nil {
			return err
		}
		if err := pools[rand.IntN(len(pools))].call(due); err != nil {
			return err
		}
	}

	for _, p := range pools {
		if err := l.drain(p); err != nil {
			return err
		}
		p.tally.Elapsed += d
	}

	return nil
}

// call begins a call on a free connection, or adds it to the backlog.
func (p *Pool) call(due time.Time) error {
	if len(p.free) == 0 {
		p.backlog = append(p.backlog, due)
		return nil
	}

	c := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	c.busy = true
	c.due = due
	c.out = c.begin(c.out, Call{Number: p.calls, Client: c.index})
	p.calls++

	return c.flush()
}

// complete counts the call of a connection, and begins the next call if one is due.
func (p *Pool) complete(c *conn, repeatUntil time.Time) error {
	if !c.busy {
		return errors.New("the server sent a reply without a request")
	}

	now := time.Now()
	p.tally.Values += p.values
	p.tally.Latencies = append(p.tally.Latencies, now.Sub(c.due))
	c.busy = false
	p.free = append(p.free, c)

	switch {
	case len(p.backlog) > 0:
		due := p.backlog[0]
		p.backlog = p.backlog[1:]
		return p.call(due)
	case now.Before(repeatUntil):
		return p.call(now)
	}

	return nil
}
