package operator

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const applicationSchema = `CREATE EXTENSION seqd_keys;
CREATE SEQUENCE orders; CREATE SEQUENCE events CACHE 20 WITH (order = node);
CREATE SEQUENCE tickets; CREATE SEQUENCE invoices WITH (keys = gapless);
`

// applicationFile is the file for seqd advance. Its parameters are the addresses of seqd and of the
// application's database.
const applicationFile = `seqd: %s
databases: {shop: %q}
sequences:
  orders: {keys: none, queries: {shop: SELECT number FROM ids WHERE series = 'orders'}}
  events: {keys: none, queries: {shop: SELECT number FROM ids WHERE series = 'events'}}
  tickets:
    keys: counters
    queries: {shop: "SELECT 'k'::text, number FROM ids WHERE series = 'tickets'"}
    queries-without-key: none
  invoices:
    keys: gapless
    queries: {shop: "SELECT 'k'::text, document, number FROM ids WHERE series = 'invoices'"}
    queries-without-key: none
`

// caller is one client of the application. It retries a document until that has a number.
type caller struct {
	series string
	call   string // %s is the document.
	obeys  bool   // It stops when the operator says so. The others keep retrying through the whole recovery.
}

var callers = []caller{
	{"orders", "SELECT nextval('orders') -- %s", true},
	{"orders", "SELECT nextval('orders') -- %s", false},
	{"events", "SELECT nextval('events') -- %s", false},
	{"tickets", "SELECT nextval('tickets', 'k') -- %s", false},
	{"invoices", "SELECT nextval('invoices', 'k', '%s')", true},
	{"invoices", "SELECT nextval('invoices', 'k', '%s')", false},
}

const burstCall = "SELECT unnest(nextvals('tickets', array_fill('k'::text, '{1000}'))) -- %s"

type storedID struct {
	series string
	number int64
}

// application gets IDs, and stores them as a table with a unique index would.
type application struct {
	stopped atomic.Bool // The operator has stopped the clients.
	excused atomic.Bool // An exception of the manual applies.
	burst   atomic.Bool // A client is to make burstCall, and then clears this.
	close   func()

	mu       sync.Mutex
	stored   map[storedID]string // The document that has each ID.
	waiting  map[string]bool     // The invoices that have no number.
	answers  []int               // The number of answers, by caller.
	twice    []string
	nExcused int
}

func startApplication(ctx context.Context, nodes []*node, seed uint64) *application {
	a := &application{stored: map[storedID]string{}, waiting: map[string]bool{}, answers: make([]int, len(callers))}
	ctx, cancel := context.WithCancel(ctx)

	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() { a.run(ctx, i, newClient(homeDatabase, nodes, seed, uint64(i))) })
	}

	a.close = func() {
		cancel()
		running.Wait()
	}

	return a
}

func (a *application) resume() { a.stopped.Store(false) }

func (a *application) run(ctx context.Context, i int, c *client) {
	defer c.close()

	k := callers[i]

	for count := 0; ctx.Err() == nil; {
		if k.obeys && a.stopped.Load() {
			time.Sleep(callPause)
			continue
		}

		document := fmt.Sprintf("%d-%d", i, count)
		call := k.call
		bursts := k.series == "tickets" && a.burst.Load()
		if bursts {
			call = burstCall
		}

		a.mu.Lock()
		if k.series == "invoices" {
			a.waiting[document] = true
		}
		a.mu.Unlock()

		excused := a.excused.Load()
		rows, err := c.call(ctx, fmt.Sprintf(call, document))
		a.store(k.series, document, rows, excused || a.excused.Load())

		if err != nil {
			continue
		}

		count++

		a.mu.Lock()
		a.answers[i]++
		a.mu.Unlock()

		if bursts {
			a.burst.Store(false)
		}
	}
}

// store rejects a number that another document has. An invoice then keeps waiting.
func (a *application) store(series, document string, rows [][][]byte, excused bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, row := range rows {
		number, _ := strconv.ParseInt(string(row[0]), 10, 64) // Anything else would repeat as 0.
		id := storedID{series, number}
		switch owner, taken := a.stored[id]; {
		case !taken:
			a.stored[id] = document
			delete(a.waiting, document)
		case series == "invoices" && owner == document: // A retry.
			delete(a.waiting, document)
		case excused:
			a.nExcused++
		default:
			a.twice = append(a.twice, fmt.Sprintf("%d of %s, for the documents %s and %s",
				number, series, owner, document))
		}
	}
}

func (a *application) counts() []int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]int(nil), a.answers...)
}

func (a *application) repeats() (twice []string, excused int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.twice, a.nExcused
}

// writeTable shows seqd advance what the application has stored so far.
func (a *application) writeTable(t *testing.T, shop *pgserver.Server) {
	var rows [][]any
	a.mu.Lock()
	for id, document := range a.stored {
		rows = append(rows, []any{id.series, document, id.number})
	}

	for document := range a.waiting {
		rows = append(rows, []any{"invoices", document, nil})
	}
	a.mu.Unlock()

	conn := sqltest.Connect(t, shop.DSN("postgres"))
	conn.Exec("DROP TABLE IF EXISTS ids; CREATE TABLE ids (series text, document text, number bigint)")
	_, err := conn.CopyFrom(t.Context(), pgx.Identifier{"ids"}, []string{"series", "document", "number"},
		pgx.CopyFromRows(rows))
	must.OK(t, err)
}
