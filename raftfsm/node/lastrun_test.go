package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/usage"
)

func TestLastRunIsLogged(t *testing.T) {
	dir := t.TempDir()
	statistics := usage.New()
	start := func(want string) *Node {
		t.Helper()
		var log logBuffer
		n := open(t, Config{DataDir: dir, PrelogMax: DefaultPrelogMax, Logger: log.logger(), Usage: statistics})
		text := log.String()
		if !strings.Contains(text, want) || (want == "" && text != "") {
			t.Errorf("the log has %q, want %q", text, want)
		}
		return n
	}

	n := start("")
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
	markCreatedByServer(t, dir)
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

func TestOriginalIsRenewed(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.add()
		m.init()

		renews := func(step func()) bool {
			f, err := os.Open(filepath.Join(m.config.DataDir, "original")) // An open file's inode is not reused.
			must(t, err)
			defer f.Close()
			before, err := f.Stat()
			must(t, err)

			step()
			after, err := os.Stat(f.Name())
			must(t, err)
			return !os.SameFile(before, after)
		}

		if !renews(m.start) {
			t.Error("the file was not renewed at the start")
		}
		for minute := range 2 {
			if !renews(func() { time.Sleep(time.Minute + time.Second) }) {
				t.Errorf("the file was not renewed after minute %d", minute)
			}
		}
		if !renews(func() { m.stop(true) }) {
			t.Error("the file was not renewed at the stop")
		}

		// A failure to renew the file stops neither the node nor its next start.
		must(t, os.MkdirAll(filepath.Join(m.config.DataDir, "original.tmp", "obstacle"), 0o700))
		if renews(func() {
			m.start()
			time.Sleep(time.Minute + time.Second)
			create(t, m.node.Load(), "s", nil)
			m.stop(true)
			m.start()
		}) {
			t.Error("the test has not prevented the renewal")
		}
	})
}
