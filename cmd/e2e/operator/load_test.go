package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	callPause = 50 * time.Millisecond // Keeps the CPU use low.
	// callTimeout makes a client abandon a call that waits for the archive or a paused node. It never fails the test.
	callTimeout = 2 * time.Second
)

// client calls random nodes, whether or not they ought to serve.
type client struct {
	database string
	nodes    []*node
	random   *rand.Rand
	sessions map[*node]*pgconn.PgConn
	fault    error // An answer that fails the test.
}

// newClient returns a client with its own generator, which leaves the choices of the steps unchanged.
func newClient(database string, nodes []*node, seed, number uint64) *client {
	random := rand.New(rand.NewPCG(seed, ^number))
	return &client{database: database, nodes: nodes, random: random, sessions: map[*node]*pgconn.PgConn{}}
}

func (c *client) close() {
	for _, s := range c.sessions {
		_ = s.Close(context.Background()) // The node may be gone.
	}
}

// call runs statements once, after a pause. It also returns the rows that arrived before an error.
func (c *client) call(ctx context.Context, sql string) (rows [][][]byte, err error) {
	time.Sleep(callPause)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	n := c.nodes[c.random.IntN(len(c.nodes))]
	if s := c.sessions[n]; s == nil || s.IsClosed() {
		if s, err = pgconn.Connect(ctx, n.dsn(c.database)); err != nil {
			time.Sleep(2 * callPause)
			return nil, err
		}
		c.sessions[n] = s
	}

	results, err := c.sessions[n].Exec(ctx, sql).ReadAll()
	for _, r := range results {
		rows = append(rows, r.Rows...)
	}

	if code := sqlState(err); code == "55000" || strings.HasPrefix(code, "XX") {
		c.fault = fmt.Errorf("%s on %s: %w", sql, n.name, err)
	}

	return rows, err
}

// counter is a series of acknowledged changes. It has one client, so the nth change must return n.
type counter struct {
	name string
	// change makes change number $n, and is idempotent. After an error, lookup returns $n if the change has happened.
	change, lookup string
	gaps           bool          // The change is not idempotent, so its results only need to increase.
	pause          time.Duration // Additional pause between changes.
	last           int
}

// counterSchema is created in the database postgres, which no step copies or changes.
const counterSchema = "CREATE EXTENSION IF NOT EXISTS seqd_keys; CREATE SEQUENCE IF NOT EXISTS invoices; " +
	"CREATE SCHEMA IF NOT EXISTS deployed; CREATE TABLE IF NOT EXISTS counter (id int PRIMARY KEY, n bigint); " +
	"INSERT INTO counter VALUES (1, 0) ON CONFLICT DO NOTHING"

var counters = []counter{
	{
		name:   "Gapless numbers",
		change: "SELECT nextval('invoices', 'shop', 'order $n')",
		lookup: "SELECT value FROM sequence_requests WHERE sequence = 'invoices'::regclass AND key = 'shop' AND request = 'order $n'",
	},
	{
		name:   "Row updates",
		change: "UPDATE counter SET n = greatest(n, least(n + 1, $n)) RETURNING n",
		lookup: "SELECT n FROM counter WHERE n = $n",
	},
	{
		name: "Schema changes", pause: 10 * callPause,
		change: "CREATE SEQUENCE IF NOT EXISTS deployed.s$n; SELECT count(*) FROM pg_sequences WHERE schemaname = 'deployed'",
	},
	{name: "Worker IDs", pause: 10 * callPause, gaps: true,
		change: "SELECT number + 1 FROM seqd.lease('workers', '1 hour')"},
}

// advance tries to make the next change, and reports whether seqd has confirmed it.
func (k *counter) advance(ctx context.Context, c *client) bool {
	next := k.last + 1
	numbered := strings.NewReplacer("$n", strconv.Itoa(next))
	rows, err := c.call(ctx, numbered.Replace(k.change))
	if err != nil && k.lookup != "" {
		rows, err = c.call(ctx, numbered.Replace(k.lookup))
	}

	if err != nil || len(rows) == 0 {
		if ctx.Err() != nil && c.fault == nil {
			c.fault = fmt.Errorf("%s: change %d was never confirmed", k.name, next)
		}
		return false
	}

	got, err := strconv.Atoi(string(rows[0][0]))
	if err != nil || got < next || (got > next && !k.gaps) {
		c.fault = fmt.Errorf("%s: got %s after %d", k.name, rows[0][0], k.last)
	}

	k.last = got
	return true
}

// underLoad runs an action while clients call the nodes, and then checks what they have received. Each sequence of the
// home database and each counter has its own client, so that a waiting call does not delay the others. The cluster
// must serve when the action returns.
func (w *world) underLoad(nodes []*node, action func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	var finished atomic.Bool
	var clients []*client

	start := func(database string, turn func(*client) (done bool)) {
		c := newClient(database, nodes, w.seed, uint64(len(clients)))
		clients = append(clients, c)
		running.Go(func() {
			for !turn(c) && c.fault == nil {
			}
			c.close()
		})
	}

	received := make([][][][]byte, len(kinds))
	confirmed := make([]int, len(counters))
	defer func() { // Duplicates are reported even if the action gives up.
		cancel()
		running.Wait()
		for i, k := range kinds {
			w.check(subject{w.home(), k}, w.parse(received[i]))
		}
		for i, k := range counters {
			w.tally.counted[k.name] += confirmed[i]
		}
	}()

	w.script.add(subject{}, "# Clients call all nodes until the end of this step.")
	for i, k := range kinds {
		if k.requests { // A counter covers request IDs.
			continue
		}

		w.home().lineages[k].sampled = true
		sql := w.statement(subject{w.home(), k})
		start(homeDatabase, func(c *client) bool {
			rows, _ := c.call(ctx, sql)
			received[i] = append(received[i], rows...)
			return finished.Load() || ctx.Err() != nil
		})
	}

	for i := range counters {
		start("postgres", func(c *client) bool {
			k, final := &w.archive.counters[i], finished.Load()
			if !k.advance(ctx, c) {
				return false
			}

			confirmed[i]++
			if !final {
				time.Sleep(k.pause)
			}

			return final
		})
	}

	w.wait(time.Second)
	action()
	finished.Store(true)
	defer time.AfterFunc(timeout, cancel).Stop()

	running.Wait()
	for _, c := range clients {
		if c.fault != nil {
			w.giveUp(subject{}, "%v", c.fault)
		}
	}
}

// wait lets the clients run for a random time up to a limit.
func (w *world) wait(limit time.Duration) {
	if w.short() {
		limit = min(limit, time.Second)
	}
	d := limit/4 + time.Duration(w.rand.Int64N(int64(limit*3/4)))
	w.script.add(subject{}, "sleep %.1f", d.Seconds())
	time.Sleep(d)
}
