package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// rowWorkload runs clients that change rows in transactions while the servers suffer faults. Afterward, each
// transaction must be either fully applied or absent, in agreement with the result that its client received, and all
// constraints must hold.
type rowWorkload struct {
	dsn    []string
	random *rand.Rand

	mu      sync.Mutex
	outcome map[int64]string // Outcome of each transaction, by number.
	count   map[string]int   // Number of transactions, by outcome.
}

// Outcomes of a transaction.
const (
	committed = "committed"
	refused   = "refused"
	unknown   = "unknown"
)

const (
	rowClients = 5
	// manyRows is a number of rows that does not fit into one Raft log entry.
	manyRows = 700
)

var rowTables = `
	CREATE TABLE parents (id int PRIMARY KEY);
	CREATE TABLE moves (tx bigint, part int, parent int REFERENCES parents, PRIMARY KEY (tx, part));
	CREATE TABLE claims (slot int UNIQUE, tx bigint);
	CREATE TABLE large (tx bigint, part int, pad text);
	CREATE TABLE counters (client int PRIMARY KEY, n int NOT NULL);
	INSERT INTO parents SELECT generate_series(0, 99);
	INSERT INTO counters SELECT generate_series(0, ` + fmt.Sprint(rowClients-1) + `), 0`

func newRowWorkload(t *testing.T, dsn ...string) *rowWorkload {
	t.Helper()
	w := &rowWorkload{dsn: dsn, random: seeded.New(t), outcome: map[int64]string{}, count: map[string]int{}}
	sqltest.Run(t, dsn[0], rowTables)
	return w
}

