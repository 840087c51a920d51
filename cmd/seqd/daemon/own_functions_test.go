package daemon

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/sqltest"
)

// TestNextvalRange tests seqd.nextval_range. It is not a scenario because PostgreSQL has no such function to
// compare with.
func TestNextvalRange(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	answers(t, conn, []answer{
		{"CREATE SEQUENCE s; SELECT nextval('s')", "1"},
		{"SELECT first, last FROM seqd.nextval_range('s', 1000)", "2 1001"},
		{"SELECT currval('s'), lastval(), nextval('s')", "1001 1001 1002"},
		{"CREATE SEQUENCE c CACHE 5; SELECT nextval('c')", "1"},
		{"SELECT * FROM seqd.nextval_range('c', 2)", "6 7"},
		{"SELECT nextval('c'), seqd.nextval_range('c', 1), nextval('c')", "2 (8,8) 3"},
		{"SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node'; SELECT seqd.nextval_range('s', 10), nextval('s')",
			"(1003,1012) 1013"},
		{"BEGIN; CREATE SEQUENCE own; SELECT seqd.nextval_range('own', 7), nextval('own')", "(1,7) 8"},
		{"ROLLBACK; CREATE TEMP SEQUENCE t; SELECT seqd.nextval_range('t', 7), nextval('t')", "(1,7) 8"},
		{"SELECT seqd.nextval_range(NULL, 7)", ""},
		{"SELECT seqd.nextval_range('s', 0)", "22023"},
		{"SELECT seqd.nextval_range('pg_class', 1)", "42809"},
		{"CREATE SEQUENCE e MAXVALUE 3; SELECT seqd.nextval_range('e', 9)", "(1,3)"},
		{"SELECT seqd.nextval_range('e', 9)", "2200H"},
		{"BEGIN READ ONLY; SELECT seqd.nextval_range('s', 1)", "25006"},
		{"ROLLBACK; CREATE ROLE joe; SET ROLE joe; SELECT seqd.nextval_range('s', 1)", "42501"},
		{"RESET ROLE; CREATE SCHEMA seqd; CREATE TABLE seqd.t (); SELECT seqd.nextval_range('s', 1)", "(1014,1014)"},
	})
}

// TestMisspelledOwnFunction checks that the error blames the function, although no catalog lists its schema.
func TestMisspelledOwnFunction(t *testing.T) {
	const near, list, casts = `Perhaps you meant to call the function "seqd.nextval_range".`,
		`run \df seqd.* in psql`, "explicit type casts"
	conn := startSQL(t).connect("postgres")
	for _, c := range []struct{ sql, code, hint string }{
		{"SELECT seqd.nextval_rang('s', 1)", "42883", near},
		{"SELECT * FROM postgres.seqd.nextvalrange('s', 1)", "42883", near},
		{"SELECT nextval_range('s', 1)", "42883", near},
		{"SELECT nextval_rang('s', 1)", "42883", casts},
		{"SELECT seqd.nextval('s')", "42883", list},
		{"SELECT seqd.now()", "42883", list},
		{"SELECT seqd.nextval_range('s')", "42883", casts},
		{"CALL seqd.resum('s')", "42883", casts},
		{"SELECT seqe.nextval_range('s', 1)", "3F000", ""},
		{"CREATE SCHEMA seqd; SELECT seqd.nextval_rang('s', 1)", "42883", near},
		{"CREATE SCHEMA seqd; CREATE FUNCTION seqd.leash() RETURNS int RETURN 1; SELECT seqd.leash(1)", "42883", casts},
	} {
		err := conn.TryExec(c.sql)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != c.code || !strings.Contains(e.Hint, c.hint) {
			t.Errorf("%s: got %#v, want %s with the hint %q", c.sql, err, c.code, c.hint)
		}
	}
}

// TestResumeSkipsWithOneCommit checks that the number of log entries does not grow with the number of sequences.
func TestResumeSkipsWithOneCommit(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec(`CREATE EXTENSION seqd_keys;
		DO $$ BEGIN FOR i IN 1..200 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$; SELECT 1`)
	answers(t, conn, []answer{{"SELECT nextval('s1')", "1"}})
	before := s.member.node.Applied()
	conn.Exec("SELECT count(seqd.resume(oid::regclass, skip => 1000)) FROM pg_class WHERE relkind = 'S'")

	if entries := s.member.node.Applied() - before; entries > 20 {
		t.Errorf("200 sequences took %d log entries", entries)
	}

	answers(t, conn, []answer{
		{"SELECT values_given, skipped FROM seqd.stat_sequences() WHERE sequencename = 's1'", "1 1000"},
		{"SELECT nextval('s1'), nextval('s200'), nextval('s200', 'key')", "1002 1001 1001"},
	})
}

