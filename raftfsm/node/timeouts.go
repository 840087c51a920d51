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
	now := t.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = now.HeartbeatTimeout, now.ElectionTimeout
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

	// The library restarts a running timer only when the heartbeat timeout decreases.
	for _, extra := range []time.Duration{1, 0} {
		c.HeartbeatTimeout, c.ElectionTimeout = heartbeat+extra, election+extra
		_ = t.Raft.ReloadConfig(c) // This cannot fail, because the values are valid.
	}
}
