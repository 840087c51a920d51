package node

import (
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/disks"
)

// This file connects a node to package disks.

func (n *Node) newDiskTracker() *disks.Tracker {
	return disks.New(disks.Config{
		Election:    n.timing.Election,
		Disk:        n.store.Disk,
		OtherVoters: n.otherVoters,
		Logger:      n.config.Logger,
		Responds:    func(id raft.ServerID) bool { return !n.trans.Progress(n.Term(), id).Since.IsZero() },
	})
}

// DiskDelay returns the time that slow disks add to each commit, or 0 if they are not slow.
func (n *Node) DiskDelay() time.Duration { return n.disks.Delay() }

// DiskWait implements peer.Members. It returns how long the disks may delay a Raft request to the given node.
func (m members) DiskWait(id string) time.Duration { return m.n.disks.RequestWait(id) }

// adaptToDisks updates DiskDelay and the timeouts that depend on the disks. It also keeps a node from campaigning while
// the node differs (see package containment) and takes itself for the only voter. A node that is not admitted yet keeps
// its timeouts, which never expire.
func (n *Node) adaptToDisks(leads bool) {
	n.disks.Update(leads, n.health.probes.latest().diskDelay)

	if n.onlyVoter() && n.guard.Differs(n.identity.Node) {
		// The node's list of members is wrong. If a timeout expired, the node would elect itself, without sending a
		// vote request that the transport could withhold.
		n.raft.setTimeouts(never, never)
	} else if n.startup.isAdmitted() {
		n.raft.setTimeouts(n.timing.Election, n.disks.ElectionTimeout())
	}
}
