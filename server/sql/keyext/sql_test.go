package keyext_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/session/sessiontest"
)

// The tests in this file cover the behavior in which seqd differs from PostgreSQL's version of the extension. The
// scenario file seqd_keys.txt of package function covers the rest.

// client is a session that checks the results of statements.
type client struct {
	t       *testing.T
	conn    *pgconn.PgConn
	server  *sessiontest.Server
	notices *strings.Builder
}

// start starts a server and returns two of its sessions.
func start(t *testing.T) (a, b client) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })

	return connect(t, server, "postgres"), connect(t, server, "postgres")
}

func connect(t *testing.T, server *sessiontest.Server, database string) client {
	config, err := pgconn.ParseConfig("postgres://postgres@" + server.Addr() + "/" + database + "?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}

	notices := new(strings.Builder)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices.WriteString(n.Message + "\n") }

	conn, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}

	return client{t, conn, server, notices}
}

// expect runs sql. The outcome must contain want, or must not be an error if want is empty. The outcome is the rows
// of the last statement, or an error with its SQLSTATE and hint.
func (c client) expect(sql, want string) {
	c.t.Helper()
	results, err := c.conn.Exec(c.t.Context(), sql).ReadAll()
	var got string
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		got = e.Code + " " + e.Message + " HINT " + e.Hint
	} else if err != nil {
		c.t.Fatal(err)
	} else {
		got = fmt.Sprintf("%s", results[len(results)-1].Rows)
	}

	if !strings.Contains(got, want) || (want == "" && err != nil) {
		c.t.Errorf("%s\n got: %s\nwant: %s", sql, got, want)
	}
}

// expectNotice runs sql, which must succeed. A notice or a warning must contain want, or there must be none if
// it is empty.
func (c client) expectNotice(sql, want string) {
	c.t.Helper()
	c.notices.Reset()
	c.expect(sql, "")
	if got := c.notices.String(); !strings.Contains(got, want) || (want == "" && got != "") {
		c.t.Errorf("%s\n got notices: %q\nwant: %q", sql, got, want)
	}
}

const setUp = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"

func TestHints(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE SEQUENCE s; CREATE SCHEMA ids", "")
	c.expect("SELECT nextval('s', 'a')",
		"42883 function nextval(unknown, unknown) does not exist HINT To use counters per key, run CREATE EXTENSION")
	c.expect("SELECT nextvals('s', '{a}')", "CREATE EXTENSION seqd_keys")
	c.expect("CREATE EXTENSION seqd_keys SCHEMA ids", "")
	c.expect("SELECT nextval('s', 'a', 'r')", `is in schema "ids"`)
	c.expect("SELECT ids.nextval('s', 42)",
		"42883 function ids.nextval(unknown, integer) does not exist HINT Keys and request IDs have type text")
	c.expect("SELECT ids.nextval('s', 'a', gen_random_uuid())", "tenant_id::text")
	c.expect("SELECT ids.nextvals('s', ARRAY[1])", "::text[]")
	c.expect("SELECT ids.nextvals('s', 'a'::text, ARRAY['q', 'r'])", "two arrays of type text[]")
	c.expect("SELECT ids.nextval(true, 'a')", "No function matches")
}

func TestReloadOfOwnValueDoesNotWarn(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp, "")
	c.expect("SELECT nextvals('s', '{a,a}')", "")
	c.expect("ALTER SEQUENCE s INCREMENT 10", "")
	c.expectNotice("WITH d AS (DELETE FROM sequence_keys RETURNING *) INSERT INTO sequence_keys TABLE d", "")
	c.expectNotice("INSERT INTO sequence_keys VALUES ('s', 'a', 3)", "does not return 3")
}

// TestOwnNextvalsIsKept checks that a function that users could create with version 1.0 still takes their calls.
func TestOwnNextvalsIsKept(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp+"; CREATE VIEW v AS SELECT nextvals('s', '{a,a}', '{q,r}')", "")
	c.expect("CREATE FUNCTION nextvals(regclass, text[], text[]) RETURNS bigint[] LANGUAGE sql AS 'SELECT ARRAY[7::bigint]'", "")
	c.expect("SELECT nextvals('s', '{a}', '{r}'), * FROM v", "[[{7} {1,2}]]")
	c.expect("SET search_path = ''; SELECT public.nextvals('public.s', '{a}', '{r}')", "[[{7}]]")
	c.expect("RESET search_path; DROP FUNCTION nextvals(regclass, text[], text[]); SELECT nextvals('s', '{a}', '{r}')",
		"[[{2}]]")
}

