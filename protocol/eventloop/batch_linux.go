package eventloop

// Responses are sent in batches. A poller first serves every connection that one epoll call returned, and then sends
// all of the responses. This cycle is called a round. A write runs enough kernel code to evict the session code from
// the CPU caches, so batching saves cache misses. With io_uring, it also takes only one system call, so the first
// client to wake up cannot preempt the poller and delay the remaining responses.

// batchMax is the maximum number of response bytes that are buffered while one batch of epoll events is served.
const batchMax = 64 << 10

// SendAndDisown asks the event loop to send b after the current batch of events. The connection then waits for input
// without a goroutine, as after Disown.
//
// If SendAndDisown returns false, it has done nothing, and the caller must continue to serve the connection. If it
// returns true, part of b may remain unsent. The serve callback must therefore call Unsent before its next write.
func (c *Conn) SendAndDisown(b []byte, serve func()) bool {
	p := c.poller
	generation := c.generation
	// The code below modifies the poller's fields, so no other goroutine may take over the poller in the meantime.
	// The watchdog takes a poller over only while p.generation is odd, so make it even temporarily.
	if p == nil || !c.consumed() || !p.generation.CompareAndSwap(generation, generation+1) {
		return false
	}

	at := len(p.output)

	// Batch the response only if it fits, and if other connections are being served in the same round of epoll
	// events. Batching a single response gains nothing.
	taken := (p.next < len(p.round) || at > 0) && at+len(b) <= batchMax
	if taken {
		c.serve = serve
		c.poller = nil
		c.batched = true
		p.output = append(p.output, b...)
		p.responses = append(p.responses, message{conn: c, bytes: p.output[at:]})
	}

	p.generation.Store(generation)
	return taken
}

// Unsent returns the bytes that the last SendAndDisown could not send. It returns them only once. The caller must
// write them before any other output.
func (c *Conn) Unsent() []byte {
	if c.unsent == "" {
		return nil
	}
	b := []byte(c.unsent)
	c.unsent = ""
	return b
}

// send sends the batched responses. Each connection then normally waits for input again. A connection that already
// has new input is served in a later round, and a connection with unsent output in a new goroutine.
func (p *poller) send() {
	together := p.ring != nil && len(p.responses) > 1
	if together {
		p.ring.transfer(opSend, p.responses)
	}

	for _, r := range p.responses {
		c := r.conn
		rest := r.bytes[r.done:]
		if !together {
			rest, _ = c.Send(rest)
		}

		if len(rest) > 0 { // If the send failed, c.serve will write these bytes again, get an error too, and report it.
			c.unsent = string(rest)
			go c.serve()
		} else if !c.Disown(c.serve) {
			for !c.Suspend(c.serve) { // Each failed call has acknowledged an event.
			}
			c.Resume()
		}
	}

	clear(p.responses)
	p.responses = p.responses[:0]
	p.output = p.output[:0]
}
