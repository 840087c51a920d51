package eventloop

// Responses are sent in batches. A poller (a goroutine of the event loop) first serves all connections in one batch
// of epoll events, called a round, and only then sends their responses. This has two benefits.
//
// First, a write executes enough kernel code to evict the session code from the CPU caches. With batching, only the
// first session of a round suffers those cache misses.
//
// Second, with io_uring, all responses are sent in one system call. The first client to wake up then cannot preempt
// the poller while the other responses are still unsent.

// batchMax is the maximum number of response bytes that are buffered while one batch of epoll events is served.
const batchMax = 64 << 10

// response is output that the event loop sends after it has served the current batch of events. The connection then
// goes back to waiting for input.
type response struct {
	to    *Conn
	bytes []byte // a slice of poller.output
}

// SendAndPark asks the event loop to send b after the current batch of events, and then to park the connection (see
// Park). If it returns false, neither happens and the caller must continue to serve the connection. If it returns
// true, the next call of the serve callback must call Unsent before it writes anything.
func (c *Conn) SendAndPark(b []byte, serve func()) bool {
	p, generation := c.poller, c.generation
	// The compare-and-swap prevents the watchdog from moving the poller to another goroutine while its fields are
	// modified below.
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

// Unsent returns and clears the bytes from the last SendAndPark that the socket did not accept. The caller must
// write them before any other output.
func (c *Conn) Unsent() []byte {
	if c.unsent == "" {
		return nil
	}
	b := []byte(c.unsent)
	c.unsent = ""
	return b
}

// send sends the batched responses, and returns their connections to waiting for input. If a connection still has
// unsent output, or already has new input, it is served in a new goroutine instead.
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
		if len(rest) > 0 { // After a send error, the retry in c.serve fails too and reports the error.
			c.unsent = string(rest)
		} else if c.Park(c.serve) {
			continue
		}
		go c.serve()
	}
	clear(p.responses)
	p.responses, p.output = p.responses[:0], p.output[:0]
}
