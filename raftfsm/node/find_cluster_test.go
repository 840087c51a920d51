package node

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// ranAlone adds a node that has previously run standalone. If objects is true, it holds a sequence.
func (x *testCluster) ranAlone(objects bool) *testNode {
	m := x.add()
	m.start()
	if objects {
		create(x.t, m.node.Load(), "s", nil)
	}

	m.stop(true)
	return m
}

// A node that has run standalone must not serve independently of the cluster that it is told to join.
func TestJoinAfterRunningAlone(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		first := x.start(1).nodes[0]
		create(t, first.node.Load(), "s", nil)

		full := x.ranAlone(true)
		full.config.Join = []string{first.addr}
		full.staysStopped("this node has data of its own. To keep this node's data")

		full.config.Join = nil
		must(t, full.open(time.Minute))
		if full.node.Load().Blank() {
			t.Error("the node lost its data in the failed join")
		}

		full.stop(true)

		unused := x.ranAlone(false)
		unused.config.Join = []string{first.addr}
		unused.staysStopped("has not been used")
		unused.empty()
		unused.start()

		x.voters(2)
		got, want := unused.node.Load().identity, first.node.Load().identity.Cluster
		if got.Cluster != want || peer.NameOf(got.Node) != unused.name {
			t.Errorf("the node's identity is %+v, want its own name and cluster %s", got, want)
		}

		// An existing member starts even if the other nodes are down.
		first.stop(true)
		unused.stop(true)
		unused.start()
		first.start()
		x.leader()
	})
}

// A standalone server grows, but seqd init has also run on the new machine, whose server may be serving.
func TestNodeWithDataBesideUnusedNode(t *testing.T) {
	for _, serving := range []bool{false, true} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			full, unused := x.ranAlone(true), x.add()
			unused.init()
			if serving {
				unused.start()
			}

			x.sameFlags()
			log := &logBuffer{}
			full.config.Logger = log.logger()
			wait := x.openAll(full)
			defer wait()

			time.Sleep(5 * time.Second)
			if !serving {
				unused.staysStopped("move its data directory " + unused.config.DataDir + " aside")
			}

			time.Sleep(5 * time.Second)
			text := log.String()
			if full.node.Load() != nil || strings.Contains(text, full.config.DataDir) {
				t.Errorf("the node with data serves, or its directory is named in a remedy:\n%s", text)
			}
			if serving && !strings.Contains(text, "Stop that node, move its data directory aside") {
				t.Errorf("the node with data gives no remedy:\n%s", text)
			}

			unused.empty()
			unused.start()
			wait()
			x.voters(2)
			if unused.node.Load().Blank() {
				t.Error("the sequence is lost")
			}
		})
	}
}

func TestInitOnNodeThatShouldRejoin(t *testing.T) {
	for _, othersRun := range []bool{true, false} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			a, b, c := x.startWithSameFlags()
			a.empty()
			a.init()
			if !othersRun {
				x.killAll()
				x.wantWaiting("0 of 2 have answered", a)
				x.openAll(b, c)()
			}

			x.leader()
			a.staysStopped("move its data directory " + a.config.DataDir + " aside")

			a.empty()
			a.start()
			x.voters(3)
			if a.node.Load().Blank() {
				t.Error("the node has not rejoined")
			}
		})
	}
}

func TestInitOnOneOfTwoLostNodes(t *testing.T) {
	for _, survivorRuns := range []bool{true, false} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			a, b, c := x.startWithSameFlags()
			a.empty()
			b.empty()
			time.Sleep(5 * time.Second) // Let the survivor notice that it has no leader.
			a.init()

			why := "If most of its nodes have lost their data"
			if !survivorRuns {
				c.stop(false)
				why = "1 of 2 have answered"
			}

			var waiting sync.WaitGroup
			defer waiting.Wait()
			waiting.Go(func() { x.wantWaiting("is empty", b) })
			x.wantWaiting(why, a)
		})
	}
}

func TestInitOnAllNodes(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		for _, m := range x.threeEmpty() {
			m.init()
		}

		for range 2 { // A restart changes nothing.
			x.wantWaiting("Run seqd init on one node only", x.nodes...)
		}

		x.nodes[1].empty()
		x.nodes[2].empty()
		x.openAll(x.nodes...)()
		x.voters(3)
	})
}

func TestBootstrapExpect(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a, b, late := x.add(), x.add(), x.add()
		x.sameFlags()
		a.init()

		a.config.BootstrapExpect = 2
		x.wantWaiting("0 of 1 have answered", a)

		wait := x.openAll(b)
		defer wait()
		a.config.BootstrapExpect = 0
		x.wantWaiting("1 of 2 have answered", a)

		a.config.BootstrapExpect = 2
		a.start()
		wait()
		x.voters(2)

		late.start()
		x.voters(3)
	})
}

