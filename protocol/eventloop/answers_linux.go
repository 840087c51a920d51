package eventloop

// A leader first serves all connections of a round, and then sends their answers. A write runs through much of the
// kernel, and leaves nothing of the sessions' code in the processor's caches. This way only the first session of a
// round pays for that. With a ring all answers are one system call, so the first client that wakes up can't take the
// processor from the leader while the others wait.

// answersMax is how many bytes of answers a leader keeps.
const answersMax = 64 << 10

// answer is output that a leader has taken over, together with its connection.
type answer struct {
	to    *Conn
	bytes []byte // in leader.output
}

// SendBack is Send and Back in one, which the leader does at the end of its round. If it returns false it has
// done neither. Otherwise serve must begin with Unsent.
func (c *Conn) SendBack(b []byte, serve func()) bool {
	l, turn := c.leads, c.turn
	if l == nil || !c.drained || !l.turn.CompareAndSwap(turn, turn+1) { // now nobody can replace the leader
		return false
	}
	at := len(l.output)
	taken := (l.next < l.n || at > 0) && at+len(b) <= answersMax // the only one of a round gains nothing
	if taken {
		c.serve, c.leads = serve, nil
		l.output = append(l.output, b...)
		l.answers = append(l.answers, answer{c, l.output[at:]})
	}
	l.turn.Store(turn)
	return taken
}

// Unsent returns what the socket has not taken of the last SendBack, once. The owner has to write it before
// anything else.
func (c *Conn) Unsent() []byte {
	if c.unsent == "" {
		return nil
	}
	b := []byte(c.unsent)
	c.unsent = ""
	return b
}

// send sends the answers that the leader keeps. A connection that has more to do gets a goroutine.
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
		if len(rest) > 0 { // the owner meets an error again
			c.unsent = string(rest)
		} else if c.Back(c.serve) {
			continue
		}
		go c.serve()
	}
	clear(l.answers)
	l.answers, l.output = l.answers[:0], l.output[:0]
}
