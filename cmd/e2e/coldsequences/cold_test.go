// Package coldsequences tests statements and pipelines that use many sequences without reserved values.
package coldsequences

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	sequences = 200
	// fewEntries is far below one Raft log entry per sequence. It leaves room for lease renewals on a busy machine.
	fewEntries = sequences / 4
	// stalled is the duration above which a statement can need more entries, because the leader releases unused
	// reservations within a second. Such a run is repeated with new sequences.
	stalled = 300 * time.Millisecond
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// repeat joins one copy of the text per sequence, with # replaced by the sequence's number.
func repeat(text, separator string) string {
	list := make([]string, sequences)
	for i := range list {
		list[i] = strings.ReplaceAll(text, "#", strconv.Itoa(i))
	}
	return strings.Join(list, separator)
}

func committed(t *testing.T, c *seqdserver.Cluster, node int) int64 {
	t.Helper()
	n, err := c.Committed(node)
	must.OK(t, err)
	return n
}

func TestFewCommits(t *testing.T) {
	t.Parallel()

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: 2})
	leader, err := c.Leader()
	must.OK(t, err)
	create := repeat("CREATE SEQUENCE s#", ";")
	ones := repeat("1", " ")
	const inSchema = " FROM pg_class WHERE relkind = 'S' AND relnamespace = current_schema()::regnamespace"

	cases := []struct {
		name, setup, sql, want string
		pipeline               func(b *pgconn.Batch, sequence string)
	}{
		{name: "row", setup: create, sql: "SELECT " + repeat("nextval('s#')", ","), want: ones},
		{name: "expressions", setup: create, sql: "SELECT " + repeat("nextval('s#') + 0", ","), want: ones},
		{name: "catalog", setup: create, sql: "SELECT nextval(oid)" + inSchema, want: ones},
		{name: "aggregate", setup: create, sql: "SELECT sum(nextval(oid))" + inSchema, want: strconv.Itoa(sequences)},
		{name: "script", setup: create, sql: repeat("SELECT nextval('s#')", ";"), want: ones},
		{name: "serial", setup: "CREATE TABLE t (" + repeat("c# serial", ",") + ")",
			sql: "INSERT INTO t DEFAULT VALUES RETURNING *", want: ones},
		{name: "identity", setup: "CREATE TABLE t (" + repeat("c# int GENERATED ALWAYS AS IDENTITY", ",") + ")",
			sql: "INSERT INTO t DEFAULT VALUES RETURNING *", want: ones},
		{name: "prepared", setup: create, want: ones, pipeline: func(b *pgconn.Batch, sequence string) {
			b.ExecPrepared("next", [][]byte{[]byte(sequence)}, nil, nil)
		}},
		{name: "unnamed", setup: create, want: ones, pipeline: func(b *pgconn.Batch, sequence string) {
			b.ExecParams("SELECT nextval('"+sequence+"')", nil, nil, nil, nil)
		}},
	}

	if testskip.Shortened(t, testskip.MoreCases) {
		cases = cases[:2]
	}

	for role, node := range map[string]int{"leader": leader, "follower": 1 - leader} {
		for _, x := range cases {
			t.Run(role+"/"+x.name, func(t *testing.T) {
				conn := sqltest.Connect(t, c.DSN(node))
				_, err := conn.PgConn().Prepare(t.Context(), "next", "SELECT nextval($1)", nil)
				must.OK(t, err)
				run := 0

				sqltest.Eventually(t, "a run does not stall", func() bool {
					run++
					conn.Exec(fmt.Sprintf("CREATE SCHEMA %[1]s; SET search_path = %[1]s; %s",
						fmt.Sprint(role, "_", x.name, run), x.setup))
					before := committed(t, c, leader)
					began := time.Now()
					got := ""
					if x.pipeline == nil {
						got = conn.Output(x.sql)
					} else {
						batch := &pgconn.Batch{}
						for i := range sequences {
							x.pipeline(batch, fmt.Sprint("s", i))
						}
						results, err := conn.PgConn().ExecBatch(t.Context(), batch).ReadAll()
						must.OK(t, err)
						got = sqltest.RowsOf(results...).Text()
					}

					took := time.Since(began)
					entries := committed(t, c, leader) - before
					t.Logf("%d log entries in %v", entries, took)
					if got != x.want || (entries > fewEntries && took < stalled) {
						t.Fatalf("%d log entries, want at most %d; result: %s", entries, fewEntries, got)
					}

					return entries <= fewEntries
				})
			})
		}
	}
}

// TestAnnouncementsAreInvisible checks that a sequence is unchanged if a statement fails before it reaches
// the sequence.
func TestAnnouncementsAreInvisible(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{})
	conn := sqltest.Connect(t, server.DSN())
	conn.Exec("CREATE SEQUENCE a; CREATE SEQUENCE denied; CREATE SEQUENCE b; CREATE SEQUENCE c; CREATE ROLE app; GRANT USAGE ON a, b, c TO app")
	conn.Exec("SET ROLE app")

	for _, sql := range []string{
		"SELECT nextval('a'), nextval('denied'), nextval('b'), nextval('c')",
		"SELECT nextval(s::regclass) FROM unnest('{a,a,denied,b,c,missing}'::text[]) s",
	} {
		err := conn.TryExec(sql)
		if err == nil || !strings.Contains(err.Error(), "permission denied for sequence denied") {
			t.Errorf("%s: %v", sql, err)
		}
	}

	got := conn.Output("RESET ROLE; SELECT lastval(); TABLE a; TABLE denied; TABLE b; TABLE c; SELECT nextval('b'); TABLE b")
	if want := "3 3 30 t 1 0 f 1 0 f 1 0 f 1 1 32 t"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestSharedNames checks the name cache that sessions share once they use more than a few sequences.
func TestSharedNames(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{})
	a := sqltest.Connect(t, server.DSN())
	b := sqltest.Connect(t, server.DSN())
	a.Exec("CREATE SCHEMA a; CREATE SCHEMA b; SET search_path = a;" +
		repeat("CREATE SEQUENCE a.s#; CREATE SEQUENCE b.s# START 1001", ";"))
	b.Exec("SET search_path = b")

	all := func(conn *sqltest.Conn, suffix string, want int) {
		t.Helper()
		for i := range sequences {
			if got := conn.Output(fmt.Sprintf("SELECT nextval('s%d')%s", i, suffix)); got != strconv.Itoa(want) {
				t.Fatalf("s%d returned %s, want %d", i, got, want)
			}
		}
	}

	all(a, "", 1)
	all(b, "", 1001)
	all(a, "", 2)
	all(a, ";", 3)

	activity := fmt.Sprint("SELECT query FROM pg_stat_activity WHERE pid = ", a.PgConn().PID())
	if got, want := b.Output(activity), "SELECT nextval('s199');"; got != want {
		t.Errorf("pg_stat_activity shows %q, want %q", got, want)
	}

	b.Exec("ALTER SCHEMA a RENAME TO c; ALTER SCHEMA b RENAME TO a")
	all(a, "", 1002)
}
