package querytest

import (
	"bytes"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/session/sessiontest"
)

// connectInProcess starts an in-process server and returns a connection to it.
func connectInProcess(t *testing.T) *pgconn.PgConn {
	t.Helper()

	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })

	conn, err := pgconn.Connect(t.Context(), "postgres://postgres@"+server.Addr()+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Conn().Close() })

	return conn
}

// runSQL executes statements and returns one line for each of their rows.
func runSQL(t *testing.T, conn *pgconn.PgConn, sql string) (lines []string) {
	t.Helper()

	results, err := conn.Exec(t.Context(), sql).ReadAll()
	if err != nil {
		t.Fatalf("%.1000s: %v", sql, err)
	}

	for _, result := range results {
		for _, row := range result.Rows {
			for i := range row {
				if row[i] == nil {
					row[i] = []byte("NULL")
				}
			}
			lines = append(lines, string(bytes.Join(row, []byte("|"))))
		}
	}

	return lines
}

// allocationsOf counts the heap allocations of statements, in a transaction that is rolled back. Reading a row of the
// test table allocates its strings, so the count grows with the number of rows visited.
func allocationsOf(t *testing.T, conn *pgconn.PgConn, sql string) float64 {
	t.Helper()

	sql = "BEGIN; " + sql + "; ROLLBACK"
	runSQL(t, conn, sql) // The first run builds the indexes.
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	runSQL(t, conn, sql)
	runtime.ReadMemStats(&after)

	return float64(after.Mallocs - before.Mallocs)
}

const growthSchema = `
	CREATE TABLE a (id int PRIMARY KEY, v text, w text, k int, j int, at timestamptz, state text, n numeric);
	CREATE INDEX ON a (v);
	CREATE INDEX ON a (lower(w));
	CREATE INDEX ON a (k, j DESC);
	CREATE INDEX ON a (at);
	CREATE INDEX ON a (n) WHERE state = 'new';
	INSERT INTO a SELECT g, 'v' || g, 'W' || g, g % 2, g, '2020-01-01'::timestamptz + g * interval '1 day',
		CASE WHEN g % 100 = 0 THEN 'new' END, -g FROM generate_series(1, $N) g;
	CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES a ON DELETE CASCADE, note text);
	INSERT INTO child SELECT id, id, v FROM a`

// constantWork lists statements whose work does not depend on the size of the table.
var constantWork = []string{
	"SELECT min(id), max(id), max(v) FROM a",
	"SELECT max(j) FROM a WHERE k = 1",
	"SELECT * FROM a WHERE id BETWEEN 10 AND 13::bigint",
	"SELECT * FROM a WHERE id IN (1, 5, 9) OR v = 'v7'",
	"SELECT * FROM a WHERE lower(w) = 'w7'",
	"SELECT * FROM a WHERE lower(w) BETWEEN 'w77x' AND 'w77y'",
	"SELECT * FROM a WHERE v LIKE 'v77x%'",
	"SELECT * FROM a WHERE v IS NULL",
	"SELECT * FROM a WHERE k = 1 AND j < 9",
	"SELECT * FROM a WHERE at < date '2020-01-09'",
	"SELECT * FROM a ORDER BY v DESC LIMIT 3",
	"SELECT * FROM a ORDER BY k DESC, j LIMIT 3",
	"SELECT * FROM a ORDER BY at, state LIMIT 3",
	"SELECT * FROM a WHERE state = 'new' ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED",
	"SELECT * FROM a x JOIN a y ON y.k = x.k AND y.j = x.j WHERE x.id = 5",
	"SELECT * FROM a x JOIN a y ON lower(y.w) = x.v WHERE x.id = 5",
	"UPDATE a SET state = 'old' WHERE id < 4; SELECT max(v) FROM a",
	"DELETE FROM a WHERE id < 4",
	"INSERT INTO a (id) SELECT max(id) + 1 FROM a; INSERT INTO a (id) SELECT max(id) + 1 FROM a",
}

