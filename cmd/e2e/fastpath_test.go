package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestFastPath sends the same bytes to two sessions. One has a transaction_timeout, which disables the fast path.
// The responses must be identical for any messages, any values of seqd's own settings, and any division of the input
// into packets.
//
// If a new setting makes this test fail, add that setting to fastPathAllowed in server/session.
func TestFastPath(t *testing.T) {
	t.Parallel()
	fast := seqdserver.ForTest(t, seqdserver.Options{})
	slow := seqdserver.ForTest(t, seqdserver.Options{})
	own := ownSettings(t, fast)
	for seed := range testskip.Seeds(t, testskip.Rounds(t, 5, 50)) {
		compareStreams(t, seed, own, fast.Addr(), slow.Addr())
	}
}

// ownSetting is a setting that PostgreSQL does not have, with values to try.
type ownSetting struct {
	name   string
	values []string
}

// ownSettings returns the seqd-specific settings that a session can SET. It asks the server, so that new settings are
// tested automatically.
func ownSettings(t *testing.T, server *seqdserver.Server) (list []ownSetting) {
	t.Helper()

	rows, err := sqltest.Connect(t, server.DSN()).Query(t.Context(), `SELECT name, CASE vartype
			WHEN 'bool' THEN '{on,off}' WHEN 'enum' THEN enumvals
			WHEN 'integer' THEN ARRAY[min_val, max_val, '0', '1'] WHEN 'real' THEN ARRAY[min_val, max_val, '0', '1'] END
		FROM pg_settings WHERE name LIKE 'seqd.%' AND context IN ('user', 'superuser') ORDER BY name`)

	must.OK(t, err)
	list, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (s ownSetting, err error) {
		return s, row.Scan(&s.name, &s.values)
	})

	must.OK(t, err)
	if len(list) == 0 {
		t.Fatal("pg_settings shows no seqd-specific settings")
	}

	for i, s := range list {
		if len(s.values) == 0 {
			t.Fatalf("%s is a string setting; add the values to test to ownSettings", s.name)
		}
		if s.name == "seqd.max_values_per_second" { // A low limit would make the test take minutes.
			list[i].values = []string{"0", "1000000000"}
		}
	}

	return list
}

// setAll returns statements that SET each setting to one of its values, chosen at random.
func setAll(r *rand.Rand, own []ownSetting) string {
	var sql strings.Builder
	for _, s := range own {
		fmt.Fprintf(&sql, "SET %s = '%s';", s.name, s.values[r.IntN(len(s.values))])
	}
	return sql.String()
}

// TestFastPathFollower tests the fast path on a follower, which fetches the values for a whole pipeline at once. Each
// call must return the value that it would have returned on its own, and no value may be skipped.
func TestFastPathFollower(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	follower := freshFollower(t)
	slow := seqdserver.ForTest(t, seqdserver.Options{})
	own := ownSettings(t, slow)
	for seed := range uint64(12) {
		compareStreams(t, seed, own, follower.Addr(), slow.Addr())
	}

	compareReplays(t, 4, follower, slow)
}

// freshFollower starts a cluster and returns one of its followers.
func freshFollower(t *testing.T, args ...string) *seqdserver.Server {
	t.Helper()

	c, err := seqdserver.StartCluster(seqdserver.ClusterOptions{Nodes: clusterNodes, Args: args})
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Close() })

	leader, err := c.Leader()
	must.OK(t, err)
	return c.Nodes[(leader+1)%clusterNodes]
}

func compareStreams(t *testing.T, seed uint64, own []ownSetting, fast, slow string) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 1))
	messages := randomStream(t, r, own)
	a := streamResponses(t, fast, fmt.Sprintf("-c statement_timeout=%dh", seed%2), messages, r)
	b := streamResponses(t, slow, "-c transaction_timeout=1h", messages, r)
	wantSameResponses(t, fmt.Sprint("seed ", seed), a, b)
}

// wantSameResponses fails the test unless the fast path's responses a equal the slow path's responses b.
func wantSameResponses(t *testing.T, where string, a, b []byte) {
	t.Helper()

	if !bytes.Equal(a, b) {
		at := 0
		for at < min(len(a), len(b)) && a[at] == b[at] {
			at++
		}
		from := max(0, at-200)
		t.Fatalf("%s: the responses differ; from byte %d, fast path:\n%q\nslow path:\n%q",
			where, from, a[from:min(at+200, len(a))], b[from:min(at+200, len(b))])
	}
}

