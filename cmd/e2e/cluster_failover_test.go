package e2e

import (
	"fmt"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// TestFailoverTime measures how long the surviving nodes are unavailable after the leader is killed under light load.
func TestFailoverTime(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	kills := measuredRounds(t, 3)
	x := newFaultTest(t)
	for range kills {
		x.round(t, &killLeader)
		if t.Failed() {
			t.Fatalf("stopped after round %d\n%s", x.rounds, x.cluster.Tail())
		}
	}

	x.check(t)
	median, longest := medianAndMax(x.sums[killLeader.name].pauses)
	fmt.Printf("failover after kill -9 of the leader: %d kills, median %v, max %v without service on the survivors (target: %s)\n",
		kills, median, longest, pauseVerdict(median, failoverTarget))

	// The limit is far longer than an election takes, so that a slow machine passes.
	if longest > answerTimeout/2 {
		t.Errorf("the longest failover left clients without service for %v, which exceeds the limit", longest)
	}
}