func TestUnsupportedStatements(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp+"; CREATE VIEW v AS TABLE sequence_keys", "")
	c.expect("SELECT nextval('s', 'a', 'r')", "[[1]]")

	for _, sql := range []string{
		"UPDATE v SET last_value = 0",
		"UPDATE sequence_requests SET value = 0",
		"MERGE INTO sequence_keys USING (SELECT) x ON true WHEN MATCHED THEN DELETE",
		"INSERT INTO sequence_keys VALUES ('s', 'a', 1) ON CONFLICT (sequence, key) DO UPDATE SET last_value = 1",
		"SELECT FROM sequence_keys FOR UPDATE",
		"SELECT FROM v FOR SHARE",
		"TRUNCATE sequence_requests",
		"CREATE INDEX ON sequence_keys (last_value)",
		"CREATE TABLE t (s regclass, k text, FOREIGN KEY (s, k) REFERENCES sequence_keys)",
		"ALTER TABLE sequence_keys ADD note text",
		"ALTER TABLE sequence_keys DROP last_value",
		"ALTER TABLE sequence_keys ALTER last_value TYPE integer",
		"ALTER TABLE sequence_keys ALTER last_value DROP NOT NULL",
		"ALTER TABLE sequence_keys ALTER last_value SET DEFAULT 1",
		"ALTER TABLE sequence_keys ADD CHECK (last_value > 0)",
		"ALTER TABLE sequence_keys DROP CONSTRAINT sequence_keys_pkey CASCADE",
		"ALTER TABLE sequence_requests DROP CONSTRAINT sequence_requests_sequence_key_fkey",
		"ALTER TABLE sequence_keys RENAME TO other",
		"ALTER TABLE sequence_keys RENAME key TO other",
		"ALTER TABLE sequence_requests SET UNLOGGED",
		"CREATE SCHEMA other; ALTER TABLE sequence_keys SET SCHEMA other",
	} {
		c.expect(sql, "0A000")
	}

	c.expect("DROP VIEW v; ALTER TABLE sequence_keys DISABLE TRIGGER ALL; VACUUM", "25001")
	c.expect("DROP VIEW v; ALTER TABLE sequence_keys DISABLE TRIGGER ALL; ANALYZE; REINDEX TABLE sequence_keys; LOCK sequence_keys", "")
	c.expect("DROP EXTENSION seqd_keys",
		"2BP01 cannot drop extension seqd_keys because other objects depend on it HINT Use DROP ... CASCADE")
	c.expect("SELECT nextval('s', 'a'), nextval('s', 'a', 'r')", "[[2 1]]")
}

func TestTransactions(t *testing.T) {
	a, b := start(t)
	a.expect(setUp, "")
	a.expect("BEGIN; SELECT nextval('s', 'k'); ROLLBACK; SELECT nextval('s', 'k'), currval('s')", "[[2 2]]")

	a.expect("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT last_value FROM sequence_keys", "[[2]]")
	b.expect("SELECT nextvals('s', '{k,k}')", "{3,4}")
	a.expect("SELECT last_value FROM sequence_keys", "[[4]]")
	a.expect("INSERT INTO sequence_keys VALUES ('s', 'k', 3); COMMIT; SELECT last_value FROM sequence_keys", "[[4]]")

	a.expect("BEGIN; DELETE FROM sequence_keys", "")
	b.expect("SELECT nextval('s', 'k')", "[[5]]")
	a.expect("COMMIT", "40001")

	a.expect("INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 2), ('s', 'k', 'r', 2)", "")
	a.expect("INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 3)", "23505")

	a.expect("BEGIN; DECLARE c CURSOR FOR SELECT last_value FROM sequence_keys; FETCH c", "[[5]]")
	b.expect("SELECT nextval('s', 'k')", "[[6]]")
	a.expect("FETCH c", "[]")
}

