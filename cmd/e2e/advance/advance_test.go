package advance

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
	"seqd/cmd/seqd/tools/advance"
)

// advanceFile writes a file for seqd advance, in which the application's databases are named a and b.
func advanceFile(ids, a, b *tooltest.Database, entries string) string {
	const reader = " options=-crole=pg_read_all_data"
	file := filepath.Join(ids.T.TempDir(), "ids.yaml")
	must.OK(ids.T, os.WriteFile(file, fmt.Appendf(nil, "seqd: %s\ndatabases: {a: %s, b: %s}\n%s",
		ids.DSN(), a.DSN()+reader, b.DSN()+reader, entries), 0o600))
	return file
}

// entryOf returns the section "sequences" for a sequence named s, whose query runs in both databases.
func entryOf(keys, query string) string { return entryWith(keys, fmt.Sprintf("'a, b': %q", query)) }

// entryWith is like entryOf, given the contents of the field "queries" in YAML.
func entryWith(keys, queries string) string {
	if keys != "none" {
		keys += ", queries-without-key: none"
	}
	return fmt.Sprintf("sequences: {s: {keys: %s, queries: {%s}}}", keys, queries)
}

const (
	withKeys   = "CREATE EXTENSION seqd_keys; "
	gapless    = withKeys + "CREATE SEQUENCE s WITH (retain = 'forever'); "
	storeTable = "CREATE TABLE t (id bigint, k text, r text); "
	shuffled   = "CREATE SEQUENCE s MINVALUE 1000000 MAXVALUE 1999999 WITH (values = shuffled, secret = '000102030405060708090a0b0c0d0e0f')"
)

var (
	plainEntry   = entryOf("none", "SELECT id FROM t")
	counterEntry = entryOf("counters", "SELECT k, id FROM t")
	gaplessEntry = entryOf("gapless", "SELECT k, r, id FROM t")
)

