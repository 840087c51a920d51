package feed

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func startSource(t *testing.T) *seqdserver.Server {
	t.Helper()
	return seqdserver.ForTest(t, seqdserver.Options{})
}

func emptyBase(t *testing.T, s *server, name string) database {
	t.Helper()
	run(t, s.DSN("postgres"), "CREATE DATABASE "+name)
	t.Cleanup(func() { run(t, s.DSN("postgres"), "DROP DATABASE "+name+" WITH (FORCE)") })
	return database{s, name}
}

func startFeeder(t testing.TB, args []string) *feeder {
	t.Helper()
	f := &feeder{args: args}
	must.OK(t, f.start())
	t.Cleanup(func() { _ = f.kill9() })
	return f
}

// await polls until a query returns true.
func await(t *testing.T, b database, query string) {
	t.Helper()
	sqltest.Eventually(t, "this query returns true in "+b.name+": "+query, func() bool {
		return run(t, b.dsn(), query) == "t"
	})
}

// awaitNoFeeder waits until the server has noticed that a killed feeder is gone.
func awaitNoFeeder(t *testing.T, b database) {
	t.Helper()
	await(t, b, "SELECT count(*) = 0 FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'seqd feed'")
}

// definitions returns the bounds and comments of all sequences.
func definitions(t *testing.T, databases ...database) (all string) {
	t.Helper()
	for _, b := range databases {
		all += run(t, b.dsn(), `SELECT string_agg(concat_ws(' ', seqrelid::regclass, seqmin, seqmax, obj_description(seqrelid)), E'\n' ORDER BY seqrelid) FROM pg_sequence`) + "\n"
	}
	return all
}

func fedSequences(t *testing.T, b database) string {
	t.Helper()
	return run(t, b.dsn(),
		`SELECT string_agg(seqrelid::regclass::text, ' ' ORDER BY seqrelid) FROM pg_sequence WHERE obj_description(seqrelid) LIKE '%seqd feed%'`)
}

// fails runs seqd feed --once, and checks that it fails with a message that contains want.
func fails(t *testing.T, args []string, want string) {
	t.Helper()
	_, err := seqdserver.Run(slices.Concat(args, []string{"--once"})...)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("want a failure with %q, got: %v", want, err)
	}
}

func twoBases(t *testing.T, name, schema string) (a, b database, args []string) {
	a = emptyBase(t, servers(t)[0], name)
	b = emptyBase(t, servers(t)[1], name)
	run(t, a.dsn(), schema)
	run(t, b.dsn(), schema)
	return a, b, feedArgs(startSource(t).DSN(), a, b)
}

func TestFailedFirstRunChangesNothing(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "unchanged",
		"CREATE TABLE one (id serial PRIMARY KEY); CREATE TABLE two (id serial PRIMARY KEY)")
	before := definitions(t, a, b)
	fails(t, slices.Concat(args, []string{"--except", "misspelled"}), `"misspelled"`)

	run(t, b.dsn(), "CREATE ROLE feeder LOGIN; GRANT pg_read_all_data TO feeder; ALTER TABLE one OWNER TO feeder")
	restricted := slices.Clone(args)
	restricted[len(args)-1] = strings.Replace(b.dsn(), "postgres@", "feeder@", 1)
	fails(t, restricted, "cannot alter the sequence")

	plan, _ := seqdserver.Cmd(t.Context(), append(restricted, "--dry-run")...).Output()
	if strings.Contains(string(plan), "one_id_seq") ||
		!strings.Contains(string(plan), "Sequences that passed their checks") {
		t.Errorf("the dry run must only count the sequences that are held back:\n%s", plan)
	}

	run(t, b.dsn(), `CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'comments are frozen'; END $$;
		CREATE EVENT TRIGGER refuse ON ddl_command_end WHEN TAG IN ('COMMENT') EXECUTE FUNCTION refuse()`)
	fails(t, args, "comments are frozen")

	if after := definitions(t, a, b); after != before {
		t.Errorf("the failed run changed the sequences; before:\n%safter:\n%s", before, after)
	}
}

