package node

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// sizedSnapshots is a snapshot store whose newest snapshot appears to have the given size.
type sizedSnapshots struct {
	raft.SnapshotStore
	size int64
}

func (s sizedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	return []*raft.SnapshotMeta{{Size: s.size}}, nil
}

func TestSnapshotsOfLargeStateAreRare(t *testing.T) {
	n := open(t, Config{Ephemeral: true, SnapshotInterval: time.Hour})
	small := n.raft.ReloadableConfig()
	for _, x := range []struct {
		size  int64
		scale uint64
	}{{250 << 20, 15}, {1 << 20, 1}} {
		(&Node{bounded: n.bounded, snapshots: sizedSnapshots{size: x.size}}).adaptToSnapshot()
		if c := n.raft.ReloadableConfig(); c.SnapshotThreshold != x.scale*small.SnapshotThreshold || c.TrailingLogs != x.scale*small.TrailingLogs {
			t.Errorf("after a snapshot of %d bytes: %+v", x.size, c)
		}
	}
}
