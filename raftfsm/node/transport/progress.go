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
	Heard  time.Time     // Time of the last response.
	Since  time.Time     // Start of the current run of answered requests; zero if the last request failed.
	Index  uint64        // Index of the last entry known to be in the follower's log.
	commit uint64        // The highest commit index that the follower has acknowledged.
	rtt    time.Duration // Estimate of the recent minimum round-trip time.
	// laterTerm is true if the last request was rejected because the follower has a later term. The raft library ignores
	// that for a heartbeat, so only another kind of request can make the leader step down.
	laterTerm bool
}

// silent reports whether the last request got no response.
func (p Progress) silent() bool { return p.Since.IsZero() && !p.laterTerm }

// answered records a follower's response to an AppendEntries request, and the request's round-trip time.
func (r *followerProgress) answered(id raft.ServerID, a *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse, rtt time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.Term < r.term {
		return
	}
	if a.Term != r.term || r.nodes == nil {
		r.term, r.nodes = a.Term, map[raft.ServerID]Progress{}
	}
	x := r.nodes[id]
	if x.laterTerm = answer.Term > a.Term; x.laterTerm {
		r.nodes[id] = x
		return
	}
	x.Heard = time.Now()
	if x.Since.IsZero() {
		x.Since = x.Heard
	}
	if x.rtt == 0 || rtt < x.rtt {
		x.rtt = rtt
	}
	x.rtt += (rtt - x.rtt) / 64
	if answer.Success { // In a heartbeat, both indexes are 0.
		x.Index, x.commit = max(x.Index, a.PrevLogEntry), max(x.commit, a.LeaderCommitIndex)
		if n := len(a.Entries); n > 0 {
			x.Index = max(x.Index, a.Entries[n-1].Index)
		}
	}
	r.nodes[id] = x
}

// farRTT is the round-trip time above which a follower counts as distant. Redundant AppendEntries requests are not
// sent to distant followers.
const farRTT = 10 * time.Millisecond

// isRedundant reports whether an AppendEntries request can be skipped. All of these conditions must hold:
//   - The request carries no new entries and no new commit index.
//   - The round trip to the follower is longer than farRTT.
//   - The follower has responded recently, within the given duration.
func (r *followerProgress) isRedundant(id raft.ServerID, a *raft.AppendEntriesRequest, window time.Duration) bool {
	if len(a.Entries) > 0 || a.PrevLogEntry == 0 {
		return false
	}
	x := r.of(a.Term, id)
	return x.rtt > farRTT && !x.Since.IsZero() && time.Since(x.Heard) < window && x.Index == a.PrevLogEntry && x.commit == a.LeaderCommitIndex
}

// failed records that a request to a follower got no response. It forgets which commit index the follower knows,
// because the follower may have restarted and lost it.
func (r *followerProgress) failed(id raft.ServerID, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x, known := r.nodes[id]; known && term == r.term {
		x.Since, x.commit, x.laterTerm = time.Time{}, 0, false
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
