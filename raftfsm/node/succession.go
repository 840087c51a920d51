package node

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/lease"
	"seqd/raftfsm/locktable"
)

// succession tracks leader changes and recent members of the cluster. A new leader needs this information to let
// sessions reacquire the locks that they held under the previous leader (see locktable/reclaim.go).
type succession struct {
	began atomic.Uint64 // Log index at which the latest leader began to serve.

	mu   sync.Mutex
	seen map[string]time.Time // For each node ID, the last time at which the node was a member of the cluster.
}

// observeLease is called for each leader lease in the Raft log, with the previous lease and the new one. If this is a
// new leader's first lease, it records the log index as the point at which that leader began to serve. In a cluster
// with several voters, every leader logs a lease before it serves.
func (s *succession) observeLease(index uint64, before, now lease.Record) {
	if now.Millis != 0 && (before.Millis == 0 || before.Term != now.Term) {
		s.began.Store(index)
	}
}

// members records the cluster's current members, and returns the IDs of the nodes whose sessions may hold locks. A
// removed node stays in the result for the duration locktable.LockLease.
func (s *succession) members(servers []raft.Server) []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.seen == nil {
		s.seen = map[string]time.Time{}
	}

	now := time.Now()
	for _, x := range servers {
		s.seen[string(x.ID)] = now
	}

	maps.DeleteFunc(s.seen, func(_ string, at time.Time) bool { return now.Sub(at) > locktable.LockLease })
	return slices.Collect(maps.Keys(s.seen))
}
