package node

import (
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/node/storage"
)

// Two lost nodes of three come back. TestRecoveredNodeYieldsToQuorum has them come back during the hold.
func TestLostNodesDoNotServeAfterRecovery(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		recovered, lost := x.start(3).nodes[0], x.nodes[1:]
		for _, m := range x.nodes {
			m.stop(false)
		}

		recoverDataDir(t, recovered.config.DataDir)
		recovered.start()
		n := recovered.node.Load()
		tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
		must(t, tx.EndHold())
		_, err := n.Commit(t.Context(), me, tx.Commit())
		must(t, err)

		ended := make(chan error, len(lost))
		for _, m := range lost {
			m.config.Fatal = func(err error) { ended <- err }
		}

		opened := x.openAll(lost...)
		time.Sleep(n.timing.Election / 2)
		if len(ended) != len(lost) {
			t.Fatalf("%d of the lost nodes have ended before they could elect a leader", len(ended))
		}

		opened()
		for _, m := range lost {
			m.stop(false)
			wantError(t, <-ended, storage.ErrClusterSuperseded.Error())
		}
		if recovered.yields() {
			t.Error("the recovered node has stopped")
		}

		recovered.stop(true)
		lost[0].staysStopped(storage.ErrClusterSuperseded.Error())

		recoverDataDir(t, lost[0].config.DataDir)
		lost[0].start()
	})
}