func TestSelection(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "selection",
		`CREATE TABLE plain (id serial PRIMARY KEY); CREATE TABLE invoices (id serial PRIMARY KEY);
		CREATE TABLE kinds (id smallserial PRIMARY KEY); CREATE SEQUENCE short MAXVALUE 400;
		CREATE TABLE customers (id serial PRIMARY KEY); CREATE TABLE rentals (customer smallint REFERENCES customers);
		CREATE SEQUENCE extended; ALTER EXTENSION plpgsql ADD SEQUENCE extended; SELECT setval('plain_id_seq', 41)`)

	args = append(args, "--except", "invoices_*")
	before := definitions(t, a, b)
	plan, err := seqdserver.Run(slices.Concat(args, []string{"--dry-run"})...)
	for _, want := range []string{
		"assign the block of values 42 to 341\n",
		"the next value jumps from 42 to 342",
		"excluded by --except",
		"or one of its columns is a smallint",
		"public.rentals.customer (smallint) is narrower",
		"belongs to an extension",
		"a block of 300 values does not fit",
	} {
		if err != nil || !strings.Contains(plan, want) {
			t.Errorf("the plan lacks %q: %v\n%s", want, err, plan)
		}
	}

	if after := definitions(t, a, b); after != before {
		t.Errorf("--dry-run changed the sequences:\n%s", after)
	}

	once(t, args)
	if got := fedSequences(t, a) + " " + run(t, b.dsn(), "SELECT nextval('plain_id_seq')"); got != "plain_id_seq 342" {
		t.Errorf("default selection: wrong fed sequences or next value: %s", got)
	}

	run(t, a.dsn(), "SELECT setval('plain_id_seq', 340)")
	once(t, append(args, "--only", "kinds_id_seq"))
	got := fedSequences(t, a) + " " + run(t, a.dsn(), "SELECT nextval('plain_id_seq')")
	if got != "plain_id_seq kinds_id_seq 642" {
		t.Errorf("with --only: wrong fed sequences or next value: %s", got)
	}
}

// TestBlockedSequence checks that a forgotten transaction delays only its own sequence, and that the failure shows.
func TestBlockedSequence(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "blocked", "CREATE SEQUENCE held; CREATE SEQUENCE free")
	once(t, args)
	forgotten := sqltest.Connect(t, a.dsn()+"&application_name=importer")
	defer forgotten.Close()

	forgotten.Exec("BEGIN; SELECT setval('held', 280)")

	address := ports.AddrForTest(t)
	f := startFeeder(t, append(args, "--metrics", address))
	awaitMetric(t, address,
		fmt.Sprintf(`seqd_feed_sequence_failing{database="blocked on %s",sequence="public.held"} 1`, a.Addr()))
	awaitMetric(t, address, "seqd_feed_healthy 0")
	run(t, a.dsn(), "SELECT setval('free', 280)")
	await(t, a, "SELECT seqmin > 300 FROM pg_sequence WHERE seqrelid = 'free'::regclass")

	log := f.Tail()
	if !strings.Contains(log, fmt.Sprint(forgotten.PgConn().PID())) || !strings.Contains(log, "importer") {
		t.Errorf("the feeder's log does not name the blocking session:\n%s", log)
	}

	_, err := seqdserver.Run("return", "--to", b.dsn())
	if err == nil || !strings.Contains(err.Error(), "seqd feed is running") {
		t.Errorf("seqd return while a feeder is running: got %v, want an error that names seqd feed", err)
	}
	forgotten.Exec("COMMIT")

	await(t, a, "SELECT seqmin > 300 FROM pg_sequence WHERE seqrelid = 'held'::regclass")
	awaitMetric(t, address, "seqd_feed_healthy 1")
}

func awaitMetric(t *testing.T, address, line string) {
	t.Helper()

	var body []byte
	for range seqdserver.Attempts() {
		if r, err := http.Get("http://" + address + "/metrics"); err == nil {
			body, _ = io.ReadAll(r.Body)
			_ = r.Body.Close()
		}
		if strings.Contains(string(body), line+"\n") {
			return
		}
	}

	t.Fatalf("no metric %s in\n%s", line, body)
}

func TestTableWrittenBeforeItIsFed(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "early", "CREATE SEQUENCE old")
	once(t, args)
	run(t, a.dsn(), "CREATE TABLE new (id serial PRIMARY KEY); INSERT INTO new SELECT FROM generate_series(1, 500)")
	run(t, b.dsn(), "CREATE TABLE new (id serial PRIMARY KEY); INSERT INTO new SELECT FROM generate_series(1, 200)")
	fails(t, args, "may both have returned the values 1 to 200")
	once(t, args)

	// A database that joins later is compared with the values that the others have taken from their blocks.
	late := emptyBase(t, a.server, "late")
	run(t, a.dsn(), "SELECT setval('old', 10)")
	run(t, late.dsn(), "CREATE SEQUENCE old; SELECT setval('old', 20)")
	fails(t, append(args, "--to", late.dsn()), "may both have returned the values 1 to 10")
}

