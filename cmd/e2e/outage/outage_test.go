package outage

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence/history"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const (
	nodes       = 3
	offline     = "order=node offline=30s"
	warmUp      = 2 * time.Second // The node caches adapt to the rate during this time.
	afterOutage = time.Second     // The clients continue for this long after the cluster has recovered.
	// maxProblems limits the number of failed calls that a round prints.
	maxProblems = 10
)

var sequence = history.Sequence{
	Name:      sequenceName,
	Start:     1,
	Increment: 1,
	Cache:     1,
	Min:       1,
	Max:       1 << 40,
	PerNode:   true,
}

// fault is one row of the table.
type fault struct {
	name     string
	killed   faults.Target
	duration time.Duration
	// idle makes all clients prefer the leader, so that the followers have no client before the outage.
	idle     bool
	shuffled bool
}

var offlineFaults = []fault{
	{name: "offline: kill -9 leader", killed: faults.Leader, duration: 3 * time.Second},
	{name: "offline: two down 20 s, leader survives", killed: faults.Followers, duration: 20 * time.Second},
	{name: "offline: two down 20 s, follower survives", killed: faults.AllBut(faults.Third),
		duration: 20 * time.Second},
	{name: "offline: move to an idle node", killed: faults.Leader, duration: 3 * time.Second, idle: true},
	{name: "offline: move to an idle node, two down 8 s, shuffled", killed: faults.AllBut(faults.Third),
		duration: 8 * time.Second, idle: true, shuffled: true},
}

// TestOfflineFaults runs each fault that matches $FAULTS, $SEQD_SCALE times. One round of all faults takes
// two minutes.
func TestOfflineFaults(t *testing.T) {
	testskip.OnRequest(t, measure, "make faults-offline")

	rounds, selected := roundsAndFaults(t)
	var summaries []*summary
	for _, f := range offlineFaults {
		if !selected.MatchString(f.name) {
			continue
		}
		s := &summary{name: f.name}
		summaries = append(summaries, s)
		for range rounds {
			t.Run(f.name, func(t *testing.T) { f.run(t, s) })
		}
	}

	if len(summaries) == 0 {
		testskip.OnRequest(t, false, "a value of FAULTS that matches an offline fault")
	}

	fmt.Printf("\n%s, %d values and %d logins per second; rounds: %d\n",
		offline, rate, time.Second/loginInterval, rounds)
	fmt.Printf("Target: no duplicate, no error, and no call or login over %v on the surviving nodes during the outage.\n", slowCall)
	must.OK(t, printTable(os.Stdout, summaries))
}

// roundsAndFaults returns the number of rounds, which is the scale, and the regular expression in $FAULTS.
func roundsAndFaults(t *testing.T) (rounds int, selected *regexp.Regexp) {
	selected, err := regexp.Compile(os.Getenv("FAULTS"))
	if err != nil {
		t.Fatalf("FAULTS: %v", err)
	}
	return testskip.Scaled(t, 1), selected
}

// run runs one round on a new cluster, and adds the result to s.
func (f fault) run(t *testing.T, s *summary) {
	c := f.startCluster(t)
	leader, err := c.Leader()
	must.OK(t, err)

	roles := faults.NewRoles(leader, 0)
	kill := faults.Kill(f.killed)
	killed := f.killed(roles)
	survivors := faults.AllBut(f.killed)(roles)

	l := f.startLoad(c, leader)
	defer l.stop()

	if !f.idle {
		l.startLogins(survivors)
	}

	var at timeline
	time.Sleep(warmUp)
	at.noFault = l.now()
	time.Sleep(f.duration)
	at.outage = l.now()
	must.OK(t, kill.Inject(c, roles))

	if f.idle {
		l.startLogins(survivors)
	}

	time.Sleep(f.duration)
	at.recovery = l.now()
	must.OK(t, kill.Heal(c, roles))
	must.OK(t, awaitLeader(l, survivors))
	time.Sleep(afterOutage)
	observed := l.stop()

	s.reconnects = append(s.reconnects, observed.reconnects...)
	failed := s.addCalls(observed.calls, at, killed)
	for _, call := range failed[:min(len(failed), maxProblems)] {
		t.Errorf("a call that began %v after the kill failed after %v: %v",
			call.begin-at.outage, call.end-call.begin, call.err)
	}

	logSlowest(t, observed.calls, at, killed)
	f.checkValues(t, l, observed.draws, s)
	if t.Failed() {
		t.Log(c.Tail())
	}
}

