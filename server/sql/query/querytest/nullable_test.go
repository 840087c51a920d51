package querytest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// explained is the part of a plan node that sqlx reads.
type explained struct {
	Join   string `json:"Join Type"`
	Side   string `json:"Parent Relationship"`
	Output []string
	Plans  []explained
}

// nullableOutputs returns the outputs that sqlx attributes to outer joins.
func (n explained) nullableOutputs() (list []string) {
	if n.Join == "Full" || n.Side == "Inner" {
		list = slices.Clone(n.Output)
	}

	if n.Join == "Left" || n.Join == "Right" {
		for _, child := range n.Plans {
			list = append(list, child.nullableOutputs()...)
		}
	}

	return list
}

// inferNullable reports for each column of a prepared statement whether Rust's sqlx takes it to be nullable.
func inferNullable(t *testing.T, conn *pgconn.PgConn, s *pgconn.StatementDescription) (nullable []bool) {
	for _, f := range s.Fields {
		notNull := runSQL(t, conn,
			fmt.Sprintf("SELECT attnotnull FROM pg_attribute WHERE attrelid = %d AND attnum = %d",
				f.TableOID, f.TableAttributeNumber))
		nullable = append(nullable, !slices.Contains(notNull, "t"))
	}

	sql := "EXPLAIN (VERBOSE, FORMAT JSON) EXECUTE " + s.Name
	if len(s.ParamOIDs) > 0 {
		sql += "(NULL)"
	}

	var plans []struct{ Plan explained }
	if err := json.Unmarshal([]byte(runSQL(t, conn, sql)[0]), &plans); err != nil {
		t.Fatal(err)
	}

	root := plans[0].Plan
	for _, output := range root.nullableOutputs() {
		if i := slices.Index(root.Output, output); i >= 0 && i < len(nullable) {
			nullable[i] = true
		}
	}

	return nullable
}

// The rows make every column of these queries NULL at least once, unless it can never be NULL.
const nullableTables = `CREATE TABLE a (id int PRIMARY KEY, x int NOT NULL); INSERT INTO a VALUES (1, 1), (2, 1), (3, 1);
CREATE TABLE b (id int PRIMARY KEY, y int NOT NULL); INSERT INTO b VALUES (1, 1), (2, 1), (4, 1);
CREATE TABLE c (id int PRIMARY KEY, z int NOT NULL); INSERT INTO c VALUES (1, 1), (3, 1), (5, 1);
CREATE VIEW v AS SELECT y FROM a LEFT JOIN b USING (id)`

var nullableQueries = []string{
	"SELECT * FROM a JOIN b ON b.id = a.id",
	"SELECT a.id, b.id, b.id, b.y + 1, y AS id_1 FROM a LEFT JOIN b ON b.id = a.id",
	"SELECT * FROM a RIGHT JOIN b ON b.id = a.id",
	"SELECT * FROM a FULL JOIN b ON b.id = a.id",
	"SELECT * FROM a LEFT JOIN b USING (id)",
	"SELECT * FROM a RIGHT JOIN b USING (id)",
	"SELECT * FROM a LEFT JOIN b USING (id) LEFT JOIN c USING (id)",
	"SELECT * FROM a LEFT JOIN b USING (id) RIGHT JOIN c USING (id)",
	"SELECT * FROM a LEFT JOIN b USING (id) JOIN c USING (id)",
	"SELECT * FROM a LEFT JOIN b USING (id) LEFT JOIN (SELECT z AS y FROM c) c USING (y)",
	"SELECT * FROM a LEFT JOIN (b JOIN c USING (id)) ON b.id = a.id",
	"SELECT * FROM (a LEFT JOIN b USING (id)) j",
	"SELECT * FROM a LEFT JOIN b USING (id) JOIN c ON z = y",
	"SELECT * FROM (a LEFT JOIN b USING (id) JOIN c ON z = y) RIGHT JOIN a d ON d.id = a.id",
	"SELECT * FROM (SELECT id::int2 FROM b) b JOIN a USING (id)",
	"SELECT * FROM c, a p LEFT JOIN a q ON q.id = p.id + $1",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE x = $1 ORDER BY x LIMIT 9",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE y = $1",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE y IN (1, 2) AND x > 0",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE y IS NOT NULL",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE y IS NULL",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE y = 1 OR x = 1",
	"SELECT * FROM a LEFT JOIN b USING (id) WHERE coalesce(y, 1) = 1 AND y <> ALL ('{}')",
	"SELECT * FROM a FULL JOIN b ON b.id = a.id WHERE x = 1",
	"SELECT * FROM (a LEFT JOIN b USING (id)) j WHERE x = 1",
	"SELECT * FROM c LEFT JOIN (SELECT * FROM a LEFT JOIN b USING (id)) s USING (id) WHERE x = 1",
	"SELECT DISTINCT x, y FROM a LEFT JOIN b USING (id)",
	"SELECT a.id, x, y FROM a LEFT JOIN b USING (id) GROUP BY a.id, b.id ORDER BY count(*)",
	"SELECT x, id FROM a GROUP BY x, ROLLUP (id)",
	"SELECT * FROM (SELECT x, id FROM a WHERE x = 1 GROUP BY CUBE (x, id)) s",
	"SELECT * FROM (SELECT x, y FROM a LEFT JOIN b USING (id) OFFSET 0) s (p, q)",
	"WITH w AS (SELECT x, y FROM a LEFT JOIN b USING (id)) SELECT * FROM w, w w2",
	"WITH w AS (TABLE b) SELECT * FROM a LEFT JOIN w USING (id)",
	"WITH RECURSIVE w AS (SELECT id FROM a UNION SELECT NULL FROM w) TABLE w",
	"SELECT x FROM a UNION SELECT y FROM v",
	"SELECT * FROM a, v",
	"SELECT * FROM a LEFT JOIN LATERAL (SELECT a.x, y FROM b WHERE b.id = a.id) s ON true",
	"SELECT s.* FROM a LEFT JOIN b USING (id), LATERAL (SELECT x, y) s",
	"INSERT INTO c SELECT id + 10, x FROM a LEFT JOIN b USING (id) RETURNING *",
	"UPDATE c SET z = 2 FROM a LEFT JOIN b USING (id) WHERE c.id = a.id RETURNING z, x, y",
	"WITH w AS (DELETE FROM c USING a LEFT JOIN b USING (id) WHERE c.id = a.id RETURNING z, x, y) TABLE w",
	"INSERT INTO c VALUES (9, 9) RETURNING id, old.z",
	"MERGE INTO c USING a ON a.id = c.id WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING z, x",
}

// TestSQLxInfersNullability compares the conclusions of sqlx with the rows that each query returns.
func TestSQLxInfersNullability(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, nullableTables)

	for i, sql := range nullableQueries {
		s, err := conn.Prepare(t.Context(), fmt.Sprint("s", i), sql, nil)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}

		want := make([]bool, len(s.Fields))
		for _, row := range runSQL(t, conn, "BEGIN; "+strings.ReplaceAll(sql, "$1", "1")+"; ROLLBACK") {
			for column, v := range strings.Split(row, "|") {
				want[column] = want[column] || v == "NULL"
			}
		}

		if got := inferNullable(t, conn, s); !slices.Equal(got, want) {
			t.Errorf("%s: got nullable columns %v, want %v", sql, got, want)
		}
	}
}