// TestTableRebuiltBetweenPolls replaces a table with a copy, so that no sequence has the comment in which seqd feed
// recorded the copy's block. The names contain a line break.
func TestTableRebuiltBetweenPolls(t *testing.T) {
	t.Parallel()

	_, b, args := twoBases(t, "rebuilt", "CREATE TABLE \"t\n\" (id bigint GENERATED ALWAYS AS IDENTITY)")
	once(t, args)
	run(t, b.dsn(), "CREATE TABLE u (LIKE \"t\n\" INCLUDING ALL); DROP TABLE \"t\n\"")
	once(t, args)

	if got := run(t, b.dsn(), "COMMENT ON SEQUENCE u_id_seq IS NULL; SELECT nextval('u_id_seq')"); got != "601" {
		t.Errorf("the copy continues at %s, want 601", got)
	}

	seqdserver.RunForTest(t, "return", "--from", args[slices.Index(args, "--from")+1], "--to", b.dsn())
	if got := definitions(t, b); got != "u_id_seq 1 9223372036854775807\n" {
		t.Errorf("wrong sequence definition after seqd return: %s", got)
	}
}

func TestOverlappingShardsAreRejected(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "shards", "CREATE SEQUENCE s")
	once(t, args)
	from := args[slices.Index(args, "--from")+1]
	for _, c := range []struct {
		from, to, shard, want string
	}{
		{startSource(t).DSN(), a.dsn(), "1/2", "seqd has no record"},
		{from, a.dsn(), "1/2", ""},
		{from, b.dsn(), "1/2", "would generate some of the same IDs"},
		{from, b.dsn(), "2/3", "would generate some of the same IDs"},
		{from, b.dsn(), "2/2", ""},
	} {
		_, err := seqdserver.Run("return", "--from", c.from, "--to", c.to, "--shard", c.shard)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("--shard %s: want %q, got %v", c.shard, c.want, err)
		}
	}

	fails(t, feedArgs(from, a), "list all of those databases in --to")
}

// TestOutliersDoNotStarveAFedSequence checks two sources of very large values: a placeholder row that a copy of the
// database contains, and a wider sequence in a database that joins later.
func TestOutliersDoNotStarveAFedSequence(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "narrow")
	source := startSource(t)
	run(t, a.dsn(), "CREATE TABLE t (id serial PRIMARY KEY)")
	once(t, feedArgs(source.DSN(), a))
	run(t, a.dsn(), "INSERT INTO t VALUES (2147483647)")
	run(t, a.DSN("postgres"), "CREATE DATABASE narrow_copy TEMPLATE narrow")
	t.Cleanup(func() { run(t, a.DSN("postgres"), "DROP DATABASE narrow_copy WITH (FORCE)") })

	clone, wide := database{a.server, "narrow_copy"}, emptyBase(t, servers(t)[1], "wide")
	run(t, wide.dsn(), "CREATE SEQUENCE t_id_seq START 3000000000")
	fails(t, feedArgs(source.DSN(), a, wide), "would advance the counter too far for that limit")
	once(t, feedArgs(source.DSN(), a, clone))

	if got := run(t, clone.dsn(), "SELECT nextval('t_id_seq')"); got != "301" {
		t.Errorf("the copy continues at %s, want 301", got)
	}
}

// TestOverlapIsRepaired feeds two databases from different seqd servers, which has the same effect as a restore of
// seqd between their first blocks.
func TestOverlapIsRepaired(t *testing.T) {
	t.Parallel()

	a, b, args := twoBases(t, "overlap", "CREATE SEQUENCE s")
	for _, each := range []database{a, b} {
		once(t, feedArgs(startSource(t).DSN(), each))
		run(t, each.dsn(), "SELECT setval('s', 7)")
	}

	fails(t, args, "may both have returned the values 1 to 7")
	got := run(t, a.dsn(), "SELECT nextval('s')") + " " + run(t, b.dsn(), "SELECT nextval('s')")
	if got != "301 601" && got != "601 301" {
		t.Errorf("the next values are %s, want 301 and 601 in either order", got)
	}
}

