package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/sqlstate"
)

// judge is the optional host:port of a PostgreSQL 15 server. If it is set, the table-driven tests run against that
// server instead of Conn, which validates their expected results. The server must allow trust authentication for
// the superuser postgres.
var judge = os.Getenv("SEQD_WIRE_JUDGE")

// withoutJudge skips a test that cannot run against PostgreSQL.
func withoutJudge(t *testing.T) {
	testskip.OnRequest(t, judge == "", "an empty SEQD_WIRE_JUDGE")
}

// dial connects to the judge if there is one. Otherwise it starts a minimal server that passes a single connection
// to serve.
func dial(t *testing.T, cfg Config, serve func(*Conn)) *net.TCPConn {
	t.Helper()

	addr := judge
	if addr == "" {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}

		addr = ln.Addr().String()
		done := make(chan struct{})
		t.Cleanup(func() {
			ln.Close()
			<-done
		})

		go func() {
			defer close(done)
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			c := New(conn, cfg)
			serve(c)
			_ = c.Hangup() // the client may have disconnected
		}()
	}

	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}

	return conn.(*net.TCPConn)
}

// transcript returns one line for each message received, until the connection closes or stop returns true.
func transcript(r io.Reader, stop func(line string) bool) []string {
	var lines []string
	for {
		line, err := readMessage(r)
		if err != nil {
			return append(lines, "closed")
		}
		lines = append(lines, line)
		if stop(line) {
			return lines
		}
	}
}

// readMessage reads one message, or the one-byte response to an encryption request, and formats it as a line of
// text.
func readMessage(r io.Reader) (string, error) {
	var header [5]byte
	if _, err := io.ReadFull(r, header[:1]); err != nil {
		return "", err
	}
	if header[0] == 'N' {
		return "N", nil // NoticeResponse has the same type byte, but these tests expect none
	}
	if _, err := io.ReadFull(r, header[1:]); err != nil {
		return "", err
	}
	if string(header[:]) == "EFATA" { // an error in the format of protocol 2
		rest, err := io.ReadAll(r)
		return fmt.Sprintf("%q", "EFATA"+string(rest)), err
	}

	body := make([]byte, binary.BigEndian.Uint32(header[1:])-4)
	if _, err := io.ReadFull(r, body); err != nil {
		return "", err
	}

	return describe(header[0], body), nil
}

func describe(typ byte, body []byte) string {
	switch typ {
	case 'E':
		var e pgproto3.ErrorResponse
		if err := e.Decode(body); err != nil {
			return err.Error()
		}

		line := fmt.Sprintf("%s %s %s", e.SeverityUnlocalized, e.Code, e.Message)
		for _, field := range []string{e.Detail, e.Hint} {
			if field != "" {
				line += " | " + field
			}
		}

		return line

	case 'v':
		var v pgproto3.NegotiateProtocolVersion
		if err := v.Decode(body); err != nil {
			return err.Error()
		}
		return fmt.Sprintf("NegotiateProtocolVersion %d.%d %s", v.NewestMinorProtocol>>16,
			v.NewestMinorProtocol&0xffff, strings.Join(v.UnrecognizedOptions, ","))

	case 'R':
		return fmt.Sprintf("Authentication %d", binary.BigEndian.Uint32(body))
	}

	return string(typ)
}

// serveStartup responds to startup packets as a server would.
func serveStartup(c *Conn) (*Startup, bool) {
	startup, _, err := c.Startup()
	if err != nil {
		var e *sqlstate.Error
		if errors.As(err, &e) && !errors.Is(err, ErrHangup) {
			c.SendError(e)
		}
		return nil, false
	}

	if startup != nil {
		c.Send(&pgproto3.AuthenticationOk{})
	}

	return startup, startup != nil
}

// packet builds a startup packet from integers and strings.
func packet(parts ...any) []byte {
	body := raw(parts...)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+4)), body...)
}

// message builds a message of the given type from integers and strings.
func message(typ byte, parts ...any) []byte {
	return append([]byte{typ}, packet(parts...)...)
}

// announce builds a message header with an arbitrary length and no body.
func announce(typ byte, length uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{typ}, length)
}

func raw(parts ...any) []byte {
	var b []byte
	for _, part := range parts {
		switch part := part.(type) {
		case int:
			b = binary.BigEndian.AppendUint32(b, uint32(part))
		case int16:
			b = binary.BigEndian.AppendUint16(b, uint16(part))
		case string:
			b = append(b, part...)
		case []byte:
			b = append(b, part...)
		default:
			panic(fmt.Sprintf("unexpected %T", part))
		}
	}

	return b
}

func join(parts ...[]byte) []byte {
	var b []byte
	for _, part := range parts {
		b = append(b, part...)
	}
	return b
}
