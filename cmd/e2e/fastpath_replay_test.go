package e2e

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net"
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

// roundTrip holds the messages that a client sends before it waits for a response. It ends with Sync or Query.
type roundTrip []pgproto3.FrontendMessage

// TestFastPathReplay is like TestFastPath, for clients that repeat the same requests and wait for each response.
// Occasionally, another statement from the same or a different session runs between two round trips.
func TestFastPathReplay(t *testing.T) {
	t.Parallel()
	fast := seqdserver.ForTest(t, seqdserver.Options{})
	slow := seqdserver.ForTest(t, seqdserver.Options{})
	compareReplays(t, testskip.Rounds(t, 2, 20), fast, slow)
}

func compareReplays(t *testing.T, seeds int, fast, slow *seqdserver.Server) {
	t.Helper()

	for seed := range testskip.Seeds(t, seeds) {
		a := replayResponses(t, seed, fast, "0")
		b := replayResponses(t, seed, slow, "'1h'")
		for i := range a {
			if a[i] != b[i] {
				t.Fatalf("seed %d: the responses differ after\n%s\nfast path:\n%s\nslow path:\n%s",
					seed, strings.Join(a[max(0, i-4):i], "\n"), a[i], b[i])
			}
		}
	}
}

// replayTrips returns the patterns (series of round trips that a client repeats), and the round trips that can
// interrupt them.
func replayTrips() (patterns [][]roundTrip, interruptions []roundTrip) {
	sync := roundTrip{&pgproto3.Sync{}}
	query := func(sql string) roundTrip { return roundTrip{&pgproto3.Query{String: sql}} }

	unit := func(name string, format int16) roundTrip {
		return roundTrip{&pgproto3.Bind{PreparedStatement: name, ResultFormatCodes: []int16{format}},
			&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}}
	}

	synced := func(parts ...roundTrip) roundTrip { return append(slices.Concat(parts...), sync...) }
	for _, name := range []string{"a", "ring", "small"} {
		text := "SELECT nextval('" + name + "')"
		for _, nextval := range []roundTrip{
			query(text), synced(unit(name, 0)), slices.Repeat(query(text), 3),
			synced(slices.Repeat(unit(name, 1), 7)), slices.Repeat(synced(unit(name, 0)), 4),
			synced(unit(name, 0), synced(unit(name, 0)), unit(name, 0)), synced(unit(name, 0), unit("a", 0)),
			synced(roundTrip{&pgproto3.Parse{Query: text}}, unit("", 0)),
		} {
			patterns = append(patterns, []roundTrip{nextval}, []roundTrip{query("BEGIN"), nextval, query("COMMIT")},
				[]roundTrip{synced(unit("begin", 0)), nextval, nextval, synced(unit("rollback", 0)), nextval})
		}
	}

	nextval := query("SELECT nextval('a')")

	// The effects of these statements must end with their transaction.
	for _, sql := range []string{"NOTIFY heard", "SET LOCAL search_path = x, public"} {
		with := []roundTrip{query("BEGIN"), query(sql), nextval, nextval, synced(unit("commit", 0))}
		pattern := append(slices.Repeat(with, 2), query("BEGIN"), nextval, query("COMMIT"))
		patterns = append(patterns, pattern, pattern)
	}

	interruptions = []roundTrip{
		synced(roundTrip{&pgproto3.Execute{}}),
		synced(roundTrip{&pgproto3.Describe{ObjectType: 'P'}}),
	}
	for _, sql := range []string{
		"BEGIN",
		"COMMIT",
		"ROLLBACK",
		"SELECT 1/0",
		"SELECT lastval()",
		"SELECT name, statement FROM pg_cursors",
		"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
		"SET TRANSACTION READ ONLY",
		"SET LOCAL application_name = 'local'",
		"SET default_transaction_isolation = 'repeatable read'",
		"RESET default_transaction_isolation",
		"NOTIFY heard",
		"SELECT now() < statement_timestamp()",
		"INSERT INTO t VALUES (1)",
		"SELECT count(*) FROM t",
		"DISCARD SEQUENCES",
		"SELECT setval('small', 1)",
	} {
		interruptions = append(interruptions, query(sql))
	}

	return patterns, interruptions
}

// replayResponses runs the random round trips for a seed, and returns a transcript of each one with its responses.
func replayResponses(t *testing.T, seed uint64, server *seqdserver.Server, timeout string) (answers []string) {
	t.Helper()

	conn := sqltest.Connect(t, server.DSN()).PgConn()
	other := sqltest.Connect(t, server.DSN()).PgConn()
	must.OK(t, conn.Exec(t.Context(),
		`DROP SEQUENCE IF EXISTS a, ring, small; DROP TABLE IF EXISTS t; CREATE TABLE t (i int);
		CREATE SEQUENCE a START 990 CACHE 5; CREATE SEQUENCE ring MAXVALUE 23 CYCLE; CREATE SEQUENCE small MAXVALUE 40;
		DROP SCHEMA IF EXISTS x CASCADE; CREATE SCHEMA x CREATE SEQUENCE a; LISTEN heard;
		SET transaction_timeout = `+timeout).Close())

	for name, sql := range map[string]string{"begin": "BEGIN", "commit": "COMMIT", "rollback": "ROLLBACK",
		"a": "SELECT nextval('a')", "ring": "SELECT nextval('ring')", "small": "SELECT nextval('small')"} {
		_, err := conn.Prepare(t.Context(), name, sql, nil)
		must.OK(t, err)
	}

	patterns, interruptions := replayTrips()
	others := []string{
		"SELECT setval('small', 1)",
		"SELECT setval('a', 9995)",
		"INSERT INTO t VALUES (2)",
		"ALTER SEQUENCE small RESTART",
	}
	r := rand.New(rand.NewPCG(seed, 2))
	for range 15 {
		for _, trip := range slices.Repeat(patterns[r.IntN(len(patterns))], 8) {
			answers = append(answers, trip.run(t, conn))
			switch r.IntN(30) {
			case 0, 1:
				answers = append(answers, interruptions[r.IntN(len(interruptions))].run(t, conn))
			case 2:
				must.OK(t, other.Exec(t.Context(), others[r.IntN(len(others))]).Close())
			}
		}
	}

	return append(answers, roundTrip{&pgproto3.Query{String: "ROLLBACK; SELECT count(*) FROM t"}}.run(t, conn))
}

