package neighbors

import (
	"context"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const schema = `CREATE EXTENSION seqd_keys; CREATE ROLE billing LOGIN; CREATE ROLE careless LOGIN;
	CREATE SCHEMA AUTHORIZATION careless CREATE SEQUENCE c WITH (retain = 'forever');
	CREATE SCHEMA AUTHORIZATION billing
		CREATE SEQUENCE orders CREATE SEQUENCE tickets CREATE SEQUENCE invoices WITH (retain = 'forever')`

// calls are those of the role "billing". Each has a connection of its own.
var calls = []string{
	"SELECT nextval('orders')",
	"SELECT nextval('tickets', 'acme')",
	"SELECT nextval('invoices', 'acme', gen_random_uuid()::text)",
	"SELECT seqd.release('billing', number, token) FROM seqd.lease('billing', '1 minute')",
}

// TestCallsSucceedBesideNeighbor repeats one role's calls beside each load of another.
func TestCallsSucceedBesideNeighbor(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	for _, l := range loads {
		t.Run(l.name+"/standalone", func(t *testing.T) { callBeside(t, l, 1) })
		t.Run(l.name+"/follower", func(t *testing.T) {
			testskip.FullRun(t)
			callBeside(t, l, 3)
		})
	}
}

// callBeside runs a load and the calls on the last node of a new cluster.
func callBeside(t *testing.T, l load, nodes int) {
	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		Nodes:   nodes,
		DataDir: t.TempDir(),
		Args:    l.flags,
	})
	dsn := cluster.DSN(nodes - 1)
	sqltest.Run(t, dsn, schema)

	var conns []*sqltest.Conn
	for range calls {
		conns = append(conns, sqltest.Connect(t, dsn+"&user=billing"))
	}

	// A series with a history is no small consumer of key memory.
	conns[0].Exec(`INSERT INTO sequence_requests
		SELECT 'invoices', 'acme', gen_random_uuid(), i FROM generate_series(1, 50000) i`)

	ctx, stop := context.WithCancel(t.Context())
	n := &neighbor{t: t, ctx: ctx, dsn: dsn + "&user=careless"}
	defer n.background.Wait()
	defer stop()

	n.conn = sqltest.Connect(t, n.dsn)
	if l.prepare != nil {
		l.prepare(n)
	}

	for i, sql := range calls {
		n.background.Go(func() {
			for pause(ctx) && !t.Failed() {
				conns[i].WantCode(sql, "")
			}
		})
	}

	for range l.steps {
		l.step(n)
		pause(ctx)
	}

	// The calls must also succeed in the state that the load leaves behind.
	stop()
	n.background.Wait()
	for i, sql := range calls {
		for range 200 {
			conns[i].Exec(sql)
		}
	}
}

// neighbor is the role "careless".
type neighbor struct {
	t            *testing.T
	ctx          context.Context // It is canceled after the last step.
	background   sync.WaitGroup
	dsn          string
	conn, second *sqltest.Conn
	count        int // The number of steps so far, if the load needs it.
}

// repeatUntil calls try until it fails, and checks the SQLSTATE.
func (n *neighbor) repeatUntil(code string, try func() error) {
	err := try()
	for err == nil {
		err = try()
	}

	if sqltest.Code(err) != code {
		n.t.Fatalf("got %v, want the SQLSTATE %s", err, code)
	}
}

// pause waits between two calls, and reports whether they should continue.
func pause(ctx context.Context) bool {
	time.Sleep(5 * time.Millisecond)
	return ctx.Err() == nil
}
