package pgsql

import (
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func TestRename(t *testing.T) {
	renamed := map[string]string{
		"id":         "id2",
		"date":       "date2",
		"order":      "Order 2",
		"year":       "y",
		"zone":       "z",
		"varying":    "v",
		"fillfactor": "f",
		"C":          "c",
	}
	for sql, want := range map[string]Text{
		`(id DESC, "order") INCLUDE (ids)`:                                                 `(id2 DESC, "Order 2") INCLUDE (ids)`,
		`(date(at) > 'id'::date AND date > 0)`:                                             `(pg_catalog.date(at) OPERATOR(pg_catalog.>) 'id'::pg_catalog.date AND date2 OPERATOR(pg_catalog.>) 0)`,
		`(EXTRACT(year FROM t), year, "C", s COLLATE "C" zone) WITH (fillfactor='70')`:     `(EXTRACT(year FROM t), y, c, s COLLATE pg_catalog."C" zone) WITH (fillfactor='70')`,
		`((zone)::character varying(3), t::timestamp with time zone, t::double precision)`: `((z)::character varying(3), t::timestamp with time zone, t::double precision)`,
		`((- id) OPERATOR(s.+) "left"(x, n => id))`:                                        `((OPERATOR(pg_catalog.-) id2) OPERATOR(s.+) pg_catalog."left"(x, n => id2))`,
		`FOREIGN KEY (a) REFERENCES s.t(b) ON DELETE SET NULL (a)`:                         `FOREIGN KEY (a) REFERENCES s.t(b) ON DELETE SET NULL (a)`,
		"CASE\n  WHEN id.f(x) THEN 'a\n''b' END":                                           `CASE WHEN id.f(x) THEN E'a\u000a''b' END`,
	} {
		if got := Rename(sql, renamed); got != want {
			t.Errorf("%q: got %s, want %s", sql, got, want)
		}
	}
}
