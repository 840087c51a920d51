package node

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/raftlog"
)

// readMeter is a log store that measures how far Raft reads ahead of a slow state machine.
type readMeter struct {
	seams.Log
	applying, ahead atomic.Int64
}

func (m *readMeter) GetLog(index uint64, l *raft.Log) error {
	// Reads before the first entry is applied belong to the startup checks, which keep no entries.
	if at := m.applying.Load(); at > 0 {
		m.ahead.Store(max(m.ahead.Load(), int64(index)-at))
	}
	return m.Log.GetLog(index, l)
}

func TestRestartReadsLittleAhead(t *testing.T) {
	t.Parallel()

	const entries, size = 300, 1 << 10
	dir := t.TempDir()
	n := open(t, Config{DataDir: dir})
	rewriteComment(t, n, entries, size)
	kill(t, n)
	m := new(readMeter)

	c := Config{
		DataDir:   dir,
		logBudget: 8 * size,
		wrapLog: func(b seams.Log) seams.Log {
			m.Log = b
			return m
		},
	}

	c.Seams.Applying = func(l *raft.Log) {
		m.applying.Store(int64(l.Index))
		time.Sleep(time.Millisecond)
	}

	open(t, c)
	if ahead := m.ahead.Load(); ahead == 0 || ahead > 2*raftlog.ReadBatch {
		t.Errorf("Raft read %d entries ahead of the state machine", ahead)
	}
}

func TestFollowerRaisesCommitIndexInSteps(t *testing.T) {
	const entries, size = 100, 1 << 10
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		leader := x.leader().node.Load()
		follower := x.nodes[1]
		rewriteComment(t, leader, entries, size)
		follower.stop(false)
		var ahead atomic.Uint64
		follower.config.logBudget = 8 * size

		follower.config.Seams.Applying = func(l *raft.Log) {
			if n := follower.node.Load(); n != nil {
				ahead.Store(max(ahead.Load(), n.raft.CommitIndex()-l.Index))
			}
			time.Sleep(time.Millisecond)
		}

		follower.start()
		eventually(t, "the same state", func() bool {
			return bytes.Equal(content(t, follower.node.Load()), content(t, leader))
		})
		if ahead.Load() > entries/4 {
			t.Errorf("the commit index was %d entries ahead of the state machine", ahead.Load())
		}
	})
}
