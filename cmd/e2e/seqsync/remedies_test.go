package seqsync

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// remedy describes a problem of the table t, the advice that seqd sync prints, and how a user follows it.
type remedy struct {
	source, target string
	before         []string // flags with which the problem appears
	// advice is a regular expression. In onSource, onTarget and after, $1 stands for its first group.
	advice             string
	onSource, onTarget string
	after              []string // flags of the next run
}

const (
	serial = "CREATE TABLE t (id serial PRIMARY KEY, origin text DEFAULT current_database());"
	used   = serial + "INSERT INTO t SELECT FROM generate_series(1, 50);"
	alter  = "ALTER SEQUENCE t_id_seq "
	even   = serial + alter + "INCREMENT 2 RESTART 2; INSERT INTO t SELECT FROM generate_series(1, 50);"
	farRow = used + "INSERT INTO t VALUES (500000);"
)

var remedies = map[string]remedy{
	"missing sequence": {source: used, target: "SELECT", advice: "create it", onTarget: serial},
	"renamed sequence": {source: used, target: serial + alter + "RENAME TO s; CREATE SEQUENCE u",
		before: []string{"--only", "t_id_seq"},
		advice: "or use --map", after: []string{"--map", "t_id_seq=s"}},
	"unneeded sequence": {source: used + "CREATE SEQUENCE s", target: serial,
		advice: "does not need it, use --except", after: []string{"--except", "s"}},
	"opposite directions": {source: used, target: serial + alter + "INCREMENT -1",
		advice:   "give the target the source's INCREMENT, bounds and START",
		onTarget: alter + "INCREMENT 1"},
	"other increment": {source: even, target: serial, advice: "Change the target's INCREMENT",
		onTarget: alter + "INCREMENT 2"},
	"own series": {source: even, target: serial, advice: "give it a START in that series",
		onTarget: alter + "START 3"},
	"other offset": {source: even, target: serial + alter + "INCREMENT 2; SELECT nextval('t_id_seq')",
		advice: "run (ALTER SEQUENCE .*?) there", onTarget: "$1"},
	"maxvalue": {source: used, target: serial + alter + "MAXVALUE 9",
		advice: "raise MAXVALUE", onTarget: alter + "NO MAXVALUE"},
	"minvalue": {source: serial + alter + "INCREMENT -1 MINVALUE -9999 RESTART -50; INSERT INTO t DEFAULT VALUES",
		target: serial + alter + "INCREMENT -1 MINVALUE -9",
		advice: "lower MINVALUE", onTarget: alter + "MINVALUE -9999"},
	"few values": {source: used, target: serial + alter + "MAXVALUE 60",
		advice: "values left; extend its range", onTarget: alter + "NO MAXVALUE"},
	"key wraps": {source: used + alter + "MAXVALUE 60 CYCLE", target: serial + alter + "MAXVALUE 60 CYCLE",
		advice:   "wraps around .*; extend its range",
		onTarget: alter + "NO MAXVALUE"},
	"narrow column": {source: used + alter + "RESTART 40000", target: serial + "ALTER TABLE t ALTER id TYPE smallint",
		advice:   "beyond 32767; change the column's type",
		onTarget: "ALTER TABLE t ALTER id TYPE int"},
	"narrow foreign key": {source: used + alter + "RESTART 32760",
		target: serial + "CREATE TABLE c (t smallint REFERENCES t)", advice: "more values; change the column's type",
		onTarget: "ALTER TABLE c ALTER t TYPE int"},
	"check": {source: used, target: serial + "ALTER TABLE t ADD CONSTRAINT c CHECK (id < 60)",
		advice: "extend that range", onTarget: "ALTER TABLE t DROP CONSTRAINT c"},
	"margin beyond a check": {source: used, target: serial + "ALTER TABLE t ADD CHECK (id < 9000)",
		before: []string{"--margin", "10000"}, advice: "or lower --margin",
		after: []string{"--margin", "100"}},
	"privilege": {source: used + "GRANT ALL ON t, t_id_seq TO pg_monitor",
		target: serial + "GRANT ALL ON t TO pg_monitor", advice: "run (GRANT .*)",
		onTarget: "$1"},
	"negative values": {source: used + alter + "MINVALUE -2147483648 RESTART -2147483648; INSERT INTO t DEFAULT VALUES",
		target:   serial + "SELECT setval('t_id_seq', 2000000000)",
		advice:   "give the target the source's MINVALUE and position",
		onTarget: alter + "MINVALUE -2147483648 RESTART -2147483648"},
	"huge margin": {source: used, target: serial, before: []string{"--margin", "18446744073709551615"},
		advice: "lower --margin", after: []string{"--margin", "9"}},
	"exhausted": {source: used + alter + "AS bigint; SELECT setval('t_id_seq', 9223372036854775807)",
		target: serial, advice: "restart the sequence in a free range on both sides",
		onSource: alter + "RESTART 1000", onTarget: alter + "RESTART 1000"},
	"own gap": {source: farRow, target: serial, advice: `raise --max-gap to at least (\d+)`,
		after: []string{"--max-gap", "$1"}},
	"foreign gap": {source: farRow, target: serial, advice: `source's sequence a MAXVALUE below (\d+)`,
		onSource: alter + "MAXVALUE 499999"},
	"replicated gap": {source: farRow, target: serial + "INSERT INTO t VALUES (500000)",
		advice: "target's sequence a MAXVALUE below 500000", onTarget: alter + "MAXVALUE 499999"},
	"obstacle": {source: used + alter + "MAXVALUE 59; INSERT INTO t VALUES (60)", target: serial,
		advice:   "move the sequence to a free range with setval",
		onTarget: "SELECT setval('t_id_seq', 60)"},
	"unindexed": {source: used + "ALTER TABLE t DROP CONSTRAINT t_pkey", target: serial,
		before: []string{"--scan", "1kB"}, advice: "raise --scan"},
	"overlap": {source: used, target: serial + "INSERT INTO t SELECT FROM generate_series(1, 5)",
		advice:   "give the target's own rows new IDs",
		onTarget: "UPDATE t SET id = id + 100"},
	"seems swapped": {source: serial + "INSERT INTO t SELECT generate_series(1, 9)",
		target: serial + "SELECT nextval('t_id_seq') FROM generate_series(1, 9)",
		advice: `run (SELECT setval.*?\)) on the source`, onSource: "$1"},
}