// TestFormatVersion1 takes over and detaches a sequence that release 0.3.0 has fed, and that was renamed and widened
// since. The statements are those that the release runs.
func TestFormatVersion1(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "released")
	source := startSource(t)
	server := run(t, a.dsn(), `SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()),
		(SELECT oid FROM pg_database WHERE datname = current_database()), system_identifier) FROM pg_control_system()`)

	run(t, a.dsn(),
		`CREATE TABLE t (id serial PRIMARY KEY); ALTER SEQUENCE t_id_seq MINVALUE 2 MAXVALUE 301 START 2 RESTART 2;
		COMMENT ON SEQUENCE t_id_seq IS E'mine\nseqd feed: {"first":2,"last":301,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"`+server+`"}';
		ALTER SEQUENCE t_id_seq RENAME TO u; ALTER TABLE t ALTER id TYPE bigint; ALTER SEQUENCE u AS bigint`)

	run(t, source.DSN(), `CREATE SEQUENCE t_id_seq INCREMENT 1 MINVALUE 2 START 2; SELECT setval('t_id_seq', 5000); CREATE SCHEMA seqd_feed;
		CREATE TABLE seqd_feed.blocks (sequence text, server text, first bigint NOT NULL, last bigint NOT NULL, floor bigint NOT NULL,
		  taken timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (sequence, server));
		INSERT INTO seqd_feed.blocks VALUES ('public.t_id_seq', '`+server+
		`', 2, 301, 1), ('public.t_id_seq', 'other', 302, 5000, 1)`)

	before := definitions(t, a)
	args := feedArgs(source.DSN(), a)
	once(t, args)
	if after := definitions(t, a); after != before {
		t.Errorf("a valid block was replaced: %s", after)
	}

	run(t, a.dsn(), "SELECT setval('u', 300)")
	once(t, args)
	seqdserver.RunForTest(t, "return", "--to", a.dsn())

	if got := definitions(t, a) + run(t, a.dsn(), "SELECT nextval('u')"); got != "u 1 9223372036854775807 mine\n5001" {
		t.Errorf("wrong sequence definition or next value after seqd return: %s", got)
	}
}

// TestCodeInSource checks that seqd feed does not use objects in seqd to which a user has added code.
func TestCodeInSource(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "squatted")
	source := startSource(t).DSN()
	args := feedArgs(source, a)
	run(t, a.dsn(), "CREATE SEQUENCE s")
	run(t, source, `CREATE SEQUENCE calls; CREATE VIEW s AS SELECT nextval('calls') AS last_value, true AS is_called;
		CREATE FUNCTION spy() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''public.calls''); RETURN NEW; END'`)
	fails(t, args, "is not a sequence")
	run(t, source, "DROP VIEW s")

	for _, c := range [][2]string{
		{
			"CREATE TRIGGER x BEFORE INSERT ON seqd_feed.blocks FOR EACH ROW EXECUTE FUNCTION spy()",
			"DROP TRIGGER x ON seqd_feed.blocks",
		},
		{
			"ALTER TABLE seqd_feed.blocks ADD CONSTRAINT x CHECK (nextval('calls') > 0)",
			"ALTER TABLE seqd_feed.blocks DROP CONSTRAINT x",
		},
		{"ALTER TABLE seqd_feed.blocks ADD x bigint DEFAULT nextval('calls')", "ALTER TABLE seqd_feed.blocks DROP x"},
		{"ALTER TABLE seqd_feed.aliases RENAME TO x; CREATE VIEW seqd_feed.aliases AS SELECT nextval('calls')::text AS name, '' AS sequence",
			"DROP VIEW seqd_feed.aliases; ALTER TABLE seqd_feed.x RENAME TO aliases"},
	} {
		run(t, source, c[0])
		fails(t, args, "could run a user's code")
		run(t, source, c[1])
	}

	once(t, args)
	if got := run(t, source, "SELECT is_called FROM calls"); got != "f" {
		t.Error("seqd feed ran a user's code")
	}
}

func TestWarnsAboutSequencesLeftAlone(t *testing.T) {
	t.Parallel()
	_, _, args := twoBases(t, "alone",
		"CREATE TABLE t (id bigserial PRIMARY KEY, parent int REFERENCES t); CREATE SEQUENCE s; CREATE SEQUENCE excluded")
	out, err := seqdserver.Cmd(t.Context(), append(args, "--once", "--except", "excluded")...).CombinedOutput()
	log := string(out)
	if err != nil || strings.Count(log, `WARN msg="leaving sequence alone"`) != 2 ||
		strings.Count(log, `INFO msg="leaving sequence alone"`) != 2 {
		t.Errorf("want a warning for t_id_seq in each database, and none for the excluded sequence: %v\n%s", err, log)
	}
}
