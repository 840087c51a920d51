package catalogbench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// target is the highest acceptable ratio of seqd's CPU time to PostgreSQL's.
const target = 5

const queriesFile = "../../../server/sql/query/testdata/catalog_queries.txt"

func TestMain(m *testing.M) { seqdserver.Main(m) }

// server is a connection, and the process that runs its statements.
type server struct {
	testing.TB
	conn *pgconn.PgConn
	pid  int
}

func connect(t testing.TB, dsn string) *server {
	conn, err := pgconn.Connect(t.Context(), dsn)
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Conn().Close() })
	return &server{TB: t, conn: conn, pid: int(conn.PID())}
}

// exec runs statements and returns the rows of the last one.
func (s *server) exec(sql string) [][][]byte {
	results, err := s.conn.Exec(s.Context(), sql).ReadAll()
	if err != nil {
		s.Fatalf("%.200s: %v", sql, err)
	}
	return results[len(results)-1].Rows
}

// cpu returns the CPU time that all threads of the process have used.
func (s *server) cpu() (total time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.pid))
	if len(files) == 0 {
		testskip.Missing(s, testskip.Clients, errors.New("measuring CPU time requires Linux with /proc/PID/schedstat"))
	}

	for _, name := range files {
		var used time.Duration
		data, _ := os.ReadFile(name) // A thread may have exited.
		_, _ = fmt.Sscan(string(data), &used)
		total += used
	}

	return total
}

// createTables adds the tables with the numbers from first to end-1. Each has a sequence, three indexes, a check
// constraint and a foreign key to the previous table.
func (s *server) createTables(first, end int) {
	var batch strings.Builder
	for i := first; i < end; i++ {
		fmt.Fprintf(&batch, `CREATE TABLE t%d (id serial PRIMARY KEY, name varchar(80) NOT NULL UNIQUE, parent int REFERENCES t%d,
			amount numeric(10,2) CHECK (amount >= 0), created timestamptz DEFAULT now()); CREATE INDEX ON t%[1]d (parent);`, i, max(i-1, 0))
		if i%50 == 49 || i == end-1 {
			s.exec(batch.String())
			batch.Reset()
		}
	}
}

// placeholders returns a replacer for the placeholders in queriesFile.
func (s *server) placeholders() *strings.Replacer {
	row := s.exec(`SELECT 't7'::regclass::oid, string_agg(oid::text, ',' ORDER BY oid) FROM pg_class
		WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace`)[0]
	return strings.NewReplacer(":table", string(row[0]), ":oids", string(row[1]))
}

// measure returns the mean CPU time of a query in milliseconds, and the number of rows. The first run warms the
// caches, and counts only if the query is slow.
func (s *server) measure(sql string) (ms float64, rows int) {
	const enough, maxRuns = 100 * time.Millisecond, 10
	start := s.cpu()
	rows = len(s.exec(sql))
	runs := 1
	if s.cpu()-start < 3*enough {
		for start, runs = s.cpu(), 0; runs < maxRuns && s.cpu()-start < enough; runs++ {
			s.exec(sql)
		}
	}

	return (s.cpu() - start).Seconds() * 1000 / float64(runs), rows
}

// readQueries returns the client, name, growth and SQL of each selected query.
func readQueries(t testing.TB) (queries [][]string) {
	data, err := os.ReadFile(queriesFile)
	must.OK(t, err)
	selected := regexp.MustCompile(os.Getenv("BENCH_QUERIES"))
	for line := range strings.Lines(string(data)) {
		if q := strings.SplitN(line, " | ", 4); !strings.HasPrefix(line, "#") && selected.MatchString(q[0]+" "+q[1]) {
			queries = append(queries, q)
		}
	}

	return queries
}

// BenchmarkCatalogs prints the CPU time of each query on both servers. PostgreSQL has current
// statistics, and runs without JIT compilation and parallel workers, which would add to its CPU time.
func BenchmarkCatalogs(b *testing.B) {
	pg := connect(b, pgserver.ForTest(b, pgserver.Options{Settings: map[string]string{
		"jit": "off", "max_parallel_workers_per_gather": "0", "autovacuum": "off", "max_locks_per_transaction": "1024",
		"shared_buffers": "256MB",
	}}).DSN("postgres"))

	process := seqdserver.ForTest(b, seqdserver.Options{})
	seqd := connect(b, process.DSN())
	seqd.pid = process.PID()
	queries, created := readQueries(b), 0
	for size := range strings.SplitSeq(cmp.Or(os.Getenv("BENCH_TABLES"), "100,1000,10000"), ",") {
		tables, err := strconv.Atoi(size)
		if err != nil || tables < max(created, 8) {
			b.Fatalf("BENCH_TABLES must list ascending numbers of at least 8, not %q", size)
		}

		pg.createTables(created, tables)
		seqd.createTables(created, tables)
		pg.exec("VACUUM ANALYZE pg_class, pg_attribute, pg_attrdef, pg_constraint, pg_depend, pg_index, pg_type, pg_sequence, pg_trigger")
		created = tables
		compare(seqd, pg, queries, tables)
	}
}

// compare prints one table of results.
func compare(seqd, pg *server, queries [][]string, tables int) {
	fmt.Printf("\nCPU time in milliseconds, %d tables\n\n%-52s %8s %10s %10s %7s\n", tables, "query", "rows", "seqd", "PostgreSQL", "ratio")
	onSeqd, onPostgres := seqd.placeholders(), pg.placeholders()
	var ratios []float64
	misses := 0
	for _, q := range queries {
		ours, rows := seqd.measure(onSeqd.Replace(q[3]))
		theirs, want := pg.measure(onPostgres.Replace(q[3]))
		note := ""
		if ours > target*theirs {
			note, misses = " MISS", misses+1
		}
		if rows != want {
			note += fmt.Sprintf(" (PostgreSQL: %d rows)", want)
		}

		ratios = append(ratios, ours/theirs)
		fmt.Printf("%-52s %8d %10.2f %10.2f %7.2f%s\n", q[0]+" "+q[1], rows, ours, theirs, ours/theirs, note)
	}

	slices.Sort(ratios)
	if len(ratios) > 0 {
		fmt.Printf("\n%d queries: median ratio %.2f, highest %.2f, %d above %d\n", len(ratios), ratios[len(ratios)/2], slices.Max(ratios), misses, target)
	}
}
