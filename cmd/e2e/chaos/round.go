package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/seqdserver"
)

// round is one fault with its workload.
type round struct {
	bed    *testbed
	seed   uint64
	number int
	fault  fault
	pace   time.Duration // Longest pause between two transactions of a background client.
	rand   *rand.Rand
	began  time.Time

	// The plan, which is complete before the first client starts.
	setup         []string
	markerQueries []string
	locks         []lock
	clients       []*client
	scripts       []func()
	phases        *phases
	database      string

	working     context.Context // Ends when the background clients must start no more transactions.
	ctx         context.Context // Ends when all clients must disconnect.
	lastID      atomic.Int64
	lastRequest atomic.Int64

	timeline []string
	findings []finding

	mu      sync.Mutex
	history history
}

func (r *round) now() time.Duration { return time.Since(r.began) }

// config returns the connection settings for the round's database on a node.
func (r *round) config(node int) *pgconn.Config {
	config, err := pgconn.ParseConfig(dsn(r.bed, node, r.database))
	if err != nil {
		panic(err) // The harness builds the URL.
	}
	config.DialFunc = r.bed.dial
	return config
}

func dsn(b *testbed, node int, database string) string {
	return strings.Replace(b.DSN(node), "/postgres?", "/"+database+"?", 1)
}

func (r *round) add(o *op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.ops = append(r.history.ops, o)
}

func (r *round) note(format string, args ...any) {
	r.timeline = append(r.timeline, fmt.Sprintf("%8.4f  ", r.now().Seconds())+fmt.Sprintf(format, args...))
}

// expect records err as a finding, and reports whether err is nil.
func (r *round) expect(kind string, err error) bool {
	if err != nil {
		r.findings = append(r.findings, finding{checker: checkerAvailability, kind: kind, detail: err.Error()})
	}
	return err == nil
}

func (r *round) newClient(node int) *client {
	c := &client{r: r, node: node, rand: rand.New(rand.NewPCG(r.rand.Uint64(), r.rand.Uint64()))}
	r.clients = append(r.clients, c)
	return c
}

// spawn adds a client that runs script once.
func (r *round) spawn(node int, script func(*client)) {
	c := r.newClient(node)
	r.scripts = append(r.scripts, func() {
		defer c.disconnect()
		script(c)
	})
}

// background adds an impatient client that repeats transaction until the workload ends.
func (r *round) background(node int, transaction func(*client)) {
	r.spawn(node, func(c *client) {
		for c.impatient = true; r.working.Err() == nil; sleep(r.working, c.upTo(r.pace)) {
			transaction(c)
		}
	})
}

// run runs the round, and reports whether the cluster is healthy enough for another one.
func (r *round) run() bool {
	r.began, r.phases, r.history.notified = time.Now(), newPhases(), map[int64]bool{}
	r.bed.note = r.note

	first, err := r.bed.Leader()
	if !r.expect("no leader", err) {
		return false
	}

	n := faults.NewRoles(first, r.rand.IntN(2))
	victim, duration := n.Follower, r.fault.duration(r.rand.Float64())
	if r.fault.hitsLeader {
		victim = n.Leader
	}

	r.note("round starts at %s: the leader is %s, the follower is %s", r.began.Format("15:04:05.000"),
		seqdserver.NodeID(n.Leader), seqdserver.NodeID(n.Follower))
	r.planRows()
	r.planLocks()
	r.planRegisters()
	r.planObjects()
	r.planIDs(victim)
	r.planBlocks(victim)
	r.planKeys()
	r.planFunctions()

	if r.hasOffline() {
		r.planOffline(victim)
	}

	r.planAimed(victim)
	if !r.expect("setup failed", retry(r.createDatabase)) {
		return false
	}
	if r.fault.prepare != nil && !r.expect("setup failed", r.fault.prepare(r)) {
		return false
	}

	r.runClients(func() { r.disturb(n, duration) })
	for node := range nodes {
		if r.bed.exited(node) {
			r.expect("a node is not running", errors.New(seqdserver.NodeID(node)+" has exited"))
			r.expect("restart failed", r.bed.Restart(node))
		}
	}

	healthy := r.expect("no service after the fault", r.awaitService()) &&
		r.expect("repeating the requests failed", retry(r.repeatRequests)) &&
		r.expect("reading the positions failed", retry(r.readPositions)) &&
		r.expect("no consistent final state", retry(r.readMarkers))

	r.findings = append(r.findings, check(r.history)...)
	return healthy && r.expect("cleanup failed", retry(r.cleanUp))
}

