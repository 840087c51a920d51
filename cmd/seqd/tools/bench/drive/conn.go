package drive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/seqd/tools/bench/result"
)

// conn is a client connection with its read buffer.
type conn struct {
	net net.Conn
	// pgconn's reader for the connection, used for all reads because it may hold bytes that it has read ahead
	in   io.Reader
	buf  []byte // buf[r:w] holds the bytes not yet parsed
	r, w int
}

const (
	bufferMin = 32 << 10
	// messageMax limits the memory that a misbehaving server can make a client allocate.
	messageMax = 1 << 20
)

func dial(ctx context.Context, server *pgconn.Config) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	// Capture the reader that pgconn wraps around the connection, and use it for all later reads. If a write during
	// authentication is slow, pgconn starts a goroutine that reads ahead into that reader's buffer. Reading
	// directly from the connection could miss those bytes.
	var in io.Reader
	server = server.Copy()
	server.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		in = r
		return pgproto3.NewFrontend(r, w)
	}

	pg, err := pgconn.ConnectConfig(ctx, server)
	if err != nil {
		return nil, err
	}

	h, err := pg.Hijack()
	if err != nil {
		return nil, err
	}

	return &conn{net: h.Conn, in: in, buf: make([]byte, bufferMin)}, h.Conn.SetDeadline(time.Time{})
}

// close terminates the session and waits for the server to close the connection. The wait ensures that the server
// has discarded the session's cached sequence values before the benchmark counts them as lost. Letting the server
// close first also keeps local ports out of TIME_WAIT.
func (c *conn) close(deadline time.Time) {
	if c.net.SetDeadline(deadline) == nil {
		if _, err := c.net.Write([]byte{'X', 0, 0, 0, 4}); err == nil {
			_, _ = io.Copy(io.Discard, c.in)
		}
	}
	_ = c.net.Close()
}

// abandon closes the connection without sending Terminate.
func (c *conn) abandon() { _ = c.net.Close() }

// cancel makes pending reads and writes fail immediately. It is safe to call from any goroutine.
func (c *conn) cancel() { _ = c.net.SetDeadline(time.Unix(1, 0)) }

// roundTrip sends a message and reads the complete response. An ErrorResponse from the server is returned as the
// first result, not as the Go error.
func (c *conn) roundTrip(message []byte, deadline time.Time) (answer result.Error, err error) {
	if err := c.net.SetDeadline(deadline); err != nil {
		return answer, err
	}
	if _, err := c.net.Write(message); err != nil {
		return answer, c.writeError(err)
	}

	var r received
	for !r.ready && err == nil {
		err = c.receive(&r, false)
	}

	if r.failed != nil {
		answer = *r.failed
	}

	return answer, err
}

// received accumulates the responses to one pipeline of statements.
type received struct {
	values, statements int64
	// These fields detect out-of-order values:
	//   - floor: the largest value that any client had received before the pipeline was sent
	//   - top: the largest value seen so far
	//   - below: the number of out-of-order values, which are those <= floor
	floor, top, below int64
	failed            *result.Error
	ready             bool // whether ReadyForQuery has arrived
}

// receive reads from the connection once and processes all complete messages. It allocates no memory unless the
// server sends an error or a message larger than the buffer.
func (c *conn) receive(r *received, binaryValues bool) error {
	if c.r == c.w {
		c.r = 0
		c.w = 0
	}
	if c.w == len(c.buf) {
		c.w = copy(c.buf, c.buf[c.r:c.w])
		c.r = 0
	}

	n, err := c.in.Read(c.buf[c.w:])
	if err != nil {
		return c.readError(r, err)
	}

	c.w += n
	return c.messages(r, binaryValues)
}