// TestLeases tests the SQL interface of worker ID leases. The leasing logic is tested in raftfsm/workers.
func TestLeases(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	answers(t, conn, []answer{
		{"SELECT number FROM seqd.lease('snowflake', '30 s')", "0"},
		{"SELECT number, token > 0 FROM seqd.lease('snowflake', interval '1 minute')", "1 t"},
		{"SELECT number FROM seqd.lease('other', '30 s')", "0"},
		{"BEGIN; SELECT number FROM seqd.lease('snowflake', '30 s')", "2"},
		{"ROLLBACK; SELECT count(*), min(duration), max(remaining) > '50 s', min(role), min(address) FROM seqd.leases()",
			"4 00:00:30 t postgres 127.0.0.1"},
		{"SELECT seqd.renew(pool, number, token) FROM seqd.leases() WHERE number = 1", "t"},
		{"SELECT seqd.renew('snowflake', 1, 7)", "55000"},
		{"SELECT seqd.release(pool, number, token) FROM seqd.leases() WHERE number = 1", "t"},
		{"SELECT seqd.release('snowflake', 1, 7)", "f"},
		{"SELECT number FROM seqd.lease('snowflake', '30 s')", "1"},
		{"SELECT number FROM seqd.lease('snowflake', '0.9 s')", "22023"},
		{"SELECT number FROM seqd.lease('snowflake', '2 months')", "22023"},
		{"SELECT number FROM seqd.lease('', '30 s')", "22023"},
		{"SELECT number FROM seqd.lease(repeat('p', 64), '30 s')", "42622"},
		{"SELECT seqd.lease(NULL, '30 s')", ""},
		{"BEGIN READ ONLY; SELECT number FROM seqd.lease('snowflake', '30 s')", "25006"},
		{"ROLLBACK; SELECT (SELECT count(*) FROM pg_seclabels) + (SELECT count(*) FROM pg_extension)", "1"},
	})
}

// TestStatSequences tests the SQL interface of the usage statistics. The counting is tested in raftfsm/usage.
func TestStatSequences(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	other := s.connect("postgres")

	row := func(columns, sequence string) string {
		return "SELECT " + columns + " FROM seqd.stat_sequences() WHERE sequencename = '" + sequence + "'"
	}

	answers(t, other, []answer{{"CREATE SEQUENCE c CACHE 10; SELECT 1", "1"}, {"SELECT nextval('c')", "1"}})

	answers(t, conn, []answer{
		{"CREATE SEQUENCE quiet; SELECT count(*) FROM seqd.stat_sequences()", "1"},
		{"CREATE TABLE orders (id serial, small smallint DEFAULT nextval('c')); ALTER SEQUENCE orders_id_seq AS bigint; SELECT 1", "1"},
		{"SELECT setval('orders_id_seq', 2000000000); INSERT INTO orders DEFAULT VALUES RETURNING id, small",
			"2000000001 11"},
		{row("last_value, used_percent, values_left, limited_by, ends_at, values_given, skipped", "orders_id_seq"),
			"2000000001 93.13 147483646 orders.id integer  1 0"},
		{row("limited_by, values_left, values_given, skipped, per_second > 0, last_role, last_address", "c"),
			"orders.small smallint 32747 20 0 t postgres 127.0.0.1"},
		{"DISCARD SEQUENCES; " + row("values_given, skipped_by_sessions", "c"), "11 9"},
		{"SELECT setval('c', 100); " + row("values_given, skipped_by_setval, skipped", "c"), "11 80 89"},
	})

	answers(t, other, []answer{
		{"SELECT nextval('c')", "101"}, // setval has invalidated the cached values.
		{row("values_given, skipped_by_sessions, skipped_by_setval, last_value", "c"), "12 9 89 110"},
		{"DISCARD SEQUENCES; " + row("values_given + skipped = last_value", "c"), "t"},
	})

	answers(t, conn, []answer{
		{"CREATE ROLE joe; SET ROLE joe; " + row("last_value, values_given", "c"), " "},
		{"RESET ROLE; GRANT SELECT ON SEQUENCE c TO joe; SET ROLE joe; " +
			row("last_value, values_given, last_role", "c"), "110 3 "},
		{"RESET ROLE; GRANT pg_monitor TO joe; SET ROLE joe; " + row("last_role", "c"), "postgres"},
		{"RESET ROLE; CREATE TABLE plain (id serial); SELECT 1", "1"},
		{"INSERT INTO plain DEFAULT VALUES; " + row("limited_by", "plain_id_seq"), "plain.id integer"},
		{"CREATE SEQUENCE cycle MAXVALUE 3 CYCLE; SELECT max(nextval('cycle')) FROM generate_series(1, 3)", "3"},
		{row("used_percent, values_left, ends_at", "cycle"), "100 0 "},
	})
}