// TestAdvance checks each case before and after advancing. The table t of the two databases has the given rows.
func TestAdvance(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		seqd, a, b, entry string
		check             int    // exit status of --check before advancing
		calls, want       string // an expression to evaluate afterward, and its value
	}{
		"two databases": {"CREATE SEQUENCE s", "(5)", "(9), (NULL)", plainEntry, 1, "nextval('s')", "10"},
		"empty tables":  {"CREATE SEQUENCE s", "", "", plainEntry, 0, "nextval('s')", "1"},
		"START is used": {"CREATE SEQUENCE s", "(1)", "", plainEntry, 1, "nextval('s')", "2"},
		"seqd is ahead": {"CREATE SEQUENCE s; SELECT setval('s', 50)", "(50)", "(-7)",
			plainEntry, 0, "nextval('s')", "51"},
		"before START": {"CREATE SEQUENCE s START 100", "(99)", "", plainEntry, 0, "nextval('s')", "100"},
		"descending":   {"CREATE SEQUENCE s INCREMENT -1", "(-5), (3)", "(-9)", plainEntry, 1, "nextval('s')", "-10"},
		"own aggregate": {"CREATE SEQUENCE s", "(5)", "", entryOf("none", "SELECT max(id) FROM t;"),
			1, "nextval('s')", "6"},
		"end of bigint": {"CREATE SEQUENCE s START 9223372036854775800", "(9223372036854775806)",
			"", plainEntry, 1, "nextval('s')", "9223372036854775807"},
		"interleaved": {"CREATE SEQUENCE s INCREMENT 2", "(7)", "(4)", plainEntry, 1, "nextval('s')", "9"},
		"other half": {"CREATE SEQUENCE s INCREMENT 2; SELECT setval('s', 7)", "(7)",
			"(100)", plainEntry, 0, "nextval('s')", "103"},
		"offline": {"CREATE SEQUENCE s WITH (order = node, offline = '2s')", "(5)",
			"", plainEntry, 1, "nextval('s') > 5", "true"},
		"time-ordered": {"CREATE SEQUENCE s WITH (values = time)", "(4000000000000000000)",
			"", plainEntry, 1, "nextval('s') > 4e18", "true"},
		"older range": {shuffled, "(999999)", "", plainEntry, 0, "seqd.position_of('s', nextval('s'))", "1000000"},
		"counters": {withKeys + "CREATE SEQUENCE s", "(5, 'x'), (NULL, 'z')", "(7, 'x'), (2, 'X')",
			counterEntry, 1, "nextvals('s', '{x,X,z}')", "{8,3,1}"},
		"odd key": {withKeys + "CREATE SEQUENCE s", "(5, " + oddKey + "), (3, '')", "",
			counterEntry, 1, "(nextval('s', " + oddKey + "), nextval('s', ''))", "(6,4)"},
		"key is ahead": {withKeys + "CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 9)",
			"(5, 'x')", "", counterEntry, 0, "nextval('s', 'x')", "10"},
		"key before": {withKeys + "CREATE SEQUENCE s START 100", "(5, 'x')", "",
			counterEntry, 0, "nextval('s', 'x')", "100"},
		"keys descend": {withKeys + "CREATE SEQUENCE s INCREMENT -1", "(-5, 'x')",
			"(-7, 'x')", counterEntry, 1, "nextval('s', 'x')", "-8"},
		"keys' own half": {withKeys + "CREATE SEQUENCE s INCREMENT 2", "(6, 'x')", "",
			counterEntry, 0, "nextval('s', 'x')", "7"},
		"key offset": {withKeys + "CREATE SEQUENCE s; SELECT seqd.resume('s', 100)", "(5, 'x')", "", counterEntry, 0,
			"(SELECT last_value FROM sequence_keys)", "100"},
		"with and without a key": {withKeys + "CREATE SEQUENCE s", "(5, 'x')", "(70)",
			"sequences: {s: {keys: counters, queries: {a: 'SELECT k, id FROM t'}, queries-without-key: {b: SELECT id FROM t}}}", 1,
			"(nextval('s', 'x'), nextval('s'))", "(6,71)"},
		"gapless": {withKeys + "CREATE SEQUENCE s", "(1, 'x', 'p'), (NULL, 'x', 'w2'), (4, 'x', 'q')",
			"(3, 'x', 'r'), (NULL, 'x', 'w1')", gaplessEntry, 1,
			"nextvals('s', '{x,x,x}', '{w2,w1,r}')", "{5,2,3}"},
		"gapless descends": {withKeys + "CREATE SEQUENCE s INCREMENT -2", "(-1, 'x', 'p'), (NULL, 'x', 'w')",
			"(-5, 'x', 'r')", gaplessEntry, 1,
			"nextvals('s', '{x,x}', '{w,new}')", "{-3,-7}"},
		"gapless after an import": {withKeys + "CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 50)",
			"(7, 'x', 'old'), (51, 'x', 'p')", "", gaplessEntry, 1,
			"(SELECT string_agg(request, ',') FROM sequence_requests)", "p"},
		"gapless before START": {withKeys + "CREATE SEQUENCE s START 1000",
			"(1, 'x', 'p'), (2, 'x', 'q'), (NULL)", "", gaplessEntry, 0,
			"nextvals('s', '{x,x}', '{q,new}')", "{2,3}"},
		"rows": {"CREATE TABLE c (k text, y int, n int CHECK (n > 0), PRIMARY KEY (k, y)); INSERT INTO c VALUES ('x', 1, 2), ('y', 1, 90)",
			"(5, 'x', '1'), (5, 'y', '1'), (3, 'x', '2')", "(4, 'x', '02')",
			"rows: {c.n: {key: [k, y], queries: {'a, b': 'SELECT k, r, id FROM t'}}}", -1,
			"(SELECT string_agg(c::text, '' ORDER BY k, y) FROM c)", "(x,1,5)(x,2,4)(y,1,90)"},
		"one row": {"CREATE TABLE c (n bigint); INSERT INTO c VALUES (2)", "(5)", "",
			"rows: {c.n: {key: [], queries: {a: SELECT id FROM t}}}", -1, "(TABLE c)", "5"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ids := tooltest.InSeqd(t, c.seqd)
			file := advanceFile(ids, tableWith(t, c.a), tableWith(t, c.b), c.entry)
			if c.check >= 0 { // TestCheckWaitsForARow covers the others.
				tooltest.Seqd(t, c.check, "advance", file, "--check")
				tooltest.Seqd(t, c.check, "advance", file, "--check")
			}

			tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill")
			if out := tooltest.Seqd(t, 0, "advance", file); strings.Contains(out, "advanced") {
				t.Errorf("the second run has changed something:\n%s", out)
			}

			tooltest.Seqd(t, 0, "advance", file, "--check")
			var got string
			err := ids.Conn.QueryRow(t.Context(), "SELECT ("+c.calls+")::text").Scan(&got)
			if err != nil || got != c.want {
				t.Errorf("%s = %s, %v; want %s", c.calls, got, err, c.want)
			}
		})
	}
}