// hasOffline reports whether the round has offline sequences. Some rounds have none, because their presence changes
// how all sessions of a node wait for a leader.
func (r *round) hasOffline() bool { return r.number%5 != 0 }

// runClients runs the clients while during runs. It then abandons the statements that still wait.
func (r *round) runClients(during func()) {
	var disconnect, stopWork context.CancelFunc
	r.ctx, disconnect = context.WithCancel(context.Background())
	r.working, stopWork = context.WithCancel(r.ctx)
	var all sync.WaitGroup
	for _, script := range r.scripts {
		all.Go(script)
	}

	during()
	stopWork()
	waitAtMost(&all, time.Second)
	disconnect()
	all.Wait()

	for _, c := range r.clients {
		c.disconnect()
	}

	r.note("clients stopped")
}

// disturb injects and heals the fault. Its time limits only affect how well the fault is aimed.
func (r *round) disturb(n faults.Roles, duration time.Duration) {
	p := r.phases
	actions := r.fault.on(r.bed)

	r.expect("no progress before the fault", r.awaitProgress(0))
	close(p.aiming)
	waitAtMost(&p.ready, 5*time.Second)
	r.note("%s starts, for %v", r.fault.name, duration)
	r.history.wrongClockSince = r.now()
	r.history.maxLag = r.fault.clockLag
	close(p.injecting)
	r.expect("injecting the fault failed", actions.Inject(r.bed.Cluster, n))
	r.note("fault injected")
	injectedAt := r.now()
	close(p.injected)

	if r.fault.clockLag > 0 { // On a busy machine, the fault could otherwise end before the clock has been used.
		since := r.now()
		r.expect("no progress with a wrong clock", retry(func() error { return r.progress(since, "time-ordered") }))
	}

	time.Sleep(duration)
	close(p.healing)
	time.Sleep(50 * time.Millisecond)
	r.note("healing")

	if r.fault.isolates != nil {
		r.history.isolation = isolation{r.fault.isolates(n), injectedAt, r.now()}
	}

	r.expect("healing the fault failed", actions.Heal(r.bed.Cluster, n))
	r.note("fault healed")
	p.healedAt = r.now()
	close(p.healed)
	waitAtMost(&p.done, 12*time.Second) // A new leader grants advisory locks only after 8 s.
	r.expect("no progress after the fault", r.awaitProgress(p.healedAt))
}

// awaitProgress waits until each of the main workloads has started and committed a transaction since the
// given time. It keeps the checkers from passing on an empty history.
func (r *round) awaitProgress(since time.Duration) error {
	workloads := []string{"insert", "counter", "nextval", "write ", "probe ", "create ", "use ", workerWorkload,
		"time-ordered", "shuffled", "advance", "keyed", "request", "invoice", "retried invoice",
		blockWorkload, peekWorkload}
	if r.hasOffline() {
		workloads = append(workloads, offlineNextvalWorkload, offlineChangeWorkload)
	}
	return retry(func() error { return r.progress(since, slices.Clone(workloads)...) })
}

func (r *round) progress(since time.Duration, missing ...string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, o := range r.history.ops {
		if o.outcome == committed && o.start >= since {
			missing = slices.DeleteFunc(missing, func(w string) bool { return strings.HasPrefix(o.workload, w) })
		}
	}

	if len(missing) > 0 {
		return fmt.Errorf("these workloads have not committed: %q", missing)
	}

	return nil
}

func waitAtMost(wg *sync.WaitGroup, d time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		wg.Wait()
		cancel()
	}()
	sleep(ctx, d)
}