// randomStream returns a random stream in which a few messages repeat often. One of the sequences that they use becomes
// exhausted.
func randomStream(t *testing.T, r *rand.Rand, own []ownSetting) [][]byte {
	t.Helper()

	encode := func(m pgproto3.FrontendMessage) []byte {
		b, err := m.Encode(nil)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}

	query := func(sql string) []byte { return encode(&pgproto3.Query{String: sql}) }
	bind := func(name string, result ...int16) []byte {
		return encode(&pgproto3.Bind{PreparedStatement: name, ResultFormatCodes: result})
	}

	rows := func(n int, result ...int16) []byte {
		return encode(&pgproto3.Bind{
			PreparedStatement: "rows",
			Parameters:        [][]byte{fmt.Append(nil, n)},
			ResultFormatCodes: result,
		})
	}

	named := func(statement, name string, result ...int16) []byte {
		return encode(&pgproto3.Bind{
			PreparedStatement: statement,
			Parameters:        [][]byte{[]byte(name)},
			ResultFormatCodes: result,
		})
	}

	execute := encode(&pgproto3.Execute{})
	sync := encode(&pgproto3.Sync{})
	describe := encode(&pgproto3.Describe{ObjectType: 'P'})
	parse := func(name, sql string) []byte { return encode(&pgproto3.Parse{Name: name, Query: sql}) }
	group := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }

	frequent := [][]byte{
		query("SELECT nextval('a')"), query("SELECT nextval('c')"),
		group(bind("a"), execute, sync), group(bind("a"), describe, execute, sync),
		group(bind("c", 1), describe, execute, sync),
		group(bind("a"), execute), group(bind("c", 0), describe, execute), sync,
		group(bytes.Repeat(group(bind("a"), execute), 1+r.IntN(40)), sync),
		bytes.Repeat(group(bind("c", 1), describe, execute, sync), 1+r.IntN(300)),
		bytes.Repeat(query("SELECT nextval('a')"), 1+r.IntN(40)),
		group(bytes.Repeat(group(bind("two", 0, 1), describe, execute), 3), sync),
		group(parse("", "SELECT nextval('c'), nextval('a')"), bind(""), describe, execute, bind(""), execute, sync),
		group(bind(""), execute, sync),
		query("SELECT nextval('c'), nextval('a')"),
		bytes.Repeat(group(bind("a"), execute, sync, bind("c", 1), execute, sync), 3),
		query("SELECT nextval('c') FROM generate_series(1,700)"),
		query("SELECT nextval('a') AS x FROM generate_series(5,-5,-2)"),
		group(rows(1500, 0), describe, execute, sync),
		group(rows(3, 1), execute, bind("a"), execute, rows(3, 1), describe, execute, rows(0), execute, sync),
	}

	// Add transactions as ORMs send them, with a Sync after each statement or only at the end.
	draws := group(query("SELECT nextval('a')"), bind("c", 1), describe, execute, sync)
	for _, end := range []string{"commit", "rollback", "COMMIT", "end transaction"} {
		frequent = append(frequent, group(query("BEGIN"), draws, query(end)),
			group(bind("begin"), execute, sync, draws, bind("commit"), execute, sync),
			group(parse("", "BEGIN"), bind(""), execute, bind("a"), execute, parse("", end),
				bind(""), describe, execute, sync),
			group(bind("begin"), execute, bind("a"), execute, bind("commit"), execute, bind("a"), execute, sync),
			query("START TRANSACTION"), query(end), group(bind("commit"), execute),
			group(bind("begin"), describe, execute, sync))
	}

	// Vary the sequence name in Query and Bind messages. Some variants send Parse again for each call.
	names := []string{"a", "c", "small", "other", "nosuch", "A", "public.a", "pg_class", "t",
		"x.a", "", "16384", `"a"`, "a'b", strings.Repeat("n", 64), "renamed"}
	name := func() string {
		if r.IntN(3) > 0 {
			return []string{"a", "c"}[r.IntN(2)]
		}
		return names[r.IntN(len(names))]
	}

	long := strings.Repeat("long", 20) // The server truncates this name and sends a notice.
	for range 6 {
		n := name()
		texts := []string{"SELECT nextval($1)", "SELECT nextval('a')", "SELECT nextval('c') AS " + long}
		unnamed := parse("", texts[r.IntN(len(texts))])

		frequent = append(frequent,
			query("SELECT nextval('"+n+"')"), query("select  pg_catalog.nextval('"+n+"'::regclass) as id;"),
			query("SELECT nextval('"+n+"') AS "+long),
			group(named("named", n), execute, sync), group(named("named", n, 1), describe, execute, sync),
			group(named("named", n), execute),
			group(parse("", "SELECT nextval($1)"), named("", n), describe, execute, sync),
			group(unnamed, bind(""), describe, execute, sync),
			group(parse("", "SELECT nextval('"+n+"')"), bind(""), execute, sync),
			group(parse("", "SELECT nextval('a')"), bind(""), execute, sync),
			group(parse("", "SELECT nextval('a')"), bind(""), execute,
				parse("", "SELECT nextval('a')"), bind(""), execute),
			bytes.Repeat(group(parse("", "SELECT nextval('c')"), bind("", 1), describe, execute, sync), 1+r.IntN(20)),
			group(parse("", "SELECT nextval('c') FROM generate_series(1, 3)"), bind(""), execute, sync))
	}

	both := group(query("SELECT nextval('a')"), query("SELECT nextval('c')"),
		named("named", "a"), execute, named("named", "c"), execute, sync)
	rare := [][]byte{
		group(query("SET search_path = x, public"), both, query("RESET search_path"), both),
		group(query("CREATE TEMP SEQUENCE c"), both, query("DROP SEQUENCE pg_temp.c"), both),
		bytes.Repeat(group(parse("", "SELECT nextval('a')"), bind("a"), execute, sync,
			bind(""), execute, sync, query("SELECT nextval('a')")), 4),
		parse("", "SELECT nextval('a')"), group(bind("named"), execute, sync),
		query("CREATE TEMP SEQUENCE IF NOT EXISTS c"), query("DROP SEQUENCE IF EXISTS pg_temp.c"),
		query("ALTER SEQUENCE IF EXISTS other RENAME TO renamed"), query("SET search_path = x, public"),
		query("RESET search_path"), query("DISCARD ALL"),
		group(parse("named", "SELECT nextval($1)"), sync),
		group(encode(&pgproto3.Bind{PreparedStatement: "named", Parameters: [][]byte{nil}}), execute, sync),
		query("/* 'a' */ SELECT nextval('a')"), query("SELECT nextval('a'), 1"),
		query("SELECT 1, nextval('a')"), query("SELECT nextval('small'), nextval('a')"),
		query("BEGIN"), query("COMMIT"), query("ROLLBACK"), query("SELECT nextval('small')"),
		query("SET LOCAL search_path = x, public"), query("SET LOCAL application_name = 'local'"),
		query("SAVEPOINT s"), query("COMMIT AND CHAIN"),
		query("DECLARE k CURSOR FOR SELECT 1"), query("SET default_transaction_read_only = on"),
		query("RESET default_transaction_read_only"),
		query("SHOW transaction_read_only"), query("CREATE TABLE IF NOT EXISTS t (i int)"),
		query("DROP TABLE IF EXISTS t"),
		query("SELECT currval('a'), lastval()"),
		group(bind("small"), describe, execute, sync), group(bind("small"), execute),
		query("SET search_path = public"),
		query("CREATE SEQUENCE IF NOT EXISTS other"), query("DROP SEQUENCE a; CREATE SEQUENCE a START 100"),
		query("DISCARD SEQUENCES"),
		execute, describe, encode(&pgproto3.Execute{MaxRows: 1}), encode(&pgproto3.Close{ObjectType: 'P'}),
		encode(&pgproto3.Close{ObjectType: 'S', Name: "a"}), parse("a", "SELECT nextval('a')"),
		parse("a", "SELECT nextval('c')"), group(parse("", "SELECT 1"), sync),
		query("ALTER SEQUENCE small RESTART"),
		group(bytes.Repeat(group(bind("small"), execute), 5), sync),
		bytes.Repeat(query("SELECT nextval('small')"), 5),
		query("BEGIN READ ONLY"), query("SELECT setval('c', 7)"), query("SELECT 1/0"),
		encode(&pgproto3.Flush{}),
		query("SELECT nextval('small') FROM generate_series(1,2)"),
		group(bind("smalls"), execute, bind("smalls"), execute, sync),
		query(`FETCH 1 FROM ""`), query("SELECT name, statement FROM pg_cursors"),
		query(setAll(r, own)), query(setAll(r, own)), query("SET lock_timeout = '1h'"),
		query("RESET lock_timeout"),
	}

	list := [][]byte{query(setAll(r, own)),
		query("DROP SEQUENCE IF EXISTS a, c, small, other, renamed"), query("DROP TABLE IF EXISTS t"),
		query("CREATE TABLE t (i int)"),
		query("CREATE SCHEMA IF NOT EXISTS x"), query(`CREATE SEQUENCE IF NOT EXISTS "A" START 1000`),
		query("CREATE SEQUENCE IF NOT EXISTS x.c"), query("ALTER SEQUENCE x.c RESTART"),
		query("CREATE SEQUENCE a"), query("CREATE SEQUENCE c CACHE 5"),
		query("CREATE SEQUENCE small MAXVALUE 3"),
	}

	for _, name := range []string{"a", "c", "small"} {
		list = append(list, group(parse(name, fmt.Sprintf("SELECT nextval('%s')", name)), sync))
	}

	list = append(list, parse("rows", "SELECT nextval('c') FROM generate_series(1, $1::int)"),
		parse("smalls", "SELECT nextval('small') FROM generate_series(1, 2)"))
	list = append(list, parse("named", "SELECT nextval($1)"), parse("begin", "BEGIN"), parse("commit", "COMMIT"))
	list = append(list, parse("two", "SELECT nextval('a'), nextval('c')"), sync)
	for range 80 {
		from := frequent
		if r.IntN(6) == 0 {
			from = rare
		}
		m := from[r.IntN(len(from))]
		for range 1 + r.IntN(4) {
			list = append(list, m)
		}
	}

	return append(list, sync, query("ROLLBACK"), query("SELECT 'the end'"))
}

