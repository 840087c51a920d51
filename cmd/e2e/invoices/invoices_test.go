package invoices

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	nodes = 3
	// batchSize is the largest number of invoices for one round of faults.
	batchSize = 1000
	// minInvoices is enough for every writer to meet every fault.
	minInvoices = 300
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// site holds the servers, and records what the workers report.
type site struct {
	cluster  *seqdserver.Cluster
	postgres *pgserver.Server
	random   *rand.Rand

	failover sync.Mutex   // Held from the choice of a leader to kill until that node is back.
	created  atomic.Int64 // Number of document IDs that are assigned.

	mu      sync.Mutex
	printed map[string][]string // Invoice numbers that the workers have printed, by document.
	faults  map[string]int
}

func TestInvoices(t *testing.T) {
	total := max(minInvoices, testskip.Scaled(t, minInvoices))
	s := startSite(t)
	programs := []program{goProgram(t), pythonProgram(t)}
	for _, p := range programs {
		t.Run("guards of "+p.name, func(t *testing.T) { s.checkGuards(t, p) })
	}

	t.Run("the extension for PostgreSQL", func(t *testing.T) { checkExtension(t, programs) })
	t.Run("transactions of Python", func(t *testing.T) { s.runPython(t, "transactions.py") })
	t.Run("preloading of Python", func(t *testing.T) { s.runPython(t, "preload.py") })

	t.Run("faults", func(t *testing.T) {
		batches := (total + batchSize - 1) / batchSize
		for i := 0; i < batches && !t.Failed(); i++ {
			var all sync.WaitGroup
			for _, p := range programs {
				writer := s.newWorker(t, p)
				sweeper := s.newWorker(t, p)
				all.Go(func() { writer.write(s.newDocuments(total / batches / len(programs))) })
				shop := s.shop(t)
				all.Go(func() { sweeper.sweep(shop) })
			}
			all.Wait()
		}

		var all sync.WaitGroup
		for _, p := range programs {
			w := s.newWorker(t, p)
			all.Go(func() { w.run(fault{}, 0, "retry") })
		}

		all.Wait()
		s.checkInvoices(t)
	})
}

// checkExtension runs the programs without seqd. It changes the setup script as the extension's README says.
func checkExtension(t *testing.T, programs []program) {
	ids, shop := pgserver.ForTest(t, pgserver.Options{}), pgserver.ForTest(t, pgserver.Options{})
	err := ids.InstallKeysExtension()
	if errors.Is(err, pgserver.ErrNoExtensionDir) {
		testskip.Missing(t, testskip.Postgres, err)
	}
	must.OK(t, err)

	setUp(t, shop, ids.DSN("postgres"), " WITH (keys = gapless)", "")
	sockets := listen(t, shop.Addr(), slices.Repeat([]string{ids.Addr()}, nodes), func(point) bool { return true })
	sqltest.Connect(t, shop.DSN("shop")).Exec("INSERT INTO documents VALUES ('a', 'old/1998', 7), ('b', 'old/1998', NULL)")
	for i, p := range programs {
		p.expect(t, sockets, fmt.Sprint("add acme doc-", i), 0, fmt.Sprintf("-%06d\n", i+1))
		p.expect(t, sockets, "add old b", 1, "were not imported")
	}
}

// setUp runs examples/sql/invoices.sql, after replacing pairs of old and new text in it.
func setUp(t *testing.T, postgres *pgserver.Server, seqdDSN string, replace ...string) {
	script := seqdserver.Sources(t, manual.Path(t, "examples/sql/invoices.sql"))
	script = strings.NewReplacer(replace...).Replace(script)
	_, err := pgserver.Run(t, script, "psql", "-X", "-v", "postgresql="+postgres.DSN("postgres"), "-f", "-", seqdDSN)
	must.OK(t, err)
}

// startSite starts the servers, and prepares them for the programs.
func startSite(t *testing.T) *site {
	s := &site{random: seeded.New(t), printed: map[string][]string{}, faults: map[string]int{}}
	s.postgres = pgserver.ForTest(t, pgserver.Options{})
	s.cluster = seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: nodes, DataDir: t.TempDir()})
	setUp(t, s.postgres, s.cluster.DSN(0))
	must.OK(t, s.cluster.AwaitApplied())

	// The programs must commit durably, even if that is not the default.
	s.shop(t).Exec(`ALTER DATABASE shop SET synchronous_commit = off; ALTER TABLE documents
		ADD CONSTRAINT durable CHECK (current_user <> 'app' OR current_setting('synchronous_commit') = 'on')`)
	return s
}

// shop connects to the programs' database in PostgreSQL, as the superuser.
func (s *site) shop(t *testing.T) *sqltest.Conn { return sqltest.Connect(t, s.postgres.DSN("shop")) }

// seqd connects to the programs' database in seqd, as the superuser.
func (s *site) seqd(t *testing.T) *sqltest.Conn {
	return sqltest.Connect(t, "postgres://postgres@"+s.cluster.Nodes[0].Addr()+"/ids")
}

func (s *site) newDocuments(n int) (ids []string) {
	for range n {
		ids = append(ids, fmt.Sprint("doc-", s.created.Add(1)))
	}
	return ids
}

// count notes that a fault has happened.
func (s *site) count(fault string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[fault]++
}

func (s *site) checkInvoices(t *testing.T) {
	rows, _ := s.shop(t).Query(t.Context(), "SELECT id, number_key, coalesce(number, 0) FROM documents")
	invoices, err := pgx.CollectRows(rows, pgx.RowToStructByPos[invoice])
	must.OK(t, err)
	rows, _ = s.seqd(t).Query(t.Context(), "SELECT key, last_value FROM sequence_keys")
	counters := map[string]int64{}
	key := ""
	last := int64(0)

	_, err = pgx.ForEachRow(rows, []any{&key, &last}, func() error {
		counters[key] = last
		return nil
	})

	must.OK(t, err)
	if problems := check(invoices, s.printed, counters); len(problems) > 0 || len(invoices) != int(s.created.Load()) {
		t.Errorf("%d of %d invoices exist, with %d problems:\n%s", len(invoices), s.created.Load(), len(problems),
			strings.Join(problems[:min(20, len(problems))], "\n"))
	}

	repeated := 0
	for _, numbers := range s.printed {
		repeated += min(1, len(numbers)-1)
	}

	if s.faults[dropped] == 0 || repeated == 0 {
		t.Errorf("%d responses were dropped and %d invoices were printed repeatedly; want some of each",
			s.faults[dropped], repeated)
	}

	t.Logf("%d invoices with %d keys, %d printed repeatedly; faults: %v",
		len(invoices), len(counters), repeated, s.faults)
}
