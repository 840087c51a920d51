package wire

import (
	"crypto/tls"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// TestTooLongMessage checks that the message is not buffered, and that it is read to its end.
func TestTooLongMessage(t *testing.T) {
	for _, network := range []string{"tcp", "unix"} {
		client, c := socketPair(t, network)
		c.cfg.MaxMessageSize = 1000
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))

		for _, typ := range []byte("QPBFd") {
			go func() { _, _ = client.Write(join(message(typ, make([]byte, 2*discardChunk)), message('S'))) }()

			_, err := c.Receive()
			if e := sqlstate.From(err); e.Severity != sqlstate.SeverityFatal || e.Code != sqlstate.ProgramLimitExceeded {
				t.Fatalf("%s, %c: got %v, want FATAL 54000", network, typ, err)
			}
			if len(c.in.buf) > largeBuffer {
				t.Errorf("%s, %c: the buffer has %d bytes", network, typ, len(c.in.buf))
			}

			msg, err := c.Receive()
			if _, ok := msg.(*pgproto3.Sync); !ok {
				t.Fatalf("%s, %c: the next message is %T, %v", network, typ, msg, err)
			}
		}
	}
}

func TestTooLongMessageOverTLS(t *testing.T) {
	withoutJudge(t) // PostgreSQL has no such setting
	cfg := withTLS(t)
	cfg.MaxMessageSize = 1000

	conn, err := upgrade(t, dial(t, cfg, serveNothing), &tls.Config{NextProtos: []string{ALPN}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(join(ordinary, message('Q', make([]byte, 1_000_000)), message('X'))); err != nil {
		t.Fatal(err)
	}

	const rejected = "FATAL 54000 message of 1000004 bytes is longer than the limit of 1000 bytes" +
		" | Send less data at once, or raise --max-message-size."
	got := transcript(conn, func(string) bool { return false })
	if want := []string{"Authentication 0", "Z", rejected, "closed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestTooLongMessageFromSlowClient runs in virtual time, without an event loop.
func TestTooLongMessageFromSlowClient(t *testing.T) {
	for name, c := range map[string]struct {
		bytes     int // sent after each pause
		pause     time.Duration
		interrupt bool
		want      time.Duration
	}{
		"stall":    {1, time.Hour, false, discardChunkTimeout},
		"trickle":  {1, 700 * time.Millisecond, false, discardChunkTimeout},
		"steady":   {discardChunk, 700 * time.Millisecond, false, discardTimeout},
		"shutdown": {1, time.Hour, true, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			conn := New(server, Config{})
			defer time.Sleep(c.pause) // lets the client notice the close
			defer conn.Close()

			go func() {
				_, err := client.Write(announce('Q', largeMessageLimit))
				for err == nil {
					time.Sleep(c.pause)
					_, err = client.Write(make([]byte, c.bytes))
				}
			}()
			if c.interrupt {
				time.AfterFunc(c.want, conn.Interrupt)
			}

			start := time.Now()
			_, err := conn.Receive()
			waited := time.Since(start)

			e := sqlstate.From(err)
			fatal := e.Code == sqlstate.ProgramLimitExceeded && e.Severity == sqlstate.SeverityFatal
			if waited != c.want || IsTimeout(err) != c.interrupt || fatal == c.interrupt {
				t.Errorf("%s: got %v after %v, want a wait of %v", name, err, waited, c.want)
			}
		})
	}
}
