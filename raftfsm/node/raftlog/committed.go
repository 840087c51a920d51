package raftlog

import (
	"bytes"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// Every leader has all entries that were committed in its term or before (Leader Completeness, Raft paper, Figure 3). A
// request that contradicts a committed entry of this node therefore proves that the cluster has lost commits, for
// example because the disks of a quorum were reverted. hashicorp/raft would overwrite the entry, and with it the only
// record of values that clients have received.
//
// A node knows that an entry is committed from Raft's commit index, from its snapshot, or from an earlier process.
//
// Reverted nodes can also elect a second leader in a term that has had one. Its entries have the same indexes and terms
// as the lost ones, so Raft would take them for copies. Their content proves the loss, whatever the commit index.

// LostCommit is the proof that a leader lacks an entry of this node that it must have.
type LostCommit struct {
	Leader raft.ServerID
	Term   uint64 // The leader's term.
	Index  uint64 // The leader lacks this entry, and possibly earlier ones.
}

// Error implements error.
func (e *LostCommit) Error() string {
	return fmt.Sprintf("the leader of term %d lacks the log entry %d", e.Term, e.Index)
}

// checkCommitted returns the proof that the sender of a request lacks an entry that it must have, or nil. The parameter
// "commit" is the highest index that this node knows to be committed. The request must not be from an earlier term than
// this node's, because a deposed leader may lack later commits.
func (l *Log) checkCommitted(a *raft.AppendEntriesRequest, commit uint64) *LostCommit {
	lacks := func(index uint64) *LostCommit {
		return &LostCommit{Leader: raft.ServerID(a.ID), Term: a.Term, Index: index}
	}

	committed := l.nearestCommitted(a.PrevLogEntry, commit)
	if contradicts(entryID{a.PrevLogEntry, a.PrevLogTerm}, committed) {
		return lacks(committed.index)
	}

	base, _ := l.state()
	last := max(l.bounded.lastIndex(), base.index)
	for _, theirs := range a.Entries {
		if theirs.Index > last {
			break // Terms never decrease, so this entry contradicts nothing unless its predecessor does.
		}

		committed = l.nearestCommitted(theirs.Index, commit)
		if contradicts(entryID{theirs.Index, theirs.Term}, committed) {
			return lacks(committed.index)
		}
		if l.storesOtherContent(theirs) {
			return lacks(theirs.Index)
		}
	}

	return nil
}

// storesOtherContent reports whether the log has an entry with the same index and term as the given one, but with
// another type or other data.
func (l *Log) storesOtherContent(theirs *raft.Log) bool {
	var own raft.Log
	if l.Stored(theirs.Index, &own) != nil || own.Term != theirs.Term {
		return false
	}
	return own.Type != theirs.Type || !bytes.Equal(own.Data, theirs.Data)
}

// Committed returns the index and the term of an entry that is known to be committed, normally the last one.
func (l *Log) Committed() (index, term uint64) {
	id := l.nearestCommitted(math.MaxUint64, l.knownCommit())
	return id.index, id.term
}

// nearestCommitted returns the entry at the given index, or the last committed entry if that is earlier. An entry
// counts as committed if its index is at most commit, or a snapshot covers it. If the log lacks the entry, the result
// is installable.base, which is zero if there is no snapshot.
func (l *Log) nearestCommitted(index, commit uint64) entryID {
	base, _ := l.state()
	lastCommitted := max(commit, base.index)
	index = min(index, lastCommitted)

	var own raft.Log
	if index > 0 && index != base.index && l.Stored(index, &own) == nil {
		return entryID{own.Index, own.Term}
	}

	return base
}

// contradicts reports whether no log can contain both entries, because terms never decrease along a log. Term 0 proves
// nothing, because releases up to 0.6.0 use it for entries that they have deleted.
func contradicts(theirs, own entryID) bool {
	if theirs.term == 0 || theirs.term == own.term {
		return false
	}
	if theirs.term > own.term {
		return theirs.index <= own.index
	}
	return theirs.index >= own.index
}