// run runs the clients until ctx is canceled. roundNumber keeps transaction numbers unique.
func (w *rowWorkload) run(ctx context.Context, roundNumber int) {
	var all sync.WaitGroup
	for client := range rowClients {
		random := seeded.Fork(w.random)
		all.Go(func() {
			for n := 0; ctx.Err() == nil; {
				if conn, err := pgx.Connect(ctx, w.dsn[(client+roundNumber)%len(w.dsn)]); err == nil {
					for ; ctx.Err() == nil && !conn.IsClosed(); n++ {
						w.transaction(ctx, conn, random, client, int64(client)<<40+int64(roundNumber)<<20+int64(n))
					}
					_ = conn.Close(context.Background())
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}

	all.Wait()
}

func (w *rowWorkload) transaction(ctx context.Context, conn *pgx.Conn, random *rand.Rand, client int, tx int64) {
	outcome := refused
	defer func() {
		w.mu.Lock()
		w.outcome[tx] = outcome
		w.count[outcome]++
		w.mu.Unlock()
	}()

	parent := random.IntN(100)
	steps := []string{
		fmt.Sprintf("INSERT INTO moves VALUES (%d, 1, %d)", tx, parent),
		fmt.Sprintf("INSERT INTO claims VALUES (%d, %d)", random.IntN(1000), tx),
		fmt.Sprintf("INSERT INTO moves VALUES (%d, 2, %d)", tx, parent),
		fmt.Sprintf("DELETE FROM parents WHERE id = %d", random.IntN(100)),
		fmt.Sprintf("INSERT INTO parents VALUES (%d) ON CONFLICT DO NOTHING", random.IntN(100)),
		fmt.Sprintf("DELETE FROM claims WHERE slot = %d", random.IntN(1000)),
	}

	if random.IntN(20) == 0 {
		steps = append(steps,
			fmt.Sprintf("INSERT INTO large SELECT %d, n, repeat('x', 1000) FROM generate_series(1, %d) n",
				tx, manyRows))
	}
	if random.IntN(10) == 0 { // Locking in a different order from other clients can cause a deadlock.
		random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	}

	steps = append(slices.DeleteFunc(steps, func(sql string) bool { return sql[0] == 'D' && random.IntN(4) > 0 }),
		fmt.Sprintf("UPDATE counters SET n = n + 1 WHERE client = %d", client))
	for _, sql := range slices.Insert(steps, 0, "BEGIN") {
		if _, err := conn.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol); err != nil {
			_, _ = conn.Exec(ctx, "ROLLBACK", pgx.QueryExecModeSimpleProtocol)
			return
		}
	}

	tag, err := conn.Exec(ctx, "COMMIT", pgx.QueryExecModeSimpleProtocol)
	switch code := sqltest.Code(err); {
	case err == nil && tag.String() == "COMMIT":
		outcome = committed
	case err != nil && code != "40001" && code != "40P01":
		outcome = unknown
	}
}

// await waits until the given number of additional transactions have committed.
func (w *rowWorkload) await(t *testing.T, more int) {
	t.Helper()

	done := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.count[committed]
	}

	before := done()
	for range seqdserver.Attempts() {
		if done() >= before+more {
			return
		}
	}

	t.Errorf("%d transactions were committed, want at least %d", done()-before, more)
}

// check checks the tables on each server, and checks that all servers have the same rows.
func (w *rowWorkload) check(t testing.TB) {
	t.Helper()

	var first string
	for i, dsn := range w.dsn {
		state := w.checkServer(t, dsn)
		if i == 0 {
			first = state
		} else if state != first {
			t.Errorf("the rows of server %d differ from those of the first server; got\n%s\nwant\n%s", i, state, first)
		}
	}

	t.Logf("transactions: %v", w.count)
}

// checkServer checks the tables on one server, and returns a digest of their rows.
func (w *rowWorkload) checkServer(t testing.TB, dsn string) (state string) {
	t.Helper()

	conn := sqltest.Connect(t, dsn)
	defer conn.Close()

	rows, err := conn.Query(t.Context(),
		`SELECT m.tx, count(*), (SELECT count(*) FROM large l WHERE l.tx = m.tx) FROM moves m GROUP BY m.tx`)
	must.OK(t, err)
	there := map[int64]bool{}
	var tx, parts, large int64

	_, err = pgx.ForEachRow(rows, []any{&tx, &parts, &large}, func() error {
		there[tx] = true
		if parts != 2 || (large != 0 && large != manyRows) {
			t.Errorf("transaction %x is not atomic: it has %d rows in moves (want 2) and %d in large (want all or none)",
				tx, parts, large)
		}
		return nil
	})

	must.OK(t, err)

	w.mu.Lock()
	for tx, outcome := range w.outcome {
		if (there[tx] && outcome == refused) || (!there[tx] && outcome == committed) {
			t.Errorf("transaction %x has the outcome %s, but its rows exist = %v", tx, outcome, there[tx])
		}
	}
	w.mu.Unlock()

	for what, sql := range map[string]string{
		"rows that refer to nothing":         `SELECT count(*) FROM moves m WHERE NOT EXISTS (SELECT FROM parents p WHERE p.id = m.parent)`,
		"unique keys that are there twice":   `SELECT count(slot) - count(DISTINCT slot) FROM claims`,
		"primary keys that are there twice":  `SELECT count(*) - count(DISTINCT (tx, part)) FROM moves`,
		"claims of transactions not there":   `SELECT count(*) FROM claims WHERE tx NOT IN (SELECT tx FROM moves)`,
		"clients whose count is not correct": `SELECT count(*) FROM counters WHERE n <> (SELECT count(*) FROM moves WHERE part = 1 AND tx >> 40 = client)`,
	} {
		n := sqltest.Value[int](conn, sql)
		if n != 0 {
			t.Errorf("%d %s", n, what)
		}
	}

	must.OK(t, conn.QueryRow(t.Context(),
		`SELECT concat((SELECT string_agg(concat(p), ' ' ORDER BY id) FROM parents p), (SELECT md5(string_agg(concat(m), ' ' ORDER BY tx, part)) FROM moves m),
		(SELECT md5(string_agg(concat(c), ' ' ORDER BY slot)) FROM claims c), (SELECT concat(count(*), ' ', sum(tx)) FROM large), (SELECT string_agg(concat(c), ' ' ORDER BY client) FROM counters c))`).Scan(&state))
	return state
}

// TestKill9Rows kills a server while its clients change rows.
func TestKill9Rows(t *testing.T) {
	t.Parallel()

	server := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir(), Listen: "127.0.0.1:0"})
	w := newRowWorkload(t, server.DSN())
	for roundNumber := range testskip.Rounds(t, 2, 10) {
		w.dsn[0] = server.DSN()
		ctx, cancel := context.WithCancel(context.Background())
		var all sync.WaitGroup
		commits := 3 + w.random.IntN(10)
		all.Go(func() { w.run(ctx, roundNumber) })
		w.await(t, commits)
		must.OK(t, server.Kill9())
		cancel()
		all.Wait()
		must.OK(t, server.Restart())
	}

	w.dsn[0] = server.DSN()
	w.check(t)
}
