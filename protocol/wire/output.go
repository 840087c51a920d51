package wire

import (
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/eventloop"
	"seqd/protocol/sqlstate"
)

// Pools of small and large output buffers.
var (
	smallOutputs = outputPool(smallOutput)
	largeOutputs = outputPool(flushThreshold + largeBuffer)
)

func outputPool(size int) *sync.Pool {
	return &sync.Pool{New: func() any {
		b := make([]byte, 0, size)
		return &b
	}}
}

// output buffers outgoing messages. It holds a pooled buffer only while messages are pending, starting with a small
// one and switching to a large one if the response grows.
type output struct {
	dst  net.Conn
	loop *eventloop.Conn // the same connection as dst if it supports nonblocking writes; otherwise nil, as with TLS
	buf  []byte          // pending messages; nil if there are none
	from *sync.Pool      // the pool that the buffer came from
	lent *[]byte         // the pointer that sync.Pool.Get returned for buf, kept for Put
	err  error           // the first write or encoding error; nothing is sent after it

	due       bool // FlushSoon was called, and left the output for Conn.Next to send
	sentFatal bool // a FATAL error was sent

	interrupted atomic.Bool // Conn.Interrupt was called, and there is no event loop

	owner    Owner         // set by SetOwner; may be nil
	timeout  time.Duration // maximum time that a write may block
	deadline time.Time     // the write deadline last set by extendDeadline
}

// ensureBuffer returns the output buffer, so that the caller can append a message. It takes a buffer from the pool
// if there is none yet.
func (o *output) ensureBuffer() []byte {
	if o.buf == nil {
		o.use(smallOutputs)
	}
	return o.buf
}

// use moves the pending messages to a buffer from the given pool.
func (o *output) use(pool *sync.Pool) {
	lent := pool.Get().(*[]byte)
	buf := append((*lent)[:0], o.buf...)
	o.returnToPool()
	o.buf = buf
	o.lent = lent
	o.from = pool
}

// returnToPool returns the buffer to its pool.
func (o *output) returnToPool() {
	if o.lent != nil {
		o.from.Put(o.lent)
	}
	o.buf = nil
	o.lent = nil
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
		o.aboutToWait() // This Write may block, so notify the owner.
		o.extendDeadline()
		if o.interrupted.Load() { // This comes last, because extendDeadline can overwrite the deadline from Interrupt.
			_ = o.dst.SetWriteDeadline(time.Now().Add(interruptedWriteTimeout))
		}

		_, o.err = o.dst.Write(o.buf)
	}

	o.buf = o.buf[:0]
	return o.err
}

func (o *output) aboutToWait() {
	if o.owner != nil {
		o.owner.BeforeWait(len(o.buf))
	}
}

// wait writes the bytes that a nonblocking send left over, blocking for up to o.timeout.
func (o *output) wait(rest []byte) {
	o.aboutToWait()
	if o.timeout > 0 {
		o.err = o.dst.SetWriteDeadline(time.Now().Add(o.timeout))
	}
	if o.err == nil {
		_, o.err = o.dst.Write(rest)
	}
	if o.timeout > 0 && o.err == nil { // clear the deadline so that it cannot fail a later write
		o.err = o.dst.SetWriteDeadline(time.Time{})
	}
}

// extendDeadline ensures that the next write has at least half of the write timeout to complete. Setting a deadline
// is expensive, so the deadline is left alone if enough time remains.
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

// afterAppend must be called after a message is appended to buf. It flushes the output at flushThreshold, and
// switches to a large buffer when a small one is half full.
func (o *output) afterAppend() {
	if len(o.buf) >= flushThreshold {
		_ = o.flush() // the error is kept in o.err for the next Flush
		return
	}
	if o.from == smallOutputs && len(o.buf) > smallOutput/2 {
		o.use(largeOutputs)
	}
}

// Send appends a message to the output buffer, which is written by Flush or when it reaches 64 KiB. If a message
// cannot be encoded or written, every later Flush fails.
func (c *Conn) Send(msg pgproto3.BackendMessage) {
	if c.out.sendLarge(msg) {
		return
	}

	buf, err := msg.Encode(c.out.ensureBuffer())
	if err != nil {
		if d, ok := msg.(*pgproto3.ParameterDescription); ok {
			buf = appendParameterDescription(c.out.ensureBuffer(), d.ParameterOIDs)
			err = nil
		}
	}

	if err != nil {
		c.out.err = errors.Join(c.out.err, err)
		return
	}

	c.out.buf = buf
	c.out.afterAppend()
}

// appendParameterDescription encodes a ParameterDescription with more than 65535 parameters, which pgproto3 rejects.
// As in PostgreSQL, the 16-bit count overflows. A client can compute the real count from the message's length.
func appendParameterDescription(dst []byte, types []uint32) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, 't'), uint32(6+4*len(types)))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(types)))
	for _, oid := range types {
		dst = binary.BigEndian.AppendUint32(dst, oid)
	}
	return dst
}

// SendError appends an ErrorResponse to the output, or a NoticeResponse if the severity is below ERROR.
//
// If the text cannot be converted to the client encoding, SendError behaves as PostgreSQL does. For an error, it
// sends the conversion error instead. For a notice, it sends nothing and returns the conversion error; the caller
// should then fail the statement.
func (c *Conn) SendError(e *sqlstate.Error) error {
	if isFatal(e) {
		c.out.sentFatal = true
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

// Flush writes the buffered output, normally with one system call. After a failure, every later Flush returns the
// same error, because it is unknown how much the client received.
func (c *Conn) Flush() error {
	err := c.out.flush()
	c.out.returnToPool()
	c.out.due = false
	return err
}

// FlushSoon is like Flush, but is meant for the end of a response. If no more input is buffered, it may postpone
// the write until the next call of the Next method. The event loop can then batch the write with those of other
// connections. The caller must call Next before it blocks, or the response would be delayed.
func (c *Conn) FlushSoon() error {
	if c.loop == nil || c.out.err != nil || c.Ready() {
		return c.Flush()
	}
	c.out.due = true
	return nil
}

// Buffered returns the number of unflushed output bytes.
func (c *Conn) Buffered() int { return len(c.out.buf) }

// Err returns the first output error, or nil. A caller that produces a large result can check it in order to stop
// early.
func (c *Conn) Err() error { return c.out.err }

// SentFatal reports whether a FATAL error was sent, in which case the client already knows why the connection is
// closing.
func (c *Conn) SentFatal() bool { return c.out.sentFatal }

// SetEncoding sets the client encoding; nil means UTF-8. Receive converts all strings from this encoding to UTF-8,
// and SendError converts the fields of errors to it. The session must convert parameter values and all other
// output, because only the session knows which values are text.
func (c *Conn) SetEncoding(e *charset.Encoding) { c.encoding = e }

// encodeError returns a copy of e with its text fields converted to the client encoding.
func (c *Conn) encodeError(e *sqlstate.Error) (*sqlstate.Error, error) {
	encoded := *e
	for _, text := range [...]*string{
		&encoded.Message, &encoded.Detail, &encoded.Hint, &encoded.Where, &encoded.Schema,
		&encoded.Table, &encoded.Constraint,
		&encoded.Column, &encoded.DataType, &encoded.InternalQuery,
	} {
		var err error
		if *text, err = c.encoding.EncodeString(*text); err != nil {
			return nil, err
		}
	}

	return &encoded, nil
}
