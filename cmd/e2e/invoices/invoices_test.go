package invoices

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

const (
	nodes    = 3
	writers  = 4
	sweepers = 2
	// batchSize is the largest number of invoices for each leader that is killed.
	batchSize = 1000
	// minInvoices is enough for every writer to reach every crash point.
	minInvoices = 300
	// anyTime stands for a SIGKILL that the test sends after a random delay.
	anyTime = "at a random time"
)

func TestMain(m *testing.M) {
	if encoded := os.Getenv(orderVariable); encoded != "" {
		if err := runWorker(encoded); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	seqdserver.Main(m)
}

// run supervises the workers and records what they report.
type run struct {
	t       *testing.T
	cluster *seqdserver.Cluster
	common  order
	maxLife int // Largest number of invoices that a worker numbers before it crashes.

	mu        sync.Mutex
	received  map[int64][]int64 // Numbers that the workers have received, by invoice ID.
	kills     map[string]int    // Workers that died of SIGKILL, by crash point.
	goal      int               // Number of invoices in received at which interrupt is called.
	interrupt func()
}

func TestInvoices(t *testing.T) {
	total, err := strconv.Atoi(cmp.Or(os.Getenv("INVOICES"), strconv.Itoa(minInvoices)))
	if err != nil || total < minInvoices {
		t.Fatalf("INVOICES must be a number of at least %d", minInvoices)
	}
	dsn := pgserver.ForTest(t, pgserver.Options{}).DSN("postgres")
	postgres := pgserver.Connect(t, dsn)
	// The table has no unique constraint on the numbers, so that the test sees a duplicate.
	_, err = postgres.Exec(t.Context(), "CREATE TABLE documents (id bigint PRIMARY KEY, number_key text NOT NULL, number bigint);"+
		"CREATE INDEX ON documents (id) WHERE number IS NULL")
	must.OK(t, err)
	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: nodes, DataDir: t.TempDir()})
	_, err = pgserver.Connect(t, cluster.DSN(0)).Exec(t.Context(), "CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices")
	must.OK(t, err)

	r := &run{t: t, cluster: cluster, common: order{Postgres: dsn}, received: map[int64][]int64{}, kills: map[string]int{}}
	r.maxLife = min(total/40, 64) // Starting a process costs more than numbering many invoices.
	var proxy proxies
	for i, node := range cluster.Nodes {
		r.common.Seqd = append(r.common.Seqd, strings.Replace(cluster.DSN(i), node.Addr(), proxy.listen(t, node.Addr()), 1))
	}
	batches := (total + batchSize - 1) / batchSize
	for i := 0; i < batches && !t.Failed(); i++ {
		r.batch(total*i/batches, total*(i+1)/batches)
	}

	rows, _ := postgres.Query(t.Context(), "SELECT id, number_key, coalesce(number, 0) FROM documents")
	invoices, err := pgx.CollectRows(rows, pgx.RowToStructByPos[invoice])
	must.OK(t, err)
	rows, _ = pgserver.Connect(t, cluster.DSN(0)).Query(t.Context(), "SELECT key, last_value FROM sequence_keys")
	counters, key, last := map[string]int64{}, "", int64(0)
	_, err = pgx.ForEachRow(rows, []any{&key, &last}, func() error { counters[key] = last; return nil })
	must.OK(t, err)
	if problems := check(invoices, r.received, counters); len(problems) > 0 || len(invoices) != total {
		t.Errorf("%d of %d invoices exist, with %d problems:\n%s", len(invoices), total, len(problems), strings.Join(problems[:min(20, len(problems))], "\n"))
	}
	r.checkFaults(proxy.dropped.Load())
	t.Logf("%d invoices of %d tenants; %d leaders killed; %d responses dropped; workers killed: %v",
		len(invoices), len(counters), batches, proxy.dropped.Load(), r.kills)
}

