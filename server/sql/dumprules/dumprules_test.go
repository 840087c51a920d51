package dumprules_test

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/session/sessiontest"
)

// PostgreSQL has no dump mode and no setval guard, so these tests are not scenarios.

// runScript runs a script on a new server, starting in dump mode. Each line is a statement, optionally followed
// by " => " and the expected outcome: a SQLSTATE, the first row, or else the command tag. Without an expected
// outcome, the statement must succeed. The rows of a COPY follow " <= ", separated by "/".
func runScript(t *testing.T, script string) {
	t.Helper()

	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	for session := range strings.SplitSeq(script, reconnect) {
		runSession(t, server.Addr(), session)
	}
}

const (
	// reconnect separates the sessions of a script.
	reconnect = "\n\\connect\n"
	// loseConnection ends a session without the client's request. It must precede reconnect.
	loseConnection = "\n\\lose"
	// pgDump makes a session look like the output of pg_dump.
	pgDump = "SET standard_conforming_strings = on; SET check_function_bodies = false; SET client_min_messages = warning\n"
	// skipExtension gives a session a reason to miss types and functions.
	skipExtension = "CREATE EXTENSION postgis => SKIPPED\n"
)

func runSession(t *testing.T, addr, script string) {
	t.Helper()

	conn, err := pgconn.Connect(t.Context(),
		"postgres://postgres@"+addr+"/postgres?sslmode=disable&seqd.skip_unsupported=on")
	if err != nil {
		t.Fatal(err)
	}
	script, lost := strings.CutSuffix(script, loseConnection)
	defer closeSession(t, conn, lost)

	for line := range strings.Lines("SET check_function_bodies = off\n" + strings.TrimSpace(script)) {
		sql, want, expected := strings.CutLast(strings.TrimSpace(line), " => ")
		if sql == "" {
			continue
		}

		got, err := outcome(t, conn, sql)
		if e, ok := err.(*pgconn.PgError); ok {
			got = e.Code
		}
		if (expected && got != want) || (!expected && err != nil) {
			t.Errorf("%s: got %q (error: %v), want %q", sql, got, err, want)
		}
	}
}

// closeSession closes a session, and waits until the server has done so too.
func closeSession(t *testing.T, conn *pgconn.PgConn, lost bool) {
	socket := conn.Conn().(*net.TCPConn)
	defer socket.Close()

	var err error
	if !lost {
		conn.Frontend().Send(&pgproto3.Terminate{})
		err = conn.Frontend().Flush()
	}
	if err == nil {
		err = socket.CloseWrite()
	}
	if err == nil {
		_, err = io.Copy(io.Discard, socket)
	}
	if err != nil && !conn.IsClosed() {
		t.Error(err)
	}
}

func outcome(t *testing.T, conn *pgconn.PgConn, sql string) (string, error) {
	if sql, rows, ok := strings.Cut(sql, " <= "); ok {
		tag, err := conn.CopyFrom(t.Context(), strings.NewReader(strings.ReplaceAll(rows, "/", "\n")+"\n"), sql)
		return tag.String(), err
	}

	results, err := conn.Exec(t.Context(), sql).ReadAll()
	if err != nil {
		return "", err
	}

	last := results[len(results)-1]
	if len(last.Rows) == 0 {
		return last.CommandTag.String(), nil
	}

	var values []string
	for _, v := range last.Rows[0] {
		values = append(values, string(v))
	}

	return strings.Join(values, "|"), nil
}

func TestSetLocalDoesNotStartDumpMode(t *testing.T) {
	runScript(t, `
		BEGIN; SET LOCAL check_function_bodies = off; CREATE COLLATION c FROM "C" => SKIPPED
		COMMIT; RESET check_function_bodies
		BEGIN; SET LOCAL check_function_bodies = off; CREATE COLLATION c FROM "C" => 0A000
		ROLLBACK
		BEGIN; SET check_function_bodies = off; CREATE COLLATION c FROM "C" => SKIPPED`)
}

