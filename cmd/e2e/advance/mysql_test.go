package advance

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/mysqlserver"
	"seqd/cmd/e2e/harness/tooltest"
	"seqd/cmd/seqd/tools/advance"
)

// An open transaction affects every run that reads its server. Each top-level test therefore has its own server, and
// its subtests take turns.

// mysqlShop has a database in seqd, and one in MySQL, which the file names a.
type mysqlShop struct {
	*testing.T
	ids    *tooltest.Database
	db     *mysqlserver.Session
	url    string
	others string // more entries of the section "databases"
	ctx    context.Context
}

// monitor returns the privilege with which an account can see the state of replication.
func monitor(s *mysqlserver.Server) string {
	if s.IsMariaDB {
		return "SLAVE MONITOR"
	}
	return "REPLICATION CLIENT"
}

// newMySQLShop replaces the database shop, and the account watcher, which gets the privileges of the manual.
func newMySQLShop(t *testing.T, s *mysqlserver.Server, inSeqd, inMySQL string) *mysqlShop {
	t.Helper()

	db := s.Connect(t, "")
	db.Exec("DROP DATABASE IF EXISTS shop; CREATE DATABASE shop CHARSET utf8mb4; USE shop; " +
		"DROP USER IF EXISTS watcher; CREATE USER watcher; GRANT SELECT ON shop.* TO watcher; " +
		"GRANT PROCESS, " + monitor(s) + " ON *.* TO watcher; " + inMySQL)

	url := fmt.Sprintf("mysql://watcher@127.0.0.1:%d/shop", s.Port)
	return &mysqlShop{T: t, ids: tooltest.InSeqd(t, inSeqd), db: db, url: url, ctx: t.Context()}
}

// The outcomes of a run.
const (
	clean   = "clean"   // exit status 0, without a warning
	warned  = "warned"  // exit status 0
	doubted = "doubted" // exit status 1
	failed  = "failed"  // exit status 2
)

// try runs the command in this process, which saves its waits. It returns the output and the outcome.
func (m *mysqlShop) try(o advance.Options, entries string) (output, outcome string) {
	m.Helper()

	text := fmt.Appendf(nil, "seqd: %s\ndatabases: {a: %q, %s}\n%s", m.ids.DSN(), m.url, m.others, entries)
	f, err := advance.Parse(text)
	must.OK(m, err)

	o.Waits.Timeout = time.Minute
	report := advance.Run(m.ctx, f, o)
	var out strings.Builder
	must.OK(m, report.Print(&out))

	switch {
	case !report.Complete():
		return out.String(), failed
	case report.Found():
		return out.String(), doubted
	case report.Warnings != nil:
		return out.String(), warned
	}

	return out.String(), clean
}

// run is like try, but checks the outcome, and that the output has each of the parts.
func (m *mysqlShop) run(o advance.Options, entries, want string, parts ...string) string {
	m.Helper()

	out, got := m.try(o, entries)
	if got != want {
		m.Errorf("the outcome is %s, want %s:\n%s", got, want, out)
	}

	for _, part := range parts {
		if !strings.Contains(out, part) {
			m.Errorf("the output lacks %q:\n%s", part, out)
		}
	}

	return out
}

// want evaluates an expression in seqd.
func (m *mysqlShop) want(expression, want string) {
	m.Helper()
	if got := m.ids.Rows("SELECT (" + expression + ")::text")[0][0]; got != want {
		m.Errorf("%s = %s, want %s", expression, got, want)
	}
}

// followHints runs the statements that the warnings recommend.
func (m *mysqlShop) followHints(out string) {
	m.Helper()
	for _, hint := range regexp.MustCompile(`run there: (.*);`).FindAllStringSubmatch(out, -1) {
		m.db.Exec(hint[1])
	}
}

// mysqlEntry returns the section "sequences" for a sequence named s. The queries are in the syntax of YAML.
func mysqlEntry(keys, queries string) string { return entryWith(keys, "a: "+queries) }

// untraced returns an entry whose query reads no AUTO_INCREMENT.
func untraced(keys, query string) string {
	return mysqlEntry(keys, fmt.Sprintf("{query: %q, table: none}", query))
}

