package seqsync

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// scramble is a function that seqd cannot invert.
const scramble = "CREATE FUNCTION scramble(v bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT v * 48271 % 2147483647';"

// change runs sql in PostgreSQL, and makes the session report its statistics at once.
func change(db *tooltest.Database, sql string) {
	db.T.Helper()
	db.Exec(sql + "; SELECT pg_stat_force_next_flush()")
}

// replicate copies the rows of a table that the target lacks.
func replicate(from, to *tooltest.Database, table string) {
	rows := sqltest.Value[string](from.Conn, "SELECT coalesce(json_agg(t), '[]')::text FROM "+table+" t")
	to.Exec(fmt.Sprintf("INSERT INTO %s SELECT * FROM json_populate_recordset(NULL::%[1]s, $$%s$$) ON CONFLICT DO NOTHING", table, rows))
}

// wantNewIDs inserts rows on the target. None may have an ID that either side holds.
func wantNewIDs(from, to *tooltest.Database, table string, n int) {
	from.T.Helper()
	ids, err := sqltest.TryColumn[string](to.Conn,
		fmt.Sprintf("INSERT INTO %s SELECT FROM generate_series(1, %d) RETURNING id::text", table, n))
	if err != nil {
		from.T.Errorf("%s: %v", table, err)
	} else if from.Number("SELECT count(*) FROM "+table+" WHERE id::text = ANY ($1)", ids) > 0 {
		from.T.Errorf("%s: the source holds one of the new IDs %v", table, ids)
	}
}

// healthyTable creates a random table on both sides, and uses it only on the source.
func healthyTable(r *rand.Rand, table string, from, to *tooltest.Database) {
	increment := pick(r, 1, 1, 1, 2, 10, -1)
	id := pick(r, "int DEFAULT nextval('T_seq')", "bigint DEFAULT nextval('T_seq')",
		"bigint DEFAULT scramble(nextval('T_seq'))",
		"bigint DEFAULT next_T()", "bigint DEFAULT nextval('T_seq') * 10 + 1",
		"text DEFAULT md5(nextval('T_seq')::text)")

	schema := strings.ReplaceAll(fmt.Sprintf("CREATE SEQUENCE T_seq INCREMENT %d CACHE %d; ",
		increment, pick(r, 1, 1, 20))+
		"CREATE FUNCTION next_T() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('T_seq') $$; ",
		"T_seq", table+"_seq") +
		"CREATE TABLE " + table + " (id " + strings.ReplaceAll(id, "T_seq", table+"_seq") +
		" PRIMARY KEY, amount numeric(12, %d) DEFAULT 1.125, state text DEFAULT 'new'" +
		pick(r, "", "", ", name text DEFAULT md5(random()::text)",
			", created timestamptz(%d) DEFAULT clock_timestamp()") + ")"
	for _, db := range []*tooltest.Database{from, to} {
		db.Exec(strings.NewReplacer("next_T", "next_"+table, "%d", pick(r, "2", "4", "6")).Replace(schema))
	}

	insert := fmt.Sprintf("INSERT INTO %s SELECT FROM generate_series(1, %d)", table, 1+r.IntN(70))
	steps := []string{
		insert,
		insert,
		insert + "; DELETE FROM " + table + " WHERE hashtext(id::text) % 3 = 0",
		insert + "; SELECT nextval('" + table + "_seq')",
	}
	if strings.HasPrefix(id, "int") { // Seed rows and imports leave the source's sequence behind.
		seed := fmt.Sprintf("INSERT INTO %s SELECT %d * g + sign(%[2]d) FROM generate_series(0, 90) g ON CONFLICT DO NOTHING",
			table, increment)
		steps = []string{insert, seed, insert + ";" + seed}
	}

	from.Exec(pick(r, steps...))
	replicate(from, to, table)
}

// randomUpdate returns an UPDATE of one row, a few rows or all rows of the table.
func randomUpdate(r *rand.Rand, table string, changes ...string) string {
	return fmt.Sprintf("UPDATE %s SET %s WHERE id IN (SELECT id FROM %[1]s ORDER BY id %[3]s LIMIT %[4]d)",
		table, pick(r, changes...), pick(r, "DESC", "DESC", "ASC"), pick(r, 1, 1, 5, 100))
}