// TestRemedies follows the advice of a dry run. The real run must then succeed, and inserts must get new IDs.
func TestRemedies(t *testing.T) {
	t.Parallel()

	for name, c := range remedies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from := tooltest.InPostgres(t, c.source)
			to := tooltest.InPostgres(t, c.target)
			advice := wantAdvice(from, to, c.advice, c.before...)
			from.Exec(advice.Replace(c.onSource))
			to.Exec(advice.Replace(c.onTarget))
			tooltest.Sync(from, to, 0, strings.Fields(advice.Replace(strings.Join(c.after, " ")))...)
			wantNewIDs(from, to, "t", 100)
		})
	}
}

// TestRestartRemedyNeedsNoSecondRun inserts right after the advised statement.
func TestRestartRemedyNeedsNoSecondRun(t *testing.T) {
	t.Parallel()
	c := remedies["other offset"]
	from := tooltest.InPostgres(t, c.source)
	to := tooltest.InPostgres(t, c.target)
	to.Exec(wantAdvice(from, to, c.advice).Replace(c.onTarget))
	wantNewIDs(from, to, "t", 100)
}

func TestRejectedMarginIsNotApplied(t *testing.T) {
	t.Parallel()
	c := remedies["margin beyond a check"]
	from := tooltest.InPostgres(t, c.source)
	to := tooltest.InPostgres(t, c.target)
	tooltest.Sync(from, to, 1, c.before...)
	tooltest.Sync(from, to, 0)
	wantNewIDs(from, to, "t", 100)
}

// TestSubscriberAsSource has a swap that the positions and the rows do not reveal.
func TestSubscriberAsSource(t *testing.T) {
	t.Parallel()

	old := tooltest.InPostgres(t, used+"CREATE SEQUENCE s; SELECT nextval('s')")
	fresh := tooltest.InPostgres(t, serial+"CREATE SEQUENCE s; SELECT setval('t_id_seq', 100), nextval('t_id_seq')")
	slot := fmt.Sprint("move", old.Number("SELECT oid::int8 FROM pg_database WHERE datname = current_database()"))
	old.Exec("SELECT pg_create_logical_replication_slot('" + slot + "', 'pgoutput')")
	fresh.Exec("CREATE SUBSCRIPTION " + slot + " CONNECTION '" + old.DSN() +
		"' PUBLICATION move WITH (connect = false)")
	wantAdvice(fresh, old, "seem to be swapped: the source subscribes to the target")
	tooltest.Sync(old, fresh, 0)
	tooltest.Sync(fresh, old, 0, "--dry-run") // A rollback before any write.
	wantNewIDs(old, fresh, "t", 5)
	tooltest.Sync(fresh, old, 0) // A rollback, with the subscription still in place.
	wantNewIDs(fresh, old, "t", 5)
	old.Exec("SELECT pg_drop_replication_slot('" + slot + "')")
}

