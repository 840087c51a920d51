package raftlog

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Every leader has all entries that were committed in its term or before (Leader Completeness, Raft paper, Figure 3). A
// request that contradicts a committed entry of this node therefore proves that the cluster has lost commits, for
// example because the disks of a quorum were reverted. hashicorp/raft would overwrite the entry, and with it the only
// record of values that clients have received.
//
// A node knows that an entry is committed from Raft's commit index or from its snapshot. After a restart, it knows only
// the latter until it hears from a leader.

// LostCommit is the proof that a leader lacks an entry that this node knows to be committed.
type LostCommit struct {
	Leader raft.ServerID
	Term   uint64 // The leader's term.
	Index  uint64 // The leader lacks this entry, and possibly earlier ones.
}

// Error implements error.
func (e *LostCommit) Error() string {
	return fmt.Sprintf("the leader of term %d lacks the committed entry %d", e.Term, e.Index)
}

// leaders remembers the leader of the latest term.
type leaders struct {
	mu   sync.Mutex
	term uint64
	id   raft.ServerID // Empty if it is this node.
}

// note records the leader of a term, and reports whether that term has had no other.
func (x *leaders) note(term uint64, id raft.ServerID) (only bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if term > x.term {
		x.term, x.id = term, id
	}
	return term < x.term || id == x.id
}

// checkCommitted returns the proof that the sender of a request lacks an entry up to the given commit index, or nil. The
// request must not be from an earlier term than this node's, because a deposed leader may lack later commits.
func (l *Log) checkCommitted(a *raft.AppendEntriesRequest, commit uint64) *LostCommit {
	lacks := func(own *raft.Log) *LostCommit {
		return &LostCommit{Leader: raft.ServerID(a.ID), Term: a.Term, Index: own.Index}
	}
	// Two leaders of one term create different entries with the same index and term, which Raft takes for equal.
	if !l.leaders.note(a.Term, raft.ServerID(a.ID)) {
		if own, _ := l.nearestCommitted(commit, commit); own.Term == a.Term {
			return lacks(&own)
		}
	}
	if own, _ := l.nearestCommitted(a.PrevLogEntry, commit); contradicts(a.PrevLogEntry, a.PrevLogTerm, &own) {
		return lacks(&own)
	}
	for _, x := range a.Entries {
		own, whole := l.nearestCommitted(x.Index, commit)
		sameID := whole && own.Index == x.Index && own.Term == x.Term
		if contradicts(x.Index, x.Term, &own) || sameID && (own.Type != x.Type || !bytes.Equal(own.Data, x.Data)) {
			return lacks(&own)
		}
		if x.Index >= commit && x.Index >= own.Index {
			break // The terms of the remaining entries are no lower.
		}
	}
	return nil
}

// nearestCommitted returns the known committed entry that is closest to the given index. Unless the second result is
// true, only its index and term are set.
func (l *Log) nearestCommitted(index, commit uint64) (own raft.Log, whole bool) {
	base, _ := l.state()
	if index = min(index, commit); index > base.index && l.Stored(index, &own) == nil {
		return own, true
	}
	return raft.Log{Index: base.index, Term: base.term}, false
}

// contradicts reports whether no log can contain both own and an entry with the given index and term. Terms never
// decrease along a log. Term 0 proves nothing, because releases up to 0.6.0 use it for entries that they have deleted.
func contradicts(index, term uint64, own *raft.Log) bool {
	return term != 0 && (index <= own.Index && term > own.Term || index >= own.Index && term < own.Term)
}
