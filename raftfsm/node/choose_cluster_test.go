package node

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// open starts a node as the server does, reopening it after ErrForgot, and returns the error.
func (m *testNode) open(timeout time.Duration) error {
	if m.port == nil {
		m.listen()
	}

	ctx, cancel := context.WithTimeout(m.cluster.t.Context(), timeout)
	defer cancel()

	n, err := Open(ctx, m.config)
	if err == nil {
		m.node.Store(n)
		m.cluster.t.Cleanup(func() { m.stop(true) })
		return nil
	}

	_ = m.port.Close()
	m.port = nil
	if errors.Is(err, ErrForgot) {
		return m.open(timeout)
	}

	return err
}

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

// A node that was first tried out standalone must not serve independently of the cluster that it is told to join.
func TestJoinAfterRunningAlone(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(1)
		create(t, x.nodes[0].node.Load(), "s", nil)
		to := []string{x.nodes[0].addr}

		full := x.ranAlone(true)
		full.config.Join = to
		if err := full.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "empty data directory") {
			t.Errorf("joining with a node that holds data: got %v, want an error that asks for an empty data directory",
				err)
		}

		full.config.Join = nil
		full.start() // The node still has its data.
		if full.node.Load().Blank() {
			t.Error("the node lost its data in the failed join")
		}

		full.stop(true)

		blank := x.ranAlone(false)
		blank.config.Join = to
		if err := blank.open(10 * time.Second); err != nil {
			t.Fatal(err)
		}

		x.voters(2)
		got, want := blank.node.Load().identity, x.nodes[0].node.Load().identity.Cluster
		if got.Cluster != want || peer.NameOf(got.Node) != blank.name {
			t.Errorf("the node's identity is %+v, want its own name and cluster %s", got, want)
		}

		// An existing member starts even if the other nodes are down.
		x.nodes[0].stop(true)
		blank.stop(true)
		blank.start()
		x.nodes[0].start()
		x.leader()
	})
}

// All nodes start with the same options, and two of them have previously run standalone.
func TestNodesFindEachOtherAfterRunningAlone(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		var addresses []string
		for i := range 3 {
			if i < 2 {
				x.ranAlone(false)
			} else {
				x.add()
			}
			addresses = append(addresses, x.nodes[i].addr)
		}

		var wg sync.WaitGroup
		for _, m := range x.nodes {
			m.config.Join = addresses
			m.config.BootstrapExpect = 3
			wg.Go(func() {
				if err := m.open(20 * time.Second); err != nil {
					t.Error(err)
				}
			})
		}

		wg.Wait()
		x.voters(3)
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
		if err := full.open(time.Second); err == nil || !strings.Contains(err.Error(), "could not find the nodes") {
			t.Errorf("Open with the other nodes down returned %v, want an error that they were not found", err)
		}

		var wg sync.WaitGroup
		for _, m := range x.nodes {
			wg.Go(func() {
				if err := m.open(20 * time.Second); err != nil {
					t.Error(err)
				}
			})
		}

		wg.Wait()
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

// A copied data directory has the original's identity, so it must not start while the original runs.
func TestCopyDoesNotStartWhileOriginalRuns(t *testing.T) {
	t.Parallel()

	x := newTestCluster(t, Config{})
	original := x.ranAlone(true)
	second := x.add()
	if err := os.CopyFS(second.config.DataDir, os.DirFS(original.config.DataDir)); err != nil {
		t.Fatal(err)
	}

	original.start()
	second.config.NodeID = ""
	second.config.Join = []string{original.addr}
	if err := second.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "copy") {
		t.Errorf("Open of a copy while the original runs returned %v, want an error about the copy", err)
	}

	// An alias of the node's own address is not mistaken for a copy.
	original.stop(true)
	original.config.Join = []string{strings.Replace(original.addr, "127.0.0.1", "localhost", 1)}
	original.start()
}