// wantAdvice checks that a dry run fails with the given advice. The result replaces $1 with the advice's first group.
func wantAdvice(from, to *tooltest.Database, advice string, flags ...string) *strings.Replacer {
	from.T.Helper()
	out, exit := trySync(from, to, append(flags, "--dry-run")...)
	m := regexp.MustCompile(advice).FindStringSubmatch(out)
	if exit == 0 || m == nil {
		from.T.Fatalf("exit status %d, want a failure with %q:\n%s", exit, advice, out)
	}

	return strings.NewReplacer("$1", m[len(m)-1])
}

func TestRemediesForLabeledSequences(t *testing.T) {
	t.Parallel()

	const plain, timed = "CREATE SEQUENCE s; CREATE SEQUENCE other",
		"CREATE SEQUENCE s WITH (values = time); CREATE SEQUENCE other"
	for advice, c := range map[string][3]string{
		"pass the last ID in use to seqd.advance, and then use --except": {
			plain, timed, "SELECT seqd.advance('s', $1)",
		},
		"with setval, and then use --except": {timed, plain, "SELECT setval('s', $1)"},
	} {
		from, to := tooltest.InSeqd(t, c[0]), tooltest.InSeqd(t, c[1])
		last := from.Number("SELECT nextval('s')")
		wantAdvice(from, to, advice)
		to.Number(c[2], last)
		tooltest.Sync(from, to, 0, "--except", "s")
		if to.Number("SELECT nextval('s')") <= last {
			t.Errorf("after %q, the target repeats the source's values", advice)
		}
	}
}

func TestRemediesForKeys(t *testing.T) {
	t.Parallel()

	from := tooltest.InSeqd(t, keysSchema)
	to := tooltest.InSeqd(t, "CREATE SEQUENCE invoices MAXVALUE 10")
	from.Exec("SELECT k.nextval('invoices', 'a', 'doc-1'); INSERT INTO k.sequence_keys VALUES ('invoices', 'a', 10), ('invoices', 'b', 20)")
	wantAdvice(from, to, "run CREATE EXTENSION seqd_keys there")
	to.Exec("CREATE SCHEMA k; CREATE EXTENSION seqd_keys SCHEMA k")
	wantAdvice(from, to, "extend them with ALTER SEQUENCE")
	to.Exec("ALTER SEQUENCE invoices MAXVALUE 5000")
	to.Exec("SELECT k.nextval('invoices', 'a', 'doc-2')")
	wantAdvice(from, to, "Run the command without --dry-run .* and use --except")
	tooltest.Sync(from, to, 1)
	tooltest.Sync(from, to, 0, "--except", "invoices")

	a := to.Number("SELECT k.nextval('invoices', 'a')")
	b := to.Number("SELECT k.nextval('invoices', 'b')")
	if a != 11 || b != 21 {
		t.Errorf("the keys continue at %d and %d, want 11 and 21", a, b)
	}
}

// The target supplies the IDs that the shop stores, and the shop has no sequences that name their columns.
func TestRemediesForUnpairedSequences(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, storedIDs)
	ids := tooltest.InSeqd(t, `CREATE SEQUENCE stored; CREATE SEQUENCE elsewhere;
CREATE SEQUENCE events; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time';
CREATE SEQUENCE tickets MAXVALUE 1000000; SECURITY LABEL FOR seqd ON SEQUENCE tickets IS 'values=shuffled'`)

	out := tooltest.Sync(shop, ids, 2)
	for name, advice := range map[string]string{
		"stored":    "--map NAME=public.stored",
		"elsewhere": "seqd.advance,",
		"events":    "seqd.advance,",
		"tickets":   "seqd.advance_shuffled,",
	} {
		tooltest.WantLine(t, out, "unchecked public."+name+":", advice, "and then use --except")
	}

	shop.Exec("CREATE SEQUENCE named OWNED BY t.id")
	ids.Exec("SELECT seqd.advance('elsewhere', 7000)")
	tooltest.Sync(shop, ids, 0, "--map", "named=public.stored", "--except", "elsewhere,events,tickets")
	ids.WantNext(map[string]int64{"stored": 5001, "elsewhere": 7001})
}

