package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// reach is what a leader knows of the others from their answers: when each was heard last,
// and how far its log is. raft knows that too, and keeps it to itself.
type reach struct {
	mu    sync.Mutex
	term  uint64
	nodes map[raft.ServerID]reached
}

type reached struct {
	heard time.Time
	since time.Time     // it has answered every message since then
	index uint64        // of the last entry that is known to be in the node's log
	told  uint64        // the commit index that the node has been told
	trip  time.Duration // the shortest time lately from a message to its answer
}

// answered notes the answer to a message of this node as the leader of a term, and how long
// it took.
func (r *reach) answered(id raft.ServerID, a *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse, trip time.Duration) {
	if answer.Term > a.Term {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.Term < r.term {
		return
	}
	if a.Term != r.term || r.nodes == nil {
		r.term, r.nodes = a.Term, map[raft.ServerID]reached{}
	}
	x := r.nodes[id]
	if x.heard = time.Now(); x.since.IsZero() {
		x.since = x.heard
	}
	if x.trip == 0 || trip < x.trip {
		x.trip = trip
	}
	x.trip += (trip - x.trip) / 64
	if answer.Success { // a heartbeat names no entry, nor what is committed: 0
		x.index, x.told = max(x.index, a.PrevLogEntry), max(x.told, a.LeaderCommitIndex)
		if n := len(a.Entries); n > 0 {
			x.index = max(x.index, a.Entries[n-1].Index)
		}
	}
	r.nodes[id] = x
}

// A node counts as far away if the trip to it and back takes more than farTrip.
const farTrip = 10 * time.Millisecond

// knows tells whether transport need not send a message: the node is far away, has answered
// lately, and knows all that the message says.
func (r *reach) knows(id raft.ServerID, a *raft.AppendEntriesRequest, lately time.Duration) bool {
	if len(a.Entries) > 0 || a.PrevLogEntry == 0 {
		return false
	}
	x := r.of(a.Term, id)
	return x.trip > farTrip && !x.since.IsZero() && time.Since(x.heard) < lately && x.index == a.PrevLogEntry && x.told == a.LeaderCommitIndex
}

// failed notes a message that had no answer. The node may have been started anew, and know
// nothing of what is committed.
func (r *reach) failed(id raft.ServerID, a *raft.AppendEntriesRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x, known := r.nodes[id]; known && a.Term == r.term {
		x.since, x.told = time.Time{}, 0
		r.nodes[id] = x
	}
}

// of returns what is known of a node since this one leads in term.
func (r *reach) of(term uint64, id raft.ServerID) reached {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term {
		return reached{}
	}
	return r.nodes[id]
}
