package memoryload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// kind is a way in which a session accumulates memory.
type kind struct {
	name  string
	begin string // Statement that opens the transaction in which the steps run; empty if they need none.
	// step accumulates more memory. The number is different in each call.
	step func(w *worker, n int) error
}

var megabyte = []byte(strings.Repeat("x", 1<<20))

// repeated returns a step that sends count statements in one message. Each # in format becomes a unique number.
func repeated(count int, format string) func(*worker, int) error {
	return func(w *worker, n int) error {
		var sql strings.Builder
		for i := range count {
			sql.WriteString(strings.ReplaceAll(format, "#", fmt.Sprint(w.id*1e9+n*count+i)) + ";")
		}
		return w.query(sql.String())
	}
}

const randomSQL = "random SQL"

// kinds lists the kinds of load. Random statements are listed several times, so that more sessions run them.
var kinds = []kind{
	{randomSQL, "", randomStatements},
	{"portals", "BEGIN", bindPortals},
	{"held cursors", "",
		repeated(4, "DECLARE c# CURSOR WITH HOLD FOR SELECT repeat('x', 1000) || g FROM generate_series(1, 500) g")},
	{"open cursors", "BEGIN", repeated(4,
		"DECLARE c# CURSOR FOR SELECT repeat('x', 1000) || g FROM generate_series(1, 500) g ORDER BY g DESC; FETCH c#")},
	{"prepared statements", "", prepareStatements},
	{"advisory locks", "BEGIN",
		repeated(1, "SELECT count(pg_advisory_xact_lock(# * 1000 + g % 500)) FROM generate_series(1, 5000) g")},
	{randomSQL, "", randomStatements},
	{"savepoints", "BEGIN",
		repeated(20, "SELECT set_config('load.v', repeat('x', 10000) || #, true) IS NULL; SAVEPOINT s#")},
	{"catalog changes", "BEGIN",
		repeated(10, "CREATE SEQUENCE load.s#; COMMENT ON SEQUENCE load.s# IS '"+string(megabyte[:50_000])+"'")},
	{"deferred checks", "BEGIN", repeated(1, "INSERT INTO load.child SELECT 1 FROM generate_series(1, 200)")},
	{"notifications", "BEGIN", repeated(20, "LISTEN c#; SELECT pg_notify('c', repeat('x', 7000) || #)")},
	{"settings", "", repeated(2, "SELECT set_config('load.v#', repeat('x', 1000000), false) IS NULL")},
	{randomSQL, "", randomStatements},
	{"snapshots", "BEGIN ISOLATION LEVEL REPEATABLE READ",
		repeated(1, "SELECT count(*) FROM load.churn; SELECT pg_sleep(0.1)")},
	{"updates", "", repeated(1, "UPDATE load.churn SET v = repeat('x', 10000) || #")},
	{"large messages", "", sendLargeMessage},
	{"temporary objects", "", repeated(1, "CREATE TEMP TABLE t# (v text DEFAULT '"+string(megabyte[:50_000])+"')")},
	{"temporary rows", "", insertTemporaryRows},
	{"dynamic SQL", "", repeated(1, "DO $$ BEGIN EXECUTE rpad('SET load.d# = 1; LISTEN d# --', 2000000, 'x'); END $$")},
	{"large results", "", repeated(1, "SELECT repeat('x', 4000000)")},
	{"large row reads", "", repeated(1, "SELECT * FROM load.large")},
	{"large row copies", "", repeated(1, "COPY load.large TO STDOUT CSV")},
	{"large row updates", "", repeated(1, "UPDATE load.large SET n = n + 1")},
	{"large row errors", "", quoteLargeRow},
	{"variables", "", repeated(1,
		"DO $$ DECLARE a text[]; BEGIN FOR i IN 1..200 LOOP a[i] := repeat('x', 20000) || #; END LOOP; END $$")},
	{"function results", "", repeated(1, "SELECT count(*) FROM load.lines(2000)")},
	{"recursion", "", repeated(1, "SELECT load.descend(200, repeat('x', 20000))")},
	{"compiled functions", "", repeated(2, "CREATE FUNCTION pg_temp.f#(n int) RETURNS int LANGUAGE sql AS 'SELECT "+
		strings.Repeat("n + ", 500)+"1'; SELECT pg_temp.f#(1)")},
}

