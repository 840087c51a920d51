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
	c.exec("CREATE VIEW versions AS SELECT xmin::text::bigint AS version FROM t")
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
		SELECT # FROM t UNION SELECT 5 ORDER BY 1
		SELECT 5 AS x UNION ALL SELECT # FROM t UNION ALL SELECT 6 ORDER BY x
		SELECT 5 INTERSECT SELECT # FROM t ORDER BY 1
		SELECT # FROM t EXCEPT SELECT 5 ORDER BY 1
		SELECT FROM t WHERE (xmin::text || '')::bigint > 5
		SELECT FROM t WHERE ('0' || xmin)::bigint > 5
		SELECT FROM t WHERE split_part(xmin::text, ':', 1)::bigint > 5
		SELECT FROM t WHERE concat(xmin)::bigint > 5
		SELECT FROM t WHERE format('%s', xmin)::bigint > 5
		SELECT FROM t WHERE to_number(xmin::text, '9999999999') > 5
		SELECT FROM t WHERE to_jsonb(#)::bigint > 5
		SELECT FROM t WHERE (ARRAY[#])[1] > 5
		SELECT FROM t WHERE (ROW(n, #)).f2 > 5
		SELECT FROM t ORDER BY lpad(xmin::text, 10, '0') || n
		SELECT FROM t ORDER BY (#, n)
		SELECT FROM t WHERE int8gt(#, 5)
		SELECT FROM t WHERE text_le(xmin::text, '5')
		SELECT text_larger(xmin::text, '5') FROM t
		SELECT lag(#) OVER () > 5 FROM t
		SELECT 5 > ALL (array_agg(#)) FROM t
		SELECT FROM t WHERE int8eq(#, txid_current())
		SELECT CASE xmin::text WHEN txid_current()::text THEN 1 END FROM t
		SELECT CASE txid_current() WHEN # THEN 1 END FROM t
		SELECT FROM t, txid_current() x WHERE # = x
		SELECT FROM t WHERE # IN (SELECT txid_current())
		WITH me AS (SELECT txid_current() % 4294967296 AS x) SELECT FROM t, me WHERE # = x
		SELECT FROM (SELECT # AS x FROM t) s WHERE x > 5
		SELECT FROM (SELECT # AS x FROM t) s FULL JOIN (SELECT 5 AS x) o USING (x) WHERE x > 5
		SELECT FROM t, LATERAL (VALUES (1), (#)) s (x) WHERE x > 5
		SELECT FROM t, unnest(ARRAY[#]) x WHERE x > 5
		WITH s AS (UPDATE t SET n = 1 RETURNING # AS x) SELECT max(x) FROM s
		SELECT FROM versions WHERE version > 5
		DELETE FROM t WHERE age(xmin) > 5
		INSERT INTO t VALUES (1) RETURNING # + 1
		DO 'BEGIN PERFORM age(xmin) FROM t; END'`) {
		sql = strings.ReplaceAll(sql, "#", "xmin::text::bigint")
		if got := c.ask(query(sql)); got.code != "0A000" || !strings.Contains(got.message, "system column xmin") {
			t.Errorf("%s\ngot %s %s", sql, got.code, got.message)
		}
	}
}