func TestSequenceChangesAreNeverSkipped(t *testing.T) {
	runScript(t, pgDump+`
		CREATE TABLE a (id serial, n int CHECK (n > 0)); CREATE TABLE i (id int GENERATED ALWAYS AS IDENTITY)
		SELECT pg_catalog.setval('a_id_seq', 1, false)
		CREATE FUNCTION f() RETURNS missing LANGUAGE sql AS 'SELECT 1' => SKIPPED
		DO $$ BEGIN PERFORM setval('a_id_seq', 25), f(); END $$ => 42883
		CALL p() => 42883
		SELECT f() => 42883
		SELECT lo_reset_ids() => 42883
		SELECT lo_open(lo_create(4711), 131072) => SKIPPED
		SELECT lo_create(f()) => 42883
		SELECT * FROM pg_catalog.pg_restore_relation_stats('relname', 'a', 'relpages', '0'::integer) => SKIPPED
		CREATE MATERIALIZED VIEW m AS SELECT nextval('a_id_seq') => 0A000
		CREATE MATERIALIZED VIEW m AS SELECT nextval('a_id_seq') WITH NO DATA => SKIPPED
		INSERT INTO a VALUES (f(), 1) => 42883
		INSERT INTO a (n) VALUES (0) => 23514
		INSERT INTO a VALUES (DEFAULT, 0) => 23514
		INSERT INTO a VALUES (abs(nextval('a_id_seq')), 0) => 23514
		COPY a (n) FROM STDIN <= 0 => 23514
		INSERT INTO m VALUES (nextval('a_id_seq')) => 42P01
		INSERT INTO m VALUES (1) => SKIPPED
		UPDATE a SET n = f() => 42883
		WITH gone AS (DELETE FROM missing) SELECT setval('a_id_seq', 25) => 42P01
		TRUNCATE a, missing RESTART IDENTITY => 42P01
		ALTER TABLE i ALTER id RESTART WITH 100, ENABLE ROW LEVEL SECURITY => 0A000
		DROP SEQUENCE a_id_seq, missing CASCADE => 42P01
		DROP SEQUENCE missing => SKIPPED`)
}

func TestSkippedDefaultFailsWhenUsed(t *testing.T) {
	runScript(t, skipExtension+`
		CREATE TABLE t (id bigint DEFAULT next_id('t'), path no_such_type DEFAULT 'a.b'::no_such_type, n int DEFAULT 1)
		INSERT INTO t (n) VALUES (1) => 0A000
		INSERT INTO t (id) VALUES (1) RETURNING * => 1|a.b|1
		ALTER TABLE t ALTER n SET DEFAULT f()
		INSERT INTO t (id) VALUES (2) => 0A000
		ALTER TABLE t ADD m int DEFAULT f() => 0A000
		CREATE DOMAIN code AS text DEFAULT f() CHECK (g(VALUE)); CREATE TABLE d (c code)
		INSERT INTO d DEFAULT VALUES => 0A000`)
}

func TestSyntaxOfNewerVersions(t *testing.T) {
	runScript(t, pgDump+`
		CREATE TABLE t (id int, j json DEFAULT JSON_OBJECT('a' : 1 RETURNING json) NOT NULL, b text, CONSTRAINT c CHECK ((b IS JSON)))
		INSERT INTO t VALUES (1, '{}', 'x') => INSERT 0 1
		INSERT INTO t VALUES (1) => 0A000
		CREATE INDEX i ON t (((b IS JSON))) => SKIPPED
		ALTER TABLE ONLY t ADD CONSTRAINT k PRIMARY KEY (id, b WITHOUT OVERLAPS) => SKIPPED
		CREATE TABLE forever (i interval DEFAULT 'infinity'::interval) => CREATE TABLE
		CREATE TABLE typo (id int DEFAULT 1 +) => 42601
		SET enable_presorted_aggregate = off => SET
		ALTER ROLE postgres SET scram_iterations = 5000 => ALTER ROLE`)
}

