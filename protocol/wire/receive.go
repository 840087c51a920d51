package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// Malformed is the error for a message with a valid header and an invalid body. The connection remains usable: the
// next Receive returns the next message.
type Malformed struct {
	Type byte // the message type byte
	Err  *sqlstate.Error

	body     []byte
	encoding *charset.Encoding // of the body; nil for UTF-8
}

// Error implements error.
func (m *Malformed) Error() string { return m.Err.Error() }

// Unwrap returns Err.
func (m *Malformed) Unwrap() error { return m.Err }

// Extended reports whether the message belongs to the extended query protocol. After an error in such a message,
// the session discards messages until the next Sync. After an error in any other message (Query, FunctionCall or
// Sync itself), it sends ReadyForQuery immediately.
func (m *Malformed) Extended() bool {
	switch m.Type {
	case 'P', 'B', 'D', 'E', 'C', 'H':
		return true
	}
	return false
}

// PartOfCopy reports whether the message is a CopyData, CopyDone or CopyFail message.
func (m *Malformed) PartOfCopy() bool { return m.Type == 'd' || m.Type == 'c' || m.Type == 'f' }

// SQL returns the text of a Query or Parse message, with a replacement for invalid UTF-8, and "" for any other message.
// It must be called before the next Receive.
func (m *Malformed) SQL() string {
	var text []byte
	switch m.Type {
	case 'Q':
		text = m.body
	case 'P':
		_, text, _ = bytes.Cut(m.body, []byte{0}) // The name of the statement comes first.
	}

	text, _, _ = bytes.Cut(text, []byte{0})
	if m.encoding != nil {
		valid, n, _ := m.encoding.DecodePrefix(nil, text) // Err describes the rest.
		text = append(valid, text[n:]...)
	}

	return strings.ToValidUTF8(string(text), "\uFFFD")
}

// Receive returns the next message. The message and the slices that it contains, such as the parameters of a Bind,
// are valid only until the next Receive. Strings may be retained. They are always valid UTF-8, but parameter values
// may not be.
//
// Receive returns io.EOF if the client disconnected between messages, and io.ErrUnexpectedEOF if it disconnected in
// the middle of one. The package comment describes the other errors.
func (c *Conn) Receive() (pgproto3.FrontendMessage, error) {
	if c.oversize {
		c.dropLargeMessage()
	}

	typ, body, err := c.frame()
	if err != nil {
		return nil, err
	}

	msg, bad := c.decode(typ, body)
	if bad != nil {
		return nil, &Malformed{Type: typ, Err: bad, body: body, encoding: c.encoding}
	}

	return msg, nil
}

// frame reads one message without decoding it. Like PostgreSQL's SocketBackend, it validates the type byte as soon
// as it arrives, and then the length.
func (c *Conn) frame() (typ byte, body []byte, err error) {
	if err := c.in.fill(1); err != nil {
		return 0, nil, err
	}

	typ = c.in.bytes()[0]
	if e := checkLength(typ, 4); e != nil {
		c.desynced = true
		return 0, nil, e
	}
	if err := c.in.fill(5); err != nil {
		return 0, nil, unexpectedEOF(err)
	}

	length := binary.BigEndian.Uint32(c.in.bytes()[1:5])
	if e := checkLength(typ, length); e != nil {
		c.desynced = true
		return 0, nil, e
	}
	if int(length) > c.cfg.MaxMessageSize {
		return 0, nil, c.rejectTooLong(int(length))
	}

	return c.body(typ, int(length))
}

// body reads the rest of a message whose header is in the buffer.
func (c *Conn) body(typ byte, length int) (byte, []byte, error) {
	size := 1 + length
	if size > largeBuffer && c.out.owner != nil {
		if err := c.readLarge(size); err != nil {
			return 0, nil, err
		}
	}

	if err := c.in.fill(size); err != nil {
		return 0, nil, unexpectedEOF(err)
	}

	c.message = c.in.bytes()[:size:size]
	body := c.message[5:]
	c.in.discard(size)
	c.oversize = size > largeBuffer

	return typ, body, nil
}

// readLarge buffers a large message, and asks the owner for memory each time the buffer doubles. A client that
// announces a message and then stalls is therefore charged for at most twice the bytes that it has sent. If there is
// no room, readLarge discards the message and returns a FATAL error.
func (c *Conn) readLarge(size int) error {
	for n := largeBuffer; ; {
		if err := c.in.fill(n); err != nil || n == size {
			return unexpectedEOF(err)
		}

		n = min(2*n, size)
		err := c.out.owner.ReserveInput(n)
		if err == nil && c.in.buffered() < n {
			c.in.makeRoom(n) // The owner may hold a CPU time slice for this allocation, but not for the read.
		}

		c.out.owner.BeforeWait(0)
		if err != nil {
			return c.reject(size, sqlstate.From(err))
		}
	}
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF. It is for reads in the middle of a message.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// dropLargeMessage clears the references to a large message so that it can be garbage collected. It is not
// inlined, because it is rarely called and inlining would enlarge the stack of every waiting session.
//
//go:noinline
func (c *Conn) dropLargeMessage() {
	c.messages = nil
	c.message = nil
	c.oversize = false
	if c.out.owner != nil {
		_ = c.out.owner.ReserveInput(0) // releasing cannot fail
	}
}

// InputWaiting reports whether a complete message is buffered, so that Receive would not block. If not, the caller
// should flush its responses.
func (c *Conn) InputWaiting() bool {
	b := c.in.bytes()
	if len(b) < 5 {
		return false
	}
	length := binary.BigEndian.Uint32(b[1:5])
	return checkLength(b[0], length) != nil || uint64(len(b)) > uint64(length)
}
