package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestClusterRowLockWorkloads has clients on all nodes run typical workloads that rely on row locks: a job queue, a
// gapless counter, and transfers between accounts. Leaders and followers are killed meanwhile. At the end, all tables
// must be consistent.
func TestClusterRowLockWorkloads(t *testing.T) {
	testskip.FullRun(t)
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	w := &rowLockWorkload{
		t:        t,
		random:   seeded.New(t),
		outcomes: map[int64]txResult{},
		commits:  map[string]int{},
		failures: map[string]int{},
	}
	sqltest.Run(t, c.DSN(0), rowLockTables)
	must.OK(t, c.AwaitApplied())
	term, err := c.Term(0)
	must.OK(t, err)
	stop := w.start(c)
	defer stop()

	// As long as the leader does not change, lock conflicts make clients wait and cause no errors.
	w.await()

	w.mu.Lock()
	if now, err := c.Term(0); err == nil && now == term && len(w.failures) > 0 {
		t.Errorf("transactions failed although the leader did not change: %v", w.failures)
	}
	w.mu.Unlock()

	victims := []faults.Target{faults.Leader, faults.Follower, faults.Leader, faults.Third}
	for i, victim := range victims {
		leader, err := c.Leader()
		must.OK(t, err)

		roles := faults.NewRoles(leader, 0)
		kill := faults.Kill(victim)
		must.OK(t, kill.Inject(c, roles))

		if i < len(victims)-1 { // The last victim restarts before the leader releases its locks.
			w.await()
		}

		must.OK(t, kill.Heal(c, roles))
		w.await()
	}

	stop()
	on := connectAll(t, c)
	w.drain(on[0])

	for _, conn := range on {
		w.check(conn)
	}

	fmt.Printf("queue, counter and transfers through 4 kills: commits %v, errors %v\n", w.commits, w.failures)
}

const rowLockClients, rowLockAccounts = 32, 10

// rowLockTables creates the tables, including a journal for each kind of transaction: a table in which the transactions
// record their numbers (tx). The journals have no unique constraints, because those would prevent the duplicates that
// the locks must prevent.
var rowLockTables = fmt.Sprintf(`
	CREATE TABLE jobs (id bigserial PRIMARY KEY, worker bigint);
	CREATE TABLE counter (name text PRIMARY KEY, n bigint);
	CREATE TABLE accounts (id int PRIMARY KEY, balance bigint);
	INSERT INTO counter VALUES ('invoice', 0);
	INSERT INTO accounts SELECT generate_series(0, %d), 0;
	CREATE TABLE produced (tx bigint, job bigint);
	CREATE TABLE deleted (tx bigint, job bigint);
	CREATE TABLE marked (tx bigint, job bigint);
	CREATE TABLE invoices (tx bigint, n bigint);
	CREATE TABLE transfers (tx bigint, payer int, payee int, amount bigint)`, rowLockAccounts-1)

// rowLockViolations are queries that must return no rows at the end of the test.
var rowLockViolations = map[string]string{
	"jobs that were not done":                "SELECT job FROM produced EXCEPT ALL (" + jobsDone + ")",
	"jobs that were done twice, or not made": "(" + jobsDone + ") EXCEPT ALL SELECT job FROM produced",
	"jobs that should be gone":               "SELECT id FROM jobs EXCEPT ALL SELECT job FROM marked",
	"jobs without their worker's mark":       "SELECT job FROM marked EXCEPT ALL SELECT id FROM jobs JOIN marked ON id = job AND worker = tx",
	"numbers that are missing":               "SELECT generate_series(1, n) FROM counter EXCEPT ALL SELECT n FROM invoices",
	"numbers twice, or beyond the counter":   "SELECT n FROM invoices EXCEPT ALL SELECT generate_series(1, n) FROM counter",
	"accounts with a wrong balance": fmt.Sprintf(`SELECT i FROM generate_series(0, %d) i
		WHERE (SELECT balance FROM accounts WHERE id = i) IS DISTINCT FROM
		(SELECT sum(CASE i WHEN payee THEN amount WHEN payer THEN -amount ELSE 0 END) FROM transfers)`,
		rowLockAccounts-1),
}

