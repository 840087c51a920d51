package outage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/engine/sequence/history"
)

const (
	sequenceName = "ids"
	clients      = 9
	// rate is the number of values per second that the persistent connections request together.
	rate = 2000
	// loginInterval is the time between two new connections.
	loginInterval = 50 * time.Millisecond
	// callTimeout is the time after which a call without a response counts as an error.
	callTimeout = 30 * time.Second
)

// call is a nextval call or a login. Its times are measured from the start of the load.
type call struct {
	node       int // Index of the node, or noNode.
	begin, end time.Duration
	err        error
}

// noNode is the node of a login that failed.
const noNode = -1

// record is what clients have observed.
type record struct {
	calls []call
	draws []history.Call
	// reconnects holds, for each lost connection, the time from the start of the failed call to the next login.
	reconnects []time.Duration
}

// load is the set of running clients.
type load struct {
	addrs    []string // SQL addresses of the nodes.
	began    time.Time
	sessions atomic.Int64
	stopped  atomic.Bool
	running  sync.WaitGroup
	clients  []*client
}

// client uses one connection at a time. Each client has its own record, so that clients never wait for each other.
type client struct {
	record
	load          *load
	conn          *pgx.Conn
	node, session int
}

func (l *load) now() time.Duration { return time.Since(l.began) }

func (l *load) newClient() *client {
	c := &client{load: l}
	l.clients = append(l.clients, c)
	return c
}

// every calls f periodically until the load stops. Calls that are missed during a stall are not made up for.
func (l *load) every(interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ; !l.stopped.Load(); <-ticker.C {
		f()
	}
}

// startPersistent starts a client that keeps its connection, and tries the nodes in the given order if it has none.
func (l *load) startPersistent(nodes []int) {
	const interval = time.Second * clients / rate
	c := l.newClient()
	offset := time.Duration(len(l.clients)) * interval / clients
	l.running.Go(func() {
		defer c.close()

		time.Sleep(offset) // The clients take turns instead of calling at the same moment.
		c.connect(nodes...)

		l.every(interval, func() {
			began := l.now()
			if c.connected() {
				c.nextval()
			}

			if !c.connected() {
				// A successful login is left out of the calls, because it is reported as part of the reconnection.
				c.connect(nodes...)
				if c.connected() {
					c.calls, c.reconnects = c.calls[:len(c.calls)-1], append(c.reconnects, l.now()-began)
				}
			}
		})
	})
}

// startLogins starts a client that opens a new connection for every call, to each of the nodes in turn.
func (l *load) startLogins(nodes []int) {
	c := l.newClient()
	turn := 0
	l.running.Go(func() {
		l.every(loginInterval, func() {
			turn++
			c.connect(nodes[turn%len(nodes)])
			if c.connected() {
				c.nextval()
				c.close()
			}
		})
	})
}

// stop lets the clients finish their calls, and returns their observations.
func (l *load) stop() (all record) {
	l.stopped.Store(true)
	l.running.Wait()

	for _, c := range l.clients {
		all.calls = append(all.calls, c.calls...)
		all.draws = append(all.draws, c.draws...)
		all.reconnects = append(all.reconnects, c.reconnects...)
	}

	return all
}

func (c *client) connected() bool { return c.conn != nil && !c.conn.IsClosed() }

func (c *client) close() {
	if c.conn != nil {
		_ = c.conn.Close(context.Background()) // The node may be down.
	}
}

// connect logs in with a connection string that lists the nodes, so the driver chooses among them.
func (c *client) connect(nodes ...int) {
	var hosts []string
	for _, node := range nodes {
		hosts = append(hosts, c.load.addrs[node])
	}

	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	begin := c.load.now()
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+strings.Join(hosts, ",")+"/postgres?sslmode=disable")
	c.conn, c.node, c.session = conn, noNode, int(c.load.sessions.Add(1))
	if err == nil {
		c.node = slices.Index(c.load.addrs, conn.PgConn().Conn().RemoteAddr().String())
	}

	c.calls = append(c.calls, call{c.node, begin, c.load.now(), err})
}

func (c *client) nextval() {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	d := history.Call{Session: c.session, Node: c.node, Begin: c.load.now()}
	err := c.conn.QueryRow(ctx, "SELECT nextval('"+sequenceName+"')").Scan(&d.First)
	d.Last, d.End = d.First, c.load.now()
	c.calls = append(c.calls, call{c.node, d.Begin, d.End, err})

	if err == nil {
		c.draws = append(c.draws, d)
	}
}

// query runs a statement on a new connection, and returns its only column.
func (l *load) query(node int, sql string, args ...any) ([]int64, error) {
	c := &client{load: l}
	c.connect(node)
	if !c.connected() {
		return nil, c.calls[0].err
	}
	defer c.close()

	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	rows, _ := c.conn.Query(ctx, sql, args...) // CollectRows returns the error.
	column, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sql, err)
	}

	return column, nil
}
