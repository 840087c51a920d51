package options

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// positionLimit distinguishes positions from shuffled values. A sequence with the default range returns a value below
// this limit with a probability of one in ten billion, so such a value is taken to be a position.
const positionLimit = 1e9

func parse(t *testing.T, text string) (values []int64) {
	t.Helper()

	for field := range strings.FieldsSeq(text) {
		v, err := strconv.ParseInt(field, 10, 64)
		must.OK(t, err)
		values = append(values, v)
	}

	return values
}

// pipeline sends the same statement 40 times before it reads the results.
func (s *session) pipeline(sql string, args ...any) (values []int64) {
	var batch pgx.Batch
	for range 40 {
		batch.Queue(sql, args...).QueryRow(func(row pgx.Row) error {
			values = append(values, 0)
			return row.Scan(&values[len(values)-1])
		})
	}

	must.OK(s.t, s.SendBatch(s.t.Context(), &batch).Close())
	return values
}

// paths lists the ways in which a client can get values from the sequence of the identity column t.id.
var paths = map[string]func(s *session) []int64{
	"simple query": func(s *session) []int64 { return parse(s.t, s.Output("SELECT nextval('s')")) },
	"two columns":  func(s *session) []int64 { return parse(s.t, s.Output("SELECT nextval('s'), nextval('s')")) },
	"series as text": func(s *session) []int64 {
		return parse(s.t, s.Output("SELECT nextval('s') FROM generate_series(1, 40)"))
	},
	"series": func(s *session) []int64 {
		return sqltest.Column[int64](s.Conn, "SELECT nextval('s') FROM generate_series(1, $1)", 600)
	},
	"prepared": func(s *session) []int64 { return sqltest.Column[int64](s.Conn, "SELECT nextval('s')") },
	"unnamed": func(s *session) []int64 {
		return sqltest.Column[int64](s.Conn, "SELECT nextval('s')", pgx.QueryExecModeExec)
	},
	"name as a parameter": func(s *session) []int64 { return sqltest.Column[int64](s.Conn, "SELECT nextval($1)", "s") },
	"expression":          func(s *session) []int64 { return sqltest.Column[int64](s.Conn, "SELECT nextval('s') + 0") },
	"pipeline":            func(s *session) []int64 { return s.pipeline("SELECT nextval('s')") },
	"pipeline with names": func(s *session) []int64 { return s.pipeline("SELECT nextval($1)", "s") },
	"identity": func(s *session) []int64 {
		return sqltest.Column[int64](s.Conn, "INSERT INTO t (n) VALUES (1) RETURNING id")
	},
	"default": func(s *session) []int64 {
		return sqltest.Column[int64](s.Conn, "INSERT INTO u (n) VALUES (1) RETURNING id")
	},
	"transaction block": func(s *session) []int64 {
		s.Exec("BEGIN")
		defer s.Exec("COMMIT")
		return sqltest.Column[int64](s.Conn, "SELECT nextval('s')")
	},
	"COPY": func(s *session) []int64 {
		_, err := s.PgConn().CopyFrom(s.t.Context(), strings.NewReader("2\n2\n"), "COPY t (n) FROM STDIN")
		must.OK(s.t, err)
		return sqltest.Column[int64](s.Conn, "DELETE FROM t WHERE n = 2 RETURNING id")
	},
}

