package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// auditedSequences maps each sequence of TestAuditMatchesClients to its options and its order.
var auditedSequences = []struct{ name, options, order string }{
	{"plain", "", "strict"}, {"cached", "CACHE 4", "strict"}, {"pernode", "", "node"},
}

// auditRun is a random workload, and the record of what its clients received.
type auditRun struct {
	t        *testing.T
	c        *seqdserver.Cluster
	random   *rand.Rand
	conns    [clusterNodes]*sqltest.Conn
	sessions int
	received map[string]map[int64][]string // application names, by sequence and value
	highest  map[string]int64
}

// TestAuditMatchesClients compares seqd.who and seqd.stat_sequences with the values that clients
// received. After clean stops and leadership transfers, the audit records must be complete. After a
// kill they may say that they do not know, but must not contradict the clients.
func TestAuditMatchesClients(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	seed := testskip.Seed(t)
	t.Logf("seed %d", seed)
	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: clusterNodes, DataDir: t.TempDir()})
	r := &auditRun{
		t:        t,
		c:        c,
		random:   rand.New(rand.NewPCG(seed, 0)),
		received: map[string]map[int64][]string{},
		highest:  map[string]int64{},
	}
	for _, s := range auditedSequences {
		r.received[s.name] = map[int64][]string{}
		r.conn(r.leader()).Exec(fmt.Sprintf(
			"CREATE SEQUENCE %s %s; SECURITY LABEL FOR seqd ON SEQUENCE %[1]s IS 'order=%[3]s audit=blocks'",
			s.name, s.options, s.order))
	}

	must.OK(t, c.AwaitApplied())
	first := r.leader()
	for _, event := range []func(){
		func() { r.transfer((first + 1) % clusterNodes) },
		func() { r.transfer(first) },
		func() { r.restart(r.leader(), c.Stop) },
		func() { r.restart((r.leader()+1)%clusterNodes, c.Stop) },
	} {
		r.work()
		event()
	}

	r.work()
	r.check(true)

	// The last node to stop has no leader to report to.
	r.work()
	for _, node := range r.random.Perm(clusterNodes) {
		r.disconnect(node)
		must.OK(t, c.Stop(node))
	}

	must.OK(t, c.RestartAll())
	r.check(true)

	r.work()
	r.restart(r.leader(), c.Kill9)
	r.work()
	r.check(false)
}

func (r *auditRun) leader() int {
	leader, err := r.c.Leader()
	must.OK(r.t, err)
	return leader
}

func (r *auditRun) transfer(to int) {
	_, err := r.c.Command(to, "transfer", seqdserver.NodeID(to))
	must.OK(r.t, err)
}

func (r *auditRun) restart(node int, stop func(int) error) {
	r.disconnect(node)
	must.OK(r.t, stop(node))
	must.OK(r.t, r.c.Restart(node))
	must.OK(r.t, r.c.AwaitApplied())
}

// conn returns the open session on a node. Every session has its own application name.
func (r *auditRun) conn(node int) *sqltest.Conn {
	if r.conns[node] == nil {
		r.sessions++
		r.conns[node] = sqltest.Connect(r.t, r.c.DSN(node), func(config *pgx.ConnConfig) {
			config.RuntimeParams["application_name"] = fmt.Sprint("session", r.sessions)
			config.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
		})
	}

	return r.conns[node]
}

func (r *auditRun) disconnect(node int) {
	if conn := r.conns[node]; conn != nil {
		conn.Exec("DISCARD SEQUENCES") // unlike Close, this returns after the cache is discarded
		must.OK(r.t, conn.Conn.Close(context.Background()))
		r.conns[node] = nil
	}
}

// work runs random statements on random nodes.
func (r *auditRun) work() {
	for range 60 {
		node := r.random.IntN(clusterNodes)
		name := auditedSequences[r.random.IntN(len(auditedSequences))].name
		target := max(1, r.highest[name]+r.random.Int64N(30)-15)
		switch r.random.IntN(30) {
		case 0:
			r.conn(node).Exec(fmt.Sprintf("SELECT setval('%s', %d)", name, target))
		case 1:
			r.conn(node).Exec(fmt.Sprintf("ALTER SEQUENCE %s RESTART WITH %d", name, target))
		case 2:
			r.disconnect(node)
		default:
			conn := r.conn(node)
			value := sqltest.Value[int64](conn, "SELECT nextval($1)", name)
			r.received[name][value] = append(r.received[name][value], conn.Config().RuntimeParams["application_name"])
			r.highest[name] = max(r.highest[name], value)
		}
	}
}

// check compares every value up to the highest one. A node that has just started may need a moment
// to deliver its records, so check repeats the comparison until it succeeds or a deadline passes.
func (r *auditRun) check(complete bool) {
	r.t.Helper()
	for node := range clusterNodes {
		r.disconnect(node)
	}

	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		var wrong []string
		for _, s := range auditedSequences {
			wrong = slices.Concat(wrong, r.compareRecords(s.name, complete), r.compareCounts(s.name))
		}

		if len(wrong) == 0 {
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("the allocation records and statistics differ from what the clients received in %d places:\n%s",
				len(wrong), strings.Join(wrong[:min(len(wrong), 20)], "\n"))
		}
	}
}

func (r *auditRun) compareRecords(name string, complete bool) (wrong []string) {
	rows, err := r.conn(0).Query(r.t.Context(),
		`SELECT v, array_agg(outcome), array_agg(application) FILTER (WHERE outcome = 'given')
		FROM unnest($2::int8[]) v, seqd.who($1, v) GROUP BY v`, name, r.valuesToCheck(name))
	must.OK(r.t, err)
	var value int64
	var outcomes, given []string

	_, err = pgx.ForEachRow(rows, []any{&value, &outcomes, &given}, func() error {
		received := slices.Sorted(slices.Values(r.received[name][value]))
		slices.Sort(given)
		unsure := func(outcome string) bool { return strings.Contains(outcome, "unless it was given") }
		switch {
		case complete && (!slices.Equal(given, received) || slices.ContainsFunc(outcomes, unsure)),
			len(given) > 0 && slices.ContainsFunc(outcomes, unsure),
			name != "cached" &&
				slices.ContainsFunc(given, func(app string) bool { return !slices.Contains(received, app) }):
			wrong = append(wrong, fmt.Sprintf("%s %d: received by %q, but given to %q with outcomes %q",
				name, value, received, given, outcomes))
		}

		return nil
	})

	must.OK(r.t, err)
	return wrong
}

// valuesToCheck returns the values that clients received, and their successors.
func (r *auditRun) valuesToCheck(name string) (values []int64) {
	for value := range r.received[name] {
		values = append(values, value, value+1)
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func (r *auditRun) compareCounts(name string) (wrong []string) {
	var given, received int
	var exact bool
	must.OK(r.t, r.conn(0).QueryRow(r.t.Context(),
		"SELECT values_given, exact FROM seqd.stat_sequences() WHERE sequencename = $1", name).
		Scan(&given, &exact))

	for _, sessions := range r.received[name] {
		received += len(sessions)
	}

	r.t.Logf("%s: %d values received, values_given %d, exact %v", name, received, given, exact)
	if exact && given != received {
		wrong = append(wrong, fmt.Sprintf("%s: values_given is exactly %d, but clients received %d",
			name, given, received))
	}

	return wrong
}
