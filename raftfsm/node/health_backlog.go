package node

import (
	"sync"
	"time"
)

// Replication lag alone does not keep a follower from serving, because it forwards its requests. Its statements wait
// only for certain log entries, such as DDL (see package lease). The node learns of these entries from the leader's
// answers, which can arrive even if replication has stopped.

// backlog tracks the committed log entries that this node must apply before it can serve.
type backlog struct {
	mu    sync.Mutex
	needs []need // Ordered by index, and by time.
}

type need struct {
	index uint64
	since time.Time // Time at which this node learned of the entry.
}

// Require records that statements cannot run until this node has applied the committed log entry at index. If that
// takes too long, the node becomes unavailable until it has caught up.
func (n *Node) Require(index uint64) {
	if index > n.fsm.Applied() {
		n.health.backlog.add(index)
	}
}

func (b *backlog) add(index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.needs) == 0 || index > b.needs[len(b.needs)-1].index {
		b.needs = append(b.needs, need{index, time.Now()})
	}
}

// overdue returns the highest index that has been required for at least the given time, or 0 if there is none. It
// forgets the lower indexes.
func (b *backlog) overdue(limit time.Duration) (index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for len(b.needs) > 1 && time.Since(b.needs[1].since) >= limit {
		b.needs = b.needs[1:]
	}

	if len(b.needs) == 0 || time.Since(b.needs[0].since) < limit {
		return 0
	}

	return b.needs[0].index
}
