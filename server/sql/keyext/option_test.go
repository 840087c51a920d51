package keyext_test

import "testing"

const (
	needsKey     = `22023 sequence "s" requires a key`
	needsRequest = `22023 sequence "s" requires a request ID`
	labelOfS     = "SELECT label FROM pg_seclabel WHERE objoid = 's'::regclass"
)

// TestOptionKeysRejectsIncompleteCalls also checks that no rejected call has allocated anything.
func TestOptionKeysRejectsIncompleteCalls(t *testing.T) {
	for _, test := range []struct{ call, counters, gapless string }{
		{"nextval('s')", needsKey, needsKey},
		{"seqd.nextval_range('s', 5)", needsKey, needsKey},
		{"setval('s', nextval('s') + 9)", needsKey, needsKey},
		{"nextval('s') FROM generate_series(1, 9)", needsKey, needsKey},
		{"nextval('s', NULL)", needsKey, needsKey},
		{"nextval('s', NULL, 'r')", needsKey, needsKey},
		{"nextvals('s', NULL, '{r}')", needsKey, needsKey},
		{"nextvals('s', '{k,NULL}', '{q,r}')", needsKey, needsKey},
		{"nextval('s', 'k')", "[[1]]", needsRequest},
		{"nextvals('s', '{k,k}')", "[[{1,2}]]", needsRequest},
		{"nextval('s', 'k', NULL) IS NULL", "[[t]]", needsRequest},
		{"nextvals('s', '{k}', NULL) IS NULL", "[[t]]", needsRequest},
		{"nextvals('s', '{k,k}', '{q,NULL}')", "[[{1,NULL}]]", needsRequest},
		{"nextval('s', 'k', '')", "22023 request ID must not be empty", needsRequest},
		{"nextval('s', '', 'r')", "[[1]]", "[[1]]"},
		{"nextvals('s', '{k}', '{r}')", "[[{1}]]", "[[{1}]]"},
		{"nextvals('s', '{k,k}', '{q,r}')", "[[{1,2}]]", "[[{1,2}]]"},
		{"nextvals('s', '{}', '{}')", "[[{}]]", "[[{}]]"},
		{"nextval(NULL, 'k', 'r') IS NULL", "[[t]]", "[[t]]"},
	} {
		c, _ := start(t)
		c.expect("CREATE EXTENSION seqd_keys", "")
		for use, want := range map[string]string{"counters": test.counters, "gapless": test.gapless} {
			c.expect("DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s WITH (keys = "+use+")", "")
			c.expect("SELECT "+test.call+" -- "+use, want)
			if want == needsKey || want == needsRequest {
				c.expect("SELECT is_called, (SELECT count(*) FROM sequence_keys) FROM s", "[[f 0]]")
			}
		}
	}
}

func TestOptionKeysShowsTheRightCall(t *testing.T) {
	c, _ := start(t)
	c.expect(`CREATE EXTENSION seqd_keys; CREATE SCHEMA x; CREATE SEQUENCE t WITH (keys = counters);
		CREATE SEQUENCE x."It's" WITH (keys = gapless)`, "")
	c.expect("SELECT nextval('t')", "HINT Call nextval('t', key), or nextvals('t', keys) for")
	for _, arguments := range []string{"", ", 'k'", ", 'k', NULL"} {
		c.expect(`SELECT nextval('x."It''s"'`+arguments+")", `HINT Call nextval('x."It''s"', key, request_id), or`)
	}
}