func TestNoPathReturnsAPosition(t *testing.T) {
	cases := []struct{ cache, order string }{{"1", "strict"}, {"7", "strict"}, {"1", "node"}, {"7", "node"}}
	if testskip.Shortened(t, testskip.MoreCases) {
		cases = cases[:1]
	}

	for _, c := range cases {
		db := newDatabase(t,
			fmt.Sprintf(`CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME s CACHE %s), n int);
			CREATE TABLE u (id bigint DEFAULT nextval('s'), n int);
			SECURITY LABEL ON SEQUENCE s IS 'values=shuffled order=%s secret=%s'`, c.cache, c.order, vectorSecret))

		var all []int64
		for node := range 2 { // At least one of the two nodes is a follower.
			s := db.on(node)
			for name, path := range paths {
				var values []int64
				for range 4 { // The fast path and the replay fast path serve only repeated requests.
					values = append(values, path(s)...)
				}

				for _, v := range values {
					if v < positionLimit {
						t.Fatalf("%+v, node %d, %s: got the unshuffled position %d, want a shuffled value",
							c, node, name, v)
					}
				}

				last := values[len(values)-1]
				got := s.Output("SELECT currval('s'), lastval()")
				if name != "COPY" && got != fmt.Sprint(last, " ", last) {
					t.Errorf("%+v, node %d, %s: currval and lastval are %s after %d", c, node, name, got, last)
				}

				all = append(all, values...)
			}
		}

		highest := sqltest.Column[int64](db.Conn,
			"SELECT max(seqd.position_of('s', v)) FROM unnest($1::int8[]) v", all)[0]
		if duplicates(all) > 0 || highest > positionLimit ||
			(c.cache+c.order == "1strict" && highest != int64(len(all))) {
			t.Errorf("%+v: %d values contain %d duplicates, and the highest position is %d",
				c, len(all), duplicates(all), highest)
		}
	}
}

// TestStatementsThatWaitForTheLabel starts each statement while the sequence is still plain. The statement waits for
// the lock of the transaction that adds the label.
func TestStatementsThatWaitForTheLabel(t *testing.T) {
	db := newDatabase(t, "")
	leader, err := sharedCluster(t).Leader()
	must.OK(t, err)
	observer := db.on(leader)
	labeler := db.on((leader + 2) % nodes)
	for _, node := range []int{leader, (leader + 1) % nodes} {
		for sql, want := range map[string]string{
			"SELECT nextval('s')":                            "397184439",
			"SELECT nextval('s') FROM generate_series(1, 2)": "397184439 496608521",
			"SELECT * FROM seqd.nextval_range('s', 2)":       "0A000",
			"SELECT setval('s', 500000000)":                  "55000",
			"SELECT seqd.advance('s', 500000000)":            "55000",
		} {
			s := db.on(node)
			s.Exec("DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s")
			s.Exec("SELECT nextval('s')")
			labeler.script(`BEGIN; ALTER SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999 START 100000000 RESTART
				LABEL s 'values=shuffled secret=$SECRET'`)
			result := make(chan string, 1)
			go func() { result <- outcome(s.TryOutput(sql)) }()

			sqltest.Eventually(t, "the statement waits for the lock", func() bool {
				return observer.Output("SELECT count(*) FROM pg_locks WHERE NOT granted") != "0"
			})

			labeler.Exec("COMMIT")
			if got := <-result; got != want {
				t.Errorf("node %d: %s returns %s, want %s", node, sql, got, want)
			}
		}
	}
}

// TestRangeChangesUnderLoad moves the sequence to a new range again and again, while all nodes allocate values. Each
// range has its own permutation.
func TestRangeChangesUnderLoad(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const width = 1 << 56
	for _, order := range []string{"strict", "node"} {
		db := newDatabase(t, "CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'order="+order+"'")
		count, stop := load(t, nodes, db.dsn)
		for k := int64(1); k <= 12; k++ {
			awaitMore(t, count, 10)
			db.Exec(fmt.Sprintf(`ALTER SEQUENCE s MINVALUE %d MAXVALUE %d START %[1]d RESTART CACHE %[3]d;
				SECURITY LABEL ON SEQUENCE s IS 'values=shuffled order=%[4]s'`, k*width, (k+1)*width-1, 1+k%2*4, order))
		}

		values := stop()
		for _, v := range values {
			if v >= width && v%width < 1<<22 {
				t.Fatalf("order=%s: got the unshuffled position %d, want a shuffled value", order, v)
			}
		}

		if n := duplicates(values); n > 0 {
			t.Errorf("order=%s: %d duplicates", order, n)
		}
	}
}