// tableOf returns statements that create the table t with the columns id, k and r.
func tableOf(id, k, rows string) string {
	return fmt.Sprintf("CREATE TABLE t (id %s, k %s, r varchar(40)); INSERT INTO t VALUES %s", id, k, rows)
}

const (
	plainSequence = "CREATE SEQUENCE s"
	keyedSequence = withKeys + plainSequence
)

var (
	mysqlPlain    = mysqlEntry("none", "SELECT id FROM t")
	mysqlCounters = mysqlEntry("counters", "'SELECT k, id FROM t'")
	mysqlGapless  = mysqlEntry("gapless", "'SELECT k, r, id FROM t'")
)

// TestMySQLReading uses a server whose defaults would hide, reorder or misread rows.
func TestMySQLReading(t *testing.T) {
	t.Parallel()

	s := mysqlserver.ForTest(t)
	s.Connect(t, "").Exec("SET GLOBAL sql_select_limit = 1, max_sort_length = 64, max_join_size = 1, autocommit = 0, " +
		"max_allowed_packet = 1048576, net_write_timeout = 1, sql_notes = 0, " +
		"sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,ONLY_FULL_GROUP_BY,STRICT_ALL_TABLES,PAD_CHAR_TO_FULL_LENGTH'")
	shop := func(t *testing.T, inSeqd, inMySQL string) *mysqlShop {
		return newMySQLShop(t, s, inSeqd,
			"SET autocommit = 1, sql_big_selects = 1, sql_select_limit = 1000000; "+inMySQL)
	}

	t.Run("kinds", func(t *testing.T) { testMySQLKinds(t, shop) })
	t.Run("errors", func(t *testing.T) { testMySQLErrors(t, shop) })
	t.Run("collations", func(t *testing.T) { testMySQLCollations(t, shop) })
	t.Run("both systems", func(t *testing.T) { testBothSystems(t, shop) })
	t.Run("streams", func(t *testing.T) { testMySQLStreams(t, shop) })
}

type shopMaker func(t *testing.T, inSeqd, inMySQL string) *mysqlShop

