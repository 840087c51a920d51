package e2e

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// fastPathEvents lists events that can happen to sessions that have been calling nextval repeatedly. Each client's
// responses must contain mark, so that the test cannot pass if both servers miss the event.
var fastPathEvents = []struct {
	name, mark string
	run        func(*clientGroup)
}{
	{"COPY", "COPY 2", func(c *clientGroup) {
		c.exchange(c.around(&pgproto3.Query{String: "COPY t FROM STDIN"},
			&pgproto3.CopyData{Data: []byte("1\n2\n")}, &pgproto3.CopyDone{}))
		c.exchange(c.around(&pgproto3.Query{String: "COPY (SELECT lastval()) TO STDOUT"}))
		c.exchange(c.around(&pgproto3.Query{String: "COPY t FROM STDIN"}, &pgproto3.CopyFail{Message: "no"}))
	}},
	{"pg_stat_activity", "idle", func(c *clientGroup) {
		for _, m := range c.clients {
			m.received = append(m.received, sqltest.Value[string](c.other,
				"SELECT (state, query, xact_start IS NULL)::text FROM pg_stat_activity WHERE pid = $1", m.PID())...)
		}
	}},
	{"half-closed", "EOF", func(c *clientGroup) {
		c.send(request)
		c.closeWrite()
		c.receive()
		c.receiveUntilClosed()
	}},
	{"late readers", "SELECT 1500", func(c *clientGroup) {
		for range 200 { // Overflow the socket buffers with responses that the event loop sends itself.
			c.send(func(m *groupClient) roundTrip {
				return roundTrip{&pgproto3.Query{String: m.nextval + " FROM generate_series(1, 1500)"}}
			})
			time.Sleep(time.Millisecond)
		}
		c.exchange(request)
	}},
	{"cancel", "C57014", func(c *clientGroup) {
		c.block()
		for _, m := range c.clients {
			must.OK(c.t, m.CancelRequest(c.t.Context()))
		}
		c.receive()
		c.recreate()
		c.exchange(request)
	}},
	{"input while waiting", "SELECT 1", func(c *clientGroup) {
		c.block()
		c.send(c.around(&pgproto3.Query{String: "SELECT lastval()"}))
		c.other.Exec("COMMIT")
		c.receive()
	}},
	{"half-closed while waiting", "EOF", func(c *clientGroup) {
		began := time.Now()
		c.block()
		c.closeWrite()
		c.other.Exec("COMMIT")

		err := c.tryReceive()
		if err != nil && time.Since(began) >= clientCheckDelay {
			c.tooSlow = err
			return
		}

		must.OK(c.t, err)
		c.receiveUntilClosed()
	}},
	{"lock_timeout", "C55P03", func(c *clientGroup) {
		c.lock()
		c.exchange(func(*groupClient) roundTrip { return roundTrip{&pgproto3.Query{String: "SET lock_timeout = 20"}} })
		c.exchange(request)
	}},
	{"idle timeouts", "connection due to idle", func(c *clientGroup) {
		c.send(c.around(&pgproto3.Query{
			String: "SET idle_session_timeout = 500; SET idle_in_transaction_session_timeout = 500",
		}))
		c.receiveUntilClosed()
	}},
	{"terminated while idle", "C57P01", (*clientGroup).terminate},
	{"terminated while waiting", "C57P01", func(c *clientGroup) {
		c.block()
		c.terminate()
	}},
	{"shutdown", "C57P01", func(c *clientGroup) {
		must.OK(c.t, c.server.Stop())
		c.receiveUntilClosed()
	}},
}

