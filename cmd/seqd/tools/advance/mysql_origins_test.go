package advance

import (
	"testing"

	"seqd/cmd/seqd/tools/pgsql"
)

// selectedColumns maps each query to its schema, table and column, or to "" if it must not be traced.
var selectedColumns = map[string]string{
	"SELECT id FROM orders;":                       "|orders|id",
	"select\n\tid\r\nfrom shop.bestellübersicht":   "shop|bestellübersicht|id",
	"SELECT `a``b` FROM `x.y`.`from t`":            "x.y|from t|a`b",
	"SELECT CONCAT(a, '/', b), 'x', n FROM t":      "|t|n",
	"SELECT id FROM a UNION SELECT id FROM b":      "",
	"SELECT k, id FROM a UNION SELECT k, n FROM b": "",
	"SELECT k, 1 UNION SELECT k, n FROM b":         "",
	"SELECT k, n + 1 -- , n FROM t":                "",
	"SELECT id FROM a, b":                          "",
	"SELECT id FROM a WHERE id > 0":                "",
	"SELECT id + 1 FROM a":                         "",
	"SELECT number id FROM a":                      "",
	"SELECT max(id) FROM a":                        "",
	"WITH a AS (SELECT 1 id) SELECT id FROM a":     "",
}

func TestSelectedColumn(t *testing.T) {
	for sql, want := range selectedColumns {
		got := ""
		if name, column, found := selectedColumn(pgsql.Written(sql)); found {
			got = name.schema + "|" + name.table + "|" + column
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
		name, column, found := selectedColumn(pgsql.Written(sql))
		if !found {
			return
		}

		match := tableOnly.FindStringSubmatch(pgsql.Backquoted(name.table).String() + "." + pgsql.Backquoted(column).String())
		if match == nil || unquote(match[1]) != name.table || unquote(match[2]) != column {
			t.Errorf("%q: the names %q and %q have become %q", sql, name.table, column, match)
		}
	})
}