func (trip roundTrip) run(t testing.TB, conn *pgconn.PgConn) string {
	t.Helper()

	var transcript strings.Builder
	note := json.NewEncoder(&transcript)
	f := conn.Frontend()
	ends := 0
	for _, m := range trip {
		must.OK(t, note.Encode(m))
		f.Send(m)
		switch m.(type) {
		case *pgproto3.Sync, *pgproto3.Query:
			ends++
		}
	}

	must.OK(t, conn.Conn().SetDeadline(time.Now().Add(time.Minute)))
	must.OK(t, f.Flush())

	for ends > 0 {
		m, err := f.Receive()
		must.OK(t, err)
		if n, ok := m.(*pgproto3.NotificationResponse); ok {
			n.PID = 0
		}

		must.OK(t, note.Encode(m))
		if _, ready := m.(*pgproto3.ReadyForQuery); ready {
			ends--
		}
	}

	return transcript.String()
}

// TestResponsesBeforeLockWait checks that the responses to the first queries of a pipeline arrive while a later query
// waits for a lock, even if the client has sent the same pipeline many times before.
func TestResponsesBeforeLockWait(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{})
	conn := sqltest.Connect(t, server.DSN()).PgConn()
	other := sqltest.Connect(t, server.DSN()).PgConn()
	must.OK(t, conn.Exec(t.Context(), "CREATE SEQUENCE free; CREATE SEQUENCE locked").Close())
	both := roundTrip{
		&pgproto3.Query{String: "SELECT nextval('free')"},
		&pgproto3.Query{String: "SELECT nextval('locked')"},
	}
	for range 5 {
		both.run(t, conn)
	}

	must.OK(t, other.Exec(t.Context(), "BEGIN; ALTER SEQUENCE locked INCREMENT 2").Close())
	conn.Frontend().Send(both[0])

	// run reads only one response, which is the first query's.
	if first := both[1:].run(t, conn); !strings.Contains(first, `{"text":"6"}`) {
		t.Error(first)
	}
}

// TestResponseBeforePartialRequest checks that a request is answered even if it arrives together with the beginning
// of the next request, as happens with libpq's pipelines.
func TestResponseBeforePartialRequest(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{Args: tlsFlags(t)})
	for _, timeout := range []string{"0", "1h"} {
		c := connectGroup(t, server, timeout)
		next, _ := (&pgproto3.Bind{PreparedStatement: "draw"}).Encode(nil)
		next, _ = (&pgproto3.Execute{}).Encode(next)
		next, _ = (&pgproto3.Sync{}).Encode(next)
		for cut := range next {
			c.exchange(func(m *groupClient) roundTrip {
				return append(slices.Clone(m.request), rawBytes{bytes: next[:cut]})
			})
			c.exchange(func(m *groupClient) roundTrip {
				m.pending++
				return roundTrip{rawBytes{bytes: next[cut:]}}
			})
		}
	}
}

// rawBytes holds raw bytes, which need not form a complete message.
type rawBytes struct {
	pgproto3.FrontendMessage
	bytes []byte
}

func (p rawBytes) Encode(to []byte) ([]byte, error) { return append(to, p.bytes...), nil }

// TestResponseBeforeCorruptTLSRecord checks that a request is answered even if a corrupt TLS record follows it.
func TestResponseBeforeCorruptTLSRecord(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{Args: tlsFlags(t)})
	config, err := pgconn.ParseConfig("postgres://postgres@" + server.Addr() + "/postgres?sslmode=require")
	must.OK(t, err)
	var socket trailing
	socket.Conn, err = net.Dial("tcp", server.Addr())
	must.OK(t, err)
	defer socket.Close()

	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return &socket, nil }
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	must.OK(t, err)
	socket.trailer = append([]byte{23, 3, 3, 0, 32}, make([]byte, 32)...)

	transcript := (roundTrip{&pgproto3.Query{String: "SELECT 6 * 7"}}).run(t, conn)
	if !strings.Contains(transcript, `{"text":"42"}`) {
		t.Error(transcript)
	}
}

// trailing is a connection that adds bytes to each write.
type trailing struct {
	net.Conn
	trailer []byte
}

func (c *trailing) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(slices.Concat(b, c.trailer))
	return min(n, len(b)), err
}
