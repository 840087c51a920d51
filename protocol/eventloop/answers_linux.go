package eventloop

// A poller serves all connections of a round (one batch of epoll events) before it sends their responses. A write
// executes enough kernel code to evict the session code from the CPU caches, and with batching only the first
// session of a round pays for those cache misses. With io_uring, all responses are sent in one system call, so the
// first client to wake up cannot preempt the poller while the other responses are still unsent.

// batchMax is the maximum number of response bytes that a poller buffers in one round.
const answersMax = 64 << 10

// response is output that a poller will send at the end of its round, after which it parks the connection.
type answer struct {
	to    *Conn
	bytes []byte // a slice of poller.output
}

// SendAndPark asks the poller to call Send and then Park at the end of its round. If it returns false, neither
// happens and the caller still owns the connection. If it returns true, serve must call Unsent before it writes
// anything.
func (c *Conn) SendBack(b []byte, serve func()) bool {
	l, turn := c.leads, c.turn
	// the swap prevents the poller from being replaced while it is modified below
	if l == nil || !c.drained || !l.turn.CompareAndSwap(turn, turn+1) {
		return false
	}
	at := len(l.output)
	taken := (l.next < l.n || at > 0) && at+len(b) <= answersMax // batching gains nothing if this is the only response of the round
	if taken {
		c.serve, c.leads = serve, nil
		l.output = append(l.output, b...)
		l.answers = append(l.answers, answer{c, l.output[at:]})
	}
	l.turn.Store(turn)
	return taken
}

// Unsent returns and clears the bytes from the last SendAndPark that the socket did not accept. The owner must
// write them before any other output.
func (c *Conn) Unsent() []byte {
	if c.unsent == "" {
		return nil
	}
	b := []byte(c.unsent)
	c.unsent = ""
	return b
}

// send sends the batched responses and parks their connections. A connection that has unsent output or new input is
// served in a new goroutine instead.
func (l *leader) send() {
	together := l.ring != nil && len(l.answers) > 1
	if together {
		l.ring.send(l.answers)
	}
	for _, a := range l.answers {
		c, rest := a.to, a.bytes
		if !together {
			rest, _ = c.Send(rest)
		}
		if len(rest) > 0 { // after a send error, the owner retries and gets the error itself
			c.unsent = string(rest)
		} else if c.Back(c.serve) {
			continue
		}
		go c.serve()
	}
	clear(l.answers)
	l.answers, l.output = l.answers[:0], l.output[:0]
}
