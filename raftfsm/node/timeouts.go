package node

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// never is a timeout that does not expire. It is the only way to keep the raft library from campaigning.
const never = 50 * 365 * 24 * time.Hour

// tunedRaft is a Raft instance whose timeouts can change. The library reloads them together with the limits of
// the log, so package raftlog makes its changes through this type too.
type tunedRaft struct {
	*raft.Raft
	mu sync.Mutex
}

// ReloadConfig implements raftlog.Raft. It keeps the current timeouts.
func (t *tunedRaft) ReloadConfig(c raft.ReloadableConfig) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	current := t.ReloadableConfig()
	c.HeartbeatTimeout = current.HeartbeatTimeout
	c.ElectionTimeout = current.ElectionTimeout
	return t.Raft.ReloadConfig(c)
}

// setTimeouts changes how long a follower waits for a heartbeat, and how long a candidate waits for votes. The second
// must be at least the first, and the first at least Timing.Election.
func (t *tunedRaft) setTimeouts(heartbeat, election time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	c := t.ReloadableConfig()
	if c.HeartbeatTimeout == heartbeat && c.ElectionTimeout == election {
		return
	}

	// The library restarts a running timer only when the heartbeat timeout decreases, so set a longer one first.
	for _, extra := range []time.Duration{time.Nanosecond, 0} {
		c.HeartbeatTimeout = heartbeat + extra
		c.ElectionTimeout = election + extra
		_ = t.Raft.ReloadConfig(c) // This cannot fail, because the values are valid.
	}
}
