package keyext_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

func TestLookupsDoNotScan(t *testing.T) {
	const rows = 20_000
	c, _ := start(t)
	c.expect(setUp+`; INSERT INTO sequence_keys SELECT 's', n, n FROM generate_series(10001, 30000) n;
		INSERT INTO sequence_requests SELECT 's', 'one', n, n FROM generate_series(10001, 30000) n`, "")

	for sql, want := range map[string]string{
		"SELECT last_value FROM sequence_keys WHERE sequence = 's'::regclass AND key = '10007'":                                 "[[10007]]",
		"SELECT count(*) FROM sequence_keys WHERE sequence = 's'::regclass AND key IN ('10007', '10008')":                       "[[2]]",
		"SELECT count(*) FROM generate_series(10001, 10020) n JOIN sequence_keys ON sequence = 's'::regclass AND key = n::text": "[[20]]",
		"SELECT value FROM sequence_requests WHERE sequence = 's'::regclass AND key = 'one' AND request = '10007'":              "[[10007]]",
		"SELECT count(*) FROM sequence_requests WHERE sequence = 's'::regclass AND key = '10007'":                               "[[0]]",
		"SELECT count(*) FROM (TABLE sequence_keys LIMIT 1) one":                                                                "[[1]]",
		"BEGIN; DELETE FROM sequence_keys WHERE sequence = 's'::regclass AND key = '10007'; ROLLBACK":                           "",
	} {
		c.expectAllocations(sql, want, rows/4)
	}
}

func TestListsOfRequestsDoNotScan(t *testing.T) {
	const (
		rows  = 4000
		count = "SELECT count(*) FROM sequence_requests "
		list  = "'{10007,10008,10007,NULL,absent}'::text[]"
	)

	c, _ := start(t)
	c.expect(setUp+"; INSERT INTO sequence_requests SELECT 's', 'one', n, n FROM generate_series(10001, 14000) n", "")
	c.expect("SELECT nextval('s', 'two', 'other')", "")
	c.expect("CREATE TABLE done AS SELECT 'one' AS k, id FROM unnest('{10007,10008,absent}'::text[]) id", "")
	c.expect("INSERT INTO done SELECT 'one', n FROM generate_series(1, 50) n", "")

	for _, scope := range []string{
		"sequence = 's'::regclass AND key = 'one'",
		"sequence = 's'::regclass AND key IN ('one', 'two')",
		"sequence = 's'::regclass",
		"key LIKE 'o%'",
	} {
		for _, sql := range []string{
			count + "WHERE %s AND request IN ('10007', '10008')",
			count + "WHERE %s AND request = ANY (" + list + ")",
			count + "WHERE %s AND request = ANY (ARRAY(SELECT id FROM done))",
			count + "JOIN done ON request = id WHERE %s",
			count + "JOIN done ON (key, request) = (k, id) WHERE %s",
			"DEALLOCATE ALL; PREPARE p AS " + count + "WHERE %s AND request = ANY ($1); EXECUTE p(" + list + ")",
			"ROLLBACK; BEGIN; WITH d AS (DELETE FROM sequence_requests USING done WHERE %s AND request = id RETURNING 1) " +
				"SELECT count(*) FROM d",
		} {
			c.expectAllocations(fmt.Sprintf(sql, scope), "[[2]]", rows)
		}
		c.expect("ROLLBACK", "")
	}
}

// expectAllocations is like expect, and limits the number of allocations, of which a scan makes at least one per row.
func (c client) expectAllocations(sql, want string, limit uint64) {
	c.t.Helper()
	c.expect(sql, want) // The first run can load parts of the system catalogs.

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c.expect(sql, want)
	runtime.ReadMemStats(&after)

	if n := after.Mallocs - before.Mallocs; n > limit {
		c.t.Errorf("%s: %d allocations, want at most %d", sql, n, limit)
	}
}

