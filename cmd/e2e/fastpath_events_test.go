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

// hotEvents lists events that can happen to sessions that have been calling nextval repeatedly. Each client's responses
// must contain mark, so that the test cannot pass if both servers miss the event.
var hotEvents = []struct {
	name, mark string
	play       func(*crowd)
}{
	{"COPY", "COPY 2", func(c *crowd) {
		c.exchange(c.around(&pgproto3.Query{String: "COPY t FROM STDIN"}, &pgproto3.CopyData{Data: []byte("1\n2\n")}, &pgproto3.CopyDone{}))
		c.exchange(c.around(&pgproto3.Query{String: "COPY (SELECT lastval()) TO STDOUT"}))
		c.exchange(c.around(&pgproto3.Query{String: "COPY t FROM STDIN"}, &pgproto3.CopyFail{Message: "no"}))
	}},
	{"pg_stat_activity", "idle", func(c *crowd) {
		for _, m := range c.members {
			m.heard = append(m.heard, sqltest.Value[string](c.other, "SELECT (state, query, xact_start IS NULL)::text FROM pg_stat_activity WHERE pid = $1", m.PID())...)
		}
	}},
	{"half-closed", "EOF", func(c *crowd) {
		c.send(habit)
		c.closeWrite()
		c.hear()
		c.hearTheEnd()
	}},
	{"late readers", "SELECT 1500", func(c *crowd) {
		for range 200 { // Overflow the socket buffers with responses that the event loop sends itself.
			c.send(func(m *member) roundTrip {
				return roundTrip{&pgproto3.Query{String: m.draw + " FROM generate_series(1, 1500)"}}
			})
			time.Sleep(time.Millisecond)
		}
		c.exchange(habit)
	}},
	{"cancel", "C57014", func(c *crowd) {
		c.block()
		for _, m := range c.members {
			must.OK(c.t, m.CancelRequest(c.t.Context()))
		}
		c.hear()
		c.renew()
		c.exchange(habit)
	}},
	{"input while waiting", "SELECT 1", func(c *crowd) {
		c.block()
		c.send(c.around(&pgproto3.Query{String: "SELECT lastval()"}))
		c.other.Exec("COMMIT")
		c.hear()
	}},
	{"half-closed while waiting", "EOF", func(c *crowd) {
		c.block()
		c.closeWrite()
		c.other.Exec("COMMIT")
		c.hear()
		c.hearTheEnd()
	}},
	{"lock_timeout", "C55P03", func(c *crowd) {
		c.lock()
		c.exchange(func(*member) roundTrip { return roundTrip{&pgproto3.Query{String: "SET lock_timeout = 20"}} })
		c.exchange(habit)
	}},
	{"idle timeouts", "connection due to idle", func(c *crowd) {
		c.send(c.around(&pgproto3.Query{String: "SET idle_session_timeout = 500; SET idle_in_transaction_session_timeout = 500"}))
		c.hearTheEnd()
	}},
	{"terminated while idle", "C57P01", (*crowd).terminate},
	{"terminated while waiting", "C57P01", func(c *crowd) {
		c.block()
		c.terminate()
	}},
	{"shutdown", "C57P01", func(c *crowd) {
		must.OK(c.t, c.server.Stop())
		c.hearTheEnd()
	}},
}

// TestFastPathEvents is like TestFastPath, for events that a stream of messages alone cannot cause. It runs on each
// kind of node, with and without TLS.
func TestFastPathEvents(t *testing.T) {
	testskip.FullRun(t)
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	args := tlsFlags(t)
	general := seqdserver.ForTest(t, seqdserver.Options{Args: args})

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

	for _, event := range hotEvents {
		t.Run(event.name, func(t *testing.T) {
			want := gather(t, general, "1h")
			event.play(want)

			for kind, node := range nodes {
				got := gather(t, node, "0")
				event.play(got)
				for i, m := range got.members {
					sameAnswers(t, kind+", "+m.sequence, m.heard, want.members[i].heard)
					if !strings.Contains(string(m.heard), event.mark) {
						t.Errorf("%s, %s: want %q in the responses, got %.2000q", kind, m.sequence, event.mark, m.heard)
					}
				}
			}
		})
	}
}

// tlsFlags creates a certificate, and returns the flags that make a server use it.
func tlsFlags(t *testing.T) []string {
	dir := filepath.Join(t.TempDir(), "tls")
	_, err := seqdserver.Run("cert", "--dir", dir)
	must.OK(t, err)
	return []string{"--tls-cert", filepath.Join(dir, "server.pem"), "--tls-key", filepath.Join(dir, "server.key")}
}

// crowd is a group of clients that all send their requests before any of them reads, so that an event loop handles
// several clients in one iteration.
type crowd struct {
	t       *testing.T
	server  *seqdserver.Server
	other   *sqltest.Conn // A separate session that triggers the events.
	members []*member
}

// member is a client that calls nextval on its own sequence, always with the same messages (its habit).
type member struct {
	*pgconn.PgConn
	sequence, draw string
	habit          roundTrip
	inBlock        bool
	answers        *bufio.Reader
	owed           int // Number of ReadyForQuery messages still expected.
	heard          []byte
}

func habit(m *member) roundTrip { return m.habit }

