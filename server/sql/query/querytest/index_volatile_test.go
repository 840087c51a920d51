package querytest

import (
	"slices"
	"testing"
)

// TestIndexesKeepVolatileCalls checks that an index changes neither the number of calls of nextval nor the rows that
// receive its values.
func TestIndexesKeepVolatileCalls(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, `CREATE SEQUENCE s; CREATE TABLE copy (id int8 DEFAULT nextval('s'), source int);
		CREATE TABLE t (id int, k int, v int, n int8);
		INSERT INTO t SELECT g, g % 20, g * 7919 % 300 FROM generate_series(1, 300) g`)

	for _, sql := range []string{
		`SELECT id, nextval('s') FROM t WHERE v > 10`,
		`SELECT id, nextval('s') FROM (SELECT * FROM t) q WHERE k IN (7, 3, 5)`,
		`SELECT id, nextval('s') FROM t WHERE v > 10 ORDER BY id % 3`,
		`SELECT max(id) FROM t WHERE v > 10 AND nextval('s') % 7 = 0`,
		`SELECT id FROM t WHERE nextval('s') > 0 ORDER BY v LIMIT 3`,
		`SELECT id FROM t ORDER BY k, nextval('s') LIMIT 3`,
		`INSERT INTO copy (source) SELECT id FROM t WHERE v > 10 RETURNING *`,
		`INSERT INTO copy (source) SELECT id FROM t WHERE k = 4 AND id > 50 OR v = 57 OR v = 19 OR k = 1 RETURNING *`,
		`UPDATE t SET n = nextval('s') WHERE v > 10 RETURNING id, n`,
	} {
		run := func(indexes string) []string {
			return runSQL(t, conn, "BEGIN; SELECT setval('s', 1);"+indexes+sql+"; SELECT nextval('s'); ROLLBACK")
		}
		if want, got := run(""), run("CREATE INDEX ON t (k); CREATE INDEX ON t (v DESC);"); !slices.Equal(got, want) {
			t.Errorf("%s\nwith indexes:    %v\nwithout indexes: %v", sql, got, want)
		}
	}
}
