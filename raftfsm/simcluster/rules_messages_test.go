package simcluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

// lastOf returns the entry up to which a request verifies the follower's log.
func lastOf(a *raft.AppendEntriesRequest) entryID {
	if n := len(a.Entries); n > 0 {
		return idOf(a.Entries[n-1])
	}
	return entryID{a.PrevLogEntry, a.PrevLogTerm}
}

// sends checks a request as it leaves a node. A heartbeat says nothing about the log, so a deposed leader may
// still send one.
func (w *watcher) sends(i *image, to string, request any) {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		if l := w.leads(i, r.Term); !isHeartbeat(r) && w.checkNotDeposed(l, to) {
			w.sendsEntries(i, l, r)
		}
	case *raft.InstallSnapshotRequest:
		l := w.leads(i, r.Term)
		end := (entryID{r.LastLogIndex, r.LastLogTerm})
		if w.checkNotDeposed(l, to) && w.checkLeaderHas(l, end) {
			w.checkSnapshot(i, end, membership{r.ConfigurationIndex, raft.DecodeConfiguration(r.Configuration).Servers})
		}
	case *raft.RequestVoteRequest:
		// Rule: a candidate has stored its term, and describes its log truthfully. A repeated request can be outdated.
		last := entryID{r.LastLogIndex, r.LastLogTerm}
		if r.Term > w.campaigned && (r.Term != i.number(keyTerm) || last != i.lastEntry()) {
			w.fail("%s campaigns in term %d with the entry %v, but has stored term %d and the entry %v",
				i.identity.Node, r.Term, last, i.number(keyTerm), i.lastEntry())
		}
		w.campaigned = max(w.campaigned, r.Term)
	}
}

// checkNotDeposed checks the sender of entries or a snapshot. Rules: it has not gone on to a later term, and the
// receiver has not told it of one. A request may overlap with the moment in which the term changes.
func (w *watcher) checkNotDeposed(l *leadership, to string) bool {
	if (w.acted > l.term && time.Now().After(w.actedAt)) || l.outdated[to] {
		w.fail("%s sends a request of term %d to %s, although it has been deposed", l.id, l.term, to)
		return false
	}
	return true
}

// hears records a response as it reaches a leader. Only then does an acknowledgment count toward a commit.
func (w *watcher) hears(from string, request, response any) {
	var term, answered, index uint64
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		x := response.(*raft.AppendEntriesResponse)
		term = r.Term
		answered = x.Term
		if isHeartbeat(r) {
			return // hashicorp/raft ignores the term of this response, and learns it from the next request.
		} else if x.Success {
			index = lastOf(r).index
		}
	case *raft.InstallSnapshotRequest:
		x := response.(*raft.InstallSnapshotResponse)
		term = r.Term
		answered = x.Term
		if x.Success {
			index = r.LastLogIndex
		}
	default:
		return
	}

	l := w.leaders[term]
	l.match[from] = max(l.match[from], index)
	l.outdated[from] = answered > term
}

// checkLeaderHas checks an entry that a request names. Rule: it is in the log that the sender had as the leader of the
// request's term.
func (w *watcher) checkLeaderHas(l *leadership, id entryID) bool {
	if id.index > 0 && !l.log.has(id) {
		w.fail("%s sends the entry %v in term %d, in which its log did not have it", l.id, id, l.term)
		return false
	}
	return true
}

// sendsEntries checks an AppendEntries request. Rule: it commits only entries that it verifies, and that are committed.
func (w *watcher) sendsEntries(i *image, l *leadership, a *raft.AppendEntriesRequest) {
	prev := entryID{a.PrevLogEntry, a.PrevLogTerm}
	if !w.checkLeaderHas(l, prev) {
		return
	}

	for _, entry := range a.Entries {
		if entry.Term == a.Term || w.records[idOf(entry)] != nil {
			w.sees(i, prev, entry)
		}
		prev = idOf(entry)
	}

	switch commit := a.LeaderCommitIndex; {
	case !w.checkLeaderHas(l, prev):
	case commit > prev.index:
		w.fail("%s commits entry %d with a request that verifies the log only up to %d", l.id, commit, prev.index)
	case l.log[commit] != nil && !w.isCommitted(l.log[commit].entryID):
		w.fail("%s commits entry %d before a quorum has acknowledged an entry of term %d from there on",
			l.id, commit, l.term)
	}
}

// arrival is the state of a node when a request reaches it.
type arrival struct {
	term      uint64
	deletions int
}

func (w *watcher) receives(i *image, request any) arrival {
	if a, ok := request.(*raft.AppendEntriesRequest); ok && a.Term >= i.number(keyTerm) {
		w.verified = max(w.verified, min(a.LeaderCommitIndex, lastOf(a).index))
	}
	return arrival{i.number(keyTerm), w.deletions}
}

