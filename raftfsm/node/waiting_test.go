package node

import (
	"context"
	"errors"
	"strings"
	"testing"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/founding"
)

// A node that finds no cluster reports the addresses that it tries and why they fail.
func TestJoinFindsNoCluster(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger()}, func(t *testing.T, x *testCluster) {
		nobody := x.newAddress()
		m := x.add()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		reported := make(chan string, 2)
		m.config.Join = []string{m.addr, nobody}

		m.config.Waiting = func(what string) {
			reported <- what
			cancel()
		}

		if _, err := Open(ctx, m.config); err == nil || !strings.Contains(err.Error(), nobody) {
			t.Errorf("Open returned %v, want an error that names the unreachable address", err)
		}
		if what := <-reported; !strings.Contains(what, "no cluster was found at the addresses in --join") {
			t.Errorf("the reported wait is %q", what)
		}

		text := log.String()
		if strings.Count(text, "not ready yet") != 1 || !strings.Contains(text, "connection refused") {
			t.Errorf("want one \"not ready yet\" line and the connection error in the server log, got:\n%s", text)
		}
		if err := m.port.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestRejectedJoinReportsHint checks that the hint in another node's rejection reaches the server log and the
// clients.
func TestRejectedJoinReportsHint(t *testing.T) {
	t.Parallel()

	var log logBuffer
	reported := make(chan string, 2)
	n := &Node{config: Config{Logger: log.logger(), Waiting: func(what string) { reported <- what }}}
	w := n.beginWait()

	rejection := sqlstate.New(sqlstate.ObjectInUse, "it is a member already").WithHint("Remove it.")
	w.update(rejected(founding.Decision{Reason: "it looks for a cluster"}, errors.Join(errors.New("x"), rejection)))
	if what := <-reported; what != "it looks for a cluster, but it is a member already. Remove it." {
		t.Error(what)
	}
	if !strings.Contains(log.String(), `level=WARN msg="not ready yet" reason="it looks for a cluster, but`) ||
		!strings.Contains(log.String(), `remedy="Remove it."`) {
		t.Error(log.String())
	}

	w.end(true)
	n.beginWait().end(true) // This wait is too short to report.
	if got := strings.Count(log.String(), "no longer waiting"); got != 1 {
		t.Errorf("the log has %d ends of a wait, want 1:\n%s", got, log.String())
	}
}