// messages processes all complete messages in the buffer.
func (c *conn) messages(r *received, binaryValues bool) error {
	in := c.buf[c.r:c.w]
	at := 0
	for len(in)-at >= 5 {
		typ, size := in[at], 1+int(binary.BigEndian.Uint32(in[at+1:]))
		if size < 5 || size > messageMax {
			return fmt.Errorf("invalid PostgreSQL protocol message: type %q, %d bytes", typ, size)
		}

		if len(in)-at < size {
			c.r += at
			c.fit(size)
			return nil
		}

		body := in[at+5 : at+size]
		at += size

		switch typ {
		case '1', '2', 'T': // Ignore ParseComplete, BindComplete and RowDescription.
		case 'D':
			if err := r.row(body, binaryValues); err != nil {
				return err
			}
		case 'C':
			r.statements++
		case 'Z':
			r.ready = true
		case 'E':
			r.failed = serverError(body)
		case 'G', 'H', 'W':
			return errors.New("unexpected COPY response from the server")
		}
	}

	c.r += at
	return nil
}

// fit grows the buffer, if necessary, to hold a message of size bytes that starts at c.r.
func (c *conn) fit(size int) {
	if size > len(c.buf) {
		bigger := make([]byte, size)
		c.w = copy(bigger, c.buf[c.r:c.w])
		c.r = 0
		c.buf = bigger
	}
}

var errNoAnswer = fmt.Errorf("no response within %v", answerTimeout)

// readError returns a descriptive error for a failed read. If the server sent an error before it closed the
// connection, that error is the reason.
func (c *conn) readError(r *received, err error) error {
	switch {
	case r.failed != nil:
		return fmt.Errorf("%s (SQLSTATE %s)", r.failed.Message, r.failed.SQLState)
	case errors.Is(err, io.EOF):
		return errors.New("the server closed the connection")
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errNoAnswer
	}

	return err
}

// writeError is like readError, for a failed write. It first reads any pending input, which may contain the
// server's error.
func (c *conn) writeError(err error) error {
	var r received
	_ = c.net.SetReadDeadline(time.Now().Add(time.Second))

	for !r.ready {
		if reading := c.receive(&r, false); reading != nil {
			break
		}
	}

	return c.readError(&r, err)
}

// row parses the sequence value in a DataRow message and updates the counters.
func (r *received) row(body []byte, binaryValues bool) error {
	var v int64
	if binaryValues && len(body) == 14 && body[1] == 1 && body[5] == 8 { // fast path: one column of eight bytes
		v = int64(binary.BigEndian.Uint64(body[6:]))
	} else {
		var err error
		if v, err = value(body, binaryValues); err != nil {
			return err
		}
	}

	r.values++
	r.top = max(r.top, v)
	if v <= r.floor {
		r.below++
	}

	return nil
}

// value parses the first column of a DataRow message as an integer.
func value(row []byte, isBinary bool) (int64, error) {
	if len(row) >= 6 && row[1] > 0 {
		if n := int(int32(binary.BigEndian.Uint32(row[2:]))); n > 0 && len(row) >= 6+n {
			text := row[6 : 6+n]
			if isBinary && n == 8 {
				return int64(binary.BigEndian.Uint64(text)), nil
			}
			if v, ok := decimal(text); ok {
				return v, nil
			}
		}
	}

	return 0, fmt.Errorf("expected a sequence value, got row %q", row)
}

func decimal(text []byte) (v int64, ok bool) {
	digits := text
	if text[0] == '-' {
		digits = text[1:]
	}
	if len(digits) == 0 || len(digits) > 19 {
		return 0, false
	}

	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		v = v*10 + int64(c-'0')
	}

	if text[0] == '-' {
		v = -v
	}

	return v, true
}

// serverError parses an ErrorResponse message.
func serverError(body []byte) *result.Error {
	e := &result.Error{SQLState: "XX000", Message: "server error without a message"}
	for len(body) > 1 {
		text, rest, ok := strings.Cut(string(body[1:]), "\x00")
		if !ok {
			break
		}

		switch body[0] {
		case 'C':
			e.SQLState = text
		case 'M':
			e.Message = text
		}

		body = []byte(rest)
	}

	return e
}
