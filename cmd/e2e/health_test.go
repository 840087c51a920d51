package e2e

import (
	"encoding/json"
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// awaitHealth runs "seqd health" until it exits with the given status and prints one line that contains the text.
func awaitHealth(t *testing.T, addr string, status int, text string) {
	t.Helper()

	var out string
	var err error
	for range seqdserver.Attempts() {
		out, err = seqdserver.Run("health", "--node", addr)
		exit := new(exec.ExitError)
		if ((err == nil && status == 0) || (errors.As(err, &exit) && exit.ExitCode() == status)) &&
			strings.Contains(out, text) && strings.Count(out, "\n") == 1 {
			return
		}
	}

	t.Fatalf("got %q (%v), want exit status %d and %q", out, err, status, text)
}

func TestHealth(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: 3})
	awaitHealth(t, c.Peer(1), 0, "healthy: all 3 nodes are up")

	must.OK(t, c.Pause(0))
	awaitHealth(t, c.Peer(1), 1, `degraded: node "node1" at `+c.Peer(0)+" is down")
	awaitHealth(t, c.Peer(0), 2, "did not respond in time")

	must.OK(t, errors.Join(c.Kill9(0), c.Kill9(2)))
	awaitHealth(t, c.Peer(1), 2, "unavailable: no quorum: 1 of 3 voters are up")
	awaitHealth(t, c.Peer(2), 2, "--cluster-listen off")

	out, err := c.Command(1, "status")

	// The nodes are listed in the order in which they joined. Only the first node's position is certain.
	for _, row := range []string{"node1 .* down", "node2 .* up", "node3 .* down"} {
		if err != nil || !regexp.MustCompile("(?m)^"+row+"$").MatchString(out) {
			t.Errorf("cluster status has no row %q: %v\n%s", row, err, out)
		}
	}

	out, err = c.Command(1, "status", "--json")
	must.OK(t, err)

	var status struct {
		Health string
		Nodes  []struct{ Address, State, Release string }
	}

	must.OK(t, json.Unmarshal([]byte(out), &status))
	n := status.Nodes
	if status.Health != "unavailable" || len(n) != 3 || n[0].Address != c.Peer(0) ||
		n[0].State != "down" || n[1].Release+n[2].Release == "" {
		t.Errorf("cluster status --json does not describe the unavailable cluster as expected:\n%s", out)
	}
}