// TestFastPathEvents is like TestFastPath, for events that a stream of messages alone cannot cause. It runs on each
// kind of node, with and without TLS.
func TestFastPathEvents(t *testing.T) {
	testskip.FullRun(t)
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	args := tlsFlags(t)
	slow := seqdserver.ForTest(t, seqdserver.Options{Args: args})

	nodes := map[string]*seqdserver.Server{
		"durable":     seqdserver.ForTest(t, seqdserver.Options{Args: args, DataDir: t.TempDir()}),
		"no io_uring": seqdserver.ForTest(t, seqdserver.Options{Args: append(args, "--io-uring=false")}),
		"parked":      seqdserver.ForTest(t, seqdserver.Options{Args: append(slices.Clip(args), "--prelog-max", "0")}),
		"follower":    freshFollower(t, args...),
	}

	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", nodes["no io_uring"].PID()))
	for _, path := range descriptors {
		if to, _ := os.Readlink(path); to == "anon_inode:[io_uring]" {
			t.Error("the server uses io_uring despite --io-uring=false")
		}
	}

	for _, event := range fastPathEvents {
		t.Run(event.name, func(t *testing.T) {
			want := runEvent(t, slow, "1h", event.run)

			for kind, node := range nodes {
				got := runEvent(t, node, "0", event.run)
				for i, m := range got.clients {
					wantSameResponses(t, kind+", "+m.sequence, m.received, want.clients[i].received)
					if !strings.Contains(string(m.received), event.mark) {
						t.Errorf("%s, %s: want %q in the responses, got %.2000q",
							kind, m.sequence, event.mark, m.received)
					}
				}
			}
		})
	}
}

// clientCheckDelay is the time for which a statement must run before the server closes its half-closed connection.
const clientCheckDelay = 400 * time.Millisecond

// runEvent causes an event for a new clientGroup. It starts again if the machine was too slow for the event.
func runEvent(t *testing.T, server *seqdserver.Server, timeout string, event func(*clientGroup)) *clientGroup {
	var c *clientGroup
	must.OK(t, sqltest.Retry(time.Minute, func() error {
		c = connectGroup(t, server, timeout)
		event(c)
		return c.tooSlow
	}))

	return c
}

// tlsFlags creates a certificate, and returns the flags that make a server use it.
func tlsFlags(t *testing.T) []string {
	dir := filepath.Join(t.TempDir(), "tls")
	_, err := seqdserver.Run("cert", "--dir", dir)
	must.OK(t, err)
	return []string{"--tls-cert", filepath.Join(dir, "server.pem"), "--tls-key", filepath.Join(dir, "server.key")}
}

// clientGroup is a group of clients that all send their requests before any of them reads, so that an event loop
// handles several clients in one iteration.
type clientGroup struct {
	t       *testing.T
	server  *seqdserver.Server
	other   *sqltest.Conn // A separate session that triggers the events.
	clients []*groupClient
	tooSlow error // A failure that the duration of the event explains.
}

// groupClient is a client that calls nextval on its own sequence, always with the same messages.
type groupClient struct {
	*pgconn.PgConn
	sequence, nextval string
	request           roundTrip
	inBlock           bool
	answers           *bufio.Reader
	pending           int // Number of ReadyForQuery messages still expected.
	received          []byte
}

func request(m *groupClient) roundTrip { return m.request }

// connectGroup connects a clientGroup, and repeats each client's request until its session can use the fast path.
// timeout is the transaction_timeout of the sessions; a value other than 0 disables the fast path.
func connectGroup(t *testing.T, server *seqdserver.Server, timeout string) *clientGroup {
	c := &clientGroup{t: t, server: server, other: sqltest.Connect(t, server.DSN())}
	unit := roundTrip{&pgproto3.Bind{PreparedStatement: "draw"}, &pgproto3.Execute{}}
	for _, mode := range []string{"disable", "require"} {
		for _, way := range []string{"simple", "prepared", "pipeline", "block"} {
			conn := sqltest.Connect(t,
				"postgres://postgres@"+server.Addr()+"/postgres?sslmode="+mode+"&transaction_timeout="+timeout).PgConn()
			must.OK(t, conn.SyncConn(t.Context())) // Otherwise a pgconn goroutine may still be reading.
			m := &groupClient{
				PgConn:   conn,
				sequence: way + "_ssl_" + mode,
				answers:  bufio.NewReader(conn.Conn()),
				inBlock:  way == "block",
			}
			m.nextval = "SELECT nextval('" + m.sequence + "')"
			m.request = roundTrip{&pgproto3.Query{String: m.nextval}}
			if units := map[string]int{"prepared": 1, "pipeline": 5}[way]; units > 0 {
				m.request = append(slices.Repeat(unit, units), &pgproto3.Sync{})
			}

			c.clients = append(c.clients, m)
		}
	}

	c.recreate()
	c.exchange(func(m *groupClient) roundTrip {
		trip := roundTrip{&pgproto3.Parse{Name: "draw", Query: m.nextval}, &pgproto3.Sync{}}
		if m.inBlock { // Repeat BEGIN, so that the fast path handles the last one.
			for _, sql := range []string{"BEGIN", "COMMIT", "BEGIN", "COMMIT", "BEGIN"} {
				trip = append(trip, &pgproto3.Query{String: sql})
			}
		}
		return trip
	})

	for range 5 {
		c.exchange(request)
	}

	return c
}

