package daemon

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
)

// sequencesInOneMiB is the number of sequences that the lowest --catalog-memory allows.
var sequencesInOneMiB = int(engine.SequencesThatFit(1 << 20))

// createSequences returns a statement that creates count sequences, whose names consist of the prefix and a number.
func createSequences(prefix string, count int) string {
	return fmt.Sprintf("DO $$ BEGIN FOR i IN 1..%d LOOP EXECUTE 'CREATE SEQUENCE %s' || i; END LOOP; END $$",
		count, prefix)
}

// tooManySequences returns the error of a statement that must exceed the limit on sequences.
func tooManySequences(t *testing.T, conn *sqltest.Conn, sql string) *pgconn.PgError {
	t.Helper()
	err := conn.TryExec(sql)
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code != "53200" || !strings.Contains(e.Message, "sequences in all databases") {
		t.Fatalf("%s: got %v, want an error about the number of sequences", sql, err)
	}
	return e
}

func TestSequenceLimitRejectsOnlyNewSequences(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	conn := s.connect("postgres")
	conn.Exec("CREATE TABLE t (n int NOT NULL); CREATE ROLE other; CREATE TEMP SEQUENCE mine")
	conn.Exec(createSequences("s", sequencesInOneMiB))

	for _, sql := range []string{
		"CREATE SEQUENCE extra",
		"CREATE UNLOGGED SEQUENCE extra",
		"CREATE TABLE extra (id serial)",
		"CREATE TABLE extra (id int GENERATED ALWAYS AS IDENTITY)",
		"ALTER TABLE t ADD COLUMN id serial",
		"ALTER TABLE t ALTER n ADD GENERATED ALWAYS AS IDENTITY",
		"DROP SEQUENCE mine; CREATE SEQUENCE extra",
		"DROP SEQUENCE s1; CREATE SEQUENCE s1; CREATE SEQUENCE extra",
		"CREATE DATABASE extra TEMPLATE postgres",
	} {
		tooManySequences(t, conn, sql)
	}

	for _, sql := range []string{
		"SELECT count(nextval(seqrelid)) FROM pg_sequence",
		"SELECT setval('s1', 10)",
		"ALTER SEQUENCE s1 RESTART 5 CACHE 10; ALTER SEQUENCE s2 RENAME TO renamed; ALTER SEQUENCE s3 OWNER TO other",
		"ALTER TABLE t ADD COLUMN id bigint DEFAULT nextval('s1')",
		"CREATE SEQUENCE IF NOT EXISTS s1",
		"CREATE TEMP TABLE scratch (id serial); " + createSequences("pg_temp.t", 100),
		"DROP SEQUENCE s4; CREATE TABLE replacement (id serial)",
		"BEGIN; SAVEPOINT p; CREATE SEQUENCE extra; ROLLBACK TO p; CREATE TABLE plain (); COMMIT",
		"COMMENT ON TABLE t IS '" + strings.Repeat("x", 800_000) + "'",
		"CREATE DATABASE empty",
	} {
		if err := conn.TryExec(sql); err != nil {
			t.Errorf("%.80s: %v", sql, err)
		}
	}
}

