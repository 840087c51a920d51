package session

import (
	"strings"
	"testing"
)

// sharesPlan reports whether the session has a plan for a shape.
func (s budgeted) sharesPlan() bool {
	for key, p := range s.plans {
		if strings.Contains(key, "\x00") && p.plan != nil {
			return true
		}
	}
	return false
}

// TestShapesAreNotObservable runs each statement with many values for #, on a session that reuses plans and on one that
// cannot. The responses must be the same. Their IDs show each call of nextval.
func TestShapesAreNotObservable(t *testing.T) {
	const schema = `CREATE TYPE e AS ENUM ('1', 'x'); CREATE DOMAIN d varchar(2) CHECK (VALUE <> 'x');
		CREATE TABLE t (id serial PRIMARY KEY, i int2, b int8 UNIQUE, n numeric(4, 1), v varchar(3), c char(2), s text CHECK (s <> '2'),
			ts timestamptz(0), iv interval day, j jsonb, e e, d d, a int[], r regclass, f float4, ok bool);
		INSERT INTO t (i, b, v) VALUES (1, 1, '1'), (2, 2, 'x'); CREATE VIEW w AS TABLE t;
		CREATE TABLE partial (i int); CREATE INDEX ON partial (i) WHERE i = 1;`

	values := []string{
		"1", "2", "-1", "- 1", "01", "70000", "3000000000", "3000000001", "1.25", "99999.5",
		"1e1", "-2147483648", "1", "NULL", "TRUE",
		"'1'", "'2'", "'3'", "'x'", "''", "'abc  '", "'abcd'", "'é'", "'a''b'", "''''",
		`'a\b'`, `E'\x31'`, "'1'\n'2'", "'$1'", "$1", "$$1$$",
		"'2020-01-01 10:00:00.6'", "'2020-01-02'", "'2020-13-01'", `'{"a": 1}'`, "'{1}'", "'{2}'", "'t'", "'w'", "'1'",
	}

	shared := map[string]bool{
		"INSERT INTO t (i) VALUES (#::int8::int2) RETURNING id, i": false,
		"INSERT INTO t (s) VALUES (#::varchar(2)) RETURNING id, s": true,
		"INSERT INTO t (v, i) VALUES ('é', #) RETURNING id, i, 5":  true,
		// Analysis warns.
		"INSERT INTO t (i, s) VALUES (#, #::time(7)) RETURNING id":                                false,
		"INSERT INTO t (b) VALUES (#) ON CONFLICT (b) DO UPDATE SET i = 7 RETURNING id, i":        true,
		"INSERT INTO t (i, b) VALUES (#, $1)":                                                     false,
		"INSERT INTO w (i) VALUES (#) RETURNING id":                                               false,
		"INSERT INTO partial VALUES (#) RETURNING i":                                              true,
		"UPDATE t SET v = #, i = i + 1 WHERE b = # RETURNING id, v, i":                            true,
		"UPDATE t SET v = # WHERE false":                                                          true,
		"UPDATE t SET a[1] = # WHERE id = 1 RETURNING a":                                          true,
		"DELETE FROM t WHERE v = # RETURNING id":                                                  true,
		"SELECT id FROM t WHERE b IN (#, 2, #) ORDER BY 1":                                        true,
		"SELECT id FROM t WHERE i = #::int2 AND false":                                            true,
		"SELECT id, # FROM t WHERE NOT i = # OR v = 'x' ORDER BY 1 LIMIT 5":                       true,
		"SELECT i FROM t GROUP BY # ORDER BY #":                                                   false,
		"SELECT i FROM partial WHERE i = #":                                                       false,
		"SELECT relkind FROM pg_class WHERE relname = #":                                          false,
		"SELECT id, (SELECT max(b) FROM t u WHERE u.b <= t.b) FROM t WHERE b = # FOR UPDATE OF t": true,
	}

	for column := range strings.FieldsSeq("i b n v c s ts iv j e d a r f ok") {
		shared["INSERT INTO t ("+column+") VALUES (#) RETURNING id, "+column] = column != "iv" && column != "a"
	}

	for pattern, want := range shared {
		s := openUnlimited(t, newMemory(), 1)
		plain := openUnlimited(t, newMemory(), 1)
		s.send(simple(schema))
		plain.send(simple(schema))

		for _, value := range values {
			sql := strings.ReplaceAll(pattern, "#", value)
			plain.dropPlans()
			plain.cache = NewStatementCache()
			if got, want := s.answer(simple(sql)), plain.answer(simple(sql)); got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", sql, got, want)
			}
		}

		if s.sharesPlan() != want || plain.sharesPlan() {
			t.Errorf("%s: sharing is %v, and %v without a cache", pattern, s.sharesPlan(), plain.sharesPlan())
		}
	}
}

func TestSharedPlanReadsTheClock(t *testing.T) {
	s := openUnlimited(t, newMemory(), 1)
	s.send(simple("CREATE TABLE t (a timestamptz)"))

	for _, value := range []string{"2020-01-01", "2020-01-02", "now", "now", "now"} {
		got := s.send(simple("INSERT INTO t VALUES ('" + value + "') RETURNING a = now()"))
		if strings.Contains(got, `DataRow "t"`) != (value == "now") {
			t.Errorf("%s: got %s", value, got)
		}
	}

	if !s.sharesPlan() {
		t.Error("the statements share no plan")
	}
}