const (
	jobsDone = "SELECT job FROM deleted UNION ALL SELECT job FROM marked"
	nextJob  = "(SELECT id FROM jobs WHERE worker IS NULL ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1)"
)

// txKind is a kind of transaction.
type txKind struct {
	journal string
	// work runs the statements, and returns the values that follow tx in the journal's new row.
	work func(ctx context.Context, conn *pgx.Conn, random *rand.Rand, tx int64) (values string, err error)
}

var (
	deleting = txKind{"deleted", deleteJob}
	txKinds  = []txKind{
		{"produced", produceJob},
		deleting,
		{"marked", markJob},
		{"invoices", nextInvoiceNumber},
		{"transfers", transferMoney},
	}
	errNoJob = errors.New("no job is free")
)

func produceJob(ctx context.Context, conn *pgx.Conn, _ *rand.Rand, _ int64) (job string, err error) {
	err = conn.QueryRow(ctx, "INSERT INTO jobs DEFAULT VALUES RETURNING id::text").Scan(&job)
	return job, err
}

func deleteJob(ctx context.Context, conn *pgx.Conn, _ *rand.Rand, _ int64) (string, error) {
	return jobOf(conn.QueryRow(ctx, "DELETE FROM jobs WHERE id = "+nextJob+" RETURNING id::text"))
}

func markJob(ctx context.Context, conn *pgx.Conn, _ *rand.Rand, tx int64) (string, error) {
	return jobOf(conn.QueryRow(ctx, "UPDATE jobs SET worker = $1 WHERE id = "+nextJob+" RETURNING id::text", tx))
}

func jobOf(row pgx.Row) (job string, err error) {
	if err = row.Scan(&job); errors.Is(err, pgx.ErrNoRows) {
		err = errNoJob
	}
	return job, err
}

func nextInvoiceNumber(ctx context.Context, conn *pgx.Conn, _ *rand.Rand, _ int64) (n string, err error) {
	err = conn.QueryRow(ctx, "UPDATE counter SET n = n + 1 WHERE name = 'invoice' RETURNING n::text").Scan(&n)
	return n, err
}

// transferMoney computes the balances in the client, so that only FOR UPDATE keeps an update from being
// lost. It locks the lower account first, so there is no deadlock.
func transferMoney(ctx context.Context, conn *pgx.Conn, random *rand.Rand, _ int64) (string, error) {
	ids := random.Perm(rowLockAccounts)[:2]
	amount := 1 + random.Int64N(1000)
	balances := map[int]int64{ids[0]: -amount, ids[1]: amount}
	for _, id := range slices.Sorted(slices.Values(ids)) {
		var balance int64
		err := conn.QueryRow(ctx, "SELECT balance FROM accounts WHERE id = $1 FOR UPDATE", id).Scan(&balance)
		if err != nil {
			return "", err
		}
		balances[id] += balance
	}

	for id, balance := range balances {
		if _, err := conn.Exec(ctx, "UPDATE accounts SET balance = $1 WHERE id = $2", balance, id); err != nil {
			return "", err
		}
	}

	return fmt.Sprintf("%d, %d, %d", ids[0], ids[1], amount), nil
}

// rowLockWorkload runs the clients, and records the results that they received.
type rowLockWorkload struct {
	t      *testing.T
	random *rand.Rand
	lastTx atomic.Int64

	mu       sync.Mutex
	outcomes map[int64]txResult // By transaction number.
	commits  map[string]int     // By journal.
	failures map[string]int     // By SQLSTATE.
}

// txResult is the record of a finished transaction.
type txResult struct{ journal, outcome string }

// start starts the clients, so that every kind of transaction runs on every node. stop waits for their current
// transactions to finish.
func (w *rowLockWorkload) start(c *seqdserver.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for client := range rowLockClients {
		random := seeded.Fork(w.random)
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				conn, err := pgx.Connect(ctx, c.DSN(client%len(c.Nodes)))
				if err != nil {
					continue // The node is down.
				}

				for ctx.Err() == nil && !conn.IsClosed() {
					w.transact(conn, random, txKinds[client%len(txKinds)])
					time.Sleep(seeded.Duration(random, 150*time.Millisecond)) // Other tests need the machine, too.
				}

				_ = conn.Close(context.Background())
			}
		})
	}

	return func() {
		cancel()
		all.Wait()
	}
}