func TestSequenceLimitHint(t *testing.T) {
	const each = 200
	copies := sequencesInOneMiB/each - 1
	fill := func(limit string) *sqltest.Conn {
		conn := startSQL(t, "--catalog-memory", limit).connect("postgres")
		conn.Exec(createSequences("s", each))
		for i := range copies {
			conn.Exec(fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE postgres", i))
		}
		return conn
	}

	const another = "CREATE DATABASE another TEMPLATE postgres"
	conn := fill("1MiB")
	hint := tooManySequences(t, conn, another).Hint
	advice := regexp.MustCompile(`by (\d+):.*at least (\d+MiB)`).FindStringSubmatch(hint)
	if advice == nil {
		t.Fatal(hint)
	}

	fill(advice[2]).Exec(another)

	conn.Exec("DROP DATABASE copy0")
	conn.Exec(another)

	// Each sequence that is dropped here is missing from the template, and from the next copy.
	const last = "CREATE DATABASE last TEMPLATE postgres"
	fewer, _ := strconv.Atoi(advice[1])
	for i := range (fewer + 1) / 2 {
		tooManySequences(t, conn, last)
		conn.Exec(fmt.Sprint("DROP SEQUENCE s", i+1))
	}

	conn.Exec(last)
}

// TestCopyWithoutSyncBlocksNobody leaves the transaction of a copy open. The limit has room for exactly one more.
func TestCopyWithoutSyncBlocksNobody(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	conn := s.connect("postgres")
	conn.Exec(createSequences("s", sequencesInOneMiB/3))

	stalled := conn.PgConn().StartPipeline(t.Context())
	stalled.SendQueryParams("CREATE DATABASE first TEMPLATE postgres", nil, nil, nil, nil)
	stalled.SendFlushRequest()
	must.OK(t, stalled.Flush())
	result, err := stalled.GetResults()
	must.OK(t, err)
	_, err = result.(*pgconn.ResultReader).Close()
	must.OK(t, err)

	other := s.connect("first")
	other.Exec("SET lock_timeout = '10s'")
	other.Exec("CREATE DATABASE second TEMPLATE first")

	must.OK(t, stalled.Sync())
	must.OK(t, stalled.Close())
}

// TestCopiesCountForTheirOwner fills the limit with copies of a template whose sequences belong to another role.
func TestCopiesCountForTheirOwner(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	quiet := s.team("quiet")
	quiet.Exec(createSequences("s", 20))
	quiet.Exec("RESET ROLE; CREATE ROLE careless")

	const copyFor = "CREATE DATABASE copy%d TEMPLATE postgres OWNER %s"
	for i := 1; i < sequencesInOneMiB/20; i++ {
		quiet.Exec(fmt.Sprintf(copyFor, i, "careless"))
	}

	e := tooManySequences(t, quiet, fmt.Sprintf(copyFor, 0, "careless"))
	if !strings.Contains(e.Detail, `role "careless"`) {
		t.Errorf("the detail does not name the largest user: %s", e.Detail)
	}

	// Definitions do not use up the reserve for sequences.
	quiet.Exec("COMMENT ON DATABASE copy1 IS '" + strings.Repeat("x", 900_000) + "'")
	quiet.Exec(fmt.Sprintf(copyFor, 0, "quiet"))
	quiet.Exec("SET ROLE quiet; " + createSequences("more", 10))
	tooManySequences(t, quiet, createSequences("beyond", sequencesInOneMiB/8))
}

func TestConcurrentCommitsShareTheSequenceLimit(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	each := sequencesInOneMiB * 2 / 5
	s.connect("postgres").Exec("CREATE DATABASE model")
	model := s.connect("model")
	model.Exec(createSequences("s", each))
	model.Close()

	var commits []func() error
	for i := range 4 {
		creator, copier := s.connect("postgres"), s.connect("postgres")
		creator.Exec("BEGIN ISOLATION LEVEL REPEATABLE READ; " + createSequences(fmt.Sprintf("s%d_", i), each))
		commits = append(commits,
			func() error { return creator.TryExec("COMMIT") },
			func() error { return copier.TryExec(fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE model", i)) })
	}

	var wg sync.WaitGroup
	for _, commit := range commits {
		wg.Go(func() {
			if err := commit(); err != nil && sqltest.Code(err) != "53200" {
				t.Error(err)
			}
		})
	}
	wg.Wait()

	if got := new(engine.SequenceCounter).Measure(s.member.node.Catalog()); got != int64(2*each) {
		t.Errorf("there are %d sequences, want %d", got, 2*each)
	}

	s.connect("postgres").Exec(createSequences("rest", sequencesInOneMiB-2*each)) // No claim is left.
}

// TestSequenceStateIsRealistic compares what the limits count with the heap of a leader that has used each sequence,
// below and above the cap on the statistics.
func TestSequenceStateIsRealistic(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	testskip.Sequential(t)

	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	const each = 500
	const tables = "DO $$ BEGIN FOR i IN 1..%d LOOP EXECUTE format('CREATE TABLE t%%s (id serial)', i); END LOOP; END $$"
	for kind, c := range map[string]struct{ template, create string }{
		"copied":  {"postgres", "SELECT"},
		"created": {"template0", createSequences("s", each)},
	} {
		t.Run(kind, func(t *testing.T) {
			s := startSQL(t, "--catalog-memory", "128MiB")
			admin := s.connect("postgres")
			admin.Exec(fmt.Sprintf(tables, each))
			monitor, _ := manualMonitor(s.member)
			definitions := func() int64 { return new(engine.CatalogSizer).Measure(s.member.node.Catalog()) }
			heapBefore, definitionsBefore := heap(), definitions()

			var count int64
			for _, total := range []int64{engine.MaxSequenceUses / 2, 2 * engine.MaxSequenceUses} {
				for ; count < total; count += each {
					name := fmt.Sprint("tenant", count)
					admin.Exec("CREATE DATABASE " + name + " TEMPLATE " + c.template)
					conn := s.connect(name)
					conn.Exec(c.create)
					conn.Exec("SELECT count(nextval(seqrelid)) FROM pg_sequence")
					conn.Close()
				}

				s.member.usage.Count(s.member.node.Uses)
				monitor.expires = time.Time{}
				monitor.metrics()

				counted := engine.SequenceStateBytes(count) + definitions() - definitionsBefore
				used := heap() - heapBefore
				t.Logf("%d sequences: %d bytes each, counted as %d", count, used/count, counted/count)
				if used > counted { // There is no lower bound, because heapBefore can include parts of earlier servers.
					t.Errorf("%d sequences use %d bytes, but count for %d", count, used, counted)
				}
			}

			runtime.KeepAlive(monitor)
		})
	}
}
