package simcluster

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// The keys under which hashicorp/raft stores its term, and the term of its last vote.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
)

func (i *image) number(key string) uint64 {
	if v := i.values[key]; v != nil {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// base returns the last entry that the newest snapshot covers.
func (i *image) base() entryID {
	if len(i.snapshots) == 0 {
		return entryID{}
	}
	return entryID{i.snapshots[0].meta.Index, i.snapshots[0].meta.Term}
}

func (i *image) lastEntry() entryID {
	if i.last > i.base().index {
		return idOf(i.logs[i.last])
	}
	return i.base()
}

// watcher checks one process against the rules. Its methods receive the content of the disk, before any write that they
// announce. They must be called through disk.check.
type watcher struct {
	*rules
	raft raftState // Nil until Raft has started.

	bases      []uint64 // The last indexes of the snapshots that the process has had.
	applied    uint64
	commit     uint64 // The last commit index that Raft was seen to have.
	verified   uint64 // The highest index that a leader's request has allowed it to commit.
	deletions  int
	campaigned uint64    // The term of the last vote request.
	acted      uint64    // The latest term in which the process has written entries, voted or answered a leader.
	actedAt    time.Time // When it first did so.
}

// raftState is the part of raft.Raft that the rules compare with the disk.
type raftState interface {
	CommitIndex() uint64
	GetConfiguration() raft.ConfigurationFuture
}

func (w *watcher) starts(i *image) {
	w.bases = append(w.bases, i.base().index)
	w.adopt(i)
}

func (w *watcher) acts(i *image) {
	if term := i.number(keyTerm); term > w.acted {
		w.acted = term
		w.actedAt = time.Now()
	}
}

// holds reports whether a disk has an entry, or a snapshot that covers it.
func (w *watcher) holds(i *image, id entryID) bool {
	if id.index <= i.base().index {
		return id.index == 0 || w.committed.has(id)
	}
	return i.logs[id.index] != nil && i.logs[id.index].Term == id.term
}

// sets checks a write of Raft's persistent variables. Rules: the term never decreases, and a node casts one vote, for
// itself or for another, in its current term.
func (w *watcher) sets(i *image, key string, value []byte) {
	if key != keyTerm && key != keyVoteTerm {
		return
	}

	term := binary.BigEndian.Uint64(value)
	current := i.number(keyTerm)
	if term < current || (key == keyVoteTerm && (term != current || term == i.number(key))) {
		w.fail("%s sets %s to %d in term %d", i.identity.Node, key, term, current)
	}
}

// stores checks an append. Rules: it continues the log, or the snapshot if the log is empty, and the terms neither
// decrease nor exceed the node's own. Every entry is in the log of the current term's leader.
func (w *watcher) stores(i *image, entries []*raft.Log) {
	name, term, prev := i.identity.Node, i.number(keyTerm), i.lastEntry()
	w.acts(i)
	if entries[0].Index != prev.index+1 {
		w.fail("%s stores entry %d, but its log ends at %d and its snapshot at %d",
			name, entries[0].Index, i.last, i.base().index)
		return
	}
	if i.last != 0 && entries[0].Index != i.last+1 {
		w.fail("%s stores entry %d, which leaves a gap after entry %d of its log", name, entries[0].Index, i.last)
		return
	}

	for _, entry := range entries {
		if entry.Term < prev.term || entry.Term > term {
			w.fail("%s stores entry %v after %v in term %d", name, idOf(entry), prev, term)
			return
		}
		w.sees(i, prev, entry)
		prev = idOf(entry)
	}

	switch l := w.leaders[term]; {
	case l == nil || !l.log.has(prev):
		w.fail("%s stores entry %v, which no leader of its term %d has", name, prev, term)
	case l.id == name:
		l.match[name] = prev.index
	}
}

// deletes checks a deletion. Rules: it removes the start of the log up to the snapshot, a whole log that conflicts with
// the snapshot, or the end of the log from an entry that conflicts with another node's, which leads the current term.
// A leader therefore never deletes its own entries (Leader Append-Only).
func (w *watcher) deletes(i *image, first, last uint64) {
	w.deletions++
	base := i.base()
	l := w.leaders[i.number(keyTerm)]
	switch {
	case i.first == 0 || (first <= i.first && last <= base.index):
	case first <= i.first && last >= i.last && i.logs[base.index] != nil && i.logs[base.index].Term != base.term:
	case last >= i.last && first > base.index && i.logs[first] != nil &&
		l != nil && l.id != i.identity.Node && first <= l.log.last() && !l.log.has(idOf(i.logs[first])):
	default:
		w.fail("%s deletes the entries %d to %d without a reason: its log has %d to %d, and its snapshot ends at %d",
			i.identity.Node, first, last, i.first, i.last, base.index)
	}
}

// snapshots checks a finished snapshot. Rule: it is not older than the node's last one. See also checkSnapshot.
func (w *watcher) snapshots(i *image, meta raft.SnapshotMeta) {
	w.bases = append(w.bases, meta.Index)
	if meta.Index < i.base().index {
		w.fail("%s finishes a snapshot at index %d after one at %d", i.identity.Node, meta.Index, i.base().index)
	}
	w.checkSnapshot(i, entryID{meta.Index, meta.Term}, membership{meta.ConfigurationIndex, meta.Configuration.Servers})
}

// checkSnapshot checks a snapshot that is stored or sent. Rules: it ends with a committed entry, and lists the members
// as of that entry.
func (w *watcher) checkSnapshot(i *image, end entryID, got membership) {
	if !w.isCommitted(end) {
		w.fail("%s has a snapshot of the uncommitted entry %v", i.identity.Node, end)
	} else if want := *w.record(end).members; len(want.servers) > 0 &&
		(got.index != want.index || !slices.Equal(got.servers, want.servers)) {
		w.fail("%s has a snapshot at index %d with the members %v instead of %v", i.identity.Node, end.index, got, want)
	}
}

// applies checks a command that reaches the state machine. Rules: it is committed and on the node's own disk, and it is
// the next one after the previous command or after a snapshot.
func (w *watcher) applies(i *image, entry *raft.Log) {
	name := i.identity.Node
	from := w.applied
	if !w.isCommitted(idOf(entry)) {
		w.fail("%s applies entry %v before a quorum has it on disk", name, idOf(entry))
		return
	}
	if !w.holds(i, idOf(entry)) {
		w.fail("%s applies entry %d before it has it on disk", name, entry.Index)
	}

	for _, base := range w.bases {
		if base < entry.Index {
			from = max(from, base)
		}
	}

	isCommand := func(r *logged) bool { return r != nil && r.entry != nil && r.entry.Type == raft.LogCommand }
	if entry.Index <= from || slices.ContainsFunc(w.committed[from+1:entry.Index], isCommand) {
		w.fail("%s applies entry %d directly after %d", name, entry.Index, from)
	}

	w.applied = entry.Index
}