// transact runs one transaction and records its outcome.
func (w *rowLockWorkload) transact(conn *pgx.Conn, random *rand.Rand, kind txKind) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*seqdserver.StartTimeout)
	defer cancel()

	tx := w.lastTx.Add(1)
	outcome, err := kind.attempt(ctx, conn, random, tx)
	lost := conn.IsClosed() && ctx.Err() == nil

	if conn.PgConn().TxStatus() != 'I' {
		_, _ = conn.Exec(ctx, "ROLLBACK") // A lost connection rolls back, too.
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.outcomes[tx] = txResult{kind.journal, outcome}
	var answer *pgconn.PgError
	switch {
	case outcome == committed:
		w.commits[kind.journal]++
	case err == nil, errors.Is(err, errNoJob):
	case errors.As(err, &answer) && (answer.Code[:2] == "40" || answer.Code[:3] == "57P"):
		w.failures[answer.Code]++
	case answer == nil && lost:
		w.failures["connection"]++
	default:
		w.failures["unexpected"]++
		if w.failures["unexpected"] <= 10 {
			w.t.Errorf("transaction %d (%s): %v", tx, kind.journal, err)
		}
	}
}

// attempt does the work and commits it. At random, it leaves some transactions open for the caller to roll back.
func (kind txKind) attempt(
	ctx context.Context, conn *pgx.Conn, random *rand.Rand, tx int64,
) (outcome string, err error) {
	if _, err := conn.Exec(ctx, "BEGIN ISOLATION LEVEL READ COMMITTED"); err != nil {
		return refused, err
	}

	values, err := kind.work(ctx, conn, random, tx)
	if err == nil {
		_, err = conn.Exec(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d, %s)", kind.journal, tx, values))
	}
	if err != nil || random.IntN(8) == 0 {
		return refused, err
	}

	_, err = conn.Exec(ctx, "COMMIT")
	switch {
	case err == nil:
		return committed, nil
	case conn.IsClosed(), sqltest.Code(err) == "40003":
		return unknown, err
	}

	return refused, err
}

// await waits for a second, and then until five more transactions of each kind have committed.
func (w *rowLockWorkload) await() {
	w.t.Helper()
	time.Sleep(time.Second)

	commits := func() map[string]int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return maps.Clone(w.commits)
	}

	before := commits()
	for range seqdserver.Attempts() {
		now := commits()
		if !slices.ContainsFunc(txKinds, func(kind txKind) bool { return now[kind.journal] < before[kind.journal]+5 }) {
			return
		}
	}

	w.t.Fatalf("a workload made too little progress: the commit counts were %v, and are now %v", before, commits())
}

// drain processes the remaining jobs. It fails the test if a job stays locked.
func (w *rowLockWorkload) drain(conn *sqltest.Conn) {
	left := -1
	for range seqdserver.Attempts() {
		left = sqltest.Value[int](conn, "SELECT count(*) FROM jobs WHERE worker IS NULL")
		if left == 0 {
			return
		}
		for range left {
			w.transact(conn.Conn, w.random, deleting)
		}
	}

	w.t.Errorf("%d jobs could not be claimed, want none to stay locked", left)
}

// check checks a node's tables against each other, and against the results that the clients received.
func (w *rowLockWorkload) check(conn *sqltest.Conn) {
	for violation, sql := range rowLockViolations {
		if found := sqltest.Column[int64](conn, sql); len(found) > 0 {
			w.t.Errorf("%d %s: %v", len(found), violation, found[:min(len(found), 20)])
		}
	}

	written := map[int64]int{}
	for _, kind := range txKinds {
		for _, tx := range sqltest.Column[int64](conn, "SELECT tx FROM "+kind.journal) {
			written[tx]++
		}
	}

	for tx, e := range w.outcomes {
		if n := written[tx]; n > 1 || (n == 0 && e.outcome == committed) || (n == 1 && e.outcome == refused) {
			w.t.Errorf("transaction %d has the outcome %s, which does not match its %d rows in %s",
				tx, e.outcome, n, e.journal)
		}
	}
}
