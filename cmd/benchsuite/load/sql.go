package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Mode is a way to send a statement. The modes send the same messages as those of pgbench.
type Mode int

// These are the modes.
const (
	Prepared Mode = iota // The statement is parsed once per connection.
	Simple               // The statement is sent as a Query message, with the argument in place of $1.
)

// Statement is one statement of a script.
type Statement struct {
	SQL      string
	Argument Argument // Value of $1; nil if the statement has no parameter.
}

// SQL is a workload for the PostgreSQL protocol. A call runs the script, with one round trip per statement.
type SQL struct {
	DSN    string // Connection string, which must disable TLS.
	Script []Statement
	Mode   Mode
	Depth  int  // Number of times that a statement is sent in one pipeline; 0 means 1. Simple does not support it.
	Varied bool // Each statement of a pipeline gets an argument of its own.
	Batch  int  // Number of values that one execution of the script allocates; 0 means 1.
}

func (w SQL) values() int { return max(w.Depth, 1) * max(w.Batch, 1) }

func (w SQL) dial() (net.Conn, session, error) {
	ctx, cancel := context.WithTimeout(context.Background(), replyTimeout)
	defer cancel()

	c, err := pgconn.Connect(ctx, w.DSN)
	if err != nil {
		return nil, nil, err
	}

	for i := 0; w.Mode == Prepared && i < len(w.Script) && err == nil; i++ {
		_, err = c.Prepare(ctx, strconv.Itoa(i), w.Script[i].SQL, nil)
	}

	var hijacked *pgconn.HijackedConn
	if err == nil {
		hijacked, err = c.Hijack()
	}
	if err != nil {
		return nil, nil, errors.Join(err, c.Close(ctx))
	}

	return hijacked.Conn, &sqlSession{SQL: w}, nil
}

type sqlSession struct {
	SQL
	call     Call
	step     int    // Index of the statement in progress.
	rows     int    // Number of rows that it has returned.
	argument []byte // Its argument.
}

func (s *sqlSession) begin(out []byte, c Call) []byte {
	c.Previous = s.call.Previous[:0]
	s.call = c
	s.step = 0
	return s.request(out)
}

// request appends the messages for the current statement.
func (s *sqlSession) request(out []byte) []byte {
	statement := s.Script[s.step]
	s.rows = 0
	if s.Mode == Simple {
		sql := statement.SQL
		if statement.Argument != nil {
			s.argument = statement.Argument(s.argument[:0], s.call)
			sql = strings.Replace(sql, "$1", string(s.argument), 1)
		}
		return must((&pgproto3.Query{String: sql}).Encode(out))
	}

	out = appendPipeline(out, s.Depth, s.Varied, s.appendExecution)
	return must((&pgproto3.Sync{}).Encode(out))
}

// appendExecution appends the extended-protocol messages that execute the current statement once.
func (s *sqlSession) appendExecution(out []byte) []byte {
	statement := s.Script[s.step]
	var parameters [][]byte
	if statement.Argument != nil {
		s.argument = statement.Argument(s.argument[:0], s.call)
		parameters = [][]byte{s.argument}
	}

	name := strconv.Itoa(s.step)
	out = must((&pgproto3.Bind{PreparedStatement: name, Parameters: parameters}).Encode(out))
	out = must((&pgproto3.Describe{ObjectType: 'P'}).Encode(out))
	return must((&pgproto3.Execute{}).Encode(out))
}

// must panics if encoding failed, which happens only if a message is too large for its length field.
func must(b []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return b
}

func (s *sqlSession) receive(in []byte, out *[]byte) (rest []byte, done bool, err error) {
	const header = 5 // The type and the length.
	for len(in) >= header && err == nil {
		size := 1 + int(binary.BigEndian.Uint32(in[1:]))
		if size < header {
			return nil, false, fmt.Errorf("invalid message header %q", in[:header])
		} else if len(in) < size {
			break
		}

		switch body := in[header:size]; in[0] {
		case 'D':
			s.rows++
			if s.step+1 < len(s.Script) {
				err = s.remember(body)
			}
		case 'E':
			var e pgproto3.ErrorResponse
			if err = e.Decode(body); err == nil {
				err = pgconn.ErrorResponseToPgError(&e)
			}
		case 'Z':
			done, err = s.advance(out)
		}

		in = in[size:]
	}

	return in, done && err == nil, err
}

// remember keeps the first field of a DataRow for the later statements of the script.
func (s *sqlSession) remember(body []byte) error {
	var row pgproto3.DataRow
	err := row.Decode(body)
	if err == nil && len(row.Values) > 0 {
		s.call.Previous = append(s.call.Previous[:0], row.Values[0]...)
	}
	return err
}

// advance handles ReadyForQuery. It requests the next statement, or reports that the script is complete.
func (s *sqlSession) advance(out *[]byte) (done bool, err error) {
	if sql, want := s.Script[s.step].SQL, max(s.Depth, 1); s.rows < want && strings.HasPrefix(sql, "SELECT") {
		return false, fmt.Errorf("%s returned %d rows instead of %d", sql, s.rows, want)
	}
	if s.step+1 == len(s.Script) {
		return true, nil
	}

	s.step++
	*out = s.request(*out)
	return false, nil
}