func testMySQLKinds(t *testing.T, shop shopMaker) {
	long := strings.Repeat("x", 250)
	for name, c := range map[string]struct{ seqd, mysql, entry, calls, want string }{
		"plain": {plainSequence, tableOf("bigint", "text", "(5, '', ''), (NULL, '', ''), (9, '', '')"),
			mysqlPlain, "nextval('s')", "10"},
		"zerofill": {plainSequence, tableOf("int(8) zerofill", "text", "(19, '', '')"), mysqlPlain, "nextval('s')",
			"20"},
		"decimal": {plainSequence, tableOf("decimal(30, 2)", "text", "(7, '', '')"), mysqlPlain, "nextval('s')", "8"},
		"text": {plainSequence, tableOf("text", "text", "('999', '', ''), ('1000', '', '')"),
			untraced("none", "SELECT CAST(id AS DECIMAL(65)) FROM t -- all"), "nextval('s')", "1001"},
		"end of bigint": {"CREATE SEQUENCE s START 9223372036854775800",
			tableOf("bigint unsigned", "text", "(9223372036854775806, '', '')"),
			mysqlPlain, "nextval('s')", "9223372036854775807"},
		"descending": {"CREATE SEQUENCE s INCREMENT -1", tableOf("int", "text", "(-5, '', ''), (3, '', '')"),
			mysqlPlain, "nextval('s')", "-6"},
		"interleaved": {"CREATE SEQUENCE s INCREMENT 2 START 5",
			tableOf("int unsigned", "text", "(1, '', ''), (7, '', '')"),
			mysqlPlain, "nextval('s')", "9"},
		"time-ordered": {"CREATE SEQUENCE s WITH (values = time)",
			tableOf("bigint", "text", "(4000000000000000000, '', '')"),
			mysqlPlain, "nextval('s') > 4e18", "true"},
		"counters": {keyedSequence, tableOf("int", "text", "(5, 'x', ''), (7, 'x', ''), (NULL, 'z', ''), (2, '', '')"),
			mysqlCounters, `nextvals('s', '{x,z,""}')`, "{8,1,3}"},
		"latin1": {keyedSequence, tableOf("int", "char(9) CHARSET latin1", "(5, 'Zoë', ''), (3, '€', '')"),
			mysqlCounters, "nextvals('s', '{Zoë,€}')", "{6,4}"},
		"varbinary": {keyedSequence, tableOf("int", "varbinary(9)", "(5, 'ë', ''), (3, 'Ë', '')"),
			mysqlCounters, "nextvals('s', '{ë,Ë}')", "{6,4}"},
		"enum": {keyedSequence, tableOf("int", "enum('z', 'a')", "(5, 'z', ''), (3, 'a', '')"),
			mysqlCounters, "nextvals('s', '{z,a}')", "{6,4}"},
		"integer key": {keyedSequence, tableOf("int", "int", "(5, 10, ''), (3, 9, '')"),
			mysqlEntry("counters", "'SELECT CAST(k AS CHAR), id FROM t'"), "nextvals('s', '{10,9}')", "{6,4}"},
		"keys descend": {withKeys + "CREATE SEQUENCE s INCREMENT -2",
			tableOf("int", "text", "(-5, 'x', ''), (-2, 'x', '')"),
			mysqlCounters, "nextval('s', 'x')", "-7"},
		"gapless": {gapless,
			tableOf("int", "text", "(1, 'x', 'p'), (NULL, 'x', 'w2'), (4, 'x', 'q'), (3, 'x', 'P'), (NULL, 'x', 'w1')"),
			mysqlGapless, "nextvals('s', '{x,x,x}', '{w2,w1,P}')", "{5,2,3}"},
		"gapless descends": {withKeys + "CREATE SEQUENCE s INCREMENT -2 WITH (retain = 'forever')",
			tableOf("int", "text", "(-1, 'x', 'p'), (NULL, 'x', 'w'), (-5, 'x', 'r')"),
			mysqlGapless, "nextvals('s', '{x,x}', '{w,new}')", "{-3,-7}"},
		"long keys": {gapless,
			tableOf("int", "text",
				strings.ReplaceAll("(1, '_a', 'p'), (1, '_b', 'q'), (2, '_a', 'r'), (2, '_b', 's')", "_", long)),
			mysqlGapless, "SELECT sum(last_value) FROM sequence_keys", "4"},
		"rows": {"CREATE TABLE c (k text, y int, n int, PRIMARY KEY (k, y)); INSERT INTO c VALUES ('x', 1, 2), ('y', 1, 90)",
			tableOf("int", "text", "(5, 'x', '1'), (5, 'y', '1'), (3, 'x', '2')"),
			"rows: {c.n: {key: [k, y], queries: {a: 'SELECT k, r, id FROM t'}}}",
			"SELECT string_agg(c::text, '' ORDER BY k, y) FROM c", "(x,1,5)(x,2,3)(y,1,90)"},
		"one row": {"CREATE TABLE c (n bigint); INSERT INTO c VALUES (2)", tableOf("int", "text", "(5, '', '')"),
			"rows: {c.n: {key: [], queries: {a: SELECT id FROM t}}}", "TABLE c", "5"},
	} {
		t.Run(name, func(t *testing.T) {
			m := shop(t, c.seqd, c.mysql)
			m.run(advance.Options{DryRun: true, Gaps: advance.FillGaps}, c.entry, clean, "ahead")
			m.run(advance.Options{Check: true}, c.entry, doubted, "seqd is behind")
			m.run(advance.Options{Gaps: advance.FillGaps}, c.entry, clean, "advanced")
			m.run(advance.Options{Check: true}, c.entry, clean)
			m.want(c.calls, c.want)
		})
	}

	t.Run("shuffled", func(t *testing.T) {
		ids := tooltest.InSeqd(t,
			shuffled).Rows("SELECT string_agg('(' || nextval('s') || ')', ',') FROM generate_series(1, 30)")
		m := shop(t, shuffled, "CREATE TABLE t (id int); INSERT INTO t VALUES (17), "+ids[0][0])
		m.run(advance.Options{DryRun: true}, mysqlEntry("none", "SELECT id + 0 FROM t"), warned, "in doubt")
		m.run(advance.Options{}, mysqlPlain, clean, "30 IDs")
		m.want("seqd.position_of('s', nextval('s'))", "1000030")
	})
}

