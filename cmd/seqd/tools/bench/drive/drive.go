// Package drive is the load generator of seqd bench. It calls nextval, or inserts rows, over the PostgreSQL
// protocol as fast as possible and counts the results.
//
// Connections are established with pgconn, which handles passwords, TLS and service files. After that the package
// speaks the protocol itself, so that the load generator is not the bottleneck. It encodes each request only once,
// and parses only the parts of a response that it counts.
package drive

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

	"seqd/cmd/seqd/tools/bench/result"
	"seqd/protocol/highwater"
)

// Load describes the workload of the clients.
type Load struct {
	// Servers lists the servers to connect to. Client i uses Servers[i%len(Servers)].
	Servers  []*pgconn.Config
	Sequence string // sequence name, quoted for SQL if necessary
	Clients  int
	Protocol string // Protocol is one of the protocol constants of package result, such as result.Simple.
	Depth    int    // statements sent before the first response is read
	Batch    int    // values per statement
	Session  string
	// The field Every is the average number of statements after which a client reconnects or runs DISCARD ALL. The
	// actual number is random, uniformly distributed from 1 to 2·Every-1. A fixed number could distort the
	// results: if it were a multiple of CACHE, each session would use up its cache exactly and lose no values.
	Every int
	// Table makes the clients insert rows instead of calling nextval. The table needs the columns id, which Sequence
	// fills, and payload. The clients pause when they have inserted RowsMax rows; see Fleet.Full.
	Table   string
	RowsMax int64
}

func (l *Load) check() error {
	switch {
	case len(l.Servers) == 0 || l.Clients < 1 || l.Batch < 1:
		return errors.New("a workload needs at least one server, one client and one value per statement")
	case l.Depth < 1 || (l.Depth > 1 && l.Protocol != result.Pipelined):
		return fmt.Errorf("invalid pipeline depth %d: must be at least 1, and can be greater than 1 only with protocol %q",
			l.Depth, result.Pipelined)
	case !slices.Contains([]string{result.Simple, result.Extended, result.Prepared, result.Pipelined}, l.Protocol):
		return fmt.Errorf("unknown protocol %q", l.Protocol)
	case !slices.Contains([]string{result.Long, result.Reconnect, result.Discard}, l.Session):
		return fmt.Errorf("unknown session style %q", l.Session)
	case (l.Every < 1) != (l.Session == result.Long):
		return fmt.Errorf("session style %q: %d is not a valid number of statements between reconnects or discards",
			l.Session, l.Every)
	}

	return nil
}

// Tally holds the counters that clients collect under load.
type Tally struct {
	Values     int64 // values received
	Statements int64 // statements that completed without an error
	Elapsed    time.Duration
	Latency    *result.Latency
	OutOfOrder int64
	// SessionEnds counts disconnects, and Discards counts DISCARD ALL statements. Both ignore sessions that had not
	// received any value.
	SessionEnds, Discards int64
	Errors                []result.Error
	// Failure is the error that stopped a client early: a lost or refused connection, or a timeout. An error
	// response to a measured statement does not stop the client, and is only counted in Errors.
	Failure error
}

// answerTimeout is how long a client keeps waiting for an outstanding response after the measurement period has
// ended.
const answerTimeout = 30 * time.Second

// closeTimeout is how long a client waits for the server to close a session.
const closeTimeout = 5 * time.Second

// Fleet is a set of connected clients that run the same load.
type Fleet struct {
	load    Load
	clients []*client
	highest atomic.Int64  // largest value that any client has received
	rows    atomic.Int64  // rows inserted since the last call of Emptied; stays 0 without a table
	elapsed time.Duration // time under load since the last call of Take
}

// Open connects all clients of the workload, and returns them as a Fleet.
func Open(ctx context.Context, load Load) (*Fleet, error) {
	if err := load.check(); err != nil {
		return nil, err
	}

	f := &Fleet{load: load}
	messages := makeMessages(load)
	for i := range load.Clients {
		f.clients = append(f.clients, &client{
			fleet:    f,
			server:   load.Servers[i%len(load.Servers)],
			messages: messages,
			tally:    Tally{Latency: result.NewLatency()},
		})
	}

	errs := make([]error, len(f.clients))
	var wg sync.WaitGroup
	for i, c := range f.clients {
		wg.Go(func() { errs[i] = c.connect(ctx) })
	}

	wg.Wait()
	if err := first(errs); err != nil {
		f.Close()
		return nil, err
	}

	return f, nil
}