// tableWith returns a database whose table t has the rows. Each row may omit the last columns.
func tableWith(t *testing.T, rows string) *tooltest.Database {
	sql := storeTable
	for row := range strings.SplitSeq(strings.ReplaceAll(rows, "), (", ")\x00("), "\x00") {
		if row != "" {
			sql += "INSERT INTO t VALUES " + row + ";"
		}
	}

	return tooltest.InPostgres(t, sql)
}

// TestAdvanceRejects adds a valid entry to each invalid one. That entry must be advanced unless a query has failed.
func TestAdvanceRejects(t *testing.T) {
	t.Parallel()

	const keyed = withKeys + "CREATE SEQUENCE s"
	for name, c := range map[string]struct{ seqd, rows, entry, message string }{
		"no sequence": {`CREATE SEQUENCE "S"`, "", plainEntry, `If you mean "S", write '"S"'`},
		"extra column": {keyed, "", entryOf("none", "SELECT k, id FROM t"),
			"returns 2 columns, but this entry needs 1: ID"},
		"no key column": {keyed, "", entryOf("counters", "SELECT id FROM t"), "needs 2: key, number"},
		"max of text": {keyed, "", entryOf("none", "SELECT max(k) FROM t"),
			"Remove the aggregate, and add ::bigint to the column"},
		"swapped columns": {keyed, "", entryOf("counters", "SELECT id, k FROM t"), "column 1 (id) is the key"},
		"max of shuffled": {shuffled, "", entryOf("none", "SELECT coalesce(max(id), 0) AS last FROM t"),
			"the result of max()"},
		"max of descending": {"CREATE SEQUENCE s INCREMENT -1", "",
			entryOf("none", "SELECT max(id) FROM t"), "the result of max()"},
		"no such table": {keyed, "", entryOf("none", "SELECT id FROM u"),
			`line 3, database a: relation "u" does not exist`},
		"two statements": {keyed, "", entryOf("none", "SELECT 1; DELETE FROM t"), "multiple commands"},
		"a write": {keyed, "",
			entryOf("none", "SELECT lo_create(0)::int8 + (SELECT count(*) FROM (SELECT FROM t FOR UPDATE) x)"),
			"read-only transaction"},
		"undeclared keys": {keyed + "; INSERT INTO sequence_keys VALUES ('s', 'x', 1)",
			"", plainEntry, "but the sequence has keys"},
		"no extension":     {"CREATE SEQUENCE s", "", counterEntry, "CREATE EXTENSION seqd_keys"},
		"keys of shuffled": {withKeys + shuffled, "", counterEntry, "cannot have keys"},
		"cycle":            {"CREATE SEQUENCE s CYCLE", "", plainEntry, "has CYCLE"},
		"beyond the range": {"CREATE SEQUENCE s MAXVALUE 50", "(51)", plainEntry, "beyond the sequence's MAXVALUE"},
		"lost range":       {shuffled, "(2000000)", plainEntry, "beyond the sequence's MAXVALUE"},
		"NULL key":         {keyed, "(5)", counterEntry, "its key is NULL"},
		"long key":         {keyed, "(5, repeat('x', 256))", counterEntry, "at most 255 bytes"},
		"missing documents": {keyed, "(1, 'a', 'p'), (1, 'x', 'p'), (4, 'x', 'q'), (NULL, 'x', 'w')",
			gaplessEntry, "documents are missing: none has a number from 2 to 3"},
		"one number twice":   {keyed, "(1, 'x', 'p'), (1, 'x', 'q')", gaplessEntry, "both have the number 1"},
		"one document twice": {keyed, "(NULL, 'x', 'p'), (1, 'x', 'p')", gaplessEntry, "occurs twice"},
		"one request twice":  {keyed, "(1, 'x', 'p'), (2, 'x', 'q'), (3, 'x', 'p')", gaplessEntry, "occurs twice"},
		"gapless with offset": {keyed + "; SELECT seqd.resume('s', 100)", "(1, 'x', 'p')",
			gaplessEntry, "seqd.remove_key_offset"},
		"max in a union": {shuffled, "", entryOf("none", "SELECT id FROM t UNION ALL SELECT max(id) FROM t"),
			"the result of max()"},
		"omitted earlier": {keyed + "; INSERT INTO sequence_requests VALUES ('s', 'x', 'w', 1)",
			"(1, 'x', 'p'), (NULL, 'x', 'w')", gaplessEntry,
			"If an earlier run omitted a table"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ids := tooltest.InSeqd(t, c.seqd+"; CREATE SEQUENCE valid")
			state := func() (text string) {
				if strings.Contains(c.seqd, withKeys) {
					must.OK(t, ids.Conn.QueryRow(t.Context(), "SELECT array(SELECT k FROM sequence_keys k)::text").
						Scan(&text))
				}
				return text
			}

			before := state()
			entry := strings.Replace(c.entry, "{s:", "{valid: {keys: none, queries: {a: SELECT 5}}, s:", 1)
			out := tooltest.Seqd(t, 2, "advance", advanceFile(ids, tableWith(t, c.rows), tableWith(t, ""), entry),
				"--resume", "--gaps", "fill")
			tooltest.WantLine(t, out, "error: s: ", c.message)

			conclusion := "has resumed nothing"
			next := int64(6)
			if strings.Contains(out, "error: s: line ") && name != "NULL key" {
				conclusion = "Nothing was changed"
				next = 1
			}

			tooltest.WantLine(t, out, conclusion)
			ids.WantNext(map[string]int64{"valid": next})
			if state() != before {
				t.Errorf("the keys have changed to %s", state())
			}
		})
	}
}