// gather connects a crowd, and repeats each client's habit until its session can use the fast path. timeout is the
// transaction_timeout of the sessions; a value other than 0 disables the fast path.
func gather(t *testing.T, server *seqdserver.Server, timeout string) *crowd {
	c := &crowd{t: t, server: server, other: sqltest.Connect(t, server.DSN())}
	unit := roundTrip{&pgproto3.Bind{PreparedStatement: "draw"}, &pgproto3.Execute{}}
	for _, mode := range []string{"disable", "require"} {
		for _, way := range []string{"simple", "prepared", "pipeline", "block"} {
			conn := sqltest.Connect(t, "postgres://postgres@"+server.Addr()+"/postgres?sslmode="+mode+"&transaction_timeout="+timeout).PgConn()
			must.OK(t, conn.SyncConn(t.Context())) // Otherwise a pgconn goroutine may still be reading.
			m := &member{PgConn: conn, sequence: way + "_ssl_" + mode, answers: bufio.NewReader(conn.Conn()), inBlock: way == "block"}
			m.draw = "SELECT nextval('" + m.sequence + "')"
			m.habit = roundTrip{&pgproto3.Query{String: m.draw}}
			if units := map[string]int{"prepared": 1, "pipeline": 5}[way]; units > 0 {
				m.habit = append(slices.Repeat(unit, units), &pgproto3.Sync{})
			}

			c.members = append(c.members, m)
		}
	}

	c.renew()
	c.exchange(func(m *member) roundTrip {
		trip := roundTrip{&pgproto3.Parse{Name: "draw", Query: m.draw}, &pgproto3.Sync{}}
		if m.inBlock { // Repeat BEGIN, so that the fast path handles the last one.
			for _, sql := range []string{"BEGIN", "COMMIT", "BEGIN", "COMMIT", "BEGIN"} {
				trip = append(trip, &pgproto3.Query{String: sql})
			}
		}
		return trip
	})

	for range 5 {
		c.exchange(habit)
	}

	return c
}

// around returns a round trip that sends the messages between two repetitions of a member's habit.
func (*crowd) around(messages ...pgproto3.FrontendMessage) func(*member) roundTrip {
	return func(m *member) roundTrip { return slices.Concat(m.habit, messages, m.habit) }
}

func (c *crowd) exchange(trip func(*member) roundTrip) {
	c.send(trip)
	c.hear()
}

func (c *crowd) send(trip func(*member) roundTrip) {
	for _, m := range c.members {
		var out []byte
		for _, message := range trip(m) {
			var err error
			out, err = message.Encode(out)
			must.OK(c.t, err)
			switch message.(type) {
			case *pgproto3.Sync, *pgproto3.Query:
				m.owed++
			}
		}

		must.OK(c.t, m.Conn().SetDeadline(time.Now().Add(2*time.Minute)))
		_, err := m.Conn().Write(out)
		must.OK(c.t, err)
	}
}

// hear reads the responses to all requests sent so far.
func (c *crowd) hear() {
	for _, m := range c.members {
		for m.owed > 0 {
			head, err := m.answers.Peek(5)
			if err == nil {
				if head[0] == 'Z' {
					m.owed--
				}
				at := len(m.heard)
				m.heard = append(m.heard, make([]byte, 1+binary.BigEndian.Uint32(head[1:]))...)
				_, err = io.ReadFull(m.answers, m.heard[at:])
			}

			if err != nil {
				c.t.Fatalf("%s: %v", m.sequence, err)
			}
		}
	}
}

// hearTheEnd reads until the server closes the connections.
func (c *crowd) hearTheEnd() {
	for _, m := range c.members {
		rest, err := io.ReadAll(m.answers)
		must.OK(c.t, err)
		m.heard = append(append(m.heard, rest...), "EOF"...)
	}
}

// each runs first, then format for each member's sequence, and then last.
func (c *crowd) each(first, format, last string) {
	for _, m := range c.members {
		first += fmt.Sprintf(";"+format, m.sequence)
	}
	c.other.Exec(first + ";" + last)
}

// renew recreates the sequences, and commits the transaction that lock started, if there is one.
func (c *crowd) renew() {
	c.each("BEGIN; CREATE TABLE IF NOT EXISTS t (i int)", "DROP SEQUENCE IF EXISTS %[1]s; CREATE SEQUENCE %[1]s START 99999999980", "COMMIT")
}

// lock locks the members' sequences, so that their nextval calls wait.
func (c *crowd) lock() { c.each("BEGIN", "ALTER SEQUENCE %s INCREMENT 2", "") }

// block makes every member call nextval, and returns once all of them are waiting for a lock.
func (c *crowd) block() {
	c.lock()
	c.send(habit)

	for _, m := range c.members {
		shown := ""
		for range seqdserver.Attempts() {
			sqltest.Value[string](c.other, "SELECT pg_stat_clear_snapshot()::text")
			shown = sqltest.Value[string](c.other, "SELECT concat(max(query)) FROM pg_stat_activity WHERE pid = $1 AND wait_event_type = 'Lock'", m.PID())
			if shown != "" {
				break
			}
		}

		if shown != m.draw {
			c.t.Fatalf("want %s to wait for a lock, but the session's waiting query in pg_stat_activity is %q", m.draw, shown)
		}
	}
}

func (c *crowd) terminate() {
	for _, m := range c.members {
		sqltest.Value[string](c.other, "SELECT pg_terminate_backend($1)::text", m.PID())
	}
	c.hearTheEnd()
}

// closeWrite shuts down the writing side of every member's socket.
func (c *crowd) closeWrite() {
	for _, m := range c.members {
		socket := m.Conn()
		if encrypted, ok := socket.(*tls.Conn); ok {
			socket = encrypted.NetConn()
		}
		must.OK(c.t, socket.(*net.TCPConn).CloseWrite())
	}
}
