package node

import (
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/node/storage"
)

// recoverAndResume recovers a stopped node, starts it and ends its hold.
func (m *testNode) recoverAndResume() {
	t := m.cluster.t
	recoverDataDir(t, m.config.DataDir)
	m.start()

	n := m.node.Load()
	tx := engine.Begin(n.Catalog(), engine.PostgresDatabase, nil)
	must(t, tx.EndHold())
	_, err := n.Commit(t.Context(), me, tx.Commit())
	must(t, err)
	time.Sleep(catchUpPollMax * 2)
}

// A recovery that is repeated during its hold still concerns the first cluster, but only after its own hold.
func TestRepeatedRecovery(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			recovered := x.start(3).nodes[0]
			first := recovered.node.Load().identity.Cluster
			for _, m := range x.nodes {
				m.stop(false)
			}

			recoverDataDir(t, recovered.config.DataDir)
			if resumed {
				recovered.recoverAndResume()
			} else {
				recoverDataDir(t, recovered.config.DataDir)
				recovered.start()
			}

			if got := recovered.node.Load().hasReplaced(first); got != resumed {
				t.Errorf("hold ended: %t; first cluster superseded: %t", resumed, got)
			}
		})
	}
}

// Two lost nodes of three come back. TestRecoveredNodeYieldsToQuorum has them come back during the hold.
func TestLostNodesDoNotServeAfterRecovery(t *testing.T) {
	for name, meanwhile := range map[string]func(recovered *testNode) (started func()){
		"nothing": func(*testNode) func() { return func() {} },
		"all machines boot": func(m *testNode) func() {
			m.stop(false)
			started := m.cluster.openAll(m)
			time.Sleep(time.Millisecond)
			return started
		},
		"a second recovery": func(m *testNode) func() {
			m.stop(true)
			m.recoverAndResume()
			return func() {}
		},
		"a second recovery that is still on hold": func(m *testNode) func() {
			m.stop(true)
			recoverDataDir(m.cluster.t, m.config.DataDir)
			m.start()
			return func() {}
		},
	} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			recovered, lost := x.start(3).nodes[0], x.nodes[1:]
			election := recovered.node.Load().timing.Election
			for _, m := range x.nodes {
				m.stop(false)
			}

			ended := make(chan error, len(lost))
			for _, m := range lost {
				m.config.Fatal = func(err error) { ended <- err }
			}

			recovered.recoverAndResume()
			started := meanwhile(recovered)
			opened := x.openAll(lost...)
			time.Sleep(election / 2)
			count := len(ended)

			opened()
			for _, m := range lost {
				m.stop(false)
			}
			started()
			if count != len(lost) || recovered.yields() {
				t.Fatalf("after %s, %d of the lost nodes have ended before they could elect a leader", name, count)
			}

			recovered.stop(true)
			lost[0].staysStopped(storage.ErrClusterSuperseded.Error())
			lost[0].recoverAndResume()
		})
	}
}
