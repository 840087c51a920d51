package advance

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestRestoreOfAQueue has a moved serial column whose rows are all gone, and two sequences that were never used.
func TestRestoreOfAQueue(t *testing.T) {
	t.Parallel()

	c := newShop(t,
		withKeys+"CREATE SEQUENCE s; CREATE SEQUENCE unused; CREATE SEQUENCE mixed WITH (values = shuffled); "+
			"CREATE SEQUENCE keyed; SELECT setval('s', 500); INSERT INTO sequence_keys VALUES ('keyed', 'x', 1), ('keyed', 'y', 1)")
	c.eu.Exec(retired + "DELETE FROM t")
	c.run("seqd backup backup --node " + c.node)
	last := c.ids.Number("SELECT last FROM seqd.nextval_range('s', 900000)")
	c.restore("--skip 77")

	file := advanceFile(c.ids, c.eu, c.us, `sequences:
  s: {keys: none, queries: {a: SELECT id FROM t}}
  unused: &empty {keys: none, queries: {a: SELECT id FROM events}}
  mixed: *empty
  keyed: {keys: counters, queries-without-key: none, queries: {a: "SELECT 'x', 2"}}`)

	out := tooltest.Seqd(t, 1, "advance", file, "--resume", "--margin", "0")
	tooltest.WantLine(t, out, "warning: s, unused, mixed: ", "only an estimate")
	tooltest.WantLine(t, out, "warning: keyed: ", "do not return 1 of the 2 keys")

	c.followOutput(out, "900000")
	if next := c.ids.Number("SELECT nextval('s')"); next <= last {
		t.Errorf("the sequence continues at %d, but has returned %d", next, last)
	}

	// After the hold, a run still warns about a query without IDs. A check does so only once the sequence is used.
	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", file), "warning: unused: the sequence is at")
	if out := tooltest.Seqd(t, 0, "advance", file, "--check"); regexp.MustCompile(`warning: \w+[:,]`).MatchString(out) {
		t.Errorf("false alarm:\n%s", out)
	}

	c.ids.Exec("SELECT nextval('unused')")
	sqltest.Eventually(t, "the check warns", func() bool {
		return strings.Contains(tooltest.Seqd(t, 0, "advance", file, "--check"), "warning: unused: the sequence is at")
	})
}

// TestEstimateBeyondAColumn follows each remedy of the warning. A large --skip stands for the estimate after a burst.
func TestEstimateBeyondAColumn(t *testing.T) {
	t.Parallel()

	const tooFar = "--skip 3000000000"
	restore := func(c *company) {
		c.run("seqd backup backup --node " + c.node)
		c.restore(tooFar)
	}

	recoverFrom := func(c *company, prepare, flags string) {
		must.OK(c.t, c.server.Stop())
		c.run(prepare, "seqd cluster recover --data-dir data --yes "+flags)
		c.start("data")
	}

	for name, steps := range map[string]struct{ cause, remedy func(*company) }{
		"widen":         {restore, func(c *company) { c.eu.Exec("ALTER TABLE t ALTER id TYPE bigint") }},
		"restore again": {restore, func(c *company) { c.restore("--skip 5000") }},
		"recover again": {
			func(c *company) { recoverFrom(c, "mv old data", tooFar) },
			func(c *company) { recoverFrom(c, "mv data aside; mv aside/before-* data", "--skip 5000") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c := newShop(t, "CREATE SEQUENCE s; SELECT setval('s', 500)")
			c.eu.Exec(retired)
			advance := func(flag string) string {
				return tooltest.Seqd(t, 0,
					"advance", advanceFile(c.ids, c.eu, c.us, entryIn("none", "SELECT id FROM t")), flag)
			}

			steps.cause(c)
			for _, flag := range []string{"--dry-run", "--resume"} {
				tooltest.WantLine(t, advance(flag), "warning: s: ", "does not fit public.t.id",
					"Widen", "restore again with --skip")
			}
			wantWarning(t, advance("--check"), "")

			steps.remedy(c)
			wantWarning(t, advance("--resume"), "")
			tooltest.Store(c.ids, c.eu, "t", "SELECT nextval('s')")
		})
	}
}

// TestNextValueMustFit has columns that are too narrow, beside the harmless cases that resemble them.
func TestNextValueMustFit(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, `CREATE DOMAIN d AS smallint;
CREATE TABLE t AS SELECT 3 AS narrow, 3::bigint AS wide, 3::d AS small, 3::numeric(6) AS digits, '3'::varchar(6) AS short, '3' AS long;
CREATE TABLE u AS SELECT 4::bigint AS id, 2500000000 AS late;
CREATE FUNCTION f() RETURNS SETOF int LANGUAGE sql AS 'SELECT narrow FROM t'`)

	at := func(value int64) string { return fmt.Sprintf("; SELECT setval('s', %d)", value) }
	beyond := at(3000000000)

	for name, c := range map[string]struct{ options, query, warning string }{
		"first too large": {at(2147483647), "SELECT narrow FROM t", "2147483648, does not fit public.t.narrow"},
		"descending":      {"INCREMENT -1" + at(-2147483648), "SELECT narrow FROM t", "-2147483649, does not fit"},
		"exhausted":       {"AS integer" + at(2147483647), "SELECT narrow FROM t", "widen its columns. If a restore"},
		"no rows":         {beyond, "SELECT narrow FROM t WHERE wide > 3", "public.t.narrow"},
		"widening cast":   {beyond, "SELECT narrow::bigint FROM t", "public.t.narrow"},
		"one of two": {beyond, "SELECT id FROM u UNION ALL SELECT narrow FROM t",
			"fit public.t.narrow in database a, so"},
		"domain":       {at(32767), "SELECT small FROM t", "public.t.small"},
		"numeric":      {at(999999), "SELECT digits FROM t", "public.t.digits"},
		"varchar":      {at(999999), "SELECT short::bigint FROM t", "public.t.short"},
		"function":     {beyond, "SELECT * FROM f()", "the column of the query on line 3"},
		"time-ordered": {"WITH (values = time)", "SELECT narrow FROM t", "public.t.narrow"},
		"shuffled": {"MINVALUE 9 WITH (values = shuffled)", "SELECT narrow FROM t",
			"largest value, 9223372036854775807,"},

		"last that fits": {at(2147483646), "SELECT narrow FROM t", ""},
		"bigint":         {beyond, "SELECT wide FROM t", ""},
		"text":           {beyond, "SELECT long::int FROM t", ""},
		"constant":       {beyond, "SELECT 5", ""},
		"condition":      {beyond, "SELECT CASE small WHEN 3 THEN wide END FROM t", ""},
		"old archive":    {beyond, "SELECT late FROM u UNION ALL SELECT narrow FROM t", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := advanceFile(tooltest.InSeqd(t, "CREATE SEQUENCE s "+c.options),
				shop, shop, entryIn("none", c.query))
			wantWarning(t, tooltest.Seqd(t, 0, "advance", file, "--dry-run"), c.warning)
		})
	}
}
