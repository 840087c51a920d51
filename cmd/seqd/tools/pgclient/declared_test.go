package pgclient

import (
	"strings"
	"testing"

	"seqd/cmd/seqd/tools/pgsql"
)

func TestScanFindsRelations(t *testing.T) {
	hostile := pgsql.Name("a\"'\\\n FROM x.y", "é")
	for sql, want := range map[pgsql.Text]string{
		"SELECT c.oid, n.x FROM pg_class c, pg_catalog.pg_type t JOIN n ON n.a = c.b ORDER BY c.a, c.b": "",
		"SELECT extract(epoch FROM a.b), a.c IS DISTINCT FROM a.d, a.e FROM seqd.stat_keys() a":         "",
		`SELECT 'FROM a.b', E'\' FROM a.b', 'it''s FROM a.b' -- FROM a.b`:                               "",
		"SELECT 1 FROM pg_class JOIN s.j ON (true), (SELECT a.b FROM ONLY s.o) a, s.last":               "s.j s.o s.last",
		"INSERT INTO s.i (a, b) SELECT x.a, x.b FROM s.f x ON CONFLICT (a) DO UPDATE SET a = x.a":       "s.i s.f",
		"UPDATE s.u SET a = 1 FROM s.f; DELETE FROM s.d USING s.e; LOCK TABLE s.l, s.m":                 "s.u s.f s.d s.e s.l s.m",
		"SELECT " + pgsql.Literal("\\'\n") + " FROM " + hostile +
			", s.t": hostile.String() + " s.t",
	} {
		if got := strings.Join(scan(sql).relations, " "); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

// The connection is nil, so a statement that is not rejected causes a panic.
func TestUnguardedStatementsAreRejected(t *testing.T) {
	conn := &Conn{}
	ctx := t.Context()
	tx := Tx{conn: conn, guarded: &[]string{"s.other"}}
	for _, sql := range []pgsql.Text{"SELECT 1 FROM s.t", "SELECT pg_get_viewdef(1)"} {
		for i, err := range []error{
			conn.Each(ctx, sql, nil, nil), conn.QueryRow(ctx, sql).Scan(),
			conn.Batch(ctx, 0, []Query{{SQL: sql, Reads: &Relation{Schema: "s", Name: "other"}}}, nil),
			tx.Exec(ctx, sql), tx.Each(ctx, sql, nil, nil), tx.QueryRow(ctx, sql).Scan(),
		} {
			if err == nil || !strings.Contains(err.Error(), "without a guard") {
				t.Errorf("%s, call %d: got %v", sql, i, err)
			}
		}
	}
}