// first returns the first non-nil error. The clients usually all fail for the same reason.
func first(errs []error) error {
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// Run generates load for the duration d, or until ctx is canceled, and returns the counters that the clients
// collected.
func (f *Fleet) Run(ctx context.Context, d time.Duration) *Tally {
	_ = f.Drive(ctx, d) // the error is also in Tally.Failure
	return f.Take()
}

// Drive generates load for the duration d, or until ctx is canceled or the table is full. The counters accumulate until
// the next call of Take. A client that has failed stays idle until that call. Drive returns the error of a failed
// client, if any.
func (f *Fleet) Drive(ctx context.Context, d time.Duration) error {
	began := time.Now()
	var wg sync.WaitGroup
	for _, c := range f.clients {
		wg.Go(func() { c.run(ctx, began.Add(d)) })
	}

	wg.Wait()
	f.elapsed += time.Since(began)
	if i := slices.IndexFunc(f.clients, func(c *client) bool { return c.tally.Failure != nil }); i >= 0 {
		return f.clients[i].tally.Failure
	}

	return nil
}

// Full reports whether the clients have inserted Load.RowsMax rows. They then send no statements until
// Emptied is called.
func (f *Fleet) Full() bool { return f.load.Table != "" && f.rows.Load() >= f.load.RowsMax }

// Emptied records that the caller has deleted the table's rows.
func (f *Fleet) Emptied() { f.rows.Store(0) }

// Elapsed returns the time under load since the last call of Take.
func (f *Fleet) Elapsed() time.Duration { return f.elapsed }

// Take returns the counters that all clients have accumulated since the previous call, and resets them.
func (f *Fleet) Take() *Tally {
	all := join(f.clients)
	all.Elapsed = f.elapsed
	f.elapsed = 0
	for _, c := range f.clients {
		c.tally.Latency.Reset()
		c.tally = Tally{Latency: c.tally.Latency}
	}

	return all
}

// completeMax limits the values that Complete allocates in one session, and so the time that it takes. With a larger
// CACHE and sessions that are as long, a session can appear to lose up to a whole cache instead of half of one.
const completeMax = 1_000_000

// Complete prepares the sessions for Close, which cuts them short. It leaves each session with as many cached values as
// it would have had at its planned end. That takes at most one statement, because only the remainder of a whole cache
// matters. Complete returns the number of values that it has allocated. It does nothing for long sessions.
func (f *Fleet) Complete(ctx context.Context, cache int64) (values int64, err error) {
	var wg sync.WaitGroup
	errs := make([]error, len(f.clients))
	for i, c := range f.clients {
		if n := c.valuesLeft() % cache; c.conn != nil && c.gotValue && n > 0 && n <= completeMax {
			values += n
			sql := fmt.Sprintf("SELECT pg_catalog.count(%s) FROM pg_catalog.generate_series(1, %d)", f.load.nextval(), n)
			wg.Go(func() {
				defer context.AfterFunc(ctx, c.conn.cancel)()
				errs[i] = c.execute(query(sql), time.Now().Add(answerTimeout))
			})
		}
	}

	wg.Wait()
	return values, first(errs)
}

// Close closes all sessions. It returns how many of them ended with a plain disconnect, and how many with DISCARD
// ALL. Sessions that never received a value are not counted.
func (f *Fleet) Close() (ends, discards int64) {
	var wg sync.WaitGroup
	var e, d atomic.Int64
	for _, c := range f.clients {
		wg.Go(func() {
			c.tally.SessionEnds = 0
			c.tally.Discards = 0
			c.end(time.Now())
			e.Add(c.tally.SessionEnds)
			d.Add(c.tally.Discards)
		})
	}

	wg.Wait()
	return e.Load(), d.Load()
}

func join(clients []*client) *Tally {
	all := &Tally{Latency: result.NewLatency()}
	kinds := map[result.Error]int64{}
	for _, c := range clients {
		t := &c.tally
		all.Values += t.Values
		all.Statements += t.Statements
		all.OutOfOrder += t.OutOfOrder
		all.SessionEnds += t.SessionEnds
		all.Discards += t.Discards
		all.Latency.Merge(t.Latency.Histogram)

		if all.Failure == nil {
			all.Failure = t.Failure
		}

		for _, e := range t.Errors {
			n := e.Count
			e.Count = 0
			kinds[e] += n
		}
	}

	for e, n := range maps.All(kinds) {
		e.Count = n
		all.Errors = append(all.Errors, e)
	}

	slices.SortFunc(all.Errors, func(a, b result.Error) int {
		if a.Count != b.Count {
			return int(b.Count - a.Count)
		}
		return strings.Compare(a.SQLState+a.Message, b.SQLState+b.Message)
	})

	return all
}

// client is one simulated client and its current session.
type client struct {
	fleet  *Fleet
	server *pgconn.Config
	*messages
	conn     *conn
	open     atomic.Pointer[conn] // copy of conn for the goroutine that cancels the run
	since    int                  // number of statements since the session was opened or last ran DISCARD ALL
	renewAt  int                  // statement count at which to reconnect or run DISCARD ALL; 0 means never
	gotValue bool                 // whether a value was received since the session was opened or last ran DISCARD ALL
	tally    Tally                // counters since the last call of Fleet.Take
}

// connect opens a session.
func (c *client) connect(ctx context.Context) (err error) {
	if c.conn, err = dial(ctx, c.server); err != nil {
		return err
	}
	c.open.Store(c.conn)
	return c.prepare(time.Now().Add(answerTimeout))
}

// prepare initializes a session after connecting or after DISCARD ALL. It creates the prepared statement, if the
// protocol uses one.
func (c *client) prepare(deadline time.Time) error {
	c.since = 0
	c.gotValue = false
	if every := c.fleet.load.Every; every > 0 {
		c.renewAt = 1 + rand.IntN(2*every-1)
	}
	if c.parse == nil {
		return nil
	}

	return c.execute(c.parse, deadline)
}

// valuesLeft returns the number of values that the session would allocate before its planned end.
func (c *client) valuesLeft() int64 {
	load := &c.fleet.load
	pipelines := (max(c.renewAt-c.since, 0) + load.Depth - 1) / load.Depth
	return int64(pipelines) * int64(load.Depth) * int64(load.Batch)
}

// execute sends a message that is not measured, and that must succeed.
func (c *client) execute(message []byte, deadline time.Time) error {
	answer, err := c.conn.roundTrip(message, deadline)
	if err != nil {
		return err
	}
	if answer.SQLState != "" {
		return fmt.Errorf("%s (SQLSTATE %s)", answer.Message, answer.SQLState)
	}

	return nil
}

// run sends requests until the given time. Values received before a failure are still counted.
func (c *client) run(ctx context.Context, until time.Time) {
	switch {
	case c.tally.Failure != nil:
		return
	case c.conn == nil:
		c.fail(errors.New("the session is already closed"))
		return
	}

	// Stop waiting for responses when ctx is canceled.
	defer context.AfterFunc(ctx, func() { c.open.Load().cancel() })()

	err := c.conn.net.SetDeadline(until.Add(answerTimeout))
	for now := time.Now(); err == nil && now.Before(until) && ctx.Err() == nil && !c.fleet.Full(); {
		if c.renewAt > 0 && c.since >= c.renewAt {
			err = c.renew(ctx, until)
			now = time.Now()
		} else {
			now, err = c.round(now)
		}
	}

	if err != nil {
		c.fail(err)
	}
}

func (c *client) fail(err error) {
	c.tally.Failure = err
	c.tally.Errors = append(c.tally.Errors, result.Error{Message: err.Error(), Count: 1})
	if c.conn != nil {
		c.conn.abandon()
		c.conn = nil
	}
}

// round sends one pipeline of statements and reads the responses.
func (c *client) round(sent time.Time) (now time.Time, err error) {
	highest := &c.fleet.highest
	floor := highest.Load()
	if _, err := c.conn.net.Write(c.request); err != nil {
		return sent, c.conn.writeError(err)
	}

	r := received{floor: floor, top: floor}
	for !r.ready {
		before := r.statements
		err = c.conn.receive(&r, c.binary)
		now = time.Now()
		if n := r.statements - before; n > 0 {
			c.tally.Latency.Record(now.Sub(sent), n)
		}
		if err != nil {
			break
		}
	}

	load := &c.fleet.load
	if load.Table != "" { // A failed insert counts too, because its rows take space until they are vacuumed.
		c.fleet.rows.Add(int64(load.Depth * load.Batch))
	}

	c.since += load.Depth
	c.gotValue = c.gotValue || r.values > 0
	c.tally.Values += r.values
	c.tally.Statements += r.statements
	c.tally.OutOfOrder += r.below

	highwater.Raise(highest, r.top)

	if r.failed != nil {
		c.count(*r.failed)
	}

	return now, err
}

// errorKinds limits the number of distinct errors recorded per client, in case every message is different.
const errorKinds = 50

func (c *client) count(e result.Error) {
	i := slices.IndexFunc(c.tally.Errors, func(o result.Error) bool {
		return o.SQLState == e.SQLState && o.Message == e.Message
	})
	switch {
	case i >= 0:
		c.tally.Errors[i].Count++
	case len(c.tally.Errors) < errorKinds:
		e.Count = 1
		c.tally.Errors = append(c.tally.Errors, e)
	default:
		c.tally.Errors[errorKinds-1].Count++
	}
}

// renew simulates a connection pooler switching to another client: it reconnects or runs DISCARD ALL.
func (c *client) renew(ctx context.Context, until time.Time) error {
	if c.fleet.load.Session == result.Discard {
		if err := c.discard(until.Add(answerTimeout)); err != nil {
			return err
		}
		return c.prepare(until.Add(answerTimeout))
	}

	c.end(time.Now())
	if err := c.connect(ctx); err != nil {
		return err
	}

	return c.conn.net.SetDeadline(until.Add(answerTimeout))
}

func (c *client) discard(deadline time.Time) error {
	if err := c.execute(discardAll, deadline); err != nil {
		return fmt.Errorf("DISCARD ALL: %w", err)
	}
	if c.gotValue {
		c.tally.Discards++
	}

	c.gotValue = false
	return nil
}

// end closes the session. If the workload uses DISCARD ALL, it runs that statement first. The session's unused
// cached values are then attributed to DISCARD ALL rather than to the disconnect.
func (c *client) end(now time.Time) {
	if c.conn == nil {
		return
	}

	deadline := now.Add(closeTimeout)
	if c.fleet.load.Session == result.Discard && c.gotValue {
		_ = c.discard(deadline) // if DISCARD ALL fails, the session counts as a disconnect instead
	}
	if c.gotValue {
		c.tally.SessionEnds++
	}

	c.conn.close(deadline)
	c.conn = nil
	c.gotValue = false
}