func testMySQLErrors(t *testing.T, shop shopMaker) {
	const huge = "(9223372036854775808, 'x', 'r'), (1, 'x', 'q')"
	for name, c := range map[string]struct{ mysql, entry, message string }{
		"unsigned": {tableOf("bigint unsigned", "text", huge), mysqlPlain,
			"9223372036854775808 does not fit in bigint"},
		"unsigned counter": {tableOf("bigint unsigned", "text", huge), mysqlCounters,
			"9223372036854775808 does not fit"},
		"wrapped text": {tableOf("text", "text", huge), untraced("none", "SELECT CAST(id AS SIGNED) FROM t"),
			"the server warns: Cast to signed"},
		"recommended cast": {tableOf("text", "text", huge), untraced("none", "SELECT CAST(id AS DECIMAL(65)) FROM t"),
			"9223372036854775808 does not fit"},
		"text in arithmetic": {tableOf("varchar(9)", "text", "('A17', '', '')"),
			untraced("none", "SELECT CAST(id + 0 AS DECIMAL(65)) FROM t"), "DOUBLE value: 'A17'"},
		"not a number": {tableOf("text", "text", "('A17', '', '')"),
			untraced("none", "SELECT CAST(id AS SIGNED) FROM t"),
			"INTEGER value: 'A17'"},
		"text":        {tableOf("text", "text", huge), mysqlPlain, "apply CAST(… AS DECIMAL(65))"},
		"float":       {tableOf("double", "text", huge), mysqlPlain, "must have the type bigint"},
		"integer key": {tableOf("int", "int", "(1, 2, '')"), mysqlCounters, "column 1 (`k`) is the key"},
		"NULL key":    {tableOf("int", "text", "(1, NULL, '')"), mysqlCounters, "its key is NULL"},
		"binary key":  {tableOf("int", "binary(2)", "(1, x'ff41', '')"), mysqlCounters, `the key "\xffA" is not text`},
		"padded key":  {tableOf("int", "binary(2)", "(1, 'a', '')"), mysqlCounters, `the key "a\x00" is not text`},
		"huge key":    {tableOf("int", "text", "(1, REPEAT('x', 5000), '')"), mysqlCounters, "more than 4000 bytes"},
		"binary request": {tableOf("int", "binary(1)", "(1, x'ff', 'x')"),
			mysqlEntry("gapless", "'SELECT r, k, id FROM t'"),
			`the request ID "\xff" is not text`},
		"stray key": {tableOf("int", "text", "(1, 'x', ''), (2147483647, 'x', '')"), mysqlCounters,
			"follows a large gap"},
		"no table": {"DO 0", mysqlPlain, "line 3, database a: Table 'shop.t' doesn't exist (MySQL error 1146)"},
		"two statements": {tableOf("int", "text", "(1, '', '')"),
			untraced("none", "SELECT 1) q; DELETE FROM t; SELECT (1"),
			"MySQL error 1064"},
		"a write": {tableOf("int", "text", "(1, '', '')") + "; GRANT ALL ON shop.* TO watcher; " +
			"CREATE FUNCTION f() RETURNS int DETERMINISTIC BEGIN DELETE FROM t; RETURN 1; END",
			untraced("none", "SELECT f()"), "READ ONLY transaction"},
	} {
		t.Run(name, func(t *testing.T) {
			m := shop(t, keyedSequence, c.mysql)
			m.run(advance.Options{}, c.entry, failed, c.message)
			m.want("SELECT is_called OR EXISTS (TABLE sequence_keys) FROM s", "false")
		})
	}

	t.Run("hidden warnings", func(t *testing.T) { // In MySQL, the session needs a privilege to show them.
		m := shop(t, plainSequence, tableOf("text", "text", "('A17', '', '')")+"; SET GLOBAL max_error_count = 0")
		defer m.db.Exec("SET GLOBAL max_error_count = DEFAULT")

		m.run(advance.Options{DryRun: true}, untraced("none", "SELECT LENGTH(id) FROM t"), clean)
		entry := untraced("none", "SELECT CAST(id AS DECIMAL(65)) FROM t")
		m.followHints(m.run(advance.Options{}, entry, failed, "the result may lack IDs"))
		m.run(advance.Options{}, entry, failed, "DECIMAL value")
	})
}

