package eventloop

import "sync"

// With io_uring, a round also begins with one system call that reads the input of all its connections. The sessions
// then run back to back, without kernel code between them.
//
// Invariants:
//   - Only successful reads are recorded. After any other outcome, Conn.Read asks the socket again. A reset that
//     arrives just before the read then looks like the end of the input.
//   - A connection has at most one buffer of such input. A client that sends while its statement is parked fills its
//     socket, and then has to wait.
//   - The input of a client that is logging in stays in the socket, where the server looks for it before it closes an
//     idle login. Such a connection has never had a batched response.

// inputBuffer holds input that a poller has read ahead.
type inputBuffer struct {
	unread []byte // a slice of space
	space  [16 << 10]byte
}

var inputBuffers = sync.Pool{New: func() any { return new(inputBuffer) }}

// receive reads ahead for the connections of the round.
func (p *poller) receive() {
	if p.ring == nil || len(p.round) < 2 {
		return
	}

	for _, c := range p.round {
		if c.mayReadAhead() {
			c.received = inputBuffers.Get().(*inputBuffer)
			p.requests = append(p.requests, message{conn: c, bytes: c.received.space[:]})
		}
	}

	p.ring.transfer(opReceive, p.requests)

	for _, m := range p.requests {
		c := m.conn
		if m.done == 0 {
			c.releaseReceived()
			continue
		}
		c.received.unread = m.bytes[:m.done]
		c.drained = m.done < len(m.bytes)
	}

	clear(p.requests)
	p.requests = p.requests[:0]
}

// mayReadAhead reports whether receive should read from the socket. It leaves a closed one to Read, because an error
// is reported only once, and a short read would hide the end of the input.
func (c *Conn) mayReadAhead() bool {
	return c.batched && !c.drained && c.received == nil && !c.peerClosed.Load()
}

// readReceived moves input from c.received to b, and returns the number of bytes.
func (c *Conn) readReceived(b []byte) int {
	in := c.received
	n := copy(b, in.unread)
	in.unread = in.unread[n:]

	if len(in.unread) == 0 {
		c.releaseReceived()
	}

	return n
}

func (c *Conn) releaseReceived() {
	inputBuffers.Put(c.received)
	c.received = nil
}
