package forward

import (
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// TestStatisticsAreFresh checks that a query on any node includes what a follower has not reported yet, and does not
// wait for the next periodic report.
func TestStatisticsAreFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTrial(t, kindUses, deliveryFault{})
		x.take(0)
		time.Sleep(2*usesEvery + usesEvery/2) // Every follower is waiting for the reply to its report.

		for i, n := range x.c.nodes {
			x.on[1].skip(5, engine.SkippedByNode)
			began := time.Now()

			uses, err := n.backend.SequenceUses(x.ctx, engine.PostgresDatabase)
			if err != nil || len(uses) != 1 || uses[0].Estimated ||
				uses[0].Skipped[engine.SkippedByNode] != int64(5*(i+1)) {
				t.Fatalf("node %d: got %+v, %v; want exactly %d skipped values", i, uses, err, 5*(i+1))
			}
			if took := time.Since(began); took > usesEvery/10 {
				t.Errorf("node %d: the query took %v", i, took)
			}
		}
	})
}
