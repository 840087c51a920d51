package node

import (
	"time"

	"seqd/raftfsm/codec"
)

// leaseDuration returns the duration of the next leader lease.
//
// An older release that restores a snapshot waits only for the last lease in it, although an earlier and longer
// lease may still be running (see lease.Waiter.Restored). The duration therefore varies only when the cluster's
// format shows that no member runs such a release.
func (n *Node) leaseDuration() time.Duration {
	if n.fsm.Format() < codec.OfflineFormat {
		return n.timing.Lease
	}
	return n.holder.NextDuration(n.timing.Lease)
}

// renewEvery returns the interval at which the current leader lease is renewed. A shortened lease is renewed after
// a quarter of its duration, which leaves more than half of the duration for the commit.
func (n *Node) renewEvery() time.Duration {
	if d := n.holder.LastDuration(); d < n.timing.Lease.Truncate(time.Millisecond) {
		return min(d/4, n.timing.Renew)
	}
	return n.timing.Renew
}