// TestSafeMeansSuccess is the converse of TestSuccessMeansSafe. Only one side generates IDs at a time, so every run
// must exit with status 0, whatever else has happened. The updates are never replicated.
func TestSafeMeansSuccess(t *testing.T) {
	t.Parallel()

	seed := testskip.Seed(t)
	cases := testskip.Rounds(t, 12, 50)
	t.Logf("seed %d", seed)

	fix := func(db *tooltest.Database) {
		out, _ := seqdserver.Cmd(db.T.Context(), "doctor", "--fix", "--yes", db.DSN()).CombinedOutput()
		if !strings.Contains(string(out), "fixed: ") {
			db.T.Fatalf("seqd doctor fixed nothing:\n%s", out)
		}
	}
	for n, c := range []struct {
		name    string
		prepare func(from, to *tooltest.Database)
		final   []string
	}{
		{"two runs", func(from, to *tooltest.Database) { tooltest.Sync(from, to, 0) }, nil},
		{"margin", func(from, to *tooltest.Database) { tooltest.Sync(from, to, 0, "--margin", "1000") },
			[]string{"--check"}},
		{"fixed target", func(_, to *tooltest.Database) { fix(to) }, nil},
		{"fixed source", func(from, _ *tooltest.Database) { fix(from) }, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()

			r := rand.New(rand.NewPCG(uint64(n), seed))
			from := tooltest.InPostgres(t, scramble)
			to := tooltest.InPostgres(t, scramble)
			each := func(f func(table string)) {
				for i := range cases {
					f(fmt.Sprint("t", i))
				}
			}

			each(func(table string) { healthyTable(r, table, from, to) })
			const seeded = "CREATE TABLE seeded (id serial PRIMARY KEY); INSERT INTO seeded VALUES (1), (2)"
			from.Exec(seeded)
			to.Exec(seeded)
			c.prepare(from, to)
			each(func(table string) {
				change(from, randomUpdate(r, table, "amount = 2", "amount = 2, state = 'paid'"))
			})
			tooltest.Sync(from, to, 0, "--dry-run")
			tooltest.Sync(from, to, 0, c.final...)

			each(func(table string) {
				change(to, randomUpdate(r, table, "amount = 3", "amount = 3, state = 'sent'"))
				wantNewIDs(from, to, table, 1+r.IntN(70))
				change(to, fmt.Sprintf("DELETE FROM %s WHERE hashtext(id::text) %% 5 = 0", table))
			})

			tooltest.Sync(from, to, 0)
		})
	}
}

// TestOverlapIsFound has real overlaps that resemble the safe cases of TestSafeMeansSuccess. The target starts at 51.
func TestOverlapIsFound(t *testing.T) {
	t.Parallel()

	cases := map[string]struct {
		id, more       string
		source, target int // number of rows that each side inserts
		updates        bool
	}{
		"one_each": {source: 1, target: 1}, "straggler": {source: 1, target: 40}, "test_row": {source: 40, target: 1},
		"log_cnt_zero": {source: 40, target: 33}, "few_updates": {source: 5, target: 5},
		"busy":        {more: ", name text DEFAULT md5(random()::text)", source: 1, target: 40, updates: true},
		"busy_behind": {source: 9, target: 3, updates: true},
		"then_setval": {more: ", name text DEFAULT md5(random()::text)", source: 5, target: 5},
		"scrambled":   {id: "scramble", source: 5, target: 3},
	}

	from := tooltest.InPostgres(t, scramble)
	to := tooltest.InPostgres(t, scramble)
	for name, c := range cases {
		for i, db := range []*tooltest.Database{from, to} {
			db.Exec(fmt.Sprintf("CREATE SEQUENCE %s_seq; CREATE TABLE %[1]s (id bigint PRIMARY KEY DEFAULT %s(nextval('%[1]s_seq')), amount numeric(9, %[3]d) DEFAULT %[3]d%s)",
				name, c.id, 2+i, c.more))
		}
		from.Exec("INSERT INTO " + name + " SELECT FROM generate_series(1, 50)")
		replicate(from, to, name)
	}

	tooltest.Sync(from, to, 0)
	for name, c := range cases {
		from.Exec(fmt.Sprintf("INSERT INTO %s SELECT FROM generate_series(1, %d)", name, c.source))
		to.Exec(fmt.Sprintf("INSERT INTO %s SELECT FROM generate_series(1, %d)", name, c.target))
		if c.updates {
			change(from, "UPDATE "+name+" SET amount = amount")
		}
	}

	to.Exec("SELECT setval('then_setval_seq', max(id) + 1, false) FROM then_setval")
	change(from, "UPDATE few_updates SET amount = 0 WHERE id = 1")

	// A move must not hide the overlap.
	for _, flag := range []string{"--check", "--margin=0", "--margin=100", "--check"} {
		out := tooltest.Sync(from, to, 1, flag)
		for name := range cases {
			tooltest.WantLine(t, out, "failed", "public."+name+".id", "both databases have generated the same IDs")
		}
		if flag != "--check" {
			delete(cases, "busy_behind") // Only its position was evidence.
		}
	}
}