// TestWho checks that seqd.who reports which session received a value, or why no session did.
func TestWho(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	other := s.connect("postgres")

	who := func(value string) string {
		return "SELECT outcome, first, last, role, address, pid FROM seqd.who('orders', " + value + ")"
	}

	pid := func(c *sqltest.Conn) string { return " postgres 127.0.0.1 " + strconv.Itoa(int(c.PgConn().PID())) }
	answers(t, conn, []answer{
		{"CREATE SEQUENCE orders CACHE 5; SELECT 1", "1"},
		{who("1"), "55000"},
		{"SECURITY LABEL FOR seqd ON SEQUENCE orders IS 'order=node audit=blocks'; SELECT label FROM pg_seclabels",
			"order=node audit=blocks"},
		{"SECURITY LABEL FOR seqd ON SEQUENCE orders IS 'audit=blocks'; SELECT label FROM pg_seclabels",
			"audit=blocks"},
		{"SELECT nextval('orders')", "1"},
		{who("1"), "given 1 5" + pid(conn)},
		{who("6"), "not reached yet     "},
		{who("0"), "not a value of the sequence     "},
		{"SELECT first FROM seqd.nextval_range('orders', 100)", "6"},
		{who("105"), "given 1 105" + pid(conn)}, // Adjacent values of one session form one allocation record.
	})

	answers(t, other, []answer{
		{"SELECT nextval('orders')", "106"},
		{"DISCARD SEQUENCES; " + who("106"), "given 106 110" + pid(other)},
		{who("107"), "cached by a session that ended without giving it 107 110" + pid(other)},
		{"SELECT setval('orders', 200); " + who("150"), "skipped by setval or ALTER SEQUENCE 111 200   "},
		{"SELECT setval('orders', 1, false); SELECT nextval('orders')", "1"},
		{"SELECT count(*), count(DISTINCT pid) FROM seqd.who('orders', 1)", "2 2"},
		{"CREATE ROLE joe; GRANT ALL ON SEQUENCE orders TO joe; SELECT 1", "1"},
		{"SET ROLE joe; " + who("1"), "42501"},
		{"RESET ROLE; GRANT pg_read_all_stats TO joe; SET ROLE joe; SELECT count(*) FROM seqd.who('orders', 1)", "2"},
		{"RESET ROLE; SELECT 1", "1"},
		{"SECURITY LABEL FOR seqd ON SEQUENCE orders IS NULL; SELECT count(*) FROM pg_seclabels", "0"},
		{who("1"), "55000"},
	})

	// A value that a transaction allocates after its own ALTER or TRUNCATE does not count as skipped. Neither does
	// a value that is allocated a second time.
	outcomes := func(sequence, value string) string {
		return "SELECT string_agg(outcome, ', ') FROM seqd.who('" + sequence + "', " + value + ")"
	}

	const set = "skipped by setval or ALTER SEQUENCE"
	answers(t, conn, []answer{
		{"CREATE TABLE i (id serial, x int); SECURITY LABEL FOR seqd ON SEQUENCE i_id_seq IS 'audit=blocks'; SELECT 1",
			"1"},
		{"INSERT INTO i (x) VALUES (1), (2); SELECT 1", "1"},
		{"BEGIN; ALTER SEQUENCE i_id_seq CACHE 1; INSERT INTO i (x) VALUES (3), (4), (5); COMMIT; " +
			outcomes("i_id_seq", "4"), "given"},
		{"BEGIN; TRUNCATE i RESTART IDENTITY; INSERT INTO i (x) SELECT generate_series(1, 9); COMMIT; " +
			outcomes("i_id_seq", "4"),
			"given, given"},
		{outcomes("i_id_seq", "9"), "given"},
		{"SELECT skipped FROM seqd.stat_sequences() WHERE sequencename = 'i_id_seq'", "0"},
		{"SELECT setval('i_id_seq', 100); SELECT setval('i_id_seq', 9); SELECT nextval('i_id_seq')", "10"},
		{outcomes("i_id_seq", "10"), set + ", given"},
		{"BEGIN; ALTER SEQUENCE i_id_seq RESTART WITH 21; INSERT INTO i (x) VALUES (1), (2), (3); COMMIT; " +
			outcomes("i_id_seq", "23"),
			set + ", given"},
		// The values 10 to 100 and 11 to 20.
		{"SELECT skipped FROM seqd.stat_sequences() WHERE sequencename = 'i_id_seq'", "101"},
		{"CREATE SEQUENCE laps INCREMENT 5 MINVALUE 1 MAXVALUE 12 CYCLE; SECURITY LABEL FOR seqd ON SEQUENCE laps IS 'audit=blocks'; SELECT 1", "1"},
		{"SELECT max(nextval('laps')) FROM generate_series(1, 5)", "11"},
		{outcomes("laps", "6"), "given, given"},
		{outcomes("laps", "7"), "not a value of the sequence"},
		{"DROP TABLE i; DROP SEQUENCE laps; SELECT 1", "1"},
	})

	db, _ := s.member.node.Catalog().Database("postgres")
	if seq := slices.Collect(db.Sequences)[0]; len(db.AuditPages(seq.OID)) > 0 {
		t.Error("the sequence still has allocation records")
	}
}

// answer is a SQL text and its expected result: the first row of the last statement, with spaces between the
// columns, or a SQLSTATE.
type answer struct{ sql, want string }

func answers(t *testing.T, conn *sqltest.Conn, list []answer) {
	t.Helper()

	for _, c := range list {
		rows, err := conn.TryRows(c.sql)
		got := sqltest.Code(err)
		if err == nil {
			got = strings.Join(rows[0], " ")
		}

		if got != c.want {
			t.Errorf("%s: %s, want %s", c.sql, got, c.want)
		}
	}
}