// streamResponses sends the messages, possibly split at random points, and returns all responses after the startup.
func streamResponses(t *testing.T, addr, options string, messages [][]byte, r *rand.Rand) []byte {
	t.Helper()

	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}

	params := map[string]string{"user": "postgres", "database": "postgres"}
	if options != "" {
		params["options"] = options
	}

	start := &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: params}
	hello, err := start.Encode(nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(hello); err != nil {
		t.Fatal(err)
	}

	readUntil(t, conn, []byte("Z\x00\x00\x00\x05I"))
	stream := bytes.Join(messages, nil)
	go func() {
		if r.IntN(2) == 0 { // Send one message at a time, so that most are answered before the next arrives.
			for _, m := range messages {
				if _, err := conn.Write(m); err != nil {
					return
				}
				time.Sleep(200 * time.Microsecond)
			}
			return
		}

		for len(stream) > 0 {
			n := min(len(stream), 1+r.IntN(400))
			if _, err := conn.Write(stream[:n]); err != nil {
				return
			}
			stream = stream[n:]
		}
	}()

	return readUntil(t, conn, []byte("the end\x00\x00"), []byte("C\x00\x00\x00\x0dSELECT 1\x00Z\x00\x00\x00\x05I"))
}

// readUntil reads until the input ends with the last mark. With several marks, the input must also contain "the end".
func readUntil(t *testing.T, conn net.Conn, marks ...[]byte) []byte {
	t.Helper()

	var got []byte
	chunk := make([]byte, 32<<10)
	for {
		n, err := conn.Read(chunk)
		got = append(got, chunk[:n]...)
		if bytes.HasSuffix(got, marks[len(marks)-1]) && (len(marks) == 1 || bytes.Contains(got, []byte("the end"))) {
			return got
		}
		if err != nil {
			t.Fatalf("read failed: %v, after receiving %q", err, got)
		}
	}
}