// TestAdvanceWarns follows the advice of each warning, which must then disappear.
func TestAdvanceWarns(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		seqd, rows, warning, remedy string
		exit                        int
	}{
		"passed gap": {"INSERT INTO sequence_requests VALUES ('s', 'x', 'p', 1), ('s', 'x', 'q', 3)",
			"(1, 'x', 'p'), (NULL, 'x', 'w'), (3, 'x', 'q')",
			"no document has the number 2", "INSERT INTO sequence_requests VALUES ('s', 'x', 'w', 2)", 1},
		"archived": {"", "(NULL, 'x', 'w'), (2, 'x', 'q')", "insert it with the number 1",
			"DELETE FROM sequence_keys; COMMIT; INSERT INTO sequence_keys VALUES ('s', 'x', 1)", 1},
		"no rows": {"INSERT INTO sequence_keys VALUES ('s', 'x', 3)", "",
			"the queries return no numbers", "DELETE FROM sequence_keys", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ids := tooltest.InSeqd(t, gapless+c.seqd)
			file := advanceFile(ids, tableWith(t, c.rows), tableWith(t, ""), gaplessEntry)
			out := tooltest.Seqd(t, c.exit, "advance", file, "--gaps", "fill")
			tooltest.WantLine(t, out, "warning: s: ", c.warning)
			ids.Exec(c.remedy)
			if out := tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill"); strings.Contains(out, "warning: s: ") {
				t.Errorf("the warning remains:\n%s", out)
			}
		})
	}
}

func TestAdvanceFailsIfRowsMayBeHidden(t *testing.T) {
	t.Parallel()

	a := tooltest.InPostgres(t,
		storeTable+"ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (id < 5)")
	for _, entry := range []string{plainEntry, counterEntry, gaplessEntry} {
		file := advanceFile(tooltest.InSeqd(t, withKeys+"CREATE SEQUENCE s"), a, a, entry)
		tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file), "row-level security", "BYPASSRLS")
		tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--check"), "row-level security")
	}
}

// TestAdvanceManyKeys has more keys and documents than fit in one batch.
func TestAdvanceManyKeys(t *testing.T) {
	t.Parallel()

	const fill = storeTable +
		"INSERT INTO t SELECT n, k, n FROM unnest('{x,y}'::text[]) k, generate_series(%d, 12000, 2) n"
	a := tooltest.InPostgres(t, fmt.Sprintf(fill, 1))
	b := tooltest.InPostgres(t, fmt.Sprintf(fill, 2))
	b.Exec("UPDATE t SET id = NULL WHERE id = 11000")
	ids := tooltest.InSeqd(t, withKeys+"CREATE SEQUENCE s; CREATE SEQUENCE c")
	file := advanceFile(ids, a, b, strings.Replace(gaplessEntry, "{s:",
		"{c: {keys: counters, queries-without-key: none, queries: {'a, b': 'SELECT k || r, id FROM t'}}, s:", 1))
	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill"),
		"2 keys, 24,000 documents", "2 numbers assigned")

	if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = value::text"); n != 24000 {
		t.Errorf("%d requests have their number", n)
	}
	if n := ids.Number("SELECT count(*) FROM sequence_keys WHERE substr(key, 2) = last_value::text"); n != 23998 {
		t.Errorf("%d keys have their number", n)
	}
}

