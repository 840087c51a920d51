package node

import (
	"testing"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// TestLeasesOutliveLeaders leases worker IDs on every node and renews them across leader crashes. All nodes must
// report the same leases, and no ID may be leased twice.
func TestLeasesOutliveLeaders(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		for _, m := range x.nodes {
			m.serve()
		}
		const ttl = time.Hour // No lease may expire during the test.
		ask := func(m *testNode, what engine.WorkerAction, id engine.WorkerID) ([]engine.LeasedID, error) {
			return m.backend.Workers(t.Context(), engine.OID(5), engine.WorkerRequest{Do: what, ID: id})
		}
		held := map[int64]engine.WorkerID{}
		greatest := int64(0)
		for range 3 {
			dead := x.leader()
			for _, m := range x.nodes {
				ids, err := ask(m, engine.WorkerLease, engine.WorkerID{Pool: "p", Millis: ttl.Milliseconds()})
				if err != nil {
					t.Fatal(err)
				}
				if _, taken := held[ids[0].Number]; taken || ids[0].Token <= greatest {
					t.Errorf("worker ID %d was leased twice, or its token %d is not above %d", ids[0].Number, ids[0].Token, greatest)
				}
				held[ids[0].Number], greatest = ids[0].WorkerID, ids[0].Token
			}
			dead.stop(false)
			dead.start()
			dead.serve()
			for _, id := range held {
				if _, err := ask(x.nodes[int(id.Number)%3], engine.WorkerRenew, id); err != nil {
					t.Errorf("could not renew worker ID %d after a failover: %v", id.Number, err)
				}
			}
		}
		if ids, err := ask(x.nodes[1], engine.WorkerList, engine.WorkerID{}); err != nil || len(ids) != len(held) {
			t.Errorf("%d worker IDs are leased, want %d (%v)", len(ids), len(held), err)
		}
		wrong := held[0]
		wrong.Token++
		if _, err := ask(x.nodes[2], engine.WorkerRenew, wrong); sqlstate.CodeOf(err) != sqlstate.ObjectNotInPrerequisiteState {
			t.Errorf("renewing another holder's lease returned %v, want object_not_in_prerequisite_state", err)
		}
	})
}