func TestIncompleteTables(t *testing.T) {
	const table = "CREATE TABLE t (id serial PRIMARY KEY, n int CHECK (n > 0)); INSERT INTO t VALUES (1, 1); SELECT setval('t_id_seq', 40)\n"
	const child = "CREATE TABLE c (id int, n int); INSERT INTO c VALUES (40, 1)\n"
	const guarded = " => 55000"
	for name, load := range map[string]string{
		"child":            "CREATE TABLE c (n int) INHERITS (t); INSERT INTO c VALUES (40, 1) RETURNING id => 40",
		"grandchild":       "CREATE TABLE c () INHERITS (t); CREATE TABLE g () INHERITS (c); INSERT INTO g VALUES (40, 1)",
		"attached":         child + "ALTER TABLE ONLY t ATTACH PARTITION c FOR VALUES IN (1)",
		"altered child":    child + "ALTER TABLE ONLY c INHERIT t",
		"foreign child":    "CREATE FOREIGN TABLE c (a int) INHERITS (t) SERVER s",
		"failed child":     "CREATE TABLE c (a int, a int) INHERITS (t) => 42701",
		"skipped INSERT":   "INSERT INTO t VALUES (40, length('infinity'::text::interval::text)) => INSERT 0 0",
		"rejected INSERT":  "INSERT INTO t VALUES (40, 0) => 23514",
		"unknown column":   "INSERT INTO t (id, gone) VALUES (40, 0) => 42703",
		"failed INSERT":    "INSERT INTO t VALUES (40, 1 / 0) => 22012",
		"duplicate key":    "COPY t FROM STDIN <= 1\t1/40\t1 => 23505",
		"failed COPY":      "COPY t FROM STDIN <= 40 => 22P04",
		"COPY of a column": "COPY t (id, gone) FROM STDIN <= 40\t1 => 42703",
		"failed block":     "BEGIN; INSERT INTO t VALUES (40, 1)\nCALL p() => 42883\nCOMMIT => ROLLBACK",
		"COPY in a block":  "BEGIN\nCOPY t FROM STDIN <= 40\t1\nCALL p() => 42883\nROLLBACK",
		"failed savepoint": "BEGIN; SAVEPOINT s; INSERT INTO t VALUES (40, 1); CALL p() => 42883\nROLLBACK TO s; COMMIT",
		"after the error":  "BEGIN; CALL p() => 42883\nINSERT INTO t VALUES (40, 1) => 25P02\nROLLBACK",
		"earlier in query": "INSERT INTO t VALUES (40, 1); CALL p() => 42883",
		"later in query":   "CALL p(); INSERT INTO t VALUES (40, 1) => 42883",
		"unparsed INSERT":  "SELECT ); INSERT INTO public.t VALUES (40, json_object('a': 1)) => 42601",
		"unparsed COPY":    "COPY t (id, n) FROM STDIN nonsense => 42601",
		"generated column": skipExtension + "ALTER TABLE t ADD g int GENERATED ALWAYS AS (f(id)) STORED",
		"same transaction": "BEGIN; INSERT INTO t VALUES (40, length('infinity'::text::interval::text))\nSELECT setval('t_id_seq', max(id)) FROM t" + guarded + "\nROLLBACK",
	} {
		t.Run(name, func(t *testing.T) {
			runScript(t, table+load+`
				RESET check_function_bodies; CREATE VIEW v AS SELECT id FROM t; CREATE TABLE log (n bigint)
				SELECT setval('t_id_seq', (SELECT max(id) FROM t))`+guarded+`
				WITH m AS (SELECT max(id) FROM v) SELECT setval('t_id_seq', max) FROM m`+guarded+`
				INSERT INTO log SELECT setval('t_id_seq', max(id)) FROM t`+guarded+`
				CREATE TEMP TABLE copied AS SELECT id FROM t; INSERT INTO log SELECT id FROM t
				SELECT setval('t_id_seq', max(id)) FROM copied`+guarded+`
				SELECT setval('t_id_seq', max(n)) FROM log`+guarded+`
				CREATE TABLE updated AS SELECT 0 AS n; UPDATE updated SET n = (SELECT max(id) FROM t)
				SELECT setval('t_id_seq', n) FROM updated`+guarded+`
				CREATE TABLE pruned AS VALUES (1), (40); DELETE FROM pruned WHERE column1 NOT IN (SELECT id FROM t)
				SELECT setval('t_id_seq', max(column1)) FROM pruned`+guarded+`
				SELECT nextval('t_id_seq') => 41
				ALTER TABLE t RESET (seqd.incomplete)
				SELECT setval('t_id_seq', max(id)) FROM t => 1`)
		})
	}
}

