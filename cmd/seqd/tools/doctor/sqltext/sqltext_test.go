package sqltext

import "testing"

func TestRename(t *testing.T) {
	renamed := map[string]string{"id": "id2", "date": "date2", "order": "Order 2"}
	for sql, want := range map[string]string{
		`(id DESC, "order") INCLUDE (ids)`:       `(id2 DESC, "Order 2") INCLUDE (ids)`,
		`(date(at) > 'id'::date AND date > 0)`:   `(date(at) > 'id'::date AND date2 > 0)`,
		"CASE\n  WHEN id.f(x) THEN 'a\n''b' END": `CASE WHEN id.f(x) THEN E'a\u000a''b' END`,
	} {
		if got := Rename(sql, renamed); got != want {
			t.Errorf("%q: got %s, want %s", sql, got, want)
		}
	}
}