func TestOptionKeysAndOtherOptions(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp+" WITH (retain = 30d); ALTER SEQUENCE s SET (keys = gapless)", "")
	for _, change := range []string{
		"ALTER SEQUENCE s CYCLE",
		"ALTER SEQUENCE s SET (retain = 30d)",
		"ALTER SEQUENCE s RESET (retain)",
		"ALTER SEQUENCE s SET (values = time)",
		"ALTER SEQUENCE s SET (keys = none)",
		"SECURITY LABEL ON SEQUENCE s IS 'keys=gapless retain=1d'",
		"CREATE SEQUENCE u CYCLE WITH (keys = gapless)",
		"CREATE SEQUENCE u WITH (values = shuffled, keys = counters)",
	} {
		c.expect(change, "22023")
	}
	c.expect("CREATE TEMP SEQUENCE u WITH (keys = counters)", "55000 temporary")
	c.expect(labelOfS, "[[keys=gapless retain=forever]]")

	c.expectNotice("ALTER SEQUENCE s SET (retain = forever); ALTER SEQUENCE s NO CYCLE MAXVALUE 99", "")
	c.expectNotice("SECURITY LABEL ON SEQUENCE s IS 'keys=gapless'", "")
	c.expectNotice("BEGIN; SECURITY LABEL ON SEQUENCE s IS 'retain=forever'; ROLLBACK", "removed: keys=gapless")
	c.expectNotice("ALTER SEQUENCE s RESET (keys)", "")
	c.expect(labelOfS, "[[retain=forever]]")
	c.expect("ALTER SEQUENCE s SET (keys = counters, retain = 1h); ALTER SEQUENCE s CYCLE", "")
	c.expect("ALTER SEQUENCE s SET (keys = gapless)", "22023")
}

// TestOptionKeysOnASequenceInUse checks a session that has cached values, and the transaction that sets the option.
func TestOptionKeysOnASequenceInUse(t *testing.T) {
	a, b := start(t)
	a.expect(setUp+" CACHE 100", "")
	b.expect("SELECT nextval('s'), nextval('s', 'k'), nextval('s', 'k', 'r')", "[[1 1 2]]")
	a.expect("BEGIN; ALTER SEQUENCE s SET (keys = gapless); SELECT nextval('s', 'k')", needsRequest)
	a.expect("ROLLBACK; ALTER SEQUENCE s SET (keys = gapless)", "")
	b.expect("SELECT nextval('s')", needsKey)
	b.expect("SELECT nextval('s', 'k')", needsRequest)
	b.expect("SELECT nextval('s', 'k', 'r'), nextval('s', 'k', 'new')", "[[2 3]]")
	a.expect("BEGIN; ALTER SEQUENCE s RESET (keys); SELECT nextval('s')", "[[101]]")
	a.expect("ROLLBACK; SELECT nextval('s')", needsKey)
}

func TestOptionKeysAndColumnDefaults(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp+`; CREATE TABLE t (a serial, b int GENERATED ALWAYS AS IDENTITY, c bigint DEFAULT nextval('s', 'k'));
		ALTER SEQUENCE s OWNED BY t.c`, "")
	c.expect("ALTER SEQUENCE t_a_seq SET (keys = gapless)", `55000 cannot set keys=gapless on sequence "t_a_seq", because column "a"`)
	c.expect("ALTER SEQUENCE t_b_seq SET (keys = counters)", `column "b"`)
	c.expect("ALTER TABLE t ALTER a DROP DEFAULT; ALTER SEQUENCE t_a_seq SET (keys = gapless)", "")
	c.expect("ALTER TABLE t ADD d text DEFAULT 'INV-' || nextval('s'); ALTER SEQUENCE s SET (keys = counters)", `column "d"`)
	c.expect("ALTER SEQUENCE s SET (keys = counters)", "")
	c.expect("INSERT INTO t (a) VALUES (5) RETURNING *", "[[5 1 1]]")
}

func TestOptionKeysPermitsRepairs(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp+" WITH (keys = gapless)", "")
	c.expect("SELECT setval('s', 5), seqd.advance('s', 9)", "")
	c.expect("SELECT last_value FROM s", "[[9]]")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'k', 7); INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 3)", "")
	c.expect("SELECT nextval('s', 'k', 'r')", "[[3]]")
	c.expect("DELETE FROM sequence_requests", "")
	c.expect("SELECT nextval('s', 'k', 'r')", "[[8]]")
}
