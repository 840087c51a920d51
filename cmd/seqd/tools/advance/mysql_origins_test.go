package advance

import (
	"testing"

	"seqd/cmd/seqd/tools/pgsql"
)

// selectedColumns maps each query to its schema, table and column, or to "" if it must not be traced. A
// question mark follows if the query is not plain.
var selectedColumns = map[string]string{
	"SELECT id FROM orders;":                       "|orders|id",
	"select\n\tid\r\nfrom shop.bestellübersicht":   "shop|bestellübersicht|id",
	"SELECT `a``b` FROM `x.y`.`from t`":            "x.y|from t|a`b",
	"SELECT CONCAT(a, '/', b), 'x', n FROM t":      "|t|n",
	"SELECT id FROM a UNION SELECT id FROM b":      "",
	"SELECT k, id FROM a UNION SELECT k, n FROM b": "",
	"SELECT k, 1 UNION SELECT k, n FROM b":         "",
	"SELECT k, n + 1 -- , n FROM t":                "",
	"SELECT id FROM a, b":                          "|a|id?",
	"SELECT id FROM a WHERE id > 0":                "|a|id?",
	"SELECT x.id FROM a AS x JOIN b":               "|a|id?",
	"SELECT b.id FROM a JOIN b":                    "",
	"SELECT k, number AS id FROM a":                "",
	"SELECT k, GREATEST(n, id) FROM a":             "",
	"SELECT id FROM (SELECT n id FROM a) a":        "",
	"SELECT id + 1 FROM a":                         "",
	"SELECT number id FROM a":                      "",
	"SELECT max(id) FROM a":                        "|a|id?",
	"WITH a AS (SELECT 1 id) SELECT id FROM a":     "",
}

func TestSelectedColumn(t *testing.T) {
	for sql, want := range selectedColumns {
		got := ""
		if s, found := selectedColumn(pgsql.Written(sql)); found {
			got = s.schema + "|" + s.table + "|" + s.column
			if !s.isPlain {
				got += "?"
			}
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", sql, got, want)
		}
	}
}

// FuzzSelectedColumn checks that the names of a traced query survive quoting.
func FuzzSelectedColumn(f *testing.F) {
	for sql := range selectedColumns {
		f.Add(sql)
	}

	f.Fuzz(func(t *testing.T, sql string) {
		s, found := selectedColumn(pgsql.Written(sql))
		if !found {
			return
		}

		quoted := pgsql.Backquoted(s.table) + "." + pgsql.Backquoted(s.column)
		match := tableOnly.FindStringSubmatch(quoted.String())
		if match == nil || unquote(match[1]) != s.table || unquote(match[2]) != s.column {
			t.Errorf("%q: the names %q and %q have become %q", sql, s.table, s.column, match)
		}
	})
}
