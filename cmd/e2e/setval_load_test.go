package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence/history"
)

// setvalForm is a way to use a sequence. Its query returns a value, and the client then owns the IDs from value+from to
// value+to. That range can be empty.
type setvalForm struct {
	sql      string // The name of the sequence replaces #.
	from, to int64
	// atomic means that the form never has a conflict, unless the sequence is cached.
	atomic bool
	// harmless means that the form claims no values, and so never has a conflict on any sequence.
	harmless bool
}

var plainNextval = setvalForm{sql: "SELECT nextval('#')", atomic: true, harmless: true}

var setvalForms = []setvalForm{
	plainNextval,
	{sql: "SELECT setval('#', nextval('#') + 99)", from: -99, atomic: true},
	{sql: "SELECT setval('#', nextval('#') + 10, false)", from: -10, to: -1, atomic: true},
	{sql: "SELECT setval('#', nextval('#') + 1100000)", from: -1100000, atomic: true}, // More than a swap allocates.
	{sql: "SELECT take_sum('#', 20)", from: -19, atomic: true},

	{sql: "SELECT take('#', 19)", from: -19},
	{sql: "SELECT setval('#', (SELECT nextval('#')) + 19)", from: -19},
	{sql: "INSERT INTO blocks (s, n) VALUES ('#', 19) RETURNING id", from: -19},

	{sql: "SELECT take_sum('#', 0)", from: 1, harmless: true},
	{sql: "SELECT setval('#', nextval('#'), false)", from: 1, harmless: true},
	{sql: "SELECT setval('#', GREATEST(last_value, 5), is_called) FROM #", from: 1, harmless: true},
	{sql: "SELECT setval('#', GREATEST((SELECT last_value FROM #), 5))", from: 1, harmless: true},
}

// setvalSequence is a kind of sequence.
type setvalSequence struct {
	name, options string
	cached        bool // Sessions or nodes cache its values.
}

var setvalSequences = []setvalSequence{
	{name: "ordinary"},
	{name: "timed", options: "WITH (values = time)"},
	{name: "cached", options: "CACHE 20", cached: true},
	{name: "per_node", options: "WITH (order = node)", cached: true},
	{name: "offline", options: "WITH (order = node, offline = '2s')", cached: true},
}

// setvalLoad runs clients on every node: one for each sequence, which uses all forms in random order, and one that
// calls only nextval on all sequences. A client claims no block after an error or a warning.
type setvalLoad struct {
	t     *testing.T
	stop  func()
	final atomic.Bool // A client that loses its connection stops, instead of connecting again.

	mu        sync.Mutex
	calls     map[string][]history.Call // By sequence.
	successes map[setvalCall]int        // Number of calls without a conflict since await was last called.
}

// setvalCall is a form on one sequence and one node.
type setvalCall struct {
	setvalForm
	sequence setvalSequence
	node     int
}

func (c setvalCall) query() string { return strings.ReplaceAll(c.sql, "#", c.sequence.name) }

func (c setvalCall) mayConflict() bool { return !c.harmless && (!c.atomic || c.sequence.cached) }

// startSetvalLoad creates the sequences, and starts the clients. Each node has one DSN.
func startSetvalLoad(t *testing.T, dsns ...string) *setvalLoad {
	conn := sqltest.Connect(t, dsns[0])
	defer conn.Close()

	conn.Exec(setvalRoutines)
	for _, s := range setvalSequences {
		conn.Exec("CREATE SEQUENCE " + s.name + " " + s.options)
		conn.Exec("SELECT nextval($1) FROM generate_series(1, 5)", s.name) // A peek must stay within the bounds.
	}

	l := &setvalLoad{t: t, calls: map[string][]history.Call{}, successes: map[setvalCall]int{}}
	var clients [][]setvalCall
	for node := range dsns {
		var plain []setvalCall
		for _, s := range setvalSequences {
			var calls []setvalCall
			for _, form := range setvalForms {
				call := setvalCall{form, s, node}
				calls = append(calls, call)
				l.successes[call] = 0
			}

			clients = append(clients, calls)
			plain = append(plain, setvalCall{plainNextval, s, node})
		}
		clients = append(clients, plain)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(l.stop)

	seed := seeded.New(t)
	for _, calls := range clients {
		random := seeded.Fork(seed)
		running.Go(func() { l.runClient(ctx, dsns[calls[0].node], calls, random) })
	}

	return l
}

func (l *setvalLoad) runClient(ctx context.Context, dsn string, calls []setvalCall, random *rand.Rand) {
	var warned bool
	onNotice := sqltest.OnNotice(func(n *pgconn.Notice) { warned = warned || isSetvalWarning(n) })

	for ; ctx.Err() == nil && !l.final.Load(); time.Sleep(20 * time.Millisecond) {
		conn, err := sqltest.TryConnect(l.t, dsn, onNotice)
		if err != nil {
			continue
		}

		for ctx.Err() == nil && !conn.IsClosed() {
			random.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
			for _, call := range calls {
				warned = false
				values, err := sqltest.TryColumn[int64](conn, call.query())
				l.record(call, values, err, warned)
			}

			time.Sleep(time.Millisecond) // Leave CPU time for the nodes that are starting.
		}
		conn.Close()
	}
}

// isSetvalWarning reports whether a notice says that a setval has found its sequence moved.
func isSetvalWarning(n *pgconn.Notice) bool {
	return n.Severity == "WARNING" && strings.Contains(n.Message, "has moved since this statement read it")
}

// outageCodes are the errors that any call can get while nodes stop or start.
var outageCodes = []string{"40003", "57P01", "57P02", "57P03"}

// record judges the result of a call, and adds its IDs to the history.
func (l *setvalLoad) record(call setvalCall, values []int64, err error, warned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	what := fmt.Sprintf("%s on node%d", call.query(), call.node+1)
	e, fromServer := errors.AsType[*pgconn.PgError](err)
	switch {
	case warned || sqltest.Code(err) == "40001":
		if !call.mayConflict() && !l.t.Failed() {
			l.t.Errorf("%s has a conflict: warning %t, error %v", what, warned, err)
		}
	case fromServer:
		if !slices.Contains(outageCodes, e.Code) && !l.t.Failed() {
			l.t.Errorf("%s: %v", what, err)
		}
	case err == nil:
		l.successes[call]++
		if first, last := values[0]+call.from, values[0]+call.to; first <= last {
			name := call.sequence.name
			l.calls[name] = append(l.calls[name], history.Call{Op: history.Next, First: first, Last: last, Source: what})
		}
	}
}

// await waits until every form has succeeded several more times, on every sequence and node.
func (l *setvalLoad) await() {
	l.t.Helper()

	for range testskip.Rounds(l.t, 1, 9) {
		l.mu.Lock()
		for call := range l.successes {
			l.successes[call] = 0
		}
		l.mu.Unlock()

		if err := sqltest.Retry(time.Minute, l.checkProgress); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *setvalLoad) checkProgress() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	for call, n := range l.successes {
		if n == 0 {
			return fmt.Errorf("%s does not succeed on node%d", call.query(), call.node+1)
		}
	}
	return nil
}

// check stops the clients, and checks that no two of them own the same ID. It returns each sequence's highest ID.
func (l *setvalLoad) check() map[string]int64 {
	l.t.Helper()
	l.stop()

	highest := map[string]int64{}
	for name, calls := range l.calls {
		if err := history.CheckUnique(history.Sequence{Name: name, Increment: 1}, calls).Err(); err != nil {
			l.t.Error(err)
		}
		for _, call := range calls {
			highest[name] = max(highest[name], call.Last)
		}
	}

	return highest
}
