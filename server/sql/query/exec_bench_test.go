package query

import (
	"testing"

	"seqd/server/sql/pgtypes"
)

// BenchmarkSmallCalls shows what the Meter costs for small values. Each statement processes 1,000 rows.
func BenchmarkSmallCalls(b *testing.B) {
	for name, expression := range map[string]string{
		"integer": "a + 1 > a * 2",
		"equal":   "$1 = 'other'",
		"concat":  "$1 || $1",
		"like":    "$1 LIKE '%name%'",
		"regex":   "$1 ~ 'n.me'",
		"lower":   "length(lower(substr($1, 2, 8)))",
		"cast":    "a::text",
		"array":   "ARRAY[a, a]::text",
		"json":    "to_jsonb($1::text) ->> 0",
	} {
		b.Run(name, func(b *testing.B) {
			benchmarkExecute(b, "SELECT count("+expression+") FROM generate_series(1, 1000) a",
				pgtypes.NewText("A short name"))
		})
	}
}