func TestGuardAllowsCompleteTables(t *testing.T) {
	runScript(t, `
		CREATE TABLE p (id serial) PARTITION BY LIST (id); CREATE TABLE c PARTITION OF p DEFAULT; INSERT INTO p VALUES (7)
		SELECT setval('p_id_seq', max(id)) FROM p => 7
		SELECT setval('p_id_seq', coalesce(max(id), 9)) FROM c => 55000
		INSERT INTO c VALUES (9)
		SELECT setval('p_id_seq', max(id)) FROM ONLY p => 7
		DROP TABLE c
		SELECT setval('p_id_seq', max(id)) FROM p => 7
		RESET check_function_bodies; CREATE TABLE t (id serial)
		BEGIN; INSERT INTO t SELECT FROM generate_series(1, 3); ROLLBACK
		SELECT setval('t_id_seq', coalesce(max(id), 0) + 1, false) FROM t => 1
		SELECT setval('t_id_seq', coalesce(max(id), 1)) FROM t => 1
		BEGIN; INSERT INTO t DEFAULT VALUES; ROLLBACK
		BEGIN; INSERT INTO t DEFAULT VALUES; ROLLBACK
		SELECT setval('t_id_seq', coalesce(max(id), 1)) FROM t => 1`)
}

// TestGuardProtectsValuesUsedElsewhere checks that neither a rolled-back INSERT nor a second table in the statement
// lets setval repeat values that a client has taken with nextval.
func TestGuardProtectsValuesUsedElsewhere(t *testing.T) {
	runScript(t, `
		RESET check_function_bodies; CREATE TABLE a (id serial); CREATE TABLE b (id serial); CREATE TABLE c (id serial)
		BEGIN; INSERT INTO a DEFAULT VALUES; ROLLBACK
		SELECT nextval('a_id_seq') => 2
		SELECT setval('a_id_seq', coalesce(max(id), 1)) FROM a => 55000
		BEGIN; INSERT INTO a DEFAULT VALUES; ROLLBACK
		SELECT setval('a_id_seq', coalesce(max(id), 1)) FROM a => 55000
		SELECT nextval('b_id_seq') => 1
		BEGIN; INSERT INTO b DEFAULT VALUES; ROLLBACK
		SELECT setval('b_id_seq', coalesce(max(id), 0) + 1, false) FROM b => 55000
		CREATE TABLE late (id int GENERATED ALWAYS AS IDENTITY (START 1000))
		SELECT setval('late_id_seq', coalesce(max(id), 1)) FROM late => 55000
		INSERT INTO c DEFAULT VALUES; SELECT setval('c_id_seq', 1000)
		SELECT setval('c_id_seq', greatest((SELECT max(id) FROM c), (SELECT max(id) FROM a))) => 55000`)
}

func TestUnsupportedExpressionsDoNotLoseRows(t *testing.T) {
	runScript(t, `
		CREATE DOMAIN span AS int4range CHECK (NOT isempty(VALUE))
		CREATE TABLE t (id int CHECK (id > 0), r int4range CHECK (NOT isempty(r)), s span, b text CHECK (to_tsvector('simple', b) @@ 'x'))
		ALTER TABLE t ADD CHECK (r @> 1) NOT VALID => SKIPPED
		ALTER TABLE t ADD CHECK (ARRAY[r] <> '{}') => SKIPPED
		ALTER DOMAIN span ADD CHECK (VALUE @> 1) => SKIPPED
		CREATE UNIQUE INDEX ON t (lower(r)) => SKIPPED
		CREATE UNIQUE INDEX ON t (id) WHERE NOT isempty(r) => SKIPPED
		INSERT INTO t VALUES (1, '[1,2)', '[1,2)', 'x') => INSERT 0 1
		RESET check_function_bodies
		INSERT INTO t VALUES (2, '[1,2)', '[1,2)', 'x') => INSERT 0 1
		INSERT INTO t VALUES (0) => 23514
		SELECT ' -Infinity'::interval => 0A000`)
}

func TestSkippedGeneratedColumnOutlastsTruncate(t *testing.T) {
	runScript(t, skipExtension+`
		CREATE TABLE t (n serial, id int GENERATED ALWAYS AS (f(n)) STORED)
		TRUNCATE t; INSERT INTO t (n) VALUES (40)
		SELECT setval('t_n_seq', coalesce(max(id), 1)) FROM t => 55000`)
}