// TestUseAfterOwnDelete checks that a client is told to retry only if another session has caused the conflict.
func TestUseAfterOwnDelete(t *testing.T) {
	const deleted = "BEGIN; DELETE FROM sequence_keys WHERE key = 'k'; "

	a, b := start(t)
	a.expect(setUp, "")
	a.expect("SELECT nextval('s', 'k', 'r')", "[[1]]")

	a.expect(deleted+"SELECT nextval('s', 'k')", "[[2]]")
	a.expect("COMMIT", "55000")

	a.expect(deleted+"SELECT nextval('s', 'k', 'r'), nextval('s', 'other')", "[[1 1]]")
	b.expect("SELECT nextval('s', 'k')", "[[3]]")
	a.expect("COMMIT", "40001")

	a.expect(deleted+"SAVEPOINT p; SELECT nextval('s', 'k'); ROLLBACK TO p; COMMIT", "55000")

	a.expect("BEGIN; SAVEPOINT p; DELETE FROM sequence_keys; SELECT nextval('s', 'k')", "[[5]]")
	a.expect("ROLLBACK TO p; DELETE FROM sequence_keys", "")
	b.expect("SELECT nextval('s', 'k')", "[[6]]")
	a.expect("COMMIT", "40001")

	a.expect(deleted+"COMMIT; SELECT nextval('s', 'k')", "[[1]]")
}

// TestBlockInTransaction checks that a block never comes from a transaction's uncommitted state.
func TestBlockInTransaction(t *testing.T) {
	const block = "SELECT nextvals('s', '{k,k,k}')"

	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys", "")
	c.expect("CREATE SEQUENCE s; "+block, "55000 cannot use the keys")

	c.expect("CREATE SEQUENCE s", "")
	c.expect("ALTER SEQUENCE s INCREMENT 2; "+block, "55000 cannot use the keys")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'k', 2); "+block, "55000 cannot use a key")
	c.expect(block, "{1,2,3}")
}

func TestOwnership(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE ROLE app; CREATE SEQUENCE s; SET ROLE app", "")
	c.expect("CREATE EXTENSION seqd_keys", "42501")
	c.expect("RESET ROLE; GRANT CREATE ON DATABASE postgres TO app; SET ROLE app; CREATE EXTENSION seqd_keys; RESET ROLE", "")
	c.expect("SELECT nextval('s', 'a', 'r'), nextval('s', 'b')", "[[1 1]]")
	c.expect("SELECT sequence, schemaname, sequencename, keys, requests, bytes > 0, suspended FROM seqd.stat_keys()",
		"[[s public s 2 1 t f]]")
	c.expect("SELECT seqd.resume_keys('s', skip => 10)", "[[f]]")
	c.expect("SELECT seqd.resume_keys('s', -1)", "22023")
	c.expect("SELECT seqd.resume_keys('sequence_keys')", "42809")
	c.expect("SET ROLE app; SELECT sequence, num_nulls(keys, requests, bytes) FROM seqd.stat_keys()", "[[s 3]]")
	c.expect("SELECT seqd.resume_keys('s')", "42501 must be owner of sequence s")
	c.expect("RESET ROLE; DROP OWNED BY app", "2BP01")
	c.expect("RESET ROLE; DROP OWNED BY app CASCADE; SELECT to_regclass('sequence_keys') IS NULL, count(*) FROM seqd.stat_keys()", "[[t 0]]")
	c.expect("CREATE TEMP TABLE t (); CREATE EXTENSION seqd_keys SCHEMA pg_temp", "0A000")
}