// The source's restore has ended with a skip for the keys that it may have lost.
func TestRemedyForKeyOffset(t *testing.T) {
	t.Parallel()

	next := tooltest.InSeqd(t, keysSchema)
	ids := restoredSeqd(t, keysSchema+"INSERT INTO k.sequence_keys VALUES ('invoices', 'a', 1)")
	ids.Exec("SELECT seqd.resume('invoices', skip => 10); SELECT seqd.end_hold()")
	wantAdvice(ids, next, "insert those keys there, and call seqd.remove_key_offset")
	ids.Exec("INSERT INTO k.sequence_keys VALUES ('invoices', 'lost', 700)")
	ids.Exec("SELECT seqd.advance('invoices', 900), seqd.remove_key_offset('invoices')")
	tooltest.Sync(ids, next, 0)

	if n := next.Number("SELECT k.nextval('invoices', 'lost')"); n != 701 {
		t.Errorf("the lost key continues at %d, want 701", n)
	}

	next.WantNext(map[string]int64{"invoices": 901})
}

func TestRemedyForSuspendedKeys(t *testing.T) {
	t.Parallel()

	other := tooltest.InSeqd(t, keysSchema)
	announced := tooltest.InSeqd(t, keysSchema+"COMMENT ON SEQUENCE invoices IS 'seqd_keys: keys=suspended'")
	announced.Exec("SET check_function_bodies = off; SELECT setval('invoices', 1)") // A dump that lacks the keys.
	wantAdvice(tooltest.InPostgres(t, "SELECT"), announced, "suspended on the target. Follow its hint")
	wantAdvice(announced, other, "suspended on the source, .* Follow its hint")

	announced.Exec("RESET check_function_bodies; SELECT seqd.resume('invoices', skip => 0)")
	tooltest.Sync(announced, other, 0)
	tooltest.Sync(other, announced, 0)
}

// The load of a dump has failed between two positions, in a database without the extension seqd_keys.
func TestRemedyForMissingPosition(t *testing.T) {
	t.Parallel()

	const schema = "CREATE SEQUENCE loaded; CREATE SEQUENCE missed"
	ids := tooltest.InSeqd(t, "SELECT")
	load := sqltest.Connect(t, ids.DSN())
	for _, sql := range []string{
		"SET standard_conforming_strings = on;",
		"SET check_function_bodies = false;",
		"SET client_min_messages = warning;",
		"CREATE SEQUENCE loaded;",
		"CREATE SEQUENCE missed;",
		"CREATE SEQUENCE timed WITH (values = time);",
		"SELECT pg_catalog.setval('public.loaded', 500, true);",
	} {
		load.Exec(sql)
	}

	load.WantCode("CREATE AGGREGATE a(int) (sfunc = int4pl, stype = int)", "0A000")
	load.Close()
	ids.WantCode("SELECT nextval('missed')", "55000")

	from := tooltest.InPostgres(t, schema+"; SELECT setval('loaded', 500), setval('missed', 700)")
	to := tooltest.InPostgres(t, schema)
	tooltest.WantLine(t, tooltest.Sync(ids, to, 2, "--except", "timed"), "unchecked public.missed", "suspended on the source", "its hint")
	tooltest.WantLine(t, tooltest.Sync(from, ids, 2), "unchecked public.missed", "suspended on the target", "its hint")
	tooltest.Sync(ids, to, 0, "--only", "loaded")
	tooltest.Sync(from, ids, 0, "--only", "loaded")

	ids.Exec("SELECT seqd.advance('missed', 700); SELECT seqd.resume('missed', skip => 0)")
	tooltest.WantLine(t, tooltest.Sync(from, ids, 2), "unchecked public.timed", "suspended on the target", "its hint")

	ids.Exec("SELECT seqd.resume('timed', skip => 0)")
	tooltest.Sync(from, ids, 0)
	tooltest.Sync(ids, to, 0, "--except", "timed")
	to.WantNext(map[string]int64{"loaded": 501, "missed": 701})
}

func TestRemedyForCachedValues(t *testing.T) {
	t.Parallel()

	const schema = "CREATE SEQUENCE s CACHE 100; GRANT SELECT ON s TO PUBLIC;"
	from := tooltest.InPostgres(t,
		"DROP ROLE IF EXISTS guest; CREATE ROLE guest LOGIN;"+schema+"SELECT setval('s', 50)")
	to := tooltest.InPostgres(t, schema+"SELECT nextval('s')")
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "sync", "--from", from.DSN(), "--to", to.DSN()+" user=guest"),
		"unchecked", "run the command as postgres")
	tooltest.Sync(from, to, 0)
	to.WantNext(map[string]int64{"s": 101})
}
