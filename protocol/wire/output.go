package wire

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/eventloop"
	"seqd/protocol/sqlstate"
)

// These pools have buffers for output, of two sizes.
var (
	smallOutputs = outputPool(smallOutput)
	largeOutputs = outputPool(flushThreshold + largeBuffer)
)

func outputPool(size int) *sync.Pool {
	return &sync.Pool{New: func() any { b := make([]byte, 0, size); return &b }}
}

// output buffers messages that are to be sent. It borrows a buffer only while there are any: a
// small one at first, and a large one for a large answer.
type output struct {
	dst  net.Conn
	loop *eventloop.Conn // dst if that can write without waiting; nil: it can't, such as TLS
	buf  []byte          // the messages; nil: there are none
	from *sync.Pool      // the pool of lent
	lent *[]byte         // the borrowed buffer
	err  error           // the first error; nothing is sent after it

	due      bool // see FlushSoon
	farewell bool // a FATAL error was sent

	onWait   func()        // see OnWait; may be nil
	timeout  time.Duration // bounds the wait for a client that does not read
	deadline time.Time     // the write deadline that extendDeadline has set
}

// room returns buf, to which a message can be appended.
func (o *output) room() []byte {
	if o.buf == nil {
		o.use(smallOutputs)
	}
	return o.buf
}

// use replaces the buffer by one of the pool, with the same messages in it.
func (o *output) use(pool *sync.Pool) {
	lent := pool.Get().(*[]byte)
	buf := append((*lent)[:0], o.buf...)
	o.giveBack()
	o.buf, o.lent, o.from = buf, lent, pool
}

// giveBack returns the buffer to its pool.
func (o *output) giveBack() {
	if o.lent != nil {
		o.from.Put(o.lent)
	}
	o.buf, o.lent = nil, nil
}

func (o *output) flush() error {
	if o.err != nil || len(o.buf) == 0 {
		return o.err
	}
	if o.loop != nil {
		var rest []byte
		if rest, o.err = o.loop.Send(o.buf); len(rest) > 0 && o.err == nil {
			o.wait(rest)
		}
	} else {
		o.aboutToWait() // Write may wait: here nobody can know
		o.extendDeadline()
		_, o.err = o.dst.Write(o.buf)
	}
	o.buf = o.buf[:0]
	return o.err
}

func (o *output) aboutToWait() {
	if o.onWait != nil {
		o.onWait()
	}
}

// wait writes the rest that the socket did not take at once, and waits for the client as long as
// timeout allows.
func (o *output) wait(rest []byte) {
	o.aboutToWait()
	if o.timeout > 0 {
		o.err = o.dst.SetWriteDeadline(time.Now().Add(o.timeout))
	}
	if o.err == nil {
		_, o.err = o.dst.Write(rest)
	}
	if o.timeout > 0 && o.err == nil { // the deadline must not end a later write
		o.err = o.dst.SetWriteDeadline(time.Time{})
	}
}

// extendDeadline makes sure that there is time for a write. It sets a new deadline only when half
// of the old one's time is over, because setting one costs more than reading the clock.
func (o *output) extendDeadline() {
	if o.timeout <= 0 {
		return
	}
	now := time.Now()
	if o.deadline.Sub(now) > o.timeout/2 {
		return
	}
	o.deadline = now.Add(o.timeout)
	if err := o.dst.SetWriteDeadline(o.deadline); err != nil {
		o.err = err
	}
}

// grown must be called after a message was added to buf. It writes the buffer when that is full,
// and borrows a larger one when a small one is half full.
func (o *output) grown() {
	if len(o.buf) >= flushThreshold {
		_ = o.flush() // the error stays in o.err, and the next Flush returns it
		return
	}
	if o.from == smallOutputs && len(o.buf) > smallOutput/2 {
		o.use(largeOutputs)
	}
}

// Send adds a message to the output. Flush writes it. The output is also written when it reaches 64
// KiB. If a message can't be encoded or written, every later Flush fails.
func (c *Conn) Send(msg pgproto3.BackendMessage) {
	buf, err := msg.Encode(c.out.room())
	if err != nil {
		c.out.err = errors.Join(c.out.err, err)
		return
	}
	c.out.buf = buf
	c.out.grown()
}

// SendError adds an ErrorResponse, or a NoticeResponse for a severity below ERROR. If the client's
// encoding lacks a character of an error, the client is told that instead, as by PostgreSQL. A
// notice is then not sent, and that error is returned: PostgreSQL fails the statement.
func (c *Conn) SendError(e *sqlstate.Error) error {
	if isFatal(e) {
		c.out.farewell = true
	}
	if c.encoding != nil {
		encoded, err := c.encodeError(e)
		switch {
		case err == nil:
			e = encoded
		case !isError(e):
			return err
		default:
			lack := *sqlstate.From(err)
			lack.Severity = e.Severity
			e = &lack
		}
	}
	c.Send(Render(e))
	return nil
}

// Flush writes the output, normally with one system call. After an error every later Flush returns
// the same, because it is not known how much the client has received.
func (c *Conn) Flush() error {
	err := c.out.flush()
	c.out.giveBack()
	c.out.due = false
	return err
}

// FlushSoon is Flush for the end of an answer. If no more input is there, the caller must call Next before it
// waits for anything, and the write may be left to that: see eventloop.Conn.SendBack.
func (c *Conn) FlushSoon() error {
	if c.loop == nil || c.out.err != nil || c.Ready() {
		return c.Flush()
	}
	c.out.due = true
	return nil
}

// OnWait sets a func that is called before a write may have to wait for the client.
func (c *Conn) OnWait(f func()) { c.out.onWait = f }

// Buffered returns how many bytes of output wait for Flush.
func (c *Conn) Buffered() int { return len(c.out.buf) }

// Err returns the first error of sending, or nil. Who computes a long result can stop when there is
// one.
func (c *Conn) Err() error { return c.out.err }

// SaidFarewell tells whether a FATAL error was sent, so that the client knows why the connection
// ends.
func (c *Conn) SaidFarewell() bool { return c.out.farewell }