// around returns a round trip that sends the messages between two repetitions of a client's request.
func (*clientGroup) around(messages ...pgproto3.FrontendMessage) func(*groupClient) roundTrip {
	return func(m *groupClient) roundTrip { return slices.Concat(m.request, messages, m.request) }
}

func (c *clientGroup) exchange(trip func(*groupClient) roundTrip) {
	c.send(trip)
	c.receive()
}

func (c *clientGroup) send(trip func(*groupClient) roundTrip) {
	for _, m := range c.clients {
		var out []byte
		for _, message := range trip(m) {
			var err error
			out, err = message.Encode(out)
			must.OK(c.t, err)
			switch message.(type) {
			case *pgproto3.Sync, *pgproto3.Query:
				m.pending++
			}
		}

		must.OK(c.t, m.Conn().SetDeadline(time.Now().Add(2*time.Minute)))
		_, err := m.Conn().Write(out)
		must.OK(c.t, err)
	}
}

// receive reads the responses to all requests sent so far.
func (c *clientGroup) receive() { must.OK(c.t, c.tryReceive()) }

// tryReceive is like receive, but returns the error.
func (c *clientGroup) tryReceive() error {
	for _, m := range c.clients {
		for m.pending > 0 {
			head, err := m.answers.Peek(5)
			if err == nil {
				if head[0] == 'Z' {
					m.pending--
				}
				at := len(m.received)
				m.received = append(m.received, make([]byte, 1+binary.BigEndian.Uint32(head[1:]))...)
				_, err = io.ReadFull(m.answers, m.received[at:])
			}

			if err != nil {
				return fmt.Errorf("%s: %w", m.sequence, err)
			}
		}
	}

	return nil
}

// receiveUntilClosed reads until the server closes the connections.
func (c *clientGroup) receiveUntilClosed() {
	for _, m := range c.clients {
		rest, err := io.ReadAll(m.answers)
		must.OK(c.t, err)
		m.received = append(append(m.received, rest...), "EOF"...)
	}
}

// each runs first, then format for each client's sequence, and then last.
func (c *clientGroup) each(first, format, last string) {
	for _, m := range c.clients {
		first += fmt.Sprintf(";"+format, m.sequence)
	}
	c.other.Exec(first + ";" + last)
}

// recreate recreates the sequences, and commits the transaction that lock started, if there is one.
func (c *clientGroup) recreate() {
	c.each("BEGIN; CREATE TABLE IF NOT EXISTS t (i int)",
		"DROP SEQUENCE IF EXISTS %[1]s; CREATE SEQUENCE %[1]s START 99999999980", "COMMIT")
}

// lock locks the clients' sequences, so that their nextval calls wait.
func (c *clientGroup) lock() { c.each("BEGIN", "ALTER SEQUENCE %s INCREMENT 2", "") }

// block makes every client call nextval, and returns once all of them are waiting for a lock.
func (c *clientGroup) block() {
	c.lock()
	c.send(request)

	for _, m := range c.clients {
		shown := ""
		for range seqdserver.Attempts() {
			sqltest.Value[string](c.other, "SELECT pg_stat_clear_snapshot()::text")
			shown = sqltest.Value[string](c.other,
				"SELECT concat(max(query)) FROM pg_stat_activity WHERE pid = $1 AND wait_event_type = 'Lock'", m.PID())
			if shown != "" {
				break
			}
		}

		if shown != m.nextval {
			c.t.Fatalf("want %s to wait for a lock, but the session's waiting query in pg_stat_activity is %q",
				m.nextval, shown)
		}
	}
}

func (c *clientGroup) terminate() {
	for _, m := range c.clients {
		sqltest.Value[string](c.other, "SELECT pg_terminate_backend($1)::text", m.PID())
	}
	c.receiveUntilClosed()
}

// closeWrite shuts down the writing side of every client's socket.
func (c *clientGroup) closeWrite() {
	for _, m := range c.clients {
		socket := m.Conn()
		if encrypted, ok := socket.(*tls.Conn); ok {
			socket = encrypted.NetConn()
		}
		must.OK(c.t, socket.(*net.TCPConn).CloseWrite())
	}
}