func testMySQLCollations(t *testing.T, shop shopMaker) {
	const (
		anyCase = "varchar(9) COLLATE utf8mb4_unicode_ci"
		exact   = "varchar(9) COLLATE utf8mb4_bin"
		latin   = "varchar(9) CHARSET latin1"
	)
	both := mysqlEntry("counters", "['SELECT k, id FROM t', 'SELECT k, id FROM u']")

	for name, c := range map[string]struct {
		t, first, u, second string // the type of k in each table, and its keys
		splits              bool
	}{
		"case":                 {anyCase, "Acme|acme", anyCase, "x", true},
		"accent":               {anyCase, "x", anyCase, "Zoë|Zoe", true},
		"trailing space":       {exact, "a|a ", exact, "x", true},
		"two tables":           {anyCase, "Acme", anyCase, "acme", true},
		"two collations":       {exact, "Émile", latin, "émile", true},
		"same spelling":        {anyCase, "Émile|Émile", latin, "Émile", false},
		"binary collation":     {exact, "Acme|acme", exact, "ACME", false},
		"binary string":        {"varbinary(9)", "a|a ", "blob", "A", false},
		"outside of a charset": {exact, "日|本", latin, "?", false},
	} {
		t.Run(name, func(t *testing.T) {
			table := func(name, kind, keys string) string {
				return fmt.Sprintf("CREATE TABLE %s (k %s, id int DEFAULT 5); INSERT INTO %[1]s (k) VALUES ('%[3]s')",
					name, kind, strings.ReplaceAll(keys, "|", "'), ('"))
			}

			m := shop(t, keyedSequence, table("t", c.t, c.first)+"; "+table("u", c.u, c.second))
			loaded := clean
			if strings.HasSuffix(c.first, " ") {
				loaded = warned // seqd itself points out the space.
			}
			if !c.splits {
				m.run(advance.Options{}, both, loaded)
				return
			}

			m.run(advance.Options{Check: true}, both, failed, "are one key under the collation")
			m.run(advance.Options{}, both, failed, "are one key under the collation")
			m.want("SELECT count(*) FROM sequence_keys", "0")

			hinted := strings.ReplaceAll(both, "SELECT k,", "SELECT CAST(CONVERT(k USING utf8mb4) AS BINARY),")
			m.run(advance.Options{}, hinted, loaded, "advanced")
		})
	}

	const withCast = "SELECT CONCAT(k, '/é', CAST(id AS CHAR)), id FROM t"
	for name, c := range map[string]struct{ kind, query, outcome, message string }{
		"cast":                {anyCase, withCast, failed, `"Acme/é5" and "acme/é5"`},
		"cast beside latin1":  {latin, withCast, failed, "latin1_swedish_ci"},
		"cast beside exact":   {exact, withCast, clean, "2 keys"},
		"cast of the column":  {anyCase, "SELECT CAST(k AS CHAR), id FROM t", failed, "are one key"},
		"cast in a condition": {anyCase, "SELECT LOWER(k), id FROM t WHERE k <> CAST(id AS CHAR)", clean, "1 key"},
		"COLLATE":             {anyCase, "SELECT CAST(k AS CHAR) COLLATE utf8mb4_bin, id FROM t", clean, "2 keys"},
		"GROUP BY":            {anyCase, "SELECT k, max(id) FROM t GROUP BY k", doubted, "groups its keys"},
		"DISTINCT":            {anyCase, "SELECT DISTINCT k, id FROM t", doubted, "groups its keys"},
		"UNION":               {anyCase, "SELECT k, id FROM t UNION SELECT k, id FROM t", doubted, "groups its keys"},
		"groups of a cast":    {anyCase, "SELECT CAST(k AS CHAR), max(id) FROM t GROUP BY k", doubted, "groups its keys"},
		"exact groups":        {exact, "SELECT k, max(id) FROM t GROUP BY k", clean, "2 keys"},
		"groups of integers":  {anyCase, "SELECT CAST(id AS CHAR), max(id) FROM t GROUP BY id", clean, "1 key"},
	} {
		t.Run(name, func(t *testing.T) {
			m := shop(t, keyedSequence, tableOf("int", c.kind, "(5, 'Acme', ''), (5, 'acme', '')"))
			m.run(advance.Options{}, untraced("counters", c.query), c.outcome, c.message)
		})
	}

	t.Run("casts in two queries", func(t *testing.T) {
		m := shop(t, keyedSequence, tableOf("int", anyCase, "(5, 'Acme', ''), (6, 'acme', '')"))
		const query = `{query: "SELECT CAST(k AS CHAR), id FROM t WHERE id = %d", table: none}`
		m.run(advance.Options{}, mysqlEntry("counters", fmt.Sprintf("["+query+", "+query+"]", 5, 6)), failed, "are one key")
	})

	t.Run("literal beside exact keys", func(t *testing.T) {
		m := shop(t, keyedSequence, tableOf("int", exact, "(5, 'Acme', ''), (5, 'acme', '')"))
		m.run(advance.Options{}, mysqlEntry("counters", `["SELECT 'é', id FROM t", "SELECT k, id FROM t"]`), clean)
		m.want("nextvals('s', '{é,Acme,acme}')", "{6,6,6}")
	})

	// Only a collation of a database that has the key says anything about it.
	t.Run("two databases", func(t *testing.T) {
		m := shop(t, keyedSequence, tableOf("int", anyCase, "(5, 'Émile', '')"))
		pg := tableWith(t, "(7, 'Émile'), (1, 'Bolt'), (1, 'bolt'), (1, "+oddKey+")")
		m.others = "b: " + pg.DSN()
		m.run(advance.Options{DryRun: true}, counterEntry, clean, "4 keys")

		pg.Exec("INSERT INTO t SELECT 1, 'a' || n || repeat('x', 240) FROM generate_series(1, 5000) n; " + // several packets
			"INSERT INTO t VALUES (9, 'émile')")
		m.run(advance.Options{}, counterEntry, failed, `the keys "Émile" and "émile"`)
	})

	t.Run("one spelling", func(t *testing.T) {
		m := shop(t, keyedSequence+"; CREATE TABLE c (r text, k text, n int)",
			tableOf("int", anyCase, "(5, 'Acme', 'r'), (9, 'acme ', 'r')"))
		m.run(advance.Options{}, "rows: {c.n: {key: [r, k], queries: {a: 'SELECT r, k, id FROM t'}}}", failed,
			`the keys "r", "Acme" and "r", "acme "`)
		m.run(advance.Options{}, mysqlEntry("counters", "'SELECT LOWER(TRIM(k)), id FROM t'"), clean)
		m.want("nextval('s', 'acme')", "10")
	})
}

