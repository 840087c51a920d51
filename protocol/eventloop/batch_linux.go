package eventloop

// A poller serves all connections of a round (one batch of epoll events) before it sends their responses. A write
// executes enough kernel code to evict the session code from the CPU caches, and with batching only the first
// session of a round pays for those cache misses. With io_uring, all responses are sent in one system call, so the
// first client to wake up cannot preempt the poller while the other responses are still unsent.

// batchMax is the maximum number of response bytes that a poller buffers in one round.
const batchMax = 64 << 10

// response is output that a poller will send at the end of its round, after which it parks the connection.
type response struct {
	to    *Conn
	bytes []byte // a slice of poller.output
}

// SendAndPark asks the poller to call Send and then Park at the end of its round. If it returns false, neither
// happens and the caller still owns the connection. If it returns true, serve must call Unsent before it writes
// anything.
func (c *Conn) SendAndPark(b []byte, serve func()) bool {
	p, generation := c.poller, c.generation
	// the swap prevents the poller from being replaced while it is modified below
	if p == nil || !c.drained || !p.generation.CompareAndSwap(generation, generation+1) {
		return false
	}
	at := len(p.output)
	taken := (p.next < p.n || at > 0) && at+len(b) <= batchMax // batching gains nothing if this is the only response of the round
	if taken {
		c.serve, c.poller = serve, nil
		p.output = append(p.output, b...)
		p.responses = append(p.responses, response{c, p.output[at:]})
	}
	p.generation.Store(generation)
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
func (p *poller) send() {
	together := p.ring != nil && len(p.responses) > 1
	if together {
		p.ring.send(p.responses)
	}
	for _, r := range p.responses {
		c, rest := r.to, r.bytes
		if !together {
			rest, _ = c.Send(rest)
		}
		if len(rest) > 0 { // after a send error, the owner retries and gets the error itself
			c.unsent = string(rest)
		} else if c.Park(c.serve) {
			continue
		}
		go c.serve()
	}
	clear(p.responses)
	p.responses, p.output = p.responses[:0], p.output[:0]
}
