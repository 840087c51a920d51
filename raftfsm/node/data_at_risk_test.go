package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// TestDeletedDirectoriesAreReported deletes the data of a whole cluster, whose nodes have started from snapshots. The
// cluster must still elect a leader, because only a backup with a leader is complete.
func TestDeletedDirectoriesAreReported(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 1}, func(t *testing.T, x *testCluster) {
		id := create(t, x.start(3).leader().node.Load(), "s", nil)
		time.Sleep(time.Second)

		for _, m := range x.nodes {
			must(t, m.node.Load().snapshot())
			m.stop(true)
			m.start()
			eventually(t, "a healthy node", func() bool { return m.node.Load().Health().OK() })
		}

		for _, m := range x.nodes {
			must(t, os.RemoveAll(m.config.DataDir))
		}

		time.Sleep(3 * riskCheckEvery)

		leader := x.leader(x.handOver()).node.Load()
		last := next(t, leader.Sequence(id))
		status, err := leader.Admin().Status(t.Context())
		must(t, err)

		for i, m := range status.Nodes {
			if !strings.Contains(m.DataAtRisk, "has been deleted") || !m.Health.OK() {
				t.Errorf("%s reports the risk %q, and the health %+v", m.ID, m.DataAtRisk, m.Health)
			}

			_, _, store, _, err := codec.ReadBackup(bytes.NewReader(backupOf(t, x.nodes[i].node.Load())))
			must(t, err)
			if at, _ := store.Position(id); at.State.LastValue < last {
				t.Errorf("the backup of %s has the sequence at %+v, after it returned %d", m.ID, at.State, last)
			}
		}

		x.nodes[1].stop(false)
		x.nodes[2].stop(false)
		time.Sleep(time.Minute)

		part, err := x.nodes[0].node.Load().Admin().Backup(t.Context(), peer.BackupRequest{})
		if err != nil || !part.Stale {
			t.Errorf("the backup of the last node returned %v, and is stale: %t", err, part.Stale)
		}
	})
}

// failingSnapshots is a state machine whose snapshots cannot be written while a flag is set.
type failingSnapshots struct {
	raft.ConfigurationStore
	fails *atomic.Bool
}

func (f failingSnapshots) Snapshot() (raft.FSMSnapshot, error) {
	if f.fails.Load() {
		return unwritableSnapshot{}, nil
	}
	return f.ConfigurationStore.Snapshot()
}

type unwritableSnapshot struct{}

func (unwritableSnapshot) Persist(raft.SnapshotSink) error { return errors.New("I/O error") }

func (unwritableSnapshot) Release() {}

func TestFailingSnapshotsAreReportedWithinAMinute(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		var fails atomic.Bool
		x.config.Seams.WrapFSM = func(fsm raft.ConfigurationStore) raft.ConfigurationStore {
			return failingSnapshots{fsm, &fails}
		}

		n := x.start(1).leader().node.Load()
		fails.Store(true)
		if n.snapshot() == nil {
			t.Fatal("the snapshot did not fail")
		}

		time.Sleep(time.Minute)
		if risk := n.DataAtRisk(); !strings.Contains(risk, "snapshots keep failing") || !n.Health().OK() {
			t.Errorf("risk %q, health %+v", risk, n.Health())
		}

		fails.Store(false)
		time.Sleep(time.Minute)
		if risk := n.DataAtRisk(); risk != "" {
			t.Errorf("after the repair: %s", risk)
		}
	})
}

func TestRiskNeedsTwoFailedChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := errors.New("lost")
		results := make(chan error)
		var log logBuffer
		var r dataRisk
		go r.watch(func() error { return <-results }, log.logger(), t.Context().Done())

		for i, step := range []struct {
			result error
			atRisk bool
		}{
			{lost, false}, {nil, false}, {storage.ErrInconclusive, false}, {lost, false},
			{lost, true}, {storage.ErrInconclusive, true}, {lost, true}, {nil, false}, {nil, false},
		} {
			results <- step.result
			synctest.Wait()
			if got := r.cause.Load() != nil; got != step.atRisk {
				t.Errorf("after check %d, at risk: %t", i, got)
			}
		}

		text := log.String()
		if strings.Count(text, "data is at risk") != 1 || strings.Count(text, "no longer at risk") != 1 {
			t.Error(text)
		}
	})
}

func TestDeletedSnapshotIsWrittenAgain(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 1}, func(t *testing.T, x *testCluster) {
		m := x.start(1).leader()
		id := create(t, m.node.Load(), "s", nil)
		last := next(t, m.node.Load().Sequence(id))
		must(t, m.node.Load().snapshot())

		must(t, os.RemoveAll(filepath.Join(m.config.DataDir, "snapshots")))
		time.Sleep(time.Minute)
		if risk := m.node.Load().DataAtRisk(); risk != "" {
			t.Fatal(risk)
		}

		m.stop(false)
		m.start()
		if v := next(t, m.node.Load().Sequence(id)); v <= last {
			t.Errorf("%d follows %d", v, last)
		}
	})
}