// TestJoinWithoutKeyStopsScanning joins by request ID alone, with so many keys that each lookup is a scan.
func TestJoinWithoutKeyStopsScanning(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)

	c, _ := start(t)
	c.expect(setUp+"; INSERT INTO sequence_requests SELECT 's', n, n, 1 FROM generate_series(1, 3000) n", "")
	c.expectAllocations("SELECT count(value) FROM generate_series(1, 3000) n LEFT JOIN sequence_requests ON request = n::text",
		"[[3000]]", 3000*3000/2)
}

// TestLookupsMatchAnOrdinaryTable has sequences and lists of several sizes, because the sizes decide how a scan works.
func TestLookupsMatchAnOrdinaryTable(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)

	c, _ := start(t)
	c.expect(setUp+`; CREATE SEQUENCE wide; CREATE SEQUENCE tiny;
		INSERT INTO sequence_requests SELECT 's', n % 2, n, n FROM generate_series(1, 200) n;
		INSERT INTO sequence_requests SELECT 'wide', n, n % 7, n FROM generate_series(1, 50) n;
		INSERT INTO sequence_requests VALUES ('tiny', '1', '1', 1), ('tiny', 'x', 'x', 1)`, "")
	c.expect("CREATE TABLE plain AS TABLE sequence_requests", "")

	conditions := []string{
		"true",
		"@ = '1'",
		"@ = ANY ('{}')",
		"@ IN ('1', '2', '1', NULL)",
		"@ = ANY (ARRAY(SELECT generate_series(1, 900, 3)::text))",
		"@ IN (SELECT nullif(n / 2, 3)::varchar FROM generate_series(2, 60) n)",
		"@ NOT IN (SELECT '1')",
		"@ IN (SELECT value::text)",
		"(@ = '1' OR value = 4)",
		"(@, value) IN (('1', 1), ('2', 2), ('1', 3))",
		"(sequence, @) IN (VALUES ('s'::regclass, '1'), ('wide', '2'))",
	}
	for _, key := range conditions {
		for _, request := range conditions {
			where := strings.ReplaceAll(key, "@", "key") + " AND " + strings.ReplaceAll(request, "@", "request")
			rows := func(table string) string {
				return "ARRAY(SELECT concat_ws(' ', sequence::oid, key, request, value) " +
					"FROM " + table + " WHERE " + where + " ORDER BY 1)"
			}
			c.expect("SELECT "+rows("sequence_requests")+" = "+rows("plain"), "[[t]]")
		}
	}
}

// TestSuspendedSequencesByName checks that a condition on sequencename changes only which sequences are examined.
func TestSuspendedSequencesByName(t *testing.T) {
	c, _ := startHeld(t, "CREATE SCHEMA a; CREATE SEQUENCE a.s; CREATE SEQUENCE t; CREATE SEQUENCE s; CREATE TABLE u ()")

	const view = "seqd.suspended_sequences"
	for _, test := range [][2]string{
		{view + " WHERE sequencename = 's'", "[[a.s] [s]]"},
		{view + " WHERE sequencename = 't'", "[[t]]"},
		{view + " WHERE sequencename = 't'::text", "[[t]]"},
		{view + " WHERE sequencename = 'u'", "[]"},
		{view + " WHERE sequencename <> 's'", "[[t]]"},
		{view + " WHERE sequencename IN ('s', 't')", "[[a.s] [t] [s]]"},
		{view + " WHERE schemaname = 'a'", "[[a.s]]"},
		{view + "() v (sequence, sequencename, n) WHERE sequencename = 'a'", "[[a.s]]"},
		{view + "() WITH ORDINALITY WHERE sequencename = 't' AND ordinality = 2", "[[t]]"},
		{"ROWS FROM (" + view + "(), generate_series(1, 3)) WHERE sequencename = 't' AND generate_series = 2", "[[t]]"},
	} {
		c.expect("SELECT sequence FROM "+test[0], test[1])
	}
}