// batch creates the invoices with the IDs from first to end-1. It kills the leader after a third of them, and
// restarts that node when the other two have finished the batch.
func (r *run) batch(first, end int) {
	t := r.t
	leader, err := r.cluster.Leader()
	must.OK(t, err)
	term, err := r.cluster.Term(leader)
	must.OK(t, err)
	r.goal = first + (end-first)/3
	r.interrupt = func() {
		if err := r.cluster.Kill9(leader); err != nil {
			t.Error(err)
		}
	}
	var all sync.WaitGroup
	for slot := range writers + sweepers {
		o := r.common
		o.Slot, o.Last, o.Sweep = slot, end, slot >= writers
		all.Go(func() { r.supervise(o) })
	}
	all.Wait()
	if r.interrupt != nil {
		t.Fatal("the workers exited before the leader was killed")
	}
	if next, err := r.cluster.Term((leader + 1) % nodes); err != nil || next <= term {
		t.Fatalf("no election followed the kill: the term went from %d to %d (%v)", term, next, err)
	}
	must.OK(t, r.cluster.Restart(leader))
	must.OK(t, r.cluster.AwaitVoters())
}

// supervise starts workers one after another, with each crash point in turn, until one of them finishes the order.
func (r *run) supervise(o order) {
	points := append(slices.Clone(crashPoints), anyTime)
	if o.Sweep {
		points = points[2:]
	}
	for life := o.Slot; !r.t.Failed(); life++ {
		o.CrashAt, o.CrashAfter = points[life%len(points)], rand.IntN(r.maxLife)
		if !r.work(o) {
			return
		}
	}
}

// work runs one worker process, and reports whether it was killed.
func (r *run) work(o order) (killed bool) {
	point := o.CrashAt
	if point == anyTime { // If the signal is late, the worker crashes by itself and leaves work for its successors.
		o.CrashAt, o.CrashAfter = "after step 2", 2*r.maxLife
	}
	encoded, _ := json.Marshal(o)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), orderVariable+"="+string(encoded))
	progress := make(chan struct{}, 1)
	p, err := proc.Start(cmd, syscall.SIGKILL, func(line string) {
		var id, number int64
		if _, err := fmt.Sscanf(line, "number %d %d", &id, &number); err == nil {
			r.record(id, number)
		}
		select {
		case progress <- struct{}{}:
		default:
		}
	})
	if err != nil {
		r.t.Error(err)
		return false
	}
	for running := true; running; {
		select {
		case <-progress:
			if point == anyTime {
				time.Sleep(rand.N(2 * time.Millisecond))
				_ = p.Signal(syscall.SIGKILL)
			}
		case <-time.After(2 * seqdserver.StartTimeout):
			r.t.Errorf("a worker makes no progress: %s", encoded)
			_ = p.Signal(syscall.SIGKILL)
		case <-p.Done():
			running = false
		}
	}
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
		if p.ExitCode() != 0 {
			r.t.Errorf("a worker failed: %v\n%s", cmd.ProcessState, p.Tail())
		}
		return false
	}
	if strings.HasSuffix(p.Tail(), "crash "+o.CrashAt) {
		point = o.CrashAt
	} else {
		point = anyTime
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.kills[point]++
	return true
}

// record notes a number that a worker has received. While it kills the leader, no worker is replaced, so the batch
// cannot finish first.
func (r *run) record(id, number int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received[id] = append(r.received[id], number)
	if r.interrupt != nil && len(r.received) >= r.goal {
		r.interrupt()
		r.interrupt = nil
	}
}

// checkFaults keeps the test from passing without faults.
func (r *run) checkFaults(dropped int64) {
	for _, point := range append(slices.Clone(crashPoints), anyTime) {
		if r.kills[point] == 0 {
			r.t.Errorf("no worker was killed %s", point)
		}
	}
	repeated := 0
	for _, numbers := range r.received {
		repeated += min(1, len(numbers)-1)
	}
	if dropped == 0 || repeated == 0 {
		r.t.Errorf("%d responses were dropped and %d invoices received their number repeatedly; want some of each", dropped, repeated)
	}
}
