package keyext_test

import (
	"runtime"
	"testing"
)

// TestLookupsDoNotScan counts allocations, of which a scan makes at least one per row.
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
		c.expect(sql, want) // The first run can load parts of the system catalogs.
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.expect(sql, want)
		runtime.ReadMemStats(&after)
		if n := after.Mallocs - before.Mallocs; n > rows/4 {
			t.Errorf("%s: %d allocations for a table with %d rows", sql, n, rows)
		}
	}
}
