package copyio

import (
	"bytes"
	"errors"
	"io"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/copyformat"
)

// StartIn sends CopyInResponse, which asks the client to send its rows.
func (c Client) StartIn(columns int, binary bool) error {
	format, codes := formatCodes(columns, binary)
	c.Conn.Send(&pgproto3.CopyInResponse{OverallFormat: format, ColumnFormatCodes: codes})
	return c.Statement.Flush()
}

// Reader reads the rows of a COPY FROM.
type Reader struct {
	*copyformat.Reader
	client   Client
	table    string
	text     bool            // The rows are in COPY's text format.
	memory   *budget.Account // Pays for the buffers.
	received bool            // The client has sent CopyDone.
}

// NewReader returns a Reader for the rows that follow StartIn. The name of the table is for messages. The caller must
// call Close.
func (c Client) NewReader(o *copyformat.Options, table string) *Reader {
	r := &Reader{client: c, table: table, text: !o.Binary && !o.CSV, memory: c.Statement.Budget().Open()}
	r.Reader = copyformat.NewReader(o, r)
	r.Meter = c.Statement.TimeSlice().Meter()
	return r
}

// Close releases the Reader's memory.
func (r *Reader) Close() { r.memory.Close() }

// Where describes the current input position, for the CONTEXT field of an error.
func (r *Reader) Where() string { return r.Context(r.table) }

// Receive implements copyformat.Source.
func (r *Reader) Receive() (data []byte, err error) {
	if !r.client.Conn.InputWaiting() {
		// A client that stalls must not block the long-running statements of other sessions.
		r.client.Statement.TimeSlice().Leave()
	}

	data, r.received, err = r.client.receive(r.Where)
	if r.received {
		err = io.EOF
	}

	return data, err
}

// Reserve implements copyformat.Source.
func (r *Reader) Reserve(bytes int) error { return r.memory.Take(bytes) }

// DiscardRest reads and discards the rows that have not been read.
func (r *Reader) DiscardRest() error {
	if r.received {
		return nil
	}
	return r.client.discard(r.Unread(), r.text)
}

// Discard reads and discards all rows that follow StartIn. They must be in COPY's text format.
func (c Client) Discard() error { return c.discard(nil, true) }

// discard reads and discards the remaining rows, which begin with data that has already been received.
func (c Client) discard(received []byte, text bool) error {
	rows := skippedRows{text: append([]byte("\n"), received...)}
	for {
		data, done, err := c.receive(func() string { return "" })
		if err != nil {
			return err
		}
		if text && rows.hasCorruptEndMarker(data) {
			return sqlstate.New(sqlstate.BadCopyFileFormat, "end-of-copy marker corrupt")
		}
		if done {
			return nil
		}
	}
}

// skippedRows checks the COPY rows that a dump restore discards. It looks for an end marker (\.) with trailing
// characters, such as a space added by an editor. psql does not recognize such a marker, and sends the rest of the
// dump as rows. Without this check, the dump's setval statements would be lost silently.
type skippedRows struct {
	text []byte // The last bytes of the previous chunk, followed by the current chunk.
}

// hasCorruptEndMarker scans the next chunk of data and reports whether a line starts with the end marker but has
// more characters after it.
func (r *skippedRows) hasCorruptEndMarker(data []byte) bool {
	r.text = append(r.text, data...)
	found := false
	for rest := r.text; !found; {
		var more bool
		_, rest, more = bytes.Cut(rest, []byte("\n\\."))
		if !more || len(rest) == 0 {
			break
		}
		found = rest[0] != '\n' && rest[0] != '\r'
	}

	r.text = append(r.text[:0], r.text[max(0, len(r.text)-3):]...)
	return found
}

// malformed is the error of Conn.Receive for a message that cannot be decoded. The connection remains usable.
type malformed interface {
	error
	PartOfCopy() bool
	Unwrap() error
}

// receive returns the next chunk of COPY FROM data, or done=true after the last chunk. The callback describes
// the current input position, for the CONTEXT field of an error.
func (c Client) receive(where func() string) (data []byte, done bool, err error) {
	for {
		msg, err := c.Conn.Receive()
		broken, isMalformed := errors.AsType[malformed](err)

		// A cancellation must not hide the loss of the connection, but a termination is the reason for it.
		cause := c.Statement.Interrupted()
		usable := err == nil || isMalformed
		if cause != nil && (usable || sqlstate.From(cause).Severity == sqlstate.SeverityFatal) {
			return nil, false, cause
		}

		if isMalformed {
			return nil, false, broken.Unwrap()
		}
		if err != nil {
			if code := sqlstate.CodeOf(err); code == sqlstate.ProgramLimitExceeded || code == sqlstate.OutOfMemory {
				return nil, false, err // The message was too large, which is FATAL.
			}
			return nil, false, sqlstate.Fatalf(sqlstate.ConnectionFailure,
				"unexpected EOF on client connection with an open transaction")
		}

		switch msg := msg.(type) {
		case *pgproto3.CopyData:
			return msg.Data, false, nil
		case *pgproto3.CopyDone:
			return nil, true, nil
		case *pgproto3.CopyFail:
			return nil, false, sqlstate.Errorf(sqlstate.QueryCanceled, "COPY from stdin failed: %s", msg.Message)
		case *pgproto3.Flush, *pgproto3.Sync:
			// A client sends Flush or Sync here if it did not know that its statement was a COPY. PostgreSQL also
			// ignores them.
		default:
			e := sqlstate.Errorf(sqlstate.ProtocolViolation, "unexpected message type 0x%02X during COPY from stdin",
				c.Conn.Message()[0])
			e.Where = where()
			_ = c.Conn.SendError(e)
			return nil, false, sqlstate.Fatalf(sqlstate.ProtocolViolation,
				"terminating connection because protocol synchronization was lost")
		}
	}
}