func TestHarmlessRollbacksDoNotMarkTables(t *testing.T) {
	runScript(t, `
		CREATE TABLE t (id serial)
		BEGIN; INSERT INTO t VALUES (9); ROLLBACK
		BEGIN; SAVEPOINT s; INSERT INTO t VALUES (9); ROLLBACK TO s; COMMIT
		BEGIN; INSERT INTO t VALUES (7); SAVEPOINT s; CALL p() => 42883
		ROLLBACK TO s; COMMIT
		INSERT INTO t DEFAULT VALUES; CALL p() => 42883
		COPY t TO STDOUT nonsense => 42601
		SELECT setval('t_id_seq', max(id)) FROM t => 7`)
}

// TestRestartEndsReclaiming checks that values are no longer reclaimable after they have gone to a client in a later
// epoch of the sequence.
func TestRestartEndsReclaiming(t *testing.T) {
	for _, restart := range []string{"ALTER SEQUENCE t_id_seq RESTART", "SELECT setval('t_id_seq', 1, false)"} {
		runScript(t, `
			CREATE TABLE t (id serial)
			BEGIN
			INSERT INTO t DEFAULT VALUES
			ROLLBACK
			`+restart+`
			SELECT nextval('t_id_seq') => 1
			SELECT setval('t_id_seq', coalesce(max(id), 1), false) FROM t => 55000`)
	}
}

func TestFunctionsAreStoredOrSkipped(t *testing.T) {
	runScript(t, pgDump+`
		CREATE FUNCTION py() RETURNS int LANGUAGE plpython3u AS 'return 1' => CREATE FUNCTION
		SELECT l.lanname FROM pg_proc p, pg_language l WHERE p.proname = 'py' AND l.oid = p.prolang => plpython3u
		CREATE FUNCTION valid(int) RETURNS bool IMMUTABLE LANGUAGE plperl AS 'return 1'
		CREATE TABLE t (a int CHECK (valid(a)), b bool GENERATED ALWAYS AS (valid(a)) STORED)
		COPY t (a) FROM STDIN <= 1 => COPY 1
		CREATE FUNCTION native() RETURNS int LANGUAGE c AS '$libdir/x', 'symbol' => CREATE FUNCTION
		SELECT probin, prosrc FROM pg_proc WHERE proname = 'native' => $libdir/x|symbol
		CREATE FUNCTION typed(a missing) RETURNS int LANGUAGE sql AS 'SELECT 1' => SKIPPED
		ALTER FUNCTION typed(a missing) OWNER TO postgres => SKIPPED
		GRANT ALL ON FUNCTION typed(a missing) TO PUBLIC => SKIPPED
		COMMENT ON FUNCTION absent() IS 'x' => SKIPPED
		CREATE FUNCTION newer() RETURNS bool LANGUAGE sql BEGIN ATOMIC SELECT '1' IS JSON; END => SKIPPED
		CREATE FUNCTION py() RETURNS int LANGUAGE plpython3u AS 'return 1' => 42723
		CREATE ROLE u; GRANT CREATE ON SCHEMA public TO u; SET ROLE u
		CREATE FUNCTION untrusted() RETURNS int LANGUAGE c AS 'x' => SKIPPED
		RESET ROLE; RESET check_function_bodies
		CREATE FUNCTION checked() RETURNS int LANGUAGE c AS 'x' => 0A000`)
}

func TestRestoreSkipsFunctionsThatCannotBeBound(t *testing.T) {
	runScript(t, pgDump+`
		CREATE FUNCTION reads() RETURNS int BEGIN ATOMIC SELECT a FROM skipped; END => SKIPPED
		CREATE TABLE t (a int); CREATE VIEW v AS SELECT count(*) FROM t
		CREATE PROCEDURE instead() BEGIN ATOMIC DELETE FROM v; END => SKIPPED
		CREATE FUNCTION digest(text, text) RETURNS bytea LANGUAGE sql AS 'SELECT NULL::bytea' => CREATE FUNCTION
		CREATE EXTENSION pgcrypto => CREATE EXTENSION
		CREATE FUNCTION digest(bytea, text) RETURNS bytea LANGUAGE c AS '$libdir/pgcrypto', 'pg_digest' => SKIPPED
		SELECT length(digest('a'::text, 'md5')) => 16`)
}
