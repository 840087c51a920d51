package bench

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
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
	if strings.Contains(again.out.String(), "own answer") {
		t.Errorf("the report asks for a role that it has measured:\n%s", &again.out)
	}

	// Each report's hint leads to the other role. The first host is the wrong one.
	leaderAddr := cluster.Nodes[leader].Addr()
	for _, test := range []struct{ first, measured, attrs, hint string }{
		{follower.Addr(), leaderAddr, "primary", "A follower needs its own answer.*target_session_attrs=standby"},
		{leaderAddr, follower.Addr(), "standby", "The leader needs its own answer.*target_session_attrs=primary"},
	} {
		c := newCommand(t, "ids=postgres://postgres@"+test.first+","+test.measured+"/postgres?target_session_attrs="+test.attrs,
			"--cache", "1", "--clients", "1", "--session", "long", "--duration", "10ms", "--rounds", "1", "--details")
		c.code(t)
		out := strings.Join(strings.Fields(c.out.String()), " ")
		if !regexp.MustCompile(test.measured+".*"+test.hint).MatchString(out) || strings.Contains(out, test.first) ||
			!strings.Contains(c.errOut.String(), "measuring only postgres://postgres@"+test.measured) {
			t.Errorf("want only %s, and the hint %q:\n%s%s", test.measured, test.hint, &c.out, &c.errOut)
		}
	}
}

// TestLostValuesOfLongSessions uses sessions that are much longer than a measurement.
func TestLostValuesOfLongSessions(t *testing.T) {
	t.Parallel()

	c := newCommand(t, seqdserver.ForTest(t, seqdserver.Options{}).DSN(), "--cache", "1000", "--clients", "4",
		"--session", "reconnect:1000000", "--duration", "10ms", "--rounds", "2", "--benchstat", "-")
	if code := c.code(t); code != 0 {
		t.Fatalf("exit code %d\n%s%s", code, &c.out, &c.errOut)
	}

	figures := regexp.MustCompile(`(\S+) lost/kvalues`).FindAllStringSubmatch(c.out.String(), -1)
	found := 0
	for _, m := range figures {
		if lost, err := strconv.ParseFloat(m[1], 64); err == nil {
			found++
			if lost > 0.999 {
				t.Errorf("%g values are lost for each 1000, but a session loses at most 999 of a million", lost)
			}
		}
	}
	if found != 2 {
		t.Errorf("want two figures in:\n%s", &c.out)
	}
}

func TestEmptyRunKeepsReports(t *testing.T) {
	t.Parallel()

	args := []string{"postgres://postgres@" + ports.AddrForTest(t) + "/postgres"}
	var files []string
	for _, format := range []string{"json", "csv", "benchstat", "html"} {
		file := filepath.Join(t.TempDir(), format)
		must.OK(t, os.WriteFile(file, []byte("earlier"), 0o600))
		files = append(files, file)
		args = append(args, "--"+format, file)
	}

	if c := newCommand(t, args...); c.code(t) != 1 || !strings.Contains(c.errOut.String(), "nothing was measured") {
		t.Errorf("want exit code 1:\n%s%s", &c.out, &c.errOut)
	}
	for _, file := range files {
		if text, err := os.ReadFile(file); err != nil || string(text) != "earlier" {
			t.Errorf("%s was replaced: %.40q, %v", file, text, err)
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
