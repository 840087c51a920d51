package session_test

import (
	"strings"
	"testing"
)

// TestXminIsNoTransactionID checks the statements that would take xmin for a transaction ID. The scenario file
// row_versions has those that work.
func TestXminIsNoTransactionID(t *testing.T) {
	c := logIn(t, startServer(t).Pipe())
	c.exec("CREATE TABLE t (id int); CREATE TEMP TABLE tmp (id int); CREATE DOMAIN d AS bigint")

	// A dump can have such a view.
	c.exec("CREATE VIEW v AS SELECT id, age(xmin) FROM t ORDER BY xmin::text")
	c.exec("SELECT pg_get_viewdef('v'); ALTER TABLE t RENAME id TO n")

	for sql := range strings.Lines(`TABLE v
		SELECT FROM t WHERE # >= 5
		SELECT FROM tmp WHERE '5' < xmin::text
		SELECT FROM t WHERE # BETWEEN 1 AND 5
		SELECT FROM t WHERE 5 NOT BETWEEN # AND 9
		SELECT FROM t WHERE (#, n) > (5, 1)
		SELECT FROM t WHERE # > ANY ('{5}')
		SELECT FROM t WHERE # > ALL (SELECT 5)
		SELECT 5 > ALL (SELECT # FROM t)
		SELECT 5 > ALL (ARRAY(SELECT # FROM t))
		SELECT 5 > (SELECT # FROM t)
		SELECT FROM t WHERE coalesce(nullif(#, 0), 1) > 5
		SELECT FROM t WHERE CASE WHEN n > 0 THEN # END > 5
		SELECT FROM t WHERE int8(xmin::varchar(20)::int)::d::numeric(20) > 5
		SELECT FROM t WHERE xmin::text::xid8 < pg_current_xact_id()
		SELECT FROM t WHERE xmin = pg_current_xact_id()::xid
		SELECT FROM t WHERE xmin::text <> (SELECT txid_current() % 4294967296)::text
		SELECT FROM (SELECT xmin FROM t) s WHERE # > 5
		SELECT # AS x FROM t ORDER BY x
		SELECT # FROM t GROUP BY 1 HAVING # > 5
		SELECT array_agg(n ORDER BY #) FROM t
		SELECT rank() OVER (ORDER BY #) FROM t
		SELECT max(xmin::text) FROM t
		SELECT sum(#) OVER () FROM t
		SELECT greatest(#, 5) FROM t
		SELECT txid_current() - # FROM t
		SELECT -# FROM t
		SELECT mod(#, 2) FROM t
		SELECT age(xmin) FROM t
		SELECT txid_status(#) FROM t
		SELECT pg_visible_in_snapshot(xmin::text::xid8, '1:2:') FROM t
		DELETE FROM t WHERE age(xmin) > 5
		INSERT INTO t VALUES (1) RETURNING # + 1
		DO 'BEGIN PERFORM age(xmin) FROM t; END'`) {
		sql = strings.ReplaceAll(sql, "#", "xmin::text::bigint")
		if got := c.ask(query(sql)); got.code != "0A000" || !strings.Contains(got.message, "system column xmin") {
			t.Errorf("%s\ngot %s %s", sql, got.code, got.message)
		}
	}
}
