package node

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/lease"
)

// succession holds the state that a new leader needs to let sessions reclaim their locks (see
// allocator/reclaim.go).
type succession struct {
	began     atomic.Uint64                      // Log index at which the latest leadership began.
	successor atomic.Pointer[raft.ServerAddress] // Node to which this one last transferred its leadership.

	mu   sync.Mutex
	seen map[string]time.Time // When each node was last seen in the configuration.
}

// leased is called for each lease entry. Every leadership among several voters begins with one.
func (s *succession) leased(index uint64, before, now lease.Record) {
	if now.Millis != 0 && (before.Millis == 0 || before.Term != now.Term) {
		s.began.Store(index)
	}
}

// members records the current configuration, and returns the IDs of the nodes whose sessions may hold
// locks. These include nodes that were removed less than allocator.LockLease ago.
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
	maps.DeleteFunc(s.seen, func(_ string, at time.Time) bool { return now.Sub(at) > allocator.LockLease })
	return slices.Collect(maps.Keys(s.seen))
}

// Successor returns the cluster address of the node to which Close transferred the leadership, or ""
// if it did not transfer it.
func (n *Node) Successor() string {
	if addr := n.succession.successor.Load(); addr != nil {
		return string(*addr)
	}
	return ""
}