// linearWork lists statements that do constant work for each row of the table.
var linearWork = []string{
	"SELECT sum((SELECT min(id) FROM a y WHERE y.id > x.id)) FROM a x",
	"SELECT sum((SELECT max(id) FROM a y WHERE y.w = x.w)) FROM a x",
	"SELECT count(*) FROM a x WHERE EXISTS (SELECT FROM a y WHERE y.v > x.v)",
	"SELECT count(*) FROM a x JOIN a y ON y.id BETWEEN x.id AND x.id + 2 AND y.v || x.v <> ''",
	"SELECT count(*) FROM a y JOIN a x ON y.id BETWEEN x.j AND x.j + 2 AND y.v || x.v <> ''",
	"SELECT count(*) FROM a x JOIN a y ON y.k = x.k AND y.w = x.w",
	"SELECT count(*) FROM a x JOIN a y ON y.v || x.v <> '' AND y.k = x.k AND y.j BETWEEN x.j AND x.j + 2",
	"UPDATE child SET id = -child.id FROM a WHERE child.id = a.j",
}

func TestIndexedWorkGrowsWithTheResult(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const small, factor = 200, 4
	var conns []*pgconn.PgConn
	for _, rows := range []int{small, factor * small} {
		conns = append(conns, connectInProcess(t))
		runSQL(t, conns[len(conns)-1], strings.ReplaceAll(growthSchema, "$N", strconv.Itoa(rows)))
	}

	check := func(list []string, limit float64) {
		for _, sql := range list {
			if a, b := allocationsOf(t, conns[0], sql), allocationsOf(t, conns[1], sql); b > limit*a {
				t.Errorf("%s: %.0f allocations for %d rows, but %.0f for %d", sql, a, small, b, factor*small)
			}
		}
	}

	check(constantWork, 1.5)
	check(linearWork, 1.5*factor)
}

// A dump's load, or an earlier release, can store a row whose key fails in an index that is not unique.
func TestFailingIndexKeyFallsBackToScan(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, "SET seqd.skip_unsupported = on; SET check_function_bodies = off")
	runSQL(t, conn, "CREATE TABLE t (x int); CREATE INDEX ON t ((12 / x)); INSERT INTO t VALUES (3), (0), (6), (2)")
	runSQL(t, conn, "RESET ALL")

	for _, test := range [][2]string{
		{"SELECT x FROM t WHERE x <> 0 AND 12 / x = 4", "3"},
		{"SELECT x FROM t WHERE x <> 0 ORDER BY 12 / x LIMIT 2", "6 3"},
		{"SELECT max(12 / x) FROM t WHERE x <> 0", "6"},
		{"DELETE FROM t WHERE x = 0; SELECT x FROM t ORDER BY 12 / x DESC LIMIT 1", "2"},
	} {
		if got := strings.Join(runSQL(t, conn, test[0]), " "); got != test[1] {
			t.Errorf("%s: got %s, want %s", test[0], got, test[1])
		}
	}
}

// A scan of the catalog in any of these statements allocates memory for each table.
func TestDDLDoesNotScanTheCatalog(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn,
		"CREATE TYPE e AS ENUM ('a'); CREATE TABLE uses (x e DEFAULT 'a'); CREATE ROLE r; GRANT SELECT ON uses TO r")
	tables := 0

	work := func(size int) (counts []float64) {
		var sql strings.Builder
		for ; tables < size; tables++ {
			sql.WriteString("CREATE TABLE t" + strconv.Itoa(tables) + " (x int DEFAULT 1 CHECK (x > 0));")
		}

		runSQL(t, conn, sql.String())
		for _, sql := range catalogStatements {
			counts = append(counts, allocationsOf(t, conn, sql))
		}

		return counts
	}

	small := work(100)
	large := work(800)
	for i, sql := range catalogStatements {
		if large[i] > 1.5*small[i] {
			t.Errorf("%s: %.0f allocations with 100 tables, but %.0f with 800", sql, small[i], large[i])
		}
	}
}

var catalogStatements = []string{
	"DROP OWNED BY r; DROP ROLE r",
	"ALTER TYPE e RENAME VALUE 'a' TO 'b'",
	"DROP TYPE e CASCADE",
}