// answers checks a response as it leaves a node.
func (w *watcher) answers(i *image, before arrival, request, response any) {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		x := response.(*raft.AppendEntriesResponse)
		w.checkTerm(i, before, r.Term, x.Term, x.Success)
		if isHeartbeat(r) { // The transport answers a heartbeat itself if Raft is busy, which promises nothing.
			return
		}

		w.answersLeader(i, x.Term, x.Success, lastOf(r))

		// Rule: a follower rejects a current request only if it lacks the predecessor. A compaction may hide
		// that briefly.
		if !x.Success && x.Term == r.Term && w.deletions == before.deletions &&
			w.holds(i, entryID{r.PrevLogEntry, r.PrevLogTerm}) {
			w.fail("%s rejects the entries after %d, although it has that entry", i.identity.Node, r.PrevLogEntry)
		}

	case *raft.InstallSnapshotRequest:
		x := response.(*raft.InstallSnapshotResponse)
		w.checkTerm(i, before, r.Term, x.Term, x.Success)
		w.answersLeader(i, x.Term, x.Success, entryID{r.LastLogIndex, r.LastLogTerm})

	case *raft.RequestVoteRequest:
		if x := response.(*raft.RequestVoteResponse); x.Granted {
			w.checkTerm(i, before, r.Term, x.Term, true)
			w.checkCandidate(i, string(r.ID), entryID{r.LastLogIndex, r.LastLogTerm})
			w.acts(i)
			// Rule: a vote is on disk before the candidate learns of it.
			w.vote(ballot{i.identity.Node, r.Term}, string(r.ID))
			if i.number(keyVoteTerm) != r.Term {
				w.fail("%s grants a vote in term %d that it has not stored", i.identity.Node, r.Term)
			}
		}

	case *raft.RequestPreVoteRequest:
		if x := response.(*raft.RequestPreVoteResponse); x.Granted {
			w.checkTerm(i, before, r.Term, x.Term, true)
			w.checkCandidate(i, string(r.ID), entryID{r.LastLogIndex, r.LastLogTerm})
		}
	}
}

// checkTerm checks the term of a response. Rules: a request of an earlier term fails, and a later term is adopted.
func (w *watcher) checkTerm(i *image, before arrival, asked, answered uint64, accepted bool) {
	if answered < max(before.term, asked) || (accepted && answered != asked) {
		w.fail("%s in term %d answers a request of term %d with term %d (accepted: %t)",
			i.identity.Node, before.term, asked, answered, accepted)
	}
}

// checkCandidate checks a granted vote. Rule: the candidate's log is at least as up to date as the voter's.
func (w *watcher) checkCandidate(i *image, candidate string, last entryID) {
	if own := i.lastEntry(); cmp.Or(cmp.Compare(last.term, own.term), cmp.Compare(last.index, own.index)) < 0 {
		w.fail("%s with the entry %v votes for %s, whose log ends with %v", i.identity.Node, own, candidate, last)
	}
}

// answersLeader checks a response to entries or a snapshot. Rules: the term and all acknowledged entries are on disk,
// and Raft uses the newest members on the disk.
func (w *watcher) answersLeader(i *image, answered uint64, success bool, last entryID) {
	name := i.identity.Node
	w.acts(i)
	if i.number(keyTerm) < answered {
		w.fail("%s answers in term %d, which it has not stored", name, answered)
	}
	if success && !w.holds(i, last) {
		w.fail("%s acknowledges the entry %v, which it does not have on disk", name, last)
	}

	used, want := w.raft.GetConfiguration().Configuration().Servers, w.record(i.lastEntry()).members.servers
	if !slices.Equal(used, want) {
		w.fail("%s uses the members %v, but its disk has %v", name, used, want)
	}

	w.checkCommitIndex(i)
}

// checkCommitIndex checks Raft's commit index. Rules: it never decreases, and it names a committed entry. A follower
// raises it only as far as a request has verified its log.
func (w *watcher) checkCommitIndex(i *image) {
	name, index := i.identity.Node, w.raft.CommitIndex()
	if index == w.commit {
		return
	}

	allowed := index <= w.verified
	for _, l := range w.leaders {
		allowed = allowed || (l.id == name && l.replicated(index))
	}

	switch entry := i.logs[index]; {
	case index < w.commit:
		w.fail("%s lowers its commit index from %d to %d", name, w.commit, index)
	case !allowed:
		w.fail("%s commits entry %d, but its leaders have verified its log only up to %d", name, index, w.verified)
	case index > i.base().index && (entry == nil || !w.isCommitted(idOf(entry))):
		w.fail("%s takes its entry %d for committed", name, index)
	}

	w.commit = index
}