// logSlowest shows when the slowest calls of the outage began, which helps to tell a stall from noise.
func logSlowest(t *testing.T, calls []call, at timeline, killed []int) {
	calls = slices.DeleteFunc(slices.Clone(calls), func(c call) bool {
		return c.end-c.begin <= slowCall || c.end < at.outage || c.begin >= at.recovery ||
			slices.Contains(killed, c.node)
	})

	slices.SortFunc(calls, func(a, b call) int { return cmp.Compare(b.end-b.begin, a.end-a.begin) })
	for _, c := range calls[:min(len(calls), 3)] {
		t.Logf("a call that began %s after the kill took %s",
			milliseconds(c.begin-at.outage), milliseconds(c.end-c.begin))
	}
}

// awaitLeader waits until the nodes can reach a leader. It does not run `seqd cluster status`, because starting a
// process would delay the clients.
func awaitLeader(l *load, nodes []int) error {
	return faults.Concurrently(nodes, func(node int) error {
		return sqltest.Retry(seqdserver.StartTimeout, func() error {
			_, err := l.query(node, "SELECT nextval('strict_order')")
			return err
		})
	})
}

func (f fault) startCluster(t *testing.T) *seqdserver.Cluster {
	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: nodes, DataDir: t.TempDir()})
	label := offline
	if f.shuffled {
		label += " values=shuffled"
	}

	ctx, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
	defer cancel()

	_, err := sqltest.TryRun(ctx, c.DSN(0),
		fmt.Sprintf("CREATE SEQUENCE strict_order; CREATE SEQUENCE %s MAXVALUE %d; "+
			"SECURITY LABEL FOR seqd ON SEQUENCE %[1]s IS '%[3]s'", sequenceName, sequence.Max, label))
	must.OK(t, err)
	return c
}

// startLoad starts the persistent clients.
func (f fault) startLoad(c *seqdserver.Cluster, leader int) *load {
	l := &load{began: time.Now()}
	for _, node := range c.Nodes {
		l.addrs = append(l.addrs, node.Addr())
	}

	for i := range clients {
		first := leader
		if !f.idle {
			first += i
		}
		l.startPersistent([]int{first % nodes, (first + 1) % nodes, (first + 2) % nodes})
	}

	return l
}

// checkValues checks the values for duplicates and order, and counts the skipped ones. It first empties the node
// caches, so that their values are checked too and do not count as skipped.
func (f fault) checkValues(t *testing.T, l *load, draws []history.Call, s *summary) {
	must.OK(t, awaitLeader(l, []int{0, 1, 2}))
	last, err := l.query(0, "SELECT last_value FROM "+sequenceName)
	must.OK(t, err)
	must.OK(t, f.toPositions(l, draws))
	_, found := history.Skipped(sequence, sequence.Start, last[0]+1, draws)

	for node := range nodes {
		cached, err := f.drain(l, node, last[0])
		must.OK(t, err)
		draws = append(draws, cached...)
	}

	found = append(found, history.Check(sequence, draws)...)
	if err := found.Err(); err != nil {
		t.Error(err)
	}

	duplicates := found.Count(history.Duplicate)
	returned := len(slices.DeleteFunc(draws, func(d history.Call) bool { return d.First > last[0] }))
	s.duplicates += duplicates
	s.skipped = max(s.skipped, last[0]-int64(returned-duplicates))
}

// drain calls nextval on a node until it returns a position after last.
func (f fault) drain(l *load, node int, last int64) (draws []history.Call, err error) {
	for len(draws) == 0 || draws[len(draws)-1].First <= last {
		begin := l.now()
		session := int(l.sessions.Add(1))
		values, err := l.query(node, "SELECT nextval('"+sequenceName+"') FROM generate_series(1, 10000)")
		if err != nil {
			return nil, err
		}

		end := l.now()
		for i, v := range values { // The begin times give the order within the session.
			draws = append(draws, history.Call{
				First:   v,
				Last:    v,
				Session: session,
				Node:    node,
				Begin:   begin + time.Duration(i),
				End:     end,
			})
		}

		if err := f.toPositions(l, draws[len(draws)-len(values):]); err != nil {
			return nil, err
		}
		if int64(len(draws)) > last+int64(len(values)) {
			break // The node repeats values, which the caller reports.
		}
	}

	return draws, nil
}

// toPositions replaces shuffled values with their positions. Equal values have equal positions.
func (f fault) toPositions(l *load, draws []history.Call) error {
	if !f.shuffled {
		return nil
	}

	values := make([]int64, len(draws))
	for i, d := range draws {
		values[i] = d.First
	}

	positions, err := l.query(0, "SELECT seqd.position_of('"+sequenceName+"', v) FROM unnest($1::bigint[]) v", values)
	for i, p := range positions {
		draws[i].First = p
		draws[i].Last = p
	}

	return err
}
