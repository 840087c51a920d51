package wire

import (
	"errors"
	"os"
	"time"

	"seqd/protocol/eventloop"
)

// First runs the serve callback when a new connection first needs attention: the client has sent its first bytes or
// disconnected, or Interrupt was called. Without an event loop, the callback runs immediately in a new goroutine.
// The callback takes over the connection, so the caller must not use the connection afterward.
func (c *Conn) First(serve func()) {
	if c.loop == nil || !c.loop.Disown(serve) {
		go serve()
	}
}

// Next returns true when the session has work to do: the client has sent input or disconnected, or Wake was called.
// Without an event loop, Next blocks until then.
//
// With an event loop, Next does not wait for input. If there is no work yet, it returns the connection to the event
// loop and returns false, and the caller must stop using the connection. When there is work, the event loop runs
// the serve callback, which must call Next again.
func (c *Conn) Next(serve func()) bool {
	if c.oversize {
		c.dropLargeMessage()
	}

	c.dropMessage()
	if c.Ready() {
		return true
	}
	if c.loop == nil {
		return c.blockForInput()
	}

	c.in.dropBuffer()
	if c.out.due && c.sendAndDisown(serve) {
		return false
	}
	if rest := c.loop.Unsent(); rest != nil {
		c.sendRaw(rest)
	}
	if c.Ready() {
		return true
	}

	for !c.woken.Load() || !c.woken.Swap(false) {
		if c.tls == nil && c.loop.Disown(serve) {
			return false
		}
		if c.pollInput() {
			return true
		}

		// A concurrent Wake sets c.woken and then signals the event loop. The read above may have consumed that
		// signal, so check c.woken again. Otherwise the connection could go idle and miss the wake-up.
		if c.tls != nil && !c.woken.Load() && c.loop.Disown(serve) {
			return false
		}
	}

	return true
}

// pollInput reads without blocking, and reports whether Receive has input or an error to return. With TLS, checking
// the socket would not be enough, because the TLS layer may already have buffered some records.
func (c *Conn) pollInput() bool {
	if err := c.in.tryRead(); err != nil && err != eventloop.ErrWouldBlock {
		c.in.failed = err
	}
	return c.Ready()
}

// sendAndDisown asks the event loop to send the pending output and then to wait for the connection's next input. If
// the event loop declines, sendAndDisown writes the output itself and returns false.
func (c *Conn) sendAndDisown(serve func()) bool {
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

	buf := o.buf
	lent := o.lent
	from := o.from

	// Clear these fields now. If SendAndDisown succeeds, another goroutine may start using c immediately.
	o.buf = nil
	o.lent = nil
	o.due = false
	taken := o.err == nil && !c.Ready() && !c.woken.Load() && c.loop.SendAndDisown(buf, serve)
	if !taken {
		c.sendRaw(buf)
	}

	from.Put(lent)
	return taken
}

// sendRaw writes b directly to the socket, bypassing TLS. If the write fails, the next read returns an error too.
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

// dropMessage clears all references to the last message, because its buffer is about to be returned to the pool.
func (c *Conn) dropMessage() {
	if c.message == nil {
		return
	}

	c.message = nil
	if c.messages != nil {
		clear(c.bind.Parameters)
		c.copyData.Data = nil
	}
}

// blockForInput implements Next when there is no event loop. Wake interrupts it by setting a read deadline in the
// past.
func (c *Conn) blockForInput() bool {
	c.deadlines.Lock()
	c.deadlines.blocked = !c.woken.Swap(false)
	blocked := c.deadlines.blocked
	c.deadlines.Unlock()

	if !blocked {
		return true
	}

	err := c.in.fill(1)

	c.deadlines.Lock()
	defer c.deadlines.Unlock()

	c.deadlines.blocked = false
	if c.woken.Swap(false) && !c.deadlines.interrupted {
		_ = c.net.SetReadDeadline(time.Time{}) // fails only if the connection is closed
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = nil
		}
	}

	c.in.failed = err
	return true
}

// Ready reports whether buffered input or a pending error is available to Receive.
func (c *Conn) Ready() bool { return c.in.buffered() > 0 || c.in.failed != nil }

// Wake makes the current or next call to Next return true even if there is no input. It may be called from any
// goroutine and never blocks.
func (c *Conn) Wake() {
	c.woken.Store(true)
	if c.loop != nil {
		c.loop.Wake()
		return
	}

	c.deadlines.Lock()
	defer c.deadlines.Unlock()

	// An earlier call of Next may have consumed c.woken already. The blocked one would take the deadline for an error.
	if c.deadlines.blocked && !c.deadlines.interrupted && c.woken.Load() {
		_ = c.net.SetReadDeadline(aLongTimeAgo)
	}
}

// Borrow runs f with exclusive access to the connection if the connection is idle, waiting for input in the event
// loop. It reports whether it ran f.
func (c *Conn) Borrow(f func()) (idle bool) {
	return c.loop != nil && c.loop.Borrow(func() {
		idle = !c.Ready()
		if idle { // A suspended connection still holds its request.
			c.messages = nil
			f()
		}
	}) && idle
}

// HandOff frees the event loop to serve other connections. The goroutine that serves this connection must call it
// before it blocks on anything other than the client, and before a long computation. See eventloop.Conn.HandOff.
func (c *Conn) HandOff() {
	if c.loop != nil {
		c.loop.HandOff()
	}
}
