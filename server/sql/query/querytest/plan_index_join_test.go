package querytest

import "testing"

// TestRangeJoinRunsSubqueryOncePerRow checks that an index does not multiply the runs of a subquery that depends on
// only one side of a join.
func TestRangeJoinRunsSubqueryOncePerRow(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, `CREATE TABLE t AS SELECT g AS id, 'row' || g AS name FROM generate_series(1, 40) g`)
	const sql = `SELECT count(*) FROM t a LEFT JOIN t b ON b.id < a.id AND (SELECT max(name) FROM t c WHERE c.id + b.id > 3) > ''`
	without := allocationsOf(t, conn, sql)
	runSQL(t, conn, `CREATE INDEX ON t (id)`)

	if with := allocationsOf(t, conn, sql); with > 3*without {
		t.Errorf("%.0f allocations with the index, %.0f without it", with, without)
	}
}