// retry calls f until it succeeds or seqdserver.StartTimeout has passed. It gives up at once on an internal error.
func retry(f func() error) (err error) {
	for range seqdserver.Attempts() {
		var server *pgconn.PgError
		if err = f(); err == nil || (errors.As(err, &server) && server.Code == "XX000") {
			break
		}
	}

	return err
}

// query runs each text as a transaction in a new session, and returns the first column of all rows.
func (r *round) query(node int, database string, texts ...string) (column []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), seqdserver.StartTimeout)
	defer cancel()

	conn, err := pgconn.Connect(ctx, dsn(r.bed, node, database)+"&seqd.max_staleness=0")
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)

	for _, sql := range texts {
		results, err := conn.Exec(ctx, sql).ReadAll()
		if err != nil {
			return nil, fmt.Errorf("%s: %.80s: %w", seqdserver.NodeID(node), sql, err)
		}

		for _, result := range results {
			for _, row := range result.Rows {
				column = append(column, string(row[0]))
			}
		}
	}

	return column, nil
}

// createDatabase uses a new name in each attempt, because an earlier attempt may still commit.
func (r *round) createDatabase() error {
	r.database = fmt.Sprintf("chaos%d_%d", r.number, r.lastID.Add(1))
	texts := []string{"CREATE DATABASE " + r.database}

	role, err := r.query(0, "postgres", "SELECT 1 FROM pg_roles WHERE rolname = 'app'")
	if len(role) == 0 {
		texts = append(texts, "CREATE ROLE app")
	}
	if err == nil {
		_, err = r.query(0, "postgres", texts...)
	}
	if err == nil {
		_, err = r.query(0, r.database, strings.Join(r.setup, "; "))
	}

	return err
}

// awaitService waits until every node serves DDL, writes and nextval, and no lock is left behind.
func (r *round) awaitService() error {
	locks := []string{"LOCK TABLE ledger, swapped, counter, tenants, invoices, audit, slots"}
	for _, l := range r.locks {
		locks = append(locks, fill(l.acquire, l.number))
	}

	for node := range nodes {
		texts := []string{"CREATE SEQUENCE alive; INSERT INTO sink VALUES (nextval('plain')); DROP SEQUENCE alive"}
		if node == r.number%nodes {
			texts = append(texts, "BEGIN; "+strings.Join(locks, "; ")+"; COMMIT")
		}
		if err := retry(func() error { _, err := r.query(node, r.database, texts...); return err }); err != nil {
			return err
		}
	}

	return r.bed.AwaitVoters()
}

// readMarkers reads the final state. The nodes are read one after another and must agree. That also
// ensures that no transaction with an unknown outcome committed in the middle of the reading that is used.
func (r *round) readMarkers() error {
	var first map[string]bool
	for node := range nodes {
		rows, err := r.query(node, r.database, r.markerQueries...)
		if err != nil {
			return err
		}

		markers := map[string]bool{}
		for _, m := range rows {
			markers[m] = true
		}

		if node == 0 {
			first = markers
		} else if !maps.Equal(first, markers) {
			rows = slices.DeleteFunc(rows, func(m string) bool { return first[m] })
			maps.DeleteFunc(first, func(m string, _ bool) bool { return markers[m] })
			return fmt.Errorf("only node1 has %q; only %s has %q",
				slices.Sorted(maps.Keys(first)), seqdserver.NodeID(node), rows)
		}
	}

	r.history.markers = first
	return nil
}

// cleanUp drops the databases and roles of all rounds.
func (r *round) cleanUp() error {
	drops, err := r.query(0, "postgres",
		"SELECT 'DROP DATABASE ' || datname || ' WITH (FORCE)' FROM pg_database WHERE datname LIKE 'chaos%'",
		"SELECT 'DROP ROLE ' || rolname FROM pg_roles WHERE rolname LIKE 'chaos%'")
	if err == nil {
		_, err = r.query(0, "postgres", drops...)
	}

	return err
}
