package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/raftfsm/usage"
)

const newCluster = `level=INFO msg="created a new cluster`

func TestNewClusterIsLogged(t *testing.T) {
	for _, c := range []struct {
		dir, parent string
		ephemeral   bool
	}{
		{dir: ""},
		{dir: "/data"},
		{dir: "/data/"},
		{dir: "/volume/seqd/data", parent: "/volume"},
		{dir: "/volume/data", ephemeral: true},
	} {
		var log logBuffer
		root := t.TempDir()
		closeNode(t, open(t, Config{DataDir: root + c.dir, Ephemeral: c.ephemeral, Logger: log.logger()}))
		text := log.String()
		if strings.Contains(text, newCluster) == c.ephemeral || strings.Contains(text, "WARN") != (c.parent != "") ||
			(c.parent != "" && !strings.Contains(text, "parent="+root+c.parent+" ")) {
			t.Errorf("%+v: the log has:\n%s", c, text)
		}
	}
}

func TestOnlyTheFounderLogsANewCluster(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger()}, func(t *testing.T, x *testCluster) {
		x.start(3)
		if strings.Count(log.String(), newCluster) != 1 {
			t.Errorf("want one new cluster, but the log has:\n%s", log.String())
		}
	})
}

func TestLastRunIsLogged(t *testing.T) {
	dir := t.TempDir()
	statistics := usage.New()
	start := func(want string) *Node {
		t.Helper()
		var log logBuffer
		n := open(t, Config{DataDir: dir, PrelogMax: DefaultPrelogMax, Logger: log.logger(), Usage: statistics})
		text := log.String()
		if !strings.Contains(text, want) || strings.Contains(text, newCluster) != (want == newCluster) {
			t.Errorf("the log has %q, want %q", text, want)
		}
		return n
	}

	n := start(newCluster)
	id := create(t, n, "s", nil)
	closeNode(t, n)

	marker := filepath.Join(dir, "last-run")
	outdated, err := os.ReadFile(marker)
	must(t, err)
	n = start(`level=INFO msg="previous shutdown was clean"`)
	next(t, n.Sequence(id))
	kill(t, n)

	kill(t, start("estimated_skipped=32 sequences=1 largest_gap=postgres.public.s"))
	closeNode(t, start(`level=WARN msg="previous shutdown was not clean"`))

	// An earlier release has used the directory, and has left the file as it was.
	must(t, os.WriteFile(marker, outdated, 0o600))
	closeNode(t, start("previous shutdown was not recorded"))
	must(t, os.Remove(marker))
	closeNode(t, start("previous shutdown was not recorded"))
}

// TestFailoverIsLogged checks that a leader's crash is logged as a failover, and that a follower's crash and a
// leadership transfer are not.
func TestFailoverIsLogged(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger()}, func(t *testing.T, x *testCluster) {
		x.start(3)
		x.nodes[2].stop(false)
		x.nodes[2].start()
		x.handOver()
		leader := x.leader()

		text := log.String()
		if strings.Contains(text, "failover") || !strings.Contains(text, "only if this node was the leader") {
			t.Errorf("after a follower's crash and a transfer, the log has:\n%s", text)
		}

		eventually(t, "a transfer in the logs of both leaders", func() bool {
			return strings.Count(log.String(), `msg="leader handed over"`) >= 2
		})
		if strings.Contains(log.String(), "leader lost") {
			t.Errorf("a transfer is logged as a loss:\n%s", log.String())
		}

		leader.stop(false)
		eventually(t, "a failover in the log", func() bool {
			return strings.Contains(log.String(), `msg="leader lost" previous_leader=`+leader.name) &&
				strings.Contains(log.String(),
					`msg="failover completed" previous_leader=`+leader.name+" address="+leader.addr)
		})
	})
}

// TestJoinAfterCompactionLogsNoError covers a new node that needs a snapshot, because the log no longer starts at 1.
func TestJoinAfterCompactionLogsNoError(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger(), TrailingLogs: 1}, func(t *testing.T, x *testCluster) {
		x.start(1)
		first := x.nodes[0]
		for _, name := range []string{"a", "b", "c"} {
			create(t, first.node.Load(), name, nil)
		}

		must(t, first.node.Load().snapshot())
		second := x.add()
		second.config.Join = []string{first.addr}
		second.start()

		if strings.Contains(log.String(), "ERROR") {
			t.Error(log.String())
		}
	})
}

// TestBootstrapWaitLogsNoError covers nodes that wait for the rest of a new cluster.
func TestBootstrapWaitLogsNoError(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger(), BootstrapExpect: 3}, func(t *testing.T, x *testCluster) {
		a, b := x.add(), x.add()
		for _, m := range x.nodes {
			m.config.Join = []string{a.addr, b.addr}
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = Open(t.Context(), m.config) // It fails when the test ends.
			}()

			t.Cleanup(func() {
				<-done
				_ = m.port.Close()
			})
		}

		eventually(t, "a report", func() bool { return strings.Contains(log.String(), "not ready yet") })
		if text := log.String(); strings.Contains(text, "ERROR") || strings.Contains(text, "WARN") {
			t.Error(text)
		}
	})
}
