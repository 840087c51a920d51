package session

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"weak"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// try runs SQL and returns the responses, which may include an error.
func (s budgeted) try(sql string) string {
	s.t.Helper()
	s.c.in = []pgproto3.FrontendMessage{simple(sql)}
	if _, err := runSession(s.t, s.Session); err != nil {
		s.t.Fatal(err)
	}

	answers := strings.Join(s.c.answers, "\n")
	s.c.answers = nil
	return answers
}

func (s budgeted) rejects(sql, want string) {
	s.t.Helper()
	if got := s.try(sql); !strings.Contains(got, "ERROR "+want) {
		s.t.Errorf("%s: got %s, want error %s", sql, got, want)
	}
}

const mib = 1 << 20

// openIndexed returns a session with 4 MiB for all indexes, and a table t with 500 rows.
func openIndexed(t *testing.T, queryMemory int64, create string) (budgeted, *budget.Node) {
	m := newMemory()
	node := budget.NewNode(queryMemory, queryMemory, 2)
	s := openBudgeted(t, m, nil, node, 1)
	s.cache.indexes.Limit(4*mib, m.Contents)
	s.send(simple(create + " t AS SELECT id, 'v' || id AS v FROM generate_series(1, 500) id"))
	return s, node
}

// useIndex creates an index of about 1 MiB on t, and returns a query that searches it.
func (s budgeted) useIndex(i int) string {
	key := fmt.Sprintf("lpad(v, %d)", 2000+i)
	s.send(simple("CREATE INDEX ON t (" + key + ")"))
	return "SELECT id FROM t WHERE " + key + " >= ''"
}

func TestSharedIndexesAreEvicted(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s, _ := openIndexed(t, 1<<30, "CREATE TABLE")
	before := liveHeap()
	for i := range 12 {
		s.send(simple(s.useIndex(i) + " LIMIT 1"))
	}

	counted := s.cache.indexes.Bytes()
	heap := liveHeap() - before
	if counted < 2*mib || counted > 4*mib || heap > counted*3/2 || heap < counted/2 {
		t.Errorf("the cache counts %d bytes, and the heap has grown by %d", counted, heap)
	}
}

func TestIndexThatDoesNotFit(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s, _ := openIndexed(t, 1<<30, "CREATE TABLE")
	s.rejects("CREATE UNIQUE INDEX ON t (lpad(v, 20000))", "53200 out of index memory")

	s.send(simple("CREATE INDEX ON t (lpad(v, 20000))"))
	got := s.send(simple("SELECT id FROM t WHERE lpad(v, 20000) = lpad('v7', 20000)"))
	if !strings.Contains(got, `DataRow "7"`) {
		t.Errorf("a query with an oversized key returned %s", got)
	}

	s.send(simple("CREATE TABLE u (v text); CREATE UNIQUE INDEX ON u (lpad(v, 20000))"))
	s.rejects("INSERT INTO u SELECT v FROM t", "53200 out of index memory")

	s.send(simple("CREATE INDEX wide ON t (lpad(v, 8000)); INSERT INTO t SELECT * FROM t"))
	s.rejects("SELECT FROM t WHERE lpad(v, 8000) = ''", "53200 out of index memory")
	s.send(simple("DROP INDEX wide; SELECT FROM t WHERE lpad(v, 8000) = ''"))
	s.cache.indexes.Clear()

	if s.cache.indexes.Bytes() != 0 {
		t.Errorf("the empty cache counts %d bytes", s.cache.indexes.Bytes())
	}
}

func TestPrivateIndexesAreCharged(t *testing.T) {
	for _, create := range []string{"CREATE TEMP TABLE", "BEGIN; CREATE TABLE"} {
		s, node := openIndexed(t, 4*mib, create)
		s.send(simple(s.useIndex(0)), simple(s.useIndex(1)))
		if used := node.Used(); used < 2*mib || used > 3*mib {
			t.Errorf("%s: two indexes are charged as %d bytes", create, used)
		}

		var all []string
		for i := range 5 {
			all = append(all, s.useIndex(2+i))
		}

		s.rejects(strings.Join(all, " UNION ALL "), "53200")
		s.send(simple("ROLLBACK"))
		if node.Used() > mib {
			t.Errorf("%s: %d bytes remain charged", create, node.Used())
		}
	}
}

