package raftlog

import "github.com/hashicorp/raft"

// hashicorp/raft sends a snapshot only if the log lacks an entry that the follower needs. After a bulk load, the log
// can still begin at entry 1, so a new node would replay the whole history. That costs about ten times as much as
// loading the snapshot. A leader therefore hides entry 1 from the library, as if compaction had removed it.
//
// A shorter log would have the same effect, but a follower needs all entries that are written while it installs a
// snapshot or restarts, and those times grow with the state. The archive and the repair of a damaged snapshot read old
// entries too.

// shortHistory is the size, in bytes, up to which a new node replays entries that a snapshot covers.
const shortHistory = 1 << 20

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && l.committedAsLeader(index) && l.snapshotCoversLongHistory() && !l.lacksSnapshot() {
		return raft.ErrLogNotFound
	}
	return l.installable.GetLog(index, entry)
}

// snapshotCoversLongHistory reports whether the newest snapshot covers more than shortHistory bytes of the log. If so,
// entry 1 has been applied, and a leader reads it only for a follower.
func (l *Log) snapshotCoversLongHistory() bool {
	end, long := l.bounded.reach(0, shortHistory)
	if !long {
		return false
	}

	list, err := l.snapshots.List()
	return err == nil && len(list) > 0 && list[0].Index >= end
}