// setup creates the objects that the load uses, and the roles for the load and for the bystander.
const setup = `
	CREATE ROLE load_0 LOGIN; CREATE ROLE load_1 LOGIN; CREATE ROLE bystander LOGIN;
	CREATE SEQUENCE bystander_ids; GRANT USAGE ON SEQUENCE bystander_ids TO bystander;
	CREATE SCHEMA load; GRANT ALL ON SCHEMA load TO load_0, load_1;
	CREATE TABLE load.parent (id int PRIMARY KEY); INSERT INTO load.parent VALUES (1);
	CREATE TABLE load.child (parent int REFERENCES load.parent DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE load.churn AS SELECT g AS id, repeat('x', 10000) AS v FROM generate_series(1, 100) g;
	CREATE TABLE load.large (n int CHECK (n >= 0), v text PRIMARY KEY);
	SET check_function_bodies = off; SET seqd.skip_unsupported = on; -- Only a dump can store a key of this size.
	INSERT INTO load.large VALUES (0, repeat('x', 1000000));
	RESET check_function_bodies; RESET seqd.skip_unsupported;
	CREATE TABLE load.large_child (v text REFERENCES load.large);
	CREATE FUNCTION load.lines(n int) RETURNS SETOF text LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..n LOOP RETURN NEXT repeat('x', 2000) || i; END LOOP; END $$;
	CREATE FUNCTION load.descend(n int, v text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
		IF n = 0 THEN RETURN 0; END IF;
		RETURN load.descend(n - 1, v || n);
	EXCEPTION WHEN division_by_zero THEN RETURN 1; END $$;
	GRANT ALL ON ALL TABLES IN SCHEMA load TO load_0, load_1`

func randomStatements(w *worker, _ int) error {
	if w.status != 'I' {
		return w.query("ROLLBACK")
	}
	return w.query("SET LOCAL statement_timeout = '200ms'; " + w.random.Statement())
}

// insertTemporaryRows fills table memory. It then drops its table, so that other sessions can write rows again.
func insertTemporaryRows(w *worker, _ int) error {
	err := w.query("CREATE TEMP TABLE IF NOT EXISTS t (v text); INSERT INTO t SELECT repeat('x', 10000) || g FROM generate_series(1, 10) g")
	if err != nil {
		return errors.Join(err, w.query("DISCARD TEMP"))
	}
	return nil
}

// quoteLargeRow violates a unique, check or foreign key constraint with a large value.
func quoteLargeRow(w *worker, n int) error {
	return w.query([]string{
		"INSERT INTO load.large SELECT * FROM load.large",
		"INSERT INTO load.large SELECT -1, v FROM load.large",
		"INSERT INTO load.large_child SELECT v || 'y' FROM load.large",
	}[n%3])
}

func bindPortals(w *worker, n int) error {
	messages := []pgproto3.FrontendMessage{&pgproto3.Parse{Query: "SELECT $1::text"}}
	for i := range 4 {
		messages = append(messages, &pgproto3.Bind{
			DestinationPortal: fmt.Sprintf("p%d_%d", n, i),
			Parameters:        [][]byte{megabyte},
		})
	}
	return w.exchange(append(messages, &pgproto3.Sync{})...)
}

func prepareStatements(w *worker, n int) error {
	var messages []pgproto3.FrontendMessage
	for i := range 20 {
		name := fmt.Sprintf("s%d_%d", n, i)
		sql := fmt.Sprintf("SELECT %s '%s' FROM load.parent WHERE id = $1 -- %s",
			strings.Repeat("id + 1, ", 50), megabyte[:20_000], name)
		messages = append(messages, &pgproto3.Parse{Name: name, Query: sql})
	}

	return w.exchange(append(messages, &pgproto3.Sync{})...)
}

// sendLargeMessage sends a Query message of 16 MiB, and pauses before its last bytes.
func sendLargeMessage(w *worker, _ int) error {
	const megabytes, head, tail = 16, "SELECT 1 --", "\x00"
	length := uint32(4 + len(head) + megabytes*len(megabyte) + len(tail))

	// A failed write means that the server has closed the connection, which exchange reports.
	_, _ = w.conn.Write(append(binary.BigEndian.AppendUint32([]byte{'Q'}, length), head...))
	for range megabytes {
		_, _ = w.conn.Write(megabyte)
	}

	time.Sleep(200 * time.Millisecond)
	_, _ = w.conn.Write([]byte(tail))
	return w.exchange()
}
