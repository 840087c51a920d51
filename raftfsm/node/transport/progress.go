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
	// laterTerm is true if the last request was rejected because the follower has a later term. The raft library ignores
	// that for a heartbeat, so only another kind of request can make the leader step down.
	laterTerm bool
}

// silent reports whether the last request got no response.
func (p Progress) silent() bool { return p.Since.IsZero() && !p.laterTerm }

// sending records that an AppendEntries request is about to be sent.
func (r *followerProgress) sending(id raft.ServerID, a *raft.AppendEntriesRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if x, known := r.nodes[id]; known && a.Term == r.term {
		x.SentCommit = max(x.SentCommit, a.LeaderCommitIndex)
		r.nodes[id] = x
	}
}

// answered records a follower's response to an AppendEntries request that was sent at the given time.
func (r *followerProgress) answered(id raft.ServerID, sent time.Time, a *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if a.Term < r.term {
		return
	}
	if a.Term != r.term || r.nodes == nil {
		r.term, r.nodes = a.Term, map[raft.ServerID]Progress{}
	}

	x := r.nodes[id]
	x.laterTerm = answer.Term > a.Term
	if x.laterTerm {
		r.nodes[id] = x
		return
	}

	x.Heard = time.Now()
	if sent.After(x.Asked) {
		x.Asked = sent
	}
	if x.Since.IsZero() {
		x.Since = x.Heard
	}

	if answer.Success { // In a heartbeat, both indexes are 0.
		x.Index, x.Commit = max(x.Index, a.PrevLogEntry), max(x.Commit, a.LeaderCommitIndex)
		if n := len(a.Entries); n > 0 {
			x.Index = max(x.Index, a.Entries[n-1].Index)
		}
	}

	r.nodes[id] = x
}

// isRedundant reports whether an AppendEntries request can be skipped: it carries no new entries and no new commit index,
// and the follower has responded within the given duration, without a later term.
func (r *followerProgress) isRedundant(id raft.ServerID, a *raft.AppendEntriesRequest, window time.Duration) bool {
	if len(a.Entries) > 0 || a.PrevLogEntry == 0 {
		return false
	}
	x := r.of(a.Term, id)
	return !x.laterTerm && !x.Since.IsZero() && time.Since(x.Heard) < window && x.Index == a.PrevLogEntry && x.Commit == a.LeaderCommitIndex
}

// failed records that a request to a follower got no response. It forgets which commit index the follower knows,
// because the follower may have restarted and lost it.
func (r *followerProgress) failed(id raft.ServerID, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if x, known := r.nodes[id]; known && term == r.term {
		x.Since, x.laterTerm = time.Time{}, false
		x.Commit, x.SentCommit = 0, 0
		r.nodes[id] = x
	}
}

func (r *followerProgress) of(term uint64, id raft.ServerID) Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term {
		return Progress{}
	}
	return r.nodes[id]
}
