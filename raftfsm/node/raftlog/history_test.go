package raftlog

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// leading implements Raft for a leader that has committed three entries.
type leading struct{ limits }

func (*leading) State() raft.RaftState { return raft.Leader }
func (*leading) CommitIndex() uint64   { return 3 }

func TestLeaderHidesStartOfLongHistory(t *testing.T) {
	for name, c := range map[string]struct {
		raft     Raft
		snapshot uint64
		damaged  bool
		hidden   bool
	}{
		"long history":     {raft: &leading{}, snapshot: 3, hidden: true},
		"short history":    {raft: &leading{}, snapshot: 2},
		"no snapshot":      {raft: &leading{}},
		"damaged snapshot": {raft: &leading{}, snapshot: 3, damaged: true},
		"follower":         {raft: &limits{}, snapshot: 3},
	} {
		snapshots := raft.NewInmemSnapshotStore()
		l, err := New(Config{
			Store:         raft.NewInmemStore(),
			Snapshots:     snapshots,
			FSM:           &appliedUpTo{},
			Now:           func() time.Duration { return 0 },
			LacksSnapshot: func() bool { return c.damaged },
		})
		must.OK(t, err)
		l.Attach(c.raft)

		for i := uint64(1); i <= 3; i++ {
			must.OK(t, l.StoreLog(&raft.Log{Index: i, Data: make([]byte, shortHistory/2)}))
		}
		if c.snapshot > 0 {
			_, err := snapshots.Create(raft.SnapshotVersionMax, c.snapshot, 1, raft.Configuration{}, 1, nil)
			must.OK(t, err)
		}

		var entry raft.Log
		if err := l.GetLog(1, &entry); errors.Is(err, raft.ErrLogNotFound) != c.hidden {
			t.Errorf("%s: reading entry 1 returned %v", name, err)
		}
		if err := errors.Join(l.Stored(1, &entry), l.GetLog(2, &entry)); err != nil {
			t.Errorf("%s: the archive or a lagging follower cannot read the log: %v", name, err)
		}
	}
}
