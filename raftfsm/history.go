package raftfsm

import (
	"encoding/binary"

	"github.com/hashicorp/raft"

	"seqd/engine"
)

// History identifies the commands that a state machine has received. Package containment compares it between nodes.
//
// It depends only on the log, and not on what the commands do. Different builds therefore agree on it, and a node can
// compute it for entries that it has not applied yet. All nodes start at the same entry: the one after the cluster has
// reached engine.ChecksFormat.
type History struct {
	Index uint64 // Index of the last command.
	// Hash is the sum of the commands' hashes. Two histories that have diverged keep the same difference, whatever
	// commands both receive later.
	Hash    uint64
	Started bool
}

// Add returns the history after the next command. Until the history has started, only the index changes. The command's
// hash is computed from its index, its term and its checksum, which ends every entry.
func (h History) Add(l *raft.Log) History {
	const checksumBytes = 4

	h.Index = l.Index
	if h.Started && len(l.Data) >= checksumBytes {
		checksum := binary.LittleEndian.Uint32(l.Data[len(l.Data)-checksumBytes:])
		place := mix(mix(l.Index) ^ l.Term)
		h.Hash += mix(place ^ uint64(checksum))
	}
	return h
}

// mix is the finalizer of SplitMix64. Snapshots store the hash, so this function must never change.
func mix(x uint64) uint64 {
	x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9
	x = (x ^ (x >> 27)) * 0x94d049bb133111eb
	return x ^ (x >> 31)
}

// recentHistories holds the histories before the latest commands. A follower is often slightly ahead of the entry that
// a leader asks about.
type recentHistories struct {
	ring  [1024]History
	count int // Number of commands since the start or the last snapshot from the leader.
}

func (r *recentHistories) add(h History) {
	r.ring[r.count%len(r.ring)] = h
	r.count++
}

// history returns the current history. The caller must hold f.mu.
func (f *FSM) history() History {
	return History{Index: f.index, Hash: f.state.Hash, Started: f.state.Format >= engine.ChecksFormat}
}

// History returns the history of the commands that have been received, up to the given index. The second result is
// false if too many later ones have followed.
func (f *FSM) History(index uint64) (History, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	h := f.history()
	r := &f.recent
	for back := 1; h.Index > index; back++ {
		if back > min(r.count, len(r.ring)) {
			return History{}, false
		}
		h = r.ring[(r.count-back)%len(r.ring)]
	}

	return h, true
}

// Configuration is a list of Raft's members, with the index of the entry that set it.
type Configuration struct {
	Index   uint64
	Servers []raft.Server
}

// StoreConfiguration implements raft.ConfigurationStore. It records the members, and counts their entry as delivered.
// Without this method, Raft could not compact a log whose last entry is a membership change.
func (f *FSM) StoreConfiguration(index uint64, c raft.Configuration) {
	f.mu.Lock()
	f.configuration = Configuration{Index: index, Servers: c.Servers}
	f.mu.Unlock()
	f.advance(index)
}

// Configuration returns the last list of members that this process has applied from the log. It ignores snapshots.
func (f *FSM) Configuration() Configuration {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.configuration
}