// TestResumeNamesWhatIsLeft covers one sequence at a time, in two databases of seqd.
func TestResumeNamesWhatIsLeft(t *testing.T) {
	t.Parallel()

	c := newShop(t, withKeys+"CREATE SEQUENCE s; CREATE SEQUENCE small MAXVALUE 300")
	c.ids.Exec("CREATE DATABASE other")
	tooltest.On(t, c.server, "other").Exec(shuffled)
	c.run("seqd backup backup --node "+c.node, "seqd restore backup --data-dir data --skip 1")
	must.OK(t, c.server.Stop())
	c.start("data")
	entries := "sequences:\n  s: {keys: none, queries: {a: SELECT 5}}\n"
	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", advanceFile(c.ids, c.eu, c.us, entries)),
		"run the command with --resume")
	out := tooltest.Seqd(t, 1, "advance", advanceFile(c.ids, c.eu, c.us, entries), "--resume")
	tooltest.WantLine(t, out, "The hold continues", "stay suspended: small, other.public.s.")

	if err := c.ids.TryExec("SELECT nextval('small')"); err == nil {
		t.Error("a sequence that the file omits was resumed")
	}

	entries += "  small: {keys: none, queries: {a: SELECT 100}}\n  other.public.s: {keys: none, queries: none}\n"
	file := advanceFile(c.ids, c.eu, c.us, entries)
	c.followOutput(tooltest.Seqd(t, 1, "advance", file, "--resume"), "0")
	tooltest.Seqd(t, 0, "advance", file, "--resume")
	c.ids.WantNext(map[string]int64{"s": 1000006, "small": 103}) // Each has skipped one margin, of at most 1%.

	position := tooltest.On(t, c.server, "other").Number("SELECT seqd.position_of('s', nextval('s'))")
	if position < 1001000 || position > 1001100 {
		t.Errorf("the shuffled sequence continues at position %d", position)
	}
}

// The owner of a sequence can resume it, but cannot end the hold.
func TestResumeAsTheOwner(t *testing.T) {
	t.Parallel()

	c := newShop(t, withKeys+"CREATE ROLE app LOGIN; CREATE SEQUENCE s; ALTER SEQUENCE s OWNER TO app")
	c.ids.Exec("SELECT nextval('s'), nextval('s', 'x')")
	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", "--draft", c.ids.DSN()), "queries-without-key: # Write none")
	c.run("seqd backup backup --node " + c.node)
	c.restore("")
	file := advanceFile(c.ids, c.eu, c.us, entryOf("counters", "SELECT 'x', 90000"))
	out := c.run("sed '1s/user=postgres/user=app/' " + file + " | seqd advance - --resume || test $? = 2")
	tooltest.WantLine(t, out, "advanced, resumed")
	tooltest.WantLine(t, out, "error: ", "only a superuser can end the hold", "SELECT seqd.end_hold()")
	c.ids.Exec("SELECT seqd.end_hold()")

	if n := c.ids.Number("SELECT nextval('s', 'x')"); n != 90001 {
		t.Errorf("the key continues at %d", n)
	}
}

// TestCheckFindsAnEmptiedCluster also covers the formats for programs.
func TestCheckFindsAnEmptiedCluster(t *testing.T) {
	t.Parallel()

	ids := tooltest.InSeqd(t, "SELECT")
	a := tableWith(t, "(5)")
	metrics := filepath.Join(t.TempDir(), "metrics")
	wantMetrics := func(file string, exit int, lines ...string) {
		t.Helper()
		tooltest.Seqd(t, exit, "advance", file, "--check", "--prometheus-file", metrics)
		text, err := os.ReadFile(metrics)
		must.OK(t, err)
		for _, line := range lines {
			tooltest.WantLine(t, string(text), line)
		}
	}

	file := advanceFile(ids, a, a, plainEntry)
	wantMetrics(file, 1, "seqd_advance_up 1", "seqd_advance_timestamp_seconds 1.", `kind="",name="public.s"} 1`)
	wantMetrics(advanceFile(&tooltest.Database{T: t, Port: ids.Port, Name: "lost"}, a, a, plainEntry),
		1, `database="lost"`)
	wantMetrics(file+".typo", 2, "seqd_advance_up 0")
	wantMetrics(advanceFile(a, a, a, plainEntry), 2, "seqd_advance_up 0")

	ids.Exec("CREATE SEQUENCE s")
	var report advance.Report
	text, _ := seqdserver.Cmd(t.Context(), "advance", file, "--check", "--json").Output() // The exit status is 1.
	must.OK(t, json.Unmarshal(text, &report))

	if r := report.Results[0]; r.Status != advance.Ahead || *r.StoredID != 5 || r.Name != "public.s" {
		t.Errorf("got %s", text)
	}
}

