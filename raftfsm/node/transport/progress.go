package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followerProgress tracks, on the leader, when each follower last responded and how much of the log it has.
// hashicorp/raft has the same information but does not expose it.
type followerProgress struct {
	mu    sync.Mutex
	term  uint64
	nodes map[raft.ServerID]Progress
}

// Progress describes the replication to one follower.
type Progress struct {
	Heard  time.Time // Time of the last response.
	Asked  time.Time // Time at which the latest answered request was sent. The response may have waited in a buffer.
	Since  time.Time // Start of the current run of answered requests; zero if the last request failed.
	Index  uint64    // Index of the last entry known to be in the follower's log.
	Commit uint64    // The highest commit index that the follower has acknowledged.
	// SentCommit is the highest commit index that was sent to the follower since the last failed request.
	SentCommit uint64
	// laterTerm is true if the last request was rejected because the follower has a later term. The raft library
	// ignores that for a heartbeat, so only another kind of request can make the leader step down.
	laterTerm bool
}

// silent reports whether the last request got no response, or the follower has not yet responded in this term.
func (p Progress) silent() bool { return p.Since.IsZero() && !p.laterTerm }

// sending records that an AppendEntries request is about to be sent.
func (r *followerProgress) sending(id raft.ServerID, a *raft.AppendEntriesRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if progress, known := r.nodes[id]; known && a.Term == r.term {
		progress.SentCommit = max(progress.SentCommit, a.LeaderCommitIndex)
		r.nodes[id] = progress
	}
}

// answered records a follower's response to an AppendEntries request that was sent at the given time. It ignores a
// request from a term before r.term, and a request from a later term resets the progress of all followers. If the
// follower has a later term than the request, only that fact is recorded.
func (r *followerProgress) answered(id raft.ServerID, sent time.Time, a *raft.AppendEntriesRequest,
	answer *raft.AppendEntriesResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if a.Term < r.term {
		return
	}
	if a.Term != r.term || r.nodes == nil {
		r.term = a.Term
		r.nodes = map[raft.ServerID]Progress{}
	}

	progress := r.nodes[id]
	progress.laterTerm = answer.Term > a.Term
	if progress.laterTerm {
		r.nodes[id] = progress
		return
	}

	progress.Heard = time.Now()
	if sent.After(progress.Asked) {
		progress.Asked = sent
	}
	if progress.Since.IsZero() {
		progress.Since = progress.Heard
	}

	if answer.Success { // In a heartbeat, both indexes are 0.
		progress.Commit = max(progress.Commit, a.LeaderCommitIndex)
		progress.Index = max(progress.Index, a.PrevLogEntry)
		if n := len(a.Entries); n > 0 {
			progress.Index = max(progress.Index, a.Entries[n-1].Index)
		}
	}

	r.nodes[id] = progress
}

// isRedundant reports whether an AppendEntries request can be skipped: it carries no new entries and no new commit
// index, and the follower has responded within the given duration, without a later term. A request without a
// predecessor, such as a heartbeat, is never redundant.
func (r *followerProgress) isRedundant(id raft.ServerID, a *raft.AppendEntriesRequest, window time.Duration) bool {
	if len(a.Entries) > 0 || a.PrevLogEntry == 0 {
		return false
	}

	progress := r.of(a.Term, id)
	if progress.laterTerm {
		return false
	}

	respondedRecently := !progress.Since.IsZero() && time.Since(progress.Heard) < window
	upToDate := progress.Index == a.PrevLogEntry && progress.Commit == a.LeaderCommitIndex
	return respondedRecently && upToDate
}

// failed records that a request to a follower got no response. It forgets which commit index the follower knows,
// because the follower may have restarted and lost it.
func (r *followerProgress) failed(id raft.ServerID, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if progress, known := r.nodes[id]; known && term == r.term {
		progress.Since = time.Time{}
		progress.laterTerm = false
		progress.Commit = 0
		progress.SentCommit = 0
		r.nodes[id] = progress
	}
}

// of returns a follower's progress in the given term, or the zero value if it is unknown.
func (r *followerProgress) of(term uint64, id raft.ServerID) Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term {
		return Progress{}
	}
	return r.nodes[id]
}
