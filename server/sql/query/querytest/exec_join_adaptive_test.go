package querytest

import (
	"log/slog"
	"reflect"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/session/sessiontest"
)

// TestJoinMethodsAgree compares joins that use lookups and hash tables with plain nested loops. Each {a = b} is run
// once as an equality, and once in a form that the planner cannot use. The tables are large enough for the joins to
// switch from lookups to hash tables, and they have NULLs and duplicates in every key.
func TestJoinMethodsAgree(t *testing.T) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	conn, err := pgconn.Connect(t.Context(), "postgres://postgres@"+server.Addr()+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())

	run := func(sql string) [][][]byte {
		results, err := conn.Exec(t.Context(), sql).ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return results[0].Rows
	}

	run(`CREATE TABLE a AS SELECT i AS id, nullif(i % 5, 4) AS k, nullif(i % 7, 6) AS j FROM generate_series(1, 40) i;
		CREATE TABLE b AS SELECT i AS id, nullif(i % 4, 3) AS k, nullif(i % 9, 2) AS j FROM generate_series(1, 60) i;
		CREATE INDEX ON b (k); CREATE INDEX ON b (id)`)

	equality := regexp.MustCompile(`\{(.*?)\}`)
	for _, sql := range []string{
		`SELECT a.id, b.id FROM a JOIN b ON {b.k = a.k} AND {a.j = b.j}`,
		`SELECT a.id, b.id FROM a LEFT JOIN b ON {b.k = a.k} AND {b.j = a.j} AND b.id > a.id`,
		`SELECT a.id, b.id FROM a LEFT JOIN b ON {b.k = a.k} AND a.j > 2 WHERE {b.j = 3}`,
		`SELECT a.id, b.id, c.id FROM a LEFT JOIN b ON {b.id = a.id * 2} LEFT JOIN a c ON {c.j = b.j} WHERE {c.k = a.k}`,
		`SELECT a.id, b.id, c.id FROM a LEFT JOIN (b JOIN a c ON {c.j = b.j}) ON {b.k = a.k} AND {c.k = a.j}`,
		`SELECT a.id, b.id, c.id FROM a LEFT JOIN (b LEFT JOIN a c ON {c.id = b.id}) ON {b.k = a.k} AND {coalesce(c.j, b.j) = a.j}`,
		`SELECT a.id, u.* FROM a LEFT JOIN (SELECT k, j FROM b UNION ALL SELECT 1, 1 UNION ALL SELECT 2, j FROM a) u ON {u.k = a.k} AND {u.j = a.j}`,
		`SELECT a.id, u.* FROM a LEFT JOIN (SELECT k, j FROM b EXCEPT SELECT k, j FROM a WHERE id < 9) u ON {u.k = a.k} AND {u.j = a.j}`,
		`SELECT a.id, g.* FROM a LEFT JOIN (SELECT k, j, count(*) n FROM b GROUP BY 1, 2) g ON {g.k = a.k} AND {g.j = a.j} AND {g.n = a.k}`,
		`SELECT a.id, s.* FROM a LEFT JOIN (SELECT k, generate_series(0, j) n FROM b) s ON {s.k = a.k} AND {s.n = a.j}`,
		`SELECT a.id, s.* FROM a LEFT JOIN (SELECT b.k, c.j FROM b LEFT JOIN b c ON {c.k = b.k} AND {c.j = b.j}) s ON {s.k = a.k} AND {s.j = a.j}`,
		`SELECT id, (SELECT sum(b.id) FROM b WHERE {b.k = a.k} AND {b.j = a.j}) FROM a`,
		`SELECT id, (SELECT sum(b.id) FROM a c JOIN b ON {b.j = c.j} WHERE {c.k = a.k}) FROM a`,
		`SELECT id, (SELECT sum(b.id) FROM a c LEFT JOIN b ON {b.j = c.j} AND b.id > a.id) FROM a`,
		`SELECT id, (SELECT sum(b.id) FROM a c LEFT JOIN b ON {b.k = c.k} AND {b.j + a.k = c.j}) FROM a`,
		`SELECT id, (WITH w AS (SELECT * FROM b WHERE id > a.id) SELECT sum(w.id) FROM a c LEFT JOIN w ON {w.j = c.j}) FROM a`,
		`SELECT a.id, s.n FROM a, LATERAL (SELECT sum(n) n FROM a c LEFT JOIN generate_series(1, a.j) n ON {n = c.j}) s`,
		`WITH w AS (SELECT * FROM b) SELECT id, (SELECT sum(w.id) FROM w WHERE {w.k = a.k} AND {a.j = w.j} AND w.id > 5) FROM a`,
		`WITH w AS (SELECT * FROM b) SELECT id, (SELECT sum(w.id) FROM w WHERE {w.k = a.k} AND w.id > a.id) FROM a`,
		`SELECT id FROM a WHERE NOT EXISTS (SELECT FROM (SELECT * FROM b ORDER BY id LIMIT 3) s WHERE {s.k = a.k})`,
		`WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT a.id FROM a JOIN r ON {r.n = a.id - 1}) SELECT n FROM r`,
	} {
		sorted := "SELECT r::text FROM (" + sql + ") r ORDER BY 1"
		got := run(equality.ReplaceAllString(sorted, "$1"))
		want := run(equality.ReplaceAllString(sorted, "(SELECT $1)"))
		if len(want) == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\ngot  %s\nwant %s", sql, got, want)
		}
	}
}