// TestCheckWhileApplicationsWrite checks through every node, as a role that can only read.
func TestCheckWhileApplicationsWrite(t *testing.T) {
	t.Parallel()

	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{})
	ids := tooltest.On(t, cluster.Nodes[0], "postgres")
	a := tooltest.InPostgres(t, storeTable)
	ids.Exec(withKeys +
		"CREATE ROLE watcher LOGIN IN ROLE pg_read_all_data; CREATE TABLE c (n bigint); INSERT INTO c VALUES (0)")

	entries := "rows: {c.n: {key: [], queries: {a: SELECT id FROM t WHERE k = 'row'}}}\nsequences:\n"
	calls := map[string]string{"row": "UPDATE c SET n = n + 1 RETURNING n"}
	for name, options := range map[string]string{
		"plain":  "",
		"cached": "CACHE 7",
		"down":   "INCREMENT -3",
		"node":   "WITH (order = node, offline = '2s')",
		"timed":  "WITH (values = time)",
		"mixed":  "WITH (values = shuffled)",
	} {
		ids.Exec("CREATE SEQUENCE " + name + " " + options)
		calls[name] = "SELECT nextval('" + name + "')"
		entries += fmt.Sprintf("  %s: {keys: none, queries: {a: SELECT id FROM t WHERE k = '%[1]s'}}\n", name)
	}

	ids.Exec("CREATE SEQUENCE keyed")
	calls["keyed"] = "SELECT nextval('keyed', 'keyed')"
	entries += "  keyed: {keys: counters, queries-without-key: none, queries: {a: \"SELECT k, id FROM t WHERE k = 'keyed'\"}}\n"

	writer := tooltest.On(t, cluster.Nodes[1], "postgres")
	shop := sqltest.Connect(t, a.DSN())
	write := func() {
		for name, call := range calls {
			writer.Exec("BEGIN")
			shop.Exec("INSERT INTO t VALUES ($1, $2)", writer.Number(call), name)
			writer.Exec("COMMIT")
		}
	}

	for _, node := range cluster.Nodes {
		file := advanceFile(&tooltest.Database{T: t, Port: node.Port(), Name: "postgres"}, a, a, entries)
		text, err := os.ReadFile(file)
		must.OK(t, err)
		check := seqdserver.Cmd(t.Context(), "advance", "-", "--check")
		check.Stdin = strings.NewReader(strings.Replace(string(text), "user=postgres", "user=watcher", 1))
		done := make(chan string, 1)
		write()

		go func() {
			out, err := check.CombinedOutput()
			done <- fmt.Sprintf("%sresult: %v", out, err)
		}()

		for len(done) == 0 {
			write()
		}

		tooltest.WantLine(t, <-done, "result: <nil>")
	}
}

// TestCheckWaitsForARow stores a number before its transaction in seqd has committed.
func TestCheckWaitsForARow(t *testing.T) {
	t.Parallel()

	ids := tooltest.InSeqd(t, "CREATE TABLE c (n bigint); INSERT INTO c VALUES (4)")
	a := tableWith(t, "(5)")
	text, err := os.ReadFile(advanceFile(ids, a, a, "rows: {c.n: {key: [], queries: {a: SELECT id FROM t}}}"))
	must.OK(t, err)
	file, err := advance.Parse(text)
	must.OK(t, err)

	report := advance.Run(t.Context(), file, advance.Options{
		Check: true,
		Waits: advance.Waits{Timeout: seqdserver.StartTimeout},
	})
	if !report.Found() {
		t.Errorf("a row that is behind passes: %+v", report.Results[0])
	}

	ids.Exec("BEGIN; UPDATE c SET n = 5")
	done := make(chan *advance.Report, 1)
	go func() {
		done <- advance.Run(t.Context(), file, advance.Options{
			Check: true,
			Waits: advance.Waits{Commit: seqdserver.StartTimeout, Timeout: seqdserver.StartTimeout},
		})
	}()

	watcher := tooltest.On(t, tooltest.SharedSeqd(t), ids.Name)
	sqltest.Eventually(t, "the check has read the row", func() bool {
		return watcher.Number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'seqd' AND query = 'commit'") > 0
	})

	ids.Exec("COMMIT")
	if report := <-done; report.Found() || !report.Complete() {
		t.Errorf("false alarm: %+v", report.Results[0])
	}
}