func TestEvictedIndexIsChargedToItsCursor(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s, node := openIndexed(t, 1<<30, "CREATE TABLE")
	s.send(simple(s.useIndex(0) + " LIMIT 0"))
	s.send(simple("BEGIN; DECLARE c CURSOR FOR SELECT id FROM t WHERE lpad(v, 2000) >= ''; FETCH c"))

	charged := func() int64 {
		runtime.GC()
		s.directory.pins.Measure(s.backend)
		return node.Used()
	}

	cached := charged()
	s.cache.indexes.Clear()
	evicted := charged()
	s.send(simple("CLOSE c"))

	if closed := charged(); cached > mib/4 || evicted < mib || closed > mib/4 {
		t.Errorf("charged %d bytes while cached, %d after eviction and %d after CLOSE", cached, evicted, closed)
	}
}

func TestIndexesReleaseDeletedRows(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	for _, create := range []string{"CREATE TABLE", "CREATE TEMP TABLE", "BEGIN; CREATE TABLE"} {
		for _, remove := range []string{"DROP TABLE t", "TRUNCATE t", "UPDATE t SET v = ''"} {
			s, _ := openIndexed(t, 1<<30, create)
			s.send(simple("UPDATE t SET v = repeat(v, 100); CREATE INDEX ON t (id)"),
				simple("SELECT FROM t WHERE id = 1"))
			var table engine.OID

			s.db().Tables(func(t *engine.Table) bool {
				table = t.OID
				return false
			})

			rows := weak.Make(evaluator{s: s.Session}.Rows(table))
			s.send(simple(remove))
			s.cache.indexes.Sweep(s.backend.Contents())
			runtime.GC()

			if rows.Value() != nil {
				t.Errorf("%s, %s: the old rows are still in memory", create, remove)
			}
		}
	}
}

// allocations returns the exact number of bytes allocated so far. Package metrics is cheaper, but lags.
func allocations() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

// workAfterCancel cancels a statement once it has allocated the given number of bytes, and returns how many more it
// allocated. On a busy machine the cancellation comes later, or too late, which can only lower the result.
func (s budgeted) workAfterCancel(sql string, start uint64) (work uint64, canceled bool) {
	done := make(chan struct{})
	at := make(chan uint64)
	go func(start uint64) {
		for sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}; ; runtime.Gosched() {
			select {
			case <-done:
				close(at)
				return
			default:
			}

			metrics.Read(sample)
			if sample[0].Value.Uint64() >= start && s.interrupt.Running() {
				s.interrupt.Cancel(errTestCancel)
				at <- allocations()
				return
			}
		}
	}(allocations() + start)

	canceled = strings.Contains(s.try(sql), "ERROR 57014")
	end := allocations()
	close(done)

	if begin, ok := <-at; ok && begin < end {
		work = end - begin
	}

	return work, canceled
}

var errTestCancel = sqlstate.New(sqlstate.QueryCanceled, "canceled")

// TestLongChangesCheckForCancellation cancels each statement at several points, and counts the work that follows.
func TestLongChangesCheckForCancellation(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s := openBudgeted(t, newMemory(), nil, budget.NewNode(1<<30, 1<<30, 2), 1)
	s.send(simple(`CREATE TABLE a AS SELECT id, lpad(id::text, 200) AS v FROM generate_series(1, 12000) id;
		CREATE INDEX ON a (lower(v)); CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
		CREATE TABLE child (p int REFERENCES parent ON DELETE CASCADE, q int); INSERT INTO child SELECT 1, 1 FROM a;
		CREATE SCHEMA big`))

	for i := range 300 {
		s.send(simple(fmt.Sprintf("CREATE TABLE big.t%d (id serial PRIMARY KEY)", i)))
	}

	for _, sql := range []string{
		"CREATE UNIQUE INDEX ON a (v)", "SELECT FROM a WHERE lower(v) = ''", "ALTER TABLE a ALTER id TYPE bigint",
		"ALTER TABLE a ADD CHECK (v || v <> '')", "ALTER TABLE child ADD FOREIGN KEY (q) REFERENCES parent",
		"DELETE FROM parent", "UPDATE a SET id = -id", "DROP SCHEMA big CASCADE",
	} {
		restart := func() uint64 {
			s.send(simple("ROLLBACK"), simple("BEGIN"))
			s.cache.indexes.Clear()
			return allocations()
		}

		before := restart()
		s.send(simple(sql))
		whole := allocations() - before
		seen := false
		for try := uint64(0); try < 3 || (!seen && try < 300); try++ {
			restart()
			start := whole * (try % 3) / 4
			work, canceled := s.workAfterCancel(sql, start)
			seen = seen || canceled
			if work > whole/4 {
				t.Fatalf("%s: canceled after %d of %d bytes, but allocated %d more", sql, start, whole, work)
			}
		}

		if !seen {
			t.Errorf("%s was never canceled", sql)
		}
	}
}
