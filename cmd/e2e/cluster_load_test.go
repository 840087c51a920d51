package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/engine/sequence/history"
	"seqd/protocol/highwater"
)

// answerTimeout is how long a call may take before the test gives up on it.
const answerTimeout = 30 * time.Second

// nextvalLoad is a group of clients that call nextval continuously on all nodes of a cluster. Each client uses one
// node, and keeps trying to reconnect to it when the connection fails.
type nextvalLoad struct {
	cluster     *seqdserver.Cluster
	epoch       time.Time // Origin of all recorded times.
	roundNumber int
	sessions    *atomic.Int64 // Source of session numbers.
	clients     []*loadClient
	jumps       *jumps         // Nil if no client calls setval.
	served      []atomic.Int64 // Start time of the latest successful call, by node.
	cancel      context.CancelFunc
	wg          sync.WaitGroup
}

// loadClient is one client of a nextvalLoad. It opens a new session whenever it loses its connection.
type loadClient struct {
	load     *nextvalLoad
	node     int
	session  int
	opened   int // Number of sessions opened.
	rng      *rand.Rand
	calls    map[string][]history.Call
	served   []time.Duration // End times of the calls that cannot have been served from a cache.
	failures []failure
}

// failure is a failed call or connection attempt.
type failure struct {
	node       int
	began, end time.Duration
	code       string // SQLSTATE, or "" if the server did not respond.
	err        error
}

func (x *faultTest) startLoad(c *seqdserver.Cluster, roundNumber int) *nextvalLoad {
	return x.startLoadWithSetval(c, roundNumber, nil)
}

// startLoadWithSetval is like startLoad, but if j is not nil, one client occasionally calls setval on j's sequence.
func (x *faultTest) startLoadWithSetval(c *seqdserver.Cluster, roundNumber int, j *jumps) *nextvalLoad {
	ctx, cancel := context.WithCancel(context.Background())
	l := &nextvalLoad{
		cluster:     c,
		epoch:       x.epoch,
		roundNumber: roundNumber,
		sessions:    &x.sessions,
		cancel:      cancel,
		jumps:       j,
		served:      make([]atomic.Int64, len(c.Nodes)),
	}
	for i := range clusterClients {
		client := &loadClient{
			load:  l,
			node:  i % len(c.Nodes),
			rng:   seeded.Fork(x.random),
			calls: map[string][]history.Call{},
		}
		l.clients = append(l.clients, client)
		l.wg.Go(func() { client.run(ctx) })
	}

	return l
}

// stop stops the clients, and waits for their current calls to finish.
func (l *nextvalLoad) stop() {
	l.cancel()
	l.wg.Wait()
}

func (l *nextvalLoad) now() time.Duration { return time.Since(l.epoch) }

// awaitService waits until each of the given nodes has answered a call that started after awaitService was called.
func (l *nextvalLoad) awaitService(nodes ...int) error {
	asked := l.now()
	for _, i := range nodes {
		for l.served[i].Load() <= int64(asked) {
			if l.now()-asked > answerTimeout {
				return fmt.Errorf("%s serves nobody for %v\n%s", seqdserver.NodeID(i), answerTimeout, l.cluster.Tail())
			}
			time.Sleep(time.Millisecond)
		}
	}

	return nil
}

// seen returns the values that all clients received from a sequence.
func (l *nextvalLoad) seen(sequence string) (calls []history.Call) {
	for _, client := range l.clients {
		calls = append(calls, client.calls[sequence]...)
	}
	return calls
}

func (l *nextvalLoad) failures() (all []failure) {
	for _, client := range l.clients {
		all = append(all, client.failures...)
	}
	return all
}

// opened returns the number of sessions that the clients opened.
func (l *nextvalLoad) opened() (n int64) {
	for _, client := range l.clients {
		n += int64(client.opened)
	}
	return n
}

// longestPause returns the longest interval in which a node answered no client. Only time after start counts.
func (l *nextvalLoad) longestPause(node int, start time.Duration) (longest time.Duration) {
	var ends []time.Duration
	for _, client := range l.clients {
		if client.node == node {
			ends = append(ends, client.served...)
		}
	}

	slices.Sort(ends)
	for i := 1; i < len(ends); i++ {
		if ends[i] > start {
			longest = max(longest, ends[i]-max(ends[i-1], start))
		}
	}

	return longest
}

func (client *loadClient) run(ctx context.Context) {
	for ctx.Err() == nil {
		began := client.load.now()
		work, cancel := context.WithTimeout(context.Background(), answerTimeout)
		conn, err := pgx.Connect(work, client.load.cluster.DSN(client.node))
		cancel()

		if err != nil {
			client.fail(began, err)
			time.Sleep(10 * time.Millisecond)
			continue
		}

		client.opened++
		client.session = int(client.load.sessions.Add(1))

		for ctx.Err() == nil && !conn.IsClosed() {
			switch n := client.rng.IntN(8); {
			case n == 0 && client.load.jumps != nil:
				client.jump(conn)
			case n < 4:
				_ = client.nextval(conn)
			default:
				client.transaction(conn)
			}
		}

		_ = conn.Close(context.Background())
	}
}

// transaction calls nextval a few times in a transaction block, and then commits or rolls back.
func (client *loadClient) transaction(conn *pgx.Conn) {
	err := client.call(conn, "BEGIN")
	for i := client.rng.IntN(5); i >= 0 && err == nil; i-- {
		err = client.nextval(conn)
	}

	switch {
	case conn.IsClosed():
	case err != nil || client.rng.IntN(2) == 0:
		_ = client.call(conn, "ROLLBACK")
	default:
		_ = client.call(conn, "COMMIT")
	}
}

func (client *loadClient) call(conn *pgx.Conn, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()

	began := client.load.now()
	_, err := conn.Exec(ctx, sql)
	if err != nil {
		client.fail(began, err)
	}

	return err
}

// nextval calls nextval on a random sequence and records the value.
func (client *loadClient) nextval(conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()

	s := clusterSequences[client.rng.IntN(len(clusterSequences))]
	began := client.load.now()
	var v int64
	if err := conn.QueryRow(ctx, "SELECT nextval($1)", s.Name).Scan(&v); err != nil {
		client.fail(began, err)
		return err
	}

	end := client.load.now()
	client.calls[s.Name] = append(client.calls[s.Name], history.Call{
		First:   v,
		Last:    v,
		Session: client.session,
		Node:    client.node,
		Run:     client.load.roundNumber,
		Begin:   began,
		End:     end,
	})

	if s.Cache == 1 && !s.PerNode {
		client.served = append(client.served, end)
		highwater.Raise(&client.load.served[client.node], int64(began))
	}

	// Pace the calls. A higher rate finds no more bugs, and costs as much CPU time as all nodes together.
	time.Sleep(time.Duration(client.rng.IntN(10_000)) * time.Microsecond)
	return nil
}

func (client *loadClient) fail(began time.Duration, err error) {
	f := failure{node: client.node, began: began, end: client.load.now(), err: err}
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		f.code = answer.Code
	}
	client.failures = append(client.failures, f)
}
