package wire

import (
	"errors"
	"os"
	"time"

	"seqd/protocol/eventloop"
)

// First has serve called when a new client has sent something or has left, or after Interrupt. Without event
// loops that is at once, in a new goroutine. The caller must not use the connection any more.
func (c *Conn) First(serve func()) {
	if c.loop == nil || !c.loop.Back(serve) {
		go serve()
	}
}

// Next waits until the session has something to do: the client has sent something or has left, or
// Wake was called. If that is not so yet, and the connection belongs to the event loops, Next returns
// false at once, and serve is called later. It must call Next again. Until then nobody may use the
// connection.
func (c *Conn) Next(serve func()) bool {
	if c.oversize {
		c.forget()
	}
	c.letGo()
	if c.Ready() {
		return true
	}
	if c.loop == nil {
		return c.stay()
	}
	c.in.bare()
	if c.out.due && c.sendBack(serve) {
		return false
	}
	if rest := c.loop.Unsent(); rest != nil {
		c.sendRaw(rest)
	}
	if c.Ready() {
		return true
	}
	for !c.woken.Load() || !c.woken.Swap(false) {
		if c.tls == nil && c.loop.Back(serve) {
			return false
		}
		if c.arrived() {
			return true
		}
		if c.tls != nil && !c.woken.Load() && c.loop.Back(serve) { // the read has used up the event of a Wake
			return false
		}
	}
	return true
}

// arrived reads without waiting, and tells whether Receive has something to return then. With TLS only a read can
// tell: it may have more records than it has returned.
func (c *Conn) arrived() bool {
	if err := c.in.take(); err != nil && err != eventloop.ErrNothing {
		c.in.failed = err
	}
	return c.Ready()
}

// sendBack gives the connection back together with its output, if an event loop takes both. Otherwise it writes
// the output.
func (c *Conn) sendBack(serve func()) bool {
	o := &c.out
	if o.lent == nil || o.err != nil {
		if err := c.Flush(); err != nil {
			c.in.failed = err
		}
		return false
	}
	if c.tls != nil {
		c.seal()
	}
	buf, lent, from := o.buf, o.lent, o.from
	o.buf, o.lent, o.due = nil, nil, false // before, since c may have another owner afterwards
	taken := o.err == nil && !c.Ready() && !c.woken.Load() && c.loop.SendBack(buf, serve)
	if !taken {
		c.sendRaw(buf)
	}
	from.Put(lent)
	return taken
}

// sendRaw writes to the socket itself, below TLS. An error ends the input, too.
func (c *Conn) sendRaw(b []byte) {
	o := &c.out
	if o.err == nil {
		if b, o.err = c.loop.Send(b); len(b) > 0 && o.err == nil {
			_, o.err = c.loop.Write(b)
		}
	}
	if o.err != nil {
		c.in.failed = o.err
	}
}

// letGo drops what refers to the last message, whose buffer goes back to its pool.
func (c *Conn) letGo() {
	if c.message == nil {
		return
	}
	c.message = nil
	if c.messages != nil {
		clear(c.bind.Parameters)
		c.copyData.Data = nil
	}
}

// stay waits where there are no event loops. A Wake ends that by a deadline.
func (c *Conn) stay() bool {
	c.deadlines.Lock()
	c.deadlines.staying = !c.woken.Swap(false)
	staying := c.deadlines.staying
	c.deadlines.Unlock()
	if !staying {
		return true
	}
	err := c.in.fill(1)
	c.deadlines.Lock()
	defer c.deadlines.Unlock()
	c.deadlines.staying = false
	if c.woken.Swap(false) && !c.deadlines.interrupted {
		_ = c.net.SetReadDeadline(time.Time{}) // fails on a closed connection only
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = nil
		}
	}
	c.in.failed = err
	return true
}

// Ready tells whether Receive has something to return: input, or the error that has ended it.
func (c *Conn) Ready() bool { return c.in.buffered() > 0 || c.in.failed != nil }

// Wake makes Next return although there is no input, now or the next time. Any goroutine may call
// it, and it never waits.
func (c *Conn) Wake() {
	c.woken.Store(true)
	if c.loop != nil {
		c.loop.Wake()
		return
	}
	c.deadlines.Lock()
	defer c.deadlines.Unlock()
	if c.deadlines.staying && !c.deadlines.interrupted {
		_ = c.net.SetReadDeadline(aLongTimeAgo)
	}
}

// Borrow runs f if the client is silent and no goroutine waits for it. Nobody uses the connection
// meanwhile. It tells whether it has.
func (c *Conn) Borrow(f func()) bool {
	return c.loop != nil && c.loop.Borrow(func() {
		c.messages = nil
		f()
	})
}

// PassOn must be called before the goroutine that serves the connection waits for something other
// than the client, or works for long: others may be waiting for it.
func (c *Conn) PassOn() {
	if c.loop != nil {
		c.loop.PassOn()
	}
}