// A node with data answers on its cluster port before Raft has started. It must not count as an empty node.
func TestStartingNodeIsNotEmpty(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		initialized, full := x.add(), x.ranAlone(true)
		x.sameFlags()
		initialized.init()

		full.listen()
		defer full.port.Close()
		starting := newNode(full.config)
		must(t, starting.openStorage())
		defer starting.store.Close()

		x.wantWaiting("the node at "+full.addr+" has the data of another cluster", initialized)
	})
}

// A node with data waits for the nodes in its join list, because they may have a cluster. If they have none, they
// join its cluster.
func TestNodeWithDataWaitsForJoinList(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		full := x.ranAlone(true)
		other := x.add()
		full.config.Join = []string{other.addr}
		other.config.Join = []string{full.addr}
		if err := other.port.Close(); err != nil {
			t.Fatal(err)
		}

		other.port = nil
		full.staysStopped("is waiting for the nodes in --join")

		x.openAll(full, other)()
		x.voters(2)
		if other.node.Load().Blank() {
			t.Error("the node with objects joined the other one")
		}
	})
}

// The last member of a cluster starts alone, even after a recovery and with its old join list.
func TestLastMemberStartsAlone(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(2)
		create(t, x.leader().node.Load(), "s", nil)
		gone := x.nodes[0]
		left := x.nodes[1]
		eventually(t, "the same state", func() bool { return gone.node.Load().Applied() == left.node.Load().Applied() })
		gone.stop(false)
		left.stop(false)
		recoverDataDir(t, left.config.DataDir)
		left.start()
		left.stop(true)

		if err := os.RemoveAll(left.config.DataDir + "/before-" + left.identity.Load().ClusterID); err != nil {
			t.Fatal(err)
		}

		left.start()

		// The node still has its join list, but the other node has started a new cluster.
		gone.config.DataDir += "-new"
		gone.start()
		create(t, gone.node.Load(), "s", nil)
		left.stop(true)

		if err := left.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "Do not remove --join") {
			t.Errorf("Open returned %v, want an error that warns against removing --join", err)
		}
	})
}

func recoverDataDir(t *testing.T, path string) {
	t.Helper()

	s, err := recovery.OpenSurvivor(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	if _, err := s.Recover(recovery.Options{}); err != nil {
		t.Fatal(err)
	}
}

// A snapshot of a disk has the original's identity, so it must not start while the original runs.
func TestCopyDoesNotStartWhileOriginalRuns(t *testing.T) {
	t.Parallel()

	x := newTestCluster(t, Config{})
	original := x.ranAlone(true)
	second := x.add()
	second.config.DataDir = original.snapshotDisk()

	original.start()
	second.config.NodeID = ""
	second.config.Join = []string{original.addr}
	second.staysStopped("is running on a copy of this data directory")

	// An alias of the node's own address is not mistaken for a copy.
	original.stop(true)
	original.config.Join = []string{strings.Replace(original.addr, "127.0.0.1", "localhost", 1)}
	original.start()
}

func TestEmptyNodesJoinEveryKindOfCluster(t *testing.T) {
	for name, prepare := range map[string]func(*testCluster){
		"standalone with data":  func(x *testCluster) { x.ranAlone(true) },
		"initialized and blank": func(x *testCluster) { x.ranAlone(false) },
		"restored and blank": func(x *testCluster) {
			m := x.ranAlone(false)
			m.markCreatedByServer()
			m.markRestored()
		},
		"blank after having other members": func(x *testCluster) {
			x.start(2)
			first, second := x.nodes[0], x.nodes[1]
			eventually(x.t, "a leader lease", first.node.Load().hadOthers)
			second.config.Fatal = func(error) {}
			must(x.t, first.node.Load().Admin().Remove(x.t.Context(), second.name))
			second.empty()
			first.stop(true)
			first.markCreatedByServer()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
				prepare(x)
				cluster := x.nodes[0].identity.Load().ClusterID
				for len(x.nodes) < 3 {
					x.add()
				}

				x.sameFlags()

				// The last node is late, so that the second has to wait.
				wait := x.openAll(x.nodes[:2]...)
				time.Sleep(20 * time.Second)
				x.openAll(x.nodes[2])()
				wait()

				x.voters(3)
				if got := x.leader().node.Load().ClusterID(); got != cluster {
					t.Errorf("the cluster is %s, want %s", got, cluster)
				}
			})
		})
	}
}
