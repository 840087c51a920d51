package memory

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/memorylimit"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestSessionsShareLargeRow checks that sessions do not copy a large row. One copy per session would need more memory
// than the server has.
func TestSessionsShareLargeRow(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	server, err := memorylimit.Start(256<<20, seqdserver.Options{})
	must.OK(t, err)
	defer server.Close()

	owner := connect(t, server.Server)

	// Only a load can store a key of this size.
	must.OK(t, query("SET check_function_bodies = off; SET seqd.skip_unsupported = on")(t, owner))
	err = query(`CREATE TABLE t (n int CHECK (n >= 0), v text PRIMARY KEY); INSERT INTO t VALUES (0, repeat('x', 4000000));
		CREATE TABLE arrays AS SELECT array_fill(1, ARRAY[100000]); RESET ALL`)(t, owner)
	if err != nil {
		t.Fatal(err)
	}

	for _, x := range []struct {
		sql   string
		codes []string // Permitted results.
	}{
		{"BEGIN; SELECT length(v) FROM t FOR SHARE", []string{""}},
		{"BEGIN; SELECT * FROM t FOR SHARE", []string{""}},
		{"BEGIN; UPDATE t SET n = -1", []string{"23514"}},
		{"BEGIN; INSERT INTO t TABLE t", []string{"23505", "53200"}},
		{"BEGIN; SELECT FROM arrays FOR SHARE", []string{"", "53200"}},
	} {
		// Each statement gets new sessions, because 53200 can also terminate a session.
		sessions := make([]*pgconn.PgConn, 70)
		for i := range sessions {
			sessions[i] = connect(t, server.Server)
		}

		must.OK(t, query("BEGIN; SELECT FROM t, arrays FOR UPDATE")(t, owner))
		for _, c := range sessions {
			c.Frontend().Send(&pgproto3.Query{String: x.sql + "; ROLLBACK"})
			c.Frontend().Send(&pgproto3.Query{String: "ROLLBACK"})
			must.OK(t, c.Frontend().Flush())
		}

		// The sleep only gives the sessions time to queue. The test also passes if they have not.
		if err := query("SELECT pg_sleep(0.2); ROLLBACK")(t, owner); err != nil {
			t.Fatalf("%s: %v\n%s", x.sql, err, server.Tail())
		}

		results := make(chan error, len(sessions))
		for _, c := range sessions {
			go func() {
				err := firstError(c)
				if err != nil {
					_ = firstError(c) // ReadyForQuery
				}
				_ = firstError(c) // The second ROLLBACK
				results <- err
			}()
		}

		for range sessions {
			if err := <-results; !slices.Contains(x.codes, sqltest.Code(err)) {
				t.Fatalf("%s: got %v, want one of %v\n%s", x.sql, err, x.codes, server.Tail())
			}
		}
	}
}

func TestLargeStoredValues(t *testing.T) {
	c := connect(t, start(t, "--query-memory", "8MiB"))
	if err := query(`CREATE TABLE t (v text PRIMARY KEY, n int, b bytea, j jsonb, a text[], e text);
		INSERT INTO t VALUES (' ' || repeat('x', 500000), NULL, repeat('y', 70000)::bytea, to_jsonb(repeat('z', 70000)),
			array_fill('w'::text, ARRAY[2, 500]), '')`)(t, c); err != nil {
		t.Fatal(err)
	}

	t.Run("values are sent unchanged", func(t *testing.T) {
		r := c.ExecParams(t.Context(), "SELECT v, n, b, j, cardinality(a), e FROM t", nil,
			nil, nil, []int16{0, 0, 1, 0, 0, 0}).Read()
		want := []string{" " + strings.Repeat("x", 500000), "", strings.Repeat("y", 70000),
			`"` + strings.Repeat("z", 70000) + `"`, "1000", ""}
		if r.Err != nil {
			t.Fatal(r.Err)
		}

		for i, got := range r.Rows[0] {
			if string(got) != want[i] || (got == nil) != (i == 1) {
				t.Errorf("column %d: got %d bytes (%.20q), want %d", i+1, len(got), got, len(want[i]))
			}
		}

		var copied strings.Builder
		_, err := c.CopyTo(t.Context(), &copied, "COPY t (v, n) TO STDOUT")
		if err != nil || copied.String() != want[0]+"\t\\N\n" {
			t.Errorf("COPY: %d bytes, %v", copied.Len(), err)
		}
	})

	t.Run("a part of a stored value is not charged", func(t *testing.T) {
		err := query(strings.Repeat("SELECT ltrim(v) IS NULL, substr(v, 2) IS NULL, v::varchar IS NULL FROM t;",
			30))(t, c)
		if err != nil {
			t.Error(err)
		}
	})

	t.Run("an error truncates the value", func(t *testing.T) {
		for _, sql := range []string{"INSERT INTO t TABLE t", "SELECT v::json FROM t"} {
			e, ok := query(sql)(t, c).(*pgconn.PgError)
			if !ok || e.Code == "53200" || len(e.Message)+len(e.Detail) > 100_000 {
				t.Errorf("%s: %.200s", sql, fmt.Sprint(e))
			}
		}
	})

	t.Run("a held cursor is charged for old row versions", func(t *testing.T) {
		var err error
		for i := 0; i < 30 && err == nil; i++ {
			err = query(fmt.Sprintf("UPDATE t SET n = 1; DECLARE c%d CURSOR WITH HOLD FOR SELECT v FROM t", i))(t, c)
		}
		if sqltest.Code(err) != "53200" {
			t.Errorf("got %v, want 53200", err)
		}
	})
}
