package daemon

import (
	"time"

	"seqd/server/session/capacity"
)

// capacityInterval is how often a node compares its stored data with its limits. A check visits only what has changed.
const capacityInterval = time.Second

// monitorCapacity reports nearly full limits in the server log and in the node's status, until m is closed.
func (m *member) monitorCapacity(limits *capacity.Limits) {
	tick := time.NewTicker(capacityInterval)
	defer tick.Stop()

	for {
		m.checkCapacity(limits)

		select {
		case <-tick.C:
		case <-m.closing.Done():
			return
		}
	}
}

// checkCapacity is one check of monitorCapacity.
func (m *member) checkCapacity(limits *capacity.Limits) {
	if !m.node.CaughtUp() {
		return // The rest of the Raft log may delete the data.
	}

	var keys capacity.Usage
	if m.node.IsVoter() { // Only the leader's limit applies, so a follower's matters after a failover.
		keys = m.keyMemoryUse()
	}

	m.node.SetWarnings(limits.Check(m.node.Contents(), keys))
}