// TestRestoreNeverSkipsKeys checks the errors that dump mode would turn into warnings for another table.
func TestRestoreNeverSkipsKeys(t *testing.T) {
	c, _ := start(t)
	copyRow := func(want string) {
		t.Helper()
		_, err := c.conn.CopyFrom(t.Context(), strings.NewReader("missing\ta\t1\n"),
			"COPY public.sequence_keys (sequence, key, last_value) FROM stdin")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("COPY: %v, want %s", err, want)
		}
	}

	c.expect("SET check_function_bodies = off", "")
	copyRow(`"public.sequence_keys" does not exist`)
	c.expect("INSERT INTO public.sequence_keys VALUES ('s', 'a', 1)", "42P01")
	c.expect("CREATE EXTENSION seqd_keys WITH SCHEMA missing", "3F000")
	c.expect(setUp, "")
	copyRow(`"missing" does not exist`)
	c.expect("INSERT INTO sequence_keys VALUES ('missing', 'a', 1)", "42P01")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'a', 1) ON CONFLICT DO NOTHING; SELECT seqd.resume_keys('s')",
		"[[t]]")
	c.expect("CREATE TABLE t (id bigint DEFAULT nextval('s', 'a'), n int NOT NULL)", "")
	c.expect("INSERT INTO t (n) VALUES (NULL)", "23502")
}

func TestFailedRestoreSuspendsKeys(t *testing.T) {
	const suspended = "SELECT string_agg(sequencename, ',' ORDER BY sequencename) FROM seqd.stat_keys() WHERE suspended"
	c, other := start(t)
	var warnings []string
	config, _ := pgconn.ParseConfig("postgres://postgres@" + c.conn.Conn().RemoteAddr().String() +
		"/postgres?sslmode=disable")
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warnings = append(warnings, n.Hint) }

	var err error
	if c.conn, err = pgconn.ConnectConfig(t.Context(), config); err != nil {
		t.Fatal(err)
	}

	check := func(want string) {
		t.Helper()

		other.expect(suspended, "[["+want+"]]")
		other.expect("SELECT nextval('s', 'a')", "55000")
		if len(warnings) != 1 || !strings.Contains(warnings[0], "seqd.resume_keys") {
			t.Fatalf("the warnings have the hints %q", warnings)
		}

		_, resume, _ := strings.Cut(warnings[0], "Then run: ")
		other.expect(resume, "[t]")
		other.expect("SELECT nextval('s', 'a', 'r')", "[[2]]")
		warnings = nil
	}

	c.expect(setUp+"; CREATE SEQUENCE u; CREATE ROLE app; GRANT UPDATE ON s TO app; INSERT INTO sequence_requests VALUES ('s', 'a', 'r', 2)", "")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'b', NULL)", "23502")
	c.expect("SET check_function_bodies = off", "")
	c.expect("BEGIN; INSERT INTO sequence_keys VALUES ('s', 'b', 1); ROLLBACK", "")
	other.expect(suspended, "[[]]")

	_, err = c.conn.CopyFrom(t.Context(), strings.NewReader("s\tb\t1\nmissing\ta\t1\n"),
		"COPY sequence_keys FROM stdin")
	if err == nil {
		t.Error("COPY has succeeded")
	}

	check("s,u")
	c.expect("INSERT INTO sequence_requests VALUES ('s', 'a', 'r', 3)", "23505") // This statement fails at its commit.
	check("s,u")
	c.expect("BEGIN; INSERT INTO sequence_keys VALUES ('s', 'b', 1); SELECT 1/0", "22012")
	c.expect("COMMIT", "")
	check("s,u")
	c.expect("SET ROLE app", "")
	c.expect("INSERT INTO sequence_keys VALUES ('u', 'b', 1)", "42501")
	check("s")
}

func TestLabelErrorsHideOnlySecrets(t *testing.T) {
	const number, secret = "99999999999999999999", "12345678901234567890123456789012"
	c, _ := start(t)
	c.expect(setUp, "")

	for label, want := range map[string]string{
		"epoch=" + number:                  `"epoch": "` + number + `"`,
		"shift=-" + number:                 `"shift": "-` + number + `"`,
		"retain=" + number + "d":           `"retain": "` + number + `d"`,
		"x=1 epoch=" + number:              `"x=1 epoch=` + number + `"`,
		"epoch=" + secret:                  `"epoch": "hidden"`,
		"epoch=1,secret=abc":               `"epoch": "1,secret=hidden"`,
		"secrte=" + secret + " secret = 1": `"secrte=hidden secret = hidden"`,
	} {
		c.expect("SECURITY LABEL FOR seqd ON SEQUENCE s IS '"+label+"'", want)
	}
}
