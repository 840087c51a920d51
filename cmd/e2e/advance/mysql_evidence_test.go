package advance

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/mysqlserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/advance"
)

// deletedOrders has the IDs 1 and 2, and has lost the ID 50.
const deletedOrders = "CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY COMMENT 'it''s \\\\', number int); " +
	"INSERT INTO t VALUES (1, 7), (2, 8), (50, 9); DELETE FROM t WHERE id = 50; CREATE VIEW v AS SELECT id FROM t"

// TestMySQLAutoIncrement uses a server that ignores the case of table names.
func TestMySQLAutoIncrement(t *testing.T) {
	t.Parallel()

	s := mysqlserver.ForTest(t, "--lower-case-table-names=1")
	const passed = "last ID 2, AUTO_INCREMENT at 50"

	for name, c := range map[string]struct{ setup, queries, outcome, message, next string }{
		"plain":      {"", "SELECT id FROM t", warned, passed, "51"},
		"other case": {"", "'select ID from SHOP.T;'", warned, passed, "51"},
		"odd names": {"; ALTER TABLE t RENAME COLUMN id TO `a``b`, RENAME TO `it's ?.x`",
			"\"SELECT `a``b` FROM `shop`.`it's ?.x`\"", warned, passed, "51"},
		"MyISAM":         {"; ALTER TABLE t ENGINE MyISAM", "SELECT id FROM t", warned, passed, "51"},
		"other column":   {"", "SELECT number FROM t", clean, "last ID 8", "9"},
		"never used":     {"; CREATE TABLE e LIKE t", "SELECT id FROM e", clean, "no IDs", "1"},
		"late start":     {"; CREATE TABLE e (id serial) AUTO_INCREMENT 90", "SELECT id FROM e", warned, "at 89", "90"},
		"constant":       {"", "SELECT 5", clean, "last ID 5", "6"},
		"condition":      {"", "SELECT id FROM t WHERE id > 0", doubted, "does not have the form", "3"},
		"view":           {"", "SELECT id FROM v", doubted, "it reads a view", "3"},
		"one is unknown": {"", "[SELECT id FROM t, SELECT id + 1 FROM t]", doubted, "does not have the form", "51"},
		"named":          {"", "{query: SELECT id FROM v, table: T, column: ID}", warned, passed, "51"},
		"several named": {"; CREATE TABLE e (id int)", "{query: SELECT max(id) FROM t, table: [e, shop.t]}", warned,
			passed, "51"},
		"named with alias": {"", "{query: SELECT o.id FROM t o WHERE id > 0, table: t}", warned, passed, "51"},
		"named archive":    {"; CREATE TABLE e (id int)", "{query: SELECT id FROM t, table: e}", warned, passed, "51"},
		"surrogate":        {"", "{query: SELECT number FROM t WHERE id > 0, table: t}", clean, "last ID 8", "9"},
		"surrogate's name": {"", "{query: SELECT number AS id FROM t, table: t}", failed, `add "column: id"`, "1"},
		"surrogate named": {"", "{query: SELECT number FROM t, table: t, column: id}", failed,
			"add a query that selects it", "1"},
		"UNION": {"", "{query: SELECT number FROM t UNION ALL SELECT id FROM t, table: t}", failed,
			`add "column: id"`, "1"},
		"misspelled column": {"", "{query: SELECT id FROM v, table: t, column: di}", failed, "sees no column", "1"},
		"named none":        {"", "{query: SELECT id FROM v, table: none}", clean, "last ID 2", "3"},
		"named view":        {"", "{query: SELECT id FROM v, table: v}", failed, "is a view", "1"},
		"misspelled":        {"", "{query: SELECT id FROM v, table: tt}", failed, `Correct the field "table"`, "1"},
		"other engine": {"; GRANT SELECT ON performance_schema.* TO watcher",
			"{query: SELECT 5, table: performance_schema.threads}", doubted, "has the engine", "6"},
		"placeholder": {"; INSERT INTO t VALUES (1500000000, 0)", "SELECT id FROM t", failed, "follows a large gap",
			"1"},
		"excluded placeholder": {"; INSERT INTO t VALUES (900000000, 0)",
			"{query: SELECT id FROM t WHERE id < 99, table: t}",
			doubted, "the queries exclude later IDs", "3"},
		"beyond bigint": {"; ALTER TABLE t MODIFY id bigint unsigned AUTO_INCREMENT, AUTO_INCREMENT 9223372036854775809",
			"SELECT id FROM t", failed, "is 9223372036854775809, which does not fit in bigint", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMySQLShop(t, s, plainSequence, deletedOrders+c.setup)
			m.run(advance.Options{}, mysqlEntry("none", c.queries), c.outcome, c.message)
			m.want("nextval('s')", c.next)
		})
	}

	t.Run("doubt returns", func(t *testing.T) {
		m := newMySQLShop(t, s, keyedSequence+"; CREATE TABLE c (n bigint); INSERT INTO c VALUES (0)", deletedOrders)
		for _, entry := range []string{
			mysqlEntry("none", "SELECT id FROM v"), mysqlEntry("counters", `"SELECT 'k', id FROM v"`),
			"rows: {c.n: {key: [], queries: {a: SELECT id FROM v}}}",
		} {
			m.run(advance.Options{}, entry, doubted, "it reads a view")
			m.run(advance.Options{}, entry, doubted, "it reads a view")
			m.run(advance.Options{Check: true}, entry, warned, "it reads a view")
		}
	})

	t.Run("keys beside a surrogate", func(t *testing.T) {
		m := newMySQLShop(t, s, keyedSequence, deletedOrders)
		m.run(advance.Options{}, mysqlEntry("counters", `{query: "SELECT 'k', number + 0 FROM t", table: t}`), failed,
			`"table: none"`)
		m.run(advance.Options{}, mysqlEntry("counters", `{query: "SELECT 'k', number FROM t WHERE id > 0", table: t}`),
			clean)
		m.want("nextval('s', 'k')", "9")
	})

	t.Run("invisible", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence, deletedOrders+"; ALTER TABLE t MODIFY id int AUTO_INCREMENT INVISIBLE")
		m.followHints(m.run(advance.Options{}, mysqlPlain, warned, passed))
		m.run(advance.Options{}, mysqlPlain, clean)
		m.db.Value("SELECT * FROM t") // It fails if there are two columns.
	})

	t.Run("no access to the database", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence, deletedOrders+"; REVOKE SELECT ON shop.* FROM watcher")
		m.followHints(m.run(advance.Options{}, mysqlPlain, failed, "MySQL error 1044"))
		m.run(advance.Options{}, mysqlPlain, warned, passed)
	})

	t.Run("cached statistics", func(t *testing.T) { // Only MySQL has that cache.
		m := newMySQLShop(t, s, plainSequence, deletedOrders)
		m.db.Value("SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'shop' AND TABLE_NAME = 't'")
		m.db.Exec("INSERT INTO t VALUES (70, 0); DELETE FROM t WHERE id = 70")
		m.run(advance.Options{}, mysqlPlain, warned, "AUTO_INCREMENT at 70")
	})

	t.Run("exhausted", func(t *testing.T) { // MySQL reports the last ID instead of the next.
		m := newMySQLShop(t, s, plainSequence,
			"CREATE TABLE t (id tinyint AUTO_INCREMENT KEY); INSERT INTO t VALUES (120), (127); DELETE FROM t WHERE id = 127")
		m.run(advance.Options{MaxGap: new(uint64(200))}, mysqlPlain, warned, "AUTO_INCREMENT at 127",
			"128, does not fit")
	})

	// The application stores IDs from seqd while the check runs, and the column's AUTO_INCREMENT follows them.
	t.Run("follows seqd", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence+"; SELECT setval('s', 50)", deletedOrders)
		stop := make(chan struct{})
		var writer sync.WaitGroup
		writer.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					_ = m.db.TryExec(fmt.Sprintf("INSERT INTO t VALUES (%d, 0)", m.ids.Number("SELECT nextval('s')")))
				}
			}
		})

		var out string
		for range 5 {
			out += m.run(advance.Options{Check: true}, mysqlPlain, warned, "inserts can still take IDs")
		}
		close(stop)
		writer.Wait()

		if strings.Contains(out, "deleted rows") {
			t.Errorf("a check has mistaken seqd's IDs for deleted ones:\n%s", out)
		}
	})

	t.Run("removal", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence,
			deletedOrders+"; CREATE TABLE items (id int, FOREIGN KEY (id) REFERENCES t (id))")
		entry := mysqlEntry("none", "[SELECT id FROM t, {query: SELECT id FROM v, table: t, column: id}]")
		m.followHints(m.run(advance.Options{}, entry, warned, "inserts can still take IDs"))
		m.run(advance.Options{}, entry, clean)

		comment := m.db.Value("SELECT COLUMN_COMMENT FROM information_schema.COLUMNS WHERE TABLE_NAME = 't' AND COLUMN_NAME = 'id'")
		if m.db.TryExec("INSERT INTO t (number) VALUES (1)") == nil || comment != `it's \` {
			t.Errorf("an insert needs no ID, or the comment has become %q", comment)
		}
	})

	t.Run("shared by keys", func(t *testing.T) {
		m := newMySQLShop(t, s, keyedSequence, deletedOrders)
		m.run(advance.Options{DryRun: true}, mysqlEntry("counters", `"SELECT 'k', id FROM v"`), warned, "in doubt")
		m.run(advance.Options{}, mysqlEntry("counters", `"SELECT 'k', id FROM t"`), warned,
			"1 key, AUTO_INCREMENT at 50")
		m.want("nextval('s', 'k')", "51")
	})

	t.Run("privileges", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence,
			deletedOrders+"; DROP USER watcher; CREATE USER watcher; GRANT SELECT ON v TO watcher")
		entry := mysqlEntry("none", "{query: SELECT id FROM v, table: t, column: id}")
		m.run(advance.Options{DryRun: true}, entry, warned, "lacks the privilege SELECT", "in doubt")

		m.db.Exec("GRANT SELECT (number) ON t TO watcher")
		m.followHints(m.run(advance.Options{}, entry, doubted, "lacks the privilege SELECT",
			"lacks the privilege PROCESS", "lacks the privilege "+monitor(s)))
		m.run(advance.Options{}, entry, warned, passed)
	})

	if s.IsMariaDB {
		t.Run("sequence", func(t *testing.T) {
			m := newMySQLShop(t, s, plainSequence,
				"CREATE SEQUENCE q CACHE 10; CREATE TABLE t (id int DEFAULT (NEXT VALUE FOR q)); "+
					"INSERT INTO t VALUES ()")
			out := m.run(advance.Options{}, mysqlPlain, doubted, "default is a sequence")
			m.run(advance.Options{}, mysqlEntry("none", "{query: SELECT id FROM t WHERE id > 0, table: t, column: id}"),
				doubted, "default is a sequence")
			hinted := strings.Replace(regexp.MustCompile(`\[\{.*\}\]`).FindString(out), "…", "id FROM t", 1)
			m.run(advance.Options{}, mysqlEntry("none", hinted), clean, "at 10")
		})
	} else {
		t.Run("TABLE", func(t *testing.T) {
			m := newMySQLShop(t, s, plainSequence, deletedOrders)
			m.run(advance.Options{}, mysqlEntry("none", "TABLE v"), doubted, "does not have the form")
		})
	}
}

// TestMySQLWriters has a gap at the number 2.
func TestMySQLWriters(t *testing.T) {
	t.Parallel()

	s := mysqlserver.ForTest(t)
	table := tableOf("int", "text", "(1, 'x', 'p'), (3, 'x', 'q'), (NULL, 'x', 'w')")
	const insert = "INSERT INTO t VALUES (2, 'x', 'late')"
	fill := advance.Options{Gaps: advance.FillGaps}

	t.Run("readers", func(t *testing.T) {
		m := newMySQLShop(t, s, gapless, table)
		s.Connect(t, "shop").Exec("BEGIN; SELECT * FROM t")
		s.Connect(t, "shop").Exec("BEGIN; SELECT * FROM t FOR UPDATE")
		m.run(fill, mysqlGapless, clean, "1 number assigned")
	})

	t.Run("open", func(t *testing.T) {
		m := newMySQLShop(t, s, gapless+"CREATE SEQUENCE o", table)
		s.Connect(t, "shop").Exec("BEGIN; " + insert)

		ordinary := strings.Replace(mysqlPlain, "{s:", "{o:", 1)
		m.run(advance.Options{}, ordinary, doubted, "is still open")
		m.run(advance.Options{Check: true}, ordinary, clean)

		out := m.run(fill, mysqlGapless, failed, "may be storing a number")
		m.db.Exec(regexp.MustCompile(`KILL \d+`).FindString(out))
		m.run(advance.Options{Gaps: advance.FillGaps, Waits: advance.Waits{Commit: time.Minute}}, mysqlGapless, clean)
	})

	t.Run("commits in time", func(t *testing.T) {
		m := newMySQLShop(t, s, gapless, table)
		writer := s.Connect(t, "shop")
		writer.Exec("BEGIN; " + insert)

		committed := make(chan error, 1)
		time.AfterFunc(500*time.Millisecond, func() { committed <- writer.TryExec("COMMIT") })
		m.run(advance.Options{Gaps: advance.FillGaps, Waits: advance.Waits{Commit: time.Minute}}, mysqlGapless, clean)
		m.want("nextval('s', 'x', 'w')", "4")
		if err := <-committed; err != nil {
			t.Error(err)
		}
	})

	// Just before the command looks, another session fills the server's cache, and then a transaction starts.
	t.Run("hidden by the cache", func(t *testing.T) {
		m := newMySQLShop(t, s, gapless, table)
		writer := s.Connect(t, "shop")
		o := fill
		o.Progress = func(_, _ int, step string) {
			if step == "reading s" {
				writer.Exec("SELECT * FROM information_schema.INNODB_TRX; BEGIN; " + insert)
			}
		}
		o.DryRun = true
		m.run(o, mysqlGapless, failed, "may be storing a number")
	})

	t.Run("prepared", func(t *testing.T) {
		m := newMySQLShop(t, s, gapless, table)
		writer := s.Connect(t, "shop")
		id := writer.Value("SELECT CONNECTION_ID()")
		writer.Exec("XA START 'x'; " + insert + "; XA END 'x'; XA PREPARE 'x'")
		writer.Close()
		sqltest.Eventually(t, "the session has closed", func() bool {
			return m.db.Value("SELECT count(*) FROM information_schema.PROCESSLIST WHERE ID = "+id) == "0"
		})

		m.run(fill, mysqlGapless, failed, "a prepared transaction", "XA RECOVER")
		m.db.Exec("XA ROLLBACK 'x'")
		m.run(fill, mysqlGapless, clean)
	})

	t.Run("read-only", func(t *testing.T) {
		m := newMySQLShop(t, s, plainSequence, table+"; SET GLOBAL read_only = 1")
		m.run(advance.Options{}, mysqlPlain, doubted, "is read-only")
		m.run(advance.Options{Check: true}, mysqlPlain, clean)
		m.db.Exec("SET GLOBAL read_only = 0")
	})

	if !s.IsMariaDB {
		t.Run("multi-primary", func(t *testing.T) {
			m := newMySQLShop(t, s, plainSequence, table)
			m.db.Exec("INSTALL PLUGIN group_replication SONAME 'group_replication.so'")
			defer m.db.Exec("UNINSTALL PLUGIN group_replication")

			m.db.Exec("SET GLOBAL group_replication_group_name = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa'")
			m.run(advance.Options{}, mysqlPlain, clean)
			m.db.Exec("SET GLOBAL group_replication_single_primary_mode = OFF")
			m.run(advance.Options{}, mysqlPlain, doubted, "on the other nodes")
			m.run(advance.Options{Check: true}, mysqlPlain, clean)
		})
	}

	t.Run("replica", func(t *testing.T) { testMySQLReplica(t, s, table) })
}

// testMySQLReplica makes a server the writable replica of another, through a channel that has a name.
func testMySQLReplica(t *testing.T, s *mysqlserver.Server, table string) {
	primary := mysqlserver.ForTest(t, "--log-bin=log")
	m := newMySQLShop(t, s, plainSequence, table)

	channel := func(sql string) string { return fmt.Sprintf(sql, "") + " FOR CHANNEL 'eu'" }
	change := "CHANGE REPLICATION SOURCE%s TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'root', GET_SOURCE_PUBLIC_KEY = 1, SOURCE_PORT = "
	if s.IsMariaDB {
		channel = func(sql string) string { return fmt.Sprintf(sql, " 'eu'") }
		change = "CHANGE MASTER%s TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'root', MASTER_PORT = "
	}

	m.db.Exec(channel(fmt.Sprint(change, primary.Port)))
	m.run(advance.Options{}, mysqlPlain, doubted, "is a replica")
	m.run(advance.Options{Check: true}, mysqlPlain, clean)

	primary.Connect(t, "").Exec("CREATE DATABASE other")
	m.db.Exec(channel("START REPLICA%s IO_THREAD"))
	sqltest.Eventually(t, "the replica has received a change", func() bool {
		out, _ := m.try(advance.Options{DryRun: true}, mysqlPlain)
		return strings.Contains(out, "has not replayed all that it has received")
	})

	m.db.Exec(channel("STOP REPLICA%s") + "; " + channel("RESET REPLICA%s ALL"))
	m.run(advance.Options{}, mysqlPlain, clean)
}
