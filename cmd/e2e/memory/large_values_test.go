package memory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// expect runs SQL, and compares the SQLSTATE or else the first value of the last result with want.
func expect(t *testing.T, c *pgconn.PgConn, sql, want string) {
	t.Helper()

	results, err := c.Exec(t.Context(), sql).ReadAll()
	got := sqltest.Code(err)
	if err == nil {
		got = sqltest.RowsOf(results[len(results)-1]).First()
	}

	if got != want {
		t.Errorf("%.200s: got %.80q (%v), want %.80q", sql, got, err, want)
	}
}

// TestLargeValuesFit uses limits and values that are one sixteenth of those on a server with 1 GiB of memory.
func TestLargeValuesFit(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	c := connect(t, start(t, "--statement-memory", "8MiB", "--query-memory", "16MiB"))
	array := []byte("{" + strings.Repeat("1234567,", 249_999) + "1}")
	r := c.ExecParams(t.Context(), "SELECT cardinality($1::int[])", [][]byte{array}, nil, nil, nil).Read()
	if r.Err != nil {
		t.Errorf("array parameter: %v", r.Err)
	}

	expect(t, c, "CREATE TABLE a AS SELECT 1 n, array_fill(1, ARRAY[125000]) v", "")
	expect(t, c, "UPDATE a SET n = 2, v[1] = 2 RETURNING v[1]", "2")
	bytea := `\x` + strings.Repeat("ab", 1_875_000)
	expect(t, c, "CREATE TABLE b (v bytea); INSERT INTO b VALUES ('"+bytea+"'); SELECT v FROM b", bytea)
	expect(t, c, "SELECT array_fill(1, ARRAY[250000])", "{"+strings.Repeat("1,", 249_999)+"1}")
}

func TestLargeArguments(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	c := connect(t, start(t))
	expect(t, c, "CREATE EXTENSION pg_trgm; CREATE TABLE "+strings.Repeat("x", 63)+" (id serial)", "")

	for expression, want := range map[string]string{
		"to_char(date '2020-02-03', repeat('DD ', 100000)) = repeat('03 ', 100000)": "t",
		"length(to_char(12, repeat('9', 300000)))":                                  "300001",
		"to_number('12' || repeat('x', 300000), '99')":                              "12",
		"to_date(repeat(' ', 300000) || '2020-02-03', 'YYYY-MM-DD')":                "2020-02-03",
		"similarity(repeat('Word ', 100000), 'word')":                               "1",
		"length((parse_ident(repeat('x', 300000)))[1])":                             "300000",
		"repeat('%', 200000) LIKE repeat('!%', 200000) ESCAPE '!'":                  "t",
		"to_regclass(repeat('x', 300000))":                                          strings.Repeat("x", 63),
		"to_regclass(repeat('é', 300000)) IS NULL":                                  "t",
		"has_table_privilege(repeat('x', 300000), repeat(' ', 300000) || 'select')": "t",
	} {
		expect(t, c, "SELECT "+expression, want)
	}
}

func TestTerminateWaits(t *testing.T) {
	server := start(t)
	c := connect(t, server)
	victim := connect(t, server)
	expect(t, victim, "SELECT pg_advisory_lock(1)", "")
	expect(t, c, fmt.Sprintf("SELECT pg_terminate_backend(%d, -1)", victim.PID()), "22003")
	expect(t, c, fmt.Sprintf("SELECT pg_terminate_backend(%d, 60000) AND pg_try_advisory_lock(1)", victim.PID()), "t")
	expect(t, c, "SELECT pg_terminate_backend(pg_backend_pid(), 60000)", "57P01")
}

// fill repeats a statement until it fails for lack of memory. It replaces # by the number of the repetition.
func fill(t *testing.T, c *pgconn.PgConn, sql string) {
	t.Helper()

	for i := range 2000 {
		if err := query(strings.ReplaceAll(sql, "#", fmt.Sprint(i)))(t, c); sqltest.Code(err) == "53200" {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}

	t.Fatalf("%.80s: the limit was not reached", sql)
}

const twoRoles = "CREATE ROLE large; CREATE ROLE small; GRANT ALL ON SCHEMA public TO large, small; SET ROLE large"

func TestFullCatalogHasRoomForSmallOwners(t *testing.T) {
	c := connect(t, start(t, "--catalog-memory", "1MiB"))
	expect(t, c, twoRoles, "")

	// The role's comments count, although its tables are small.
	fill(t, c, "CREATE TABLE t# (); COMMENT ON TABLE t# IS '"+strings.Repeat("x", 100_000)+"'")
	fill(t, c, "COMMENT ON TABLE t0 IS NULL; COMMENT ON TABLE t0 IS '"+strings.Repeat("x", 100_000)+
		"'; CREATE TABLE u# (a int, b int, c int, d int)")
	fill(t, c, "CREATE SEQUENCE s#")
	expect(t, c, "SET ROLE small; CREATE TABLE mine (id serial PRIMARY KEY); COMMENT ON TABLE mine IS 'small'", "")
	expect(t, c, "COMMENT ON TABLE mine IS '"+strings.Repeat("x", 20_000)+"'", "")
	// This would take most of the reserve.
	expect(t, c, "COMMENT ON TABLE mine IS '"+strings.Repeat("x", 100_000)+"'", "53200")
	expect(t, c, "SET ROLE large; CREATE SEQUENCE another", "53200")
	expect(t, c, "RESET ROLE; DROP TABLE t0; SET ROLE large; CREATE SEQUENCE another", "")
}

func TestFullTablesHaveRoomForSmallConsumers(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	c := connect(t, start(t, "--table-memory", "1MiB"))
	expect(t, c, twoRoles+"; CREATE TABLE big (v text)", "")
	fill(t, c, "INSERT INTO big SELECT repeat('x', 100) FROM generate_series(1, 100)")
	fill(t, c, "INSERT INTO big VALUES ('')")
	expect(t, c, "CREATE TABLE little AS SELECT repeat('x', 5000) v", "")
	fill(t, c, "CREATE TABLE little# AS SELECT repeat('x', 5000)")
	fill(t, c, "INSERT INTO little VALUES ('')")
	expect(t, c, "UPDATE big SET v = upper(v)", "")
	expect(t, c, "SET ROLE small; CREATE TABLE mine AS SELECT repeat('x', 10000)", "")
	expect(t, c, "CREATE TABLE more AS SELECT repeat('x', 100000)", "53200")
	expect(t, c, "RESET ROLE; DELETE FROM big; SET ROLE small; CREATE TABLE more AS SELECT repeat('x', 100000)", "")
}
