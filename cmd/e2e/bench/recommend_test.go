package bench

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/bench/result"
)

// TestRolesOfTargets checks that the report tells a leader from a follower, also when it comes from a saved run.
func TestRolesOfTargets(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{})
	alone := seqdserver.ForTest(t, seqdserver.Options{})
	leader, err := cluster.Leader()
	must.OK(t, err)
	follower := cluster.Nodes[(leader+1)%len(cluster.Nodes)]
	file := filepath.Join(t.TempDir(), "run.json")

	c := newCommand(t, cluster.Nodes[leader].DSN(), follower.DSN(), alone.DSN(),
		"--cache", "1", "--clients", "1", "--session", "long",
		"--duration", "10ms", "--rounds", "1", "--json", file)
	if code := c.code(t); code != 0 {
		t.Fatalf("exit code %d\n%s%s", code, &c.out, &c.errOut)
	}

	again := newCommand(t, "--show", file)
	again.code(t)

	for _, want := range []string{
		"seqd leader at " + cluster.Nodes[leader].Addr(),
		"seqd follower at " + follower.Addr(),
		"seqd at " + alone.Addr(),
	} {
		if !strings.Contains(again.out.String(), "\n"+want+": ") {
			t.Errorf("want %q in:\n%s%s", want, &again.out, &again.errOut)
		}
	}
}

// TestBenchRecommends runs the benchmark without a fixed number of rounds. The verdict depends on the machine, so
// the test checks only that there is one, and that the saved run gives the same report.
func TestBenchRecommends(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	seqd := seqdserver.ForTest(t, seqdserver.Options{})
	file := filepath.Join(t.TempDir(), "run.json")
	c := newCommand(t, "mine="+seqd.DSN(), "--cache", "1,10", "--clients", "2", "--session", "long",
		"--duration", "10ms", "--time-limit", "2s", "--json", file)
	code := c.code(t)
	verdict := regexp.MustCompile(`\nmine: (Use CACHE 10?|Inconclusive(; keep CACHE 1 for now)?)\n(  .*\n)+$`)
	if code != 0 || !verdict.Match(c.out.Bytes()) {
		t.Fatalf("exit code %d\n%s%s", code, &c.out, &c.errOut)
	}

	r, err := result.Load(file)
	must.OK(t, err)
	if len(r.Samples) != 2*r.Settings.Rounds {
		t.Errorf("got %d samples in %d rounds, want 2 per round", len(r.Samples), r.Settings.Rounds)
	}

	for _, s := range r.Samples { // Later rounds use the same sequence, but must count only their own losses.
		checkLosses(t, r.Targets[0], r.Points[s.Point], s)
	}

	if n := schemas(t, seqd.DSN()); n != "0" {
		t.Errorf("%s benchmark schemas were not dropped", n)
	}

	again := newCommand(t, "--show", file)
	if code := again.code(t); code != 0 || again.out.String() != c.out.String() {
		t.Errorf("--show: exit code %d\n%s%s", code, &again.out, &again.errOut)
	}
}
