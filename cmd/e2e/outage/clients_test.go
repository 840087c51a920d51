package outage

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

const pausesPage = "docs/benchmarks.md"

var rewrite = flag.Bool("rewrite", false, "write the table of pauses to "+pausesPage)

// measure is set by make faults.
var measure = os.Getenv("SEQD_BENCH") == "1"

// failure is a fault of one node.
type failure struct {
	name       string
	title      string // Description in the manual.
	inject     func(*site, *testing.T) (repair func() error)
	limit      time.Duration // Longest acceptable pause.
	silent     bool          // The node responds to nothing.
	smallDisks bool
}

const pauseLimit = 5 * time.Second

var failures = []failure{
	{name: "kill", title: "The process is killed", inject: onFaulty(faults.Kill), limit: pauseLimit, silent: true},
	{name: "freeze", title: "The process is frozen", inject: onFaulty(faults.Pause), limit: pauseLimit, silent: true},
	{name: "partition", title: "The node is cut off from the others", inject: onFaulty(partition), limit: pauseLimit},
	{name: "one-way partition", title: "Its packets to the others are lost",
		inject: onFaulty(faults.CutOutgoing), limit: pauseLimit},
	{name: "closed cluster port", title: "Its cluster port is closed",
		inject: (*site).closeClusterPort, limit: pauseLimit},
	{name: "hung disk", title: "Its disk hangs", inject: (*site).hangDisk, limit: 2 * pauseLimit},
	{name: "full disk", title: "Its disk is full", inject: (*site).fillDisk, limit: pauseLimit, smallDisks: true},
}

// The roles of the faulty node.
const (
	leader   = "leader"
	follower = "follower"
)

// row is a failure of a node in one role.
type row struct {
	failure
	role string
}

func (r row) String() string { return "clients: " + r.role + ", " + r.name }

// rowsOfCheck are the rows that make check runs. The first needs the programs' timeouts, and the second needs the node
// to report that it cannot serve.
var rowsOfCheck = []string{"clients: leader, freeze", "clients: follower, partition"}

// TestClientFaults is described in the package comment. If measure is set, it runs each row that matches
// $FAULTS $SEQD_SCALE times, enforces the time limits, and prints the table of pauses.
func TestClientFaults(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	programs := preparePrograms(t)
	rounds, selected := roundsAndFaults(t)
	longest := pauseTable{}
	for _, f := range failures {
		for _, r := range []row{{f, leader}, {f, follower}} {
			if !selected.MatchString(r.String()) || (!measure && !slices.Contains(rowsOfCheck, r.String())) {
				continue
			}
			for range rounds {
				t.Run(r.String(), func(t *testing.T) { r.run(t, programs, longest) })
			}
		}
	}

	if measure && len(longest) > 0 {
		fmt.Printf("\nLongest pause of any program in seconds (direct / HAProxy / PgBouncer); rounds: %d\n%s",
			rounds, longest)
	}
	if *rewrite && !t.Failed() {
		longest.write(t)
	}
}

// run injects the failure into a new cluster. If measure is set, it then adds the pauses to longest, and repairs the
// node.
func (r row) run(t *testing.T, programs []program, longest pauseTable) {
	lab := netlab.ForTest(t, nodes)
	alerts := startPrometheus(t, lab) // Prometheus is slow to start, so it goes first.
	s := startSite(t, lab, r)
	defer s.ids.checkUnique(t)

	alerts.awaitQuiet(t)
	s.startClients(t, programs)

	began := time.Now()
	timeout := seqdserver.StartTimeout
	t.Logf("%s fails at %s", seqdserver.NodeID(s.faulty), began.Format("15:04:05.000"))
	repair := r.inject(s, t)

	if measure {
		time.Sleep(r.limit) // The checks would compete with the programs for CPU time.
		timeout = r.limit
	}

	s.ids.awaitIDs(t, "during the fault")
	s.checkSignals(t, &r.failure, timeout)
	alerts.awaitAlert(t, s, r.failure)
	s.ids.awaitIDs(t, "after the alert")

	if !measure {
		return
	}

	longest.add(t, r, s.ids.pauses(began))

	must.OK(t, repair())
	if t.Failed() {
		return
	}

	s.checkSignals(t, nil, seqdserver.StartTimeout)
	s.ids.awaitIDs(t, "after the repair")
}

// cell identifies a number in the table of pauses.
type cell struct{ row, route string }

// pauseTable holds the longest pause of any program in any round.
type pauseTable map[cell]time.Duration

// add checks and logs the pauses of one round, and adds them to the table.
func (p pauseTable) add(t *testing.T, r row, pauses map[caller]time.Duration) {
	byRoute := map[string]map[string]time.Duration{direct: {}, viaHAProxy: {}, viaPgBouncer: {}}
	for c, pause := range pauses {
		name, _, _ := strings.Cut(c.name, "/")
		byRoute[c.route][name] = max(byRoute[c.route][name], pause)
	}

	for _, route := range []string{direct, viaHAProxy, viaPgBouncer} {
		var list []string
		for _, name := range slices.Sorted(maps.Keys(byRoute[route])) {
			pause := byRoute[route][name]
			if pause > r.limit {
				t.Errorf("%s, %s: no ID for %.1f s, want at most %v", name, route, pause.Seconds(), r.limit)
			}
			p[cell{r.String(), route}] = max(p[cell{r.String(), route}], pause)
			list = append(list, fmt.Sprintf("%s %.1f", name, pause.Seconds()))
		}

		t.Logf("%s, %s: %s", r, route, strings.Join(list, ", "))
	}
}

// String formats the table in Markdown.
func (p pauseTable) String() string {
	text := "| Fault | On the leader | On a follower |\n|---|---|---|\n"
	for _, f := range failures {
		text += "| " + f.title + " |"
		for _, r := range []row{{f, leader}, {f, follower}} {
			if pause, measured := p[cell{r.String(), direct}]; measured {
				text += fmt.Sprintf(" %.1f / %.1f / %.1f", pause.Seconds(), p[cell{r.String(), viaHAProxy}].Seconds(),
					p[cell{r.String(), viaPgBouncer}].Seconds())
			}
			text += " |"
		}
		text += "\n"
	}

	return text
}

// write replaces the table in the manual.
func (p pauseTable) write(t *testing.T) {
	const begin, end = "<!-- made by make faults-clients: begin -->\n", "<!-- made by make faults-clients: end -->\n"
	if strings.Contains(p.String(), "| |") {
		t.Fatal("-rewrite needs all rows; run make faults-clients without FAULTS")
	}

	path := manual.Path(t, pausesPage)
	before, rest, hasBegin := strings.Cut(seqdserver.Sources(t, path), begin)
	_, after, hasEnd := strings.Cut(rest, end)
	if !hasBegin || !hasEnd {
		t.Fatalf("%s lacks the comments around the table", pausesPage)
	}

	must.OK(t, os.WriteFile(path, []byte(before+begin+"\n"+p.String()+"\n"+end+after), 0o644))
}