// testBothSystems has keys whose order depends on the collation, and a gap that the other system's document fills.
func testBothSystems(t *testing.T, shop shopMaker) {
	m := shop(t, gapless, tableOf("int", "text", "(1, 'a', 'p'), (4, 'a', 'q'), (1, 'Z', 'r'), (2, 'é', 's')"))
	pg := tableWith(t, "(2, 'a', 'x'), (NULL, 'a', 'w'), (2, 'Z', 'y'), (1, 'é', 'z')")
	m.others = "b: " + pg.DSN()

	m.run(advance.Options{Gaps: advance.FillGaps}, gaplessEntry, clean, "3 keys, 8 documents", "1 number assigned")
	m.want("nextvals('s', '{a,a,Z,é}', '{w,n,n,n}')", "{3,5,3,3}")
}

// testMySQLStreams has more rows than the buffers of a socket can hold.
func testMySQLStreams(t *testing.T, shop shopMaker) {
	m := shop(t, keyedSequence, "CREATE TABLE n (i int); INSERT INTO n "+
		"WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 250) SELECT i FROM r")
	entry := untraced("counters", "SELECT CONCAT(REPEAT('x', 240), a.i, '.', b.i), 1 FROM n a, n b")

	pause := func(_, _ int, step string) {
		if strings.HasSuffix(step, ": 10,000 rows") {
			time.Sleep(2500 * time.Millisecond) // The server's net_write_timeout is 1 s.
		}
	}
	m.run(advance.Options{Check: true, Progress: pause}, entry, doubted, "62,500 keys")

	var interrupt context.CancelFunc
	m.ctx, interrupt = context.WithCancel(t.Context())
	defer time.AfterFunc(300*time.Millisecond, interrupt).Stop()
	m.run(advance.Options{}, untraced("none", "SELECT i + SLEEP(600) FROM n"), failed, "interrupted")
}
