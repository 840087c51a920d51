package node

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// open starts a node as its owner does, again if that is what Open wants, and returns the error.
func (m *teammate) open(patience time.Duration) error {
	if m.port == nil {
		m.listen()
	}
	ctx, cancel := context.WithTimeout(m.team.t.Context(), patience)
	defer cancel()
	n, err := Open(ctx, m.config)
	if err == nil {
		m.node.Store(n)
		m.team.t.Cleanup(func() { m.stop(true) })
		return nil
	}
	_ = m.port.Close()
	m.port = nil
	if errors.Is(err, ErrForgot) {
		return m.open(patience)
	}
	return err
}

// ranAlone adds a node that has run alone once, with a sequence or without.
func (x *team) ranAlone(objects bool) *teammate {
	m := x.add()
	m.start()
	if objects {
		create(x.t, m.node.Load(), "s", nil)
	}
	m.stop(true)
	return m
}

// Two servers must not hand out the same values because one of them had been tried alone before.
func TestJoinAfterRunningAlone(t *testing.T) {
	x := newTeam(t, Config{}).start(1)
	create(t, x.nodes[0].node.Load(), "s", nil)
	to := []string{x.nodes[0].addr}

	full := x.ranAlone(true)
	full.config.Join = to
	if err := full.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "empty data directory") {
		t.Errorf("a node with objects: %v", err)
	}
	full.config.Join = nil
	full.start() // it has lost nothing
	if full.node.Load().Blank() {
		t.Error("the node that could not join has nothing any more")
	}
	full.stop(true)

	blank := x.ranAlone(false)
	blank.config.Join = to
	if err := blank.open(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	x.voters(2)
	if got, want := blank.node.Load().identity, x.nodes[0].node.Load().identity.Cluster; got.Cluster != want || got.Node != blank.name {
		t.Errorf("the node is %+v, the cluster is %s", got, want)
	}

	// A member goes on, whoever answers.
	x.nodes[0].stop(true)
	blank.stop(true)
	blank.start()
	x.nodes[0].start()
	x.leader()
}

// The same line starts all nodes, two of which had run alone.
func TestNodesFindEachOtherAfterRunningAlone(t *testing.T) {
	x := newTeam(t, Config{})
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
		m.config.Join, m.config.BootstrapExpect = addresses, 3
		wg.Go(func() {
			if err := m.open(20 * time.Second); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	x.voters(3)
}

// A node that has something waits for those that it was told to join: they may have a cluster. If
// they have none, they join it.
func TestRanAloneWaitsForOthers(t *testing.T) {
	x := newTeam(t, Config{})
	full, other := x.ranAlone(true), x.add()
	full.config.Join, other.config.Join = []string{other.addr}, []string{full.addr}
	if err := other.port.Close(); err != nil {
		t.Fatal(err)
	}
	other.port = nil
	if err := full.open(time.Second); err == nil || !strings.Contains(err.Error(), "could not find the nodes") {
		t.Errorf("it serves alone: %v", err)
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
}

// What is left of a cluster goes on alone, also after a recovery, with its old list of others.
func TestLastMemberGoesOnAlone(t *testing.T) {
	x := newTeam(t, Config{}).start(2)
	create(t, x.leader().node.Load(), "s", nil)
	gone, left := x.nodes[0], x.nodes[1]
	eventually(t, "the same state", func() bool { return gone.node.Load().Applied() == left.node.Load().Applied() })
	gone.stop(false)
	left.stop(false)
	recoverFolder(t, left.config.DataDir)
	left.start()
	left.stop(true)
	if err := os.RemoveAll(left.config.DataDir + "/" + beforeRecovery(left.identity.Load().ClusterID)); err != nil {
		t.Fatal(err)
	}
	left.start()

	// It was told to join, and the others have begun anew.
	gone.config.DataDir += "-new"
	gone.start()
	left.stop(true)
	if err := left.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "do not remove --join") {
		t.Errorf("two clusters: %v", err)
	}
}

func recoverFolder(t *testing.T, path string) {
	t.Helper()
	s, err := OpenSurvivor(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Recover(nil); err != nil {
		t.Fatal(err)
	}
}

// A copied folder has the identity of the original.
func TestCopyDoesNotStartBesideTheOriginal(t *testing.T) {
	x := newTeam(t, Config{})
	original, second := x.ranAlone(true), x.add()
	if err := os.CopyFS(second.config.DataDir, os.DirFS(original.config.DataDir)); err != nil {
		t.Fatal(err)
	}
	original.start()
	second.config.NodeID, second.config.Join = "", []string{original.addr}
	if err := second.open(10 * time.Second); err == nil || !strings.Contains(err.Error(), "copy") {
		t.Errorf("a copy beside its original: %v", err)
	}
	// The same node under another name is no copy.
	original.stop(true)
	original.config.Join = []string{strings.Replace(original.addr, "127.0.0.1", "localhost", 1)}
	original.start()
}