// TestHarmlessDifferences has pairs of databases that resemble unsafe ones.
func TestHarmlessDifferences(t *testing.T) {
	t.Parallel()

	const table = "CREATE TABLE t (id serial PRIMARY KEY);"
	const imported, pooled = table + "INSERT INTO t SELECT generate_series(1, 50);",
		table + "ALTER SEQUENCE t_id_seq INCREMENT 50; INSERT INTO t SELECT generate_series(1, 87);"
	const short = "CREATE TABLE t (id int GENERATED BY DEFAULT AS IDENTITY (MAXVALUE 99) PRIMARY KEY CHECK (id < 90));"
	const wrapped = "CREATE SEQUENCE s; CREATE FUNCTION f() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('s') $$; CREATE TABLE t (id bigint DEFAULT f()); INSERT INTO t DEFAULT VALUES"
	const other = "CREATE TABLE u (id serial PRIMARY KEY); INSERT INTO u DEFAULT VALUES;"
	const foreign = "CREATE FUNCTION ok(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT true'; ALTER FUNCTION ok OWNER TO pg_monitor; ALTER TABLE t ADD CHECK (ok(id))"
	const named = table + "ALTER TABLE t ADD name text;"

	const filled = named + "INSERT INTO t (name) SELECT 'a' FROM generate_series(1, 50);"
	const stamped = filled +
		"ALTER TABLE t ADD at timestamp; UPDATE t SET at = timestamp '2026-01-01' + id * interval '1.000123 s';"
	for name, c := range map[string]struct{ source, target, note string }{
		"a column that is not replicated": {filled,
			named + "INSERT INTO t SELECT generate_series(1, 50); SELECT setval('t_id_seq', 50)", "differs"},
		"an update after a physical copy": {filled +
			"UPDATE t SET name = 'b' WHERE id = 50; INSERT INTO t DEFAULT VALUES; SELECT pg_stat_force_next_flush()",
			filled, "differs"},
		"imported rows and a repaired target": {imported, imported + "SELECT setval('t_id_seq', 50)", "not swapped"},
		"imported rows and a manual margin": {imported + other,
			imported + other + "SELECT setval('t_id_seq', 1000)", "not swapped"},
		"imported rows and a used target": {imported + other,
			imported + other + "SELECT setval('t_id_seq', 50); INSERT INTO t DEFAULT VALUES", ""},
		"a repaired target at another offset": {table +
			"ALTER SEQUENCE t_id_seq INCREMENT 10 RESTART 7; INSERT INTO t SELECT FROM generate_series(1, 9)",
			table + "ALTER SEQUENCE t_id_seq INCREMENT 10; SELECT setval('t_id_seq', 91)", "takes the source's offset"},
		"an update that records its time": {stamped,
			stamped + "INSERT INTO t DEFAULT VALUES; UPDATE t SET name = 'b', at = now() WHERE id = 50; SELECT pg_stat_force_next_flush()", "differs"},
		"pools at another offset": {pooled + "SELECT setval('t_id_seq', 87)",
			pooled + "SELECT setval('t_id_seq', 101)", ""},
		"pools only on the source":           {pooled + "SELECT setval('t_id_seq', 101)", table, ""},
		"the same few values":                {short + "INSERT INTO t DEFAULT VALUES", short, "only 98 values left"},
		"a role that only applies changes":   {imported, imported + "GRANT INSERT ON t TO pg_monitor", "GRANT USAGE"},
		"a function fills a large table":     {wrapped, wrapped, "--scan"},
		"another role's function in a CHECK": {imported + foreign, table + foreign, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from := tooltest.InPostgres(t, c.source)
			to := tooltest.InPostgres(t, c.target)
			if out := tooltest.Sync(from, to, 0, "--scan", "1kB"); c.note != "" {
				tooltest.WantLine(t, out, "note", c.note)
			}
			wantNewIDs(from, to, "t", 20)
		})
	}

	tooltest.WantLine(t,
		tooltest.Sync(tooltest.InPostgres(t, other), tooltest.InSeqd(t, other+"CREATE SEQUENCE extra"), 0),
		"note", "public.extra")
}

func TestOmittedSequenceIsBehind(t *testing.T) {
	t.Parallel()

	const schema = keysSchema +
		"CREATE SEQUENCE a; CREATE SEQUENCE same; CREATE SEQUENCE late; CREATE TABLE t (id serial PRIMARY KEY);"
	from := tooltest.InSeqd(t, schema)
	to := tooltest.InSeqd(t, schema+"INSERT INTO t VALUES (3)")
	from.Exec("SELECT setval('late', 7), k.nextval('invoices', 'key')")

	for _, flags := range [][]string{{"--only", "a"}, {"--except", "same,late,invoices,t_id_seq", "--check"}} {
		out := tooltest.Sync(from, to, 0, flags...)
		tooltest.WantLine(t, out, "note", "public.late", "omits", "the source's last value is 7")
		tooltest.WantLine(t, out, "note", "public.t_id_seq", "omits", "contains 3")
		tooltest.WantLine(t, out, "note", "public.invoices", "omits", "1 counter per key")
		if strings.Contains(out, "public.same") {
			t.Errorf("a sequence that is up to date was reported:\n%s", out)
		}
	}

	to.WantNext(map[string]int64{"late": 1, "t_id_seq": 1})
}
