package node

import (
	"slices"

	"github.com/hashicorp/raft"

	"seqd/protocol/highwater"
)

// Raft sends the commit index only with the next entry, or after the delay Timing.Commit. To announce a commit sooner,
// the leader appends an empty entry. That entry can delay the next command by one write, so it is left out if a request
// that has already been sent carries the commit index, as it usually does in a busy cluster.

// AnnounceTo tells a follower promptly that the log is committed up to index. A follower requests this whenever it has
// to wait for an entry.
func (n *Node) AnnounceTo(node string, index uint64) {
	if n.isUnaware(raft.ServerID(node), index) {
		n.appendAnnouncement(index)
	}
}

// Announce is like AnnounceTo for all followers. The leader calls it when it waits for the followers to apply the
// entry. It also calls it when it can foresee that a follower will request AnnounceTo, which saves a round trip.
func (n *Node) Announce(index uint64) {
	if index <= n.caches.announced.Load() {
		return
	}

	unaware := func(s raft.Server) bool { return n.isUnaware(s.ID, index) }
	if slices.ContainsFunc(n.servers(), unaware) {
		n.appendAnnouncement(index)
	}
}

// isUnaware reports whether a follower responds, and has not been sent a commit index that covers the given one.
func (n *Node) isUnaware(id raft.ServerID, index uint64) bool {
	progress := n.trans.Progress(n.Term(), id)
	responds := !progress.Since.IsZero()
	return responds && progress.SentCommit < index
}

// appendAnnouncement appends an empty entry without waiting for it, unless an earlier call has tried that for the same
// index or a later one. A failure is ignored, because Raft sends the commit index after Timing.Commit anyway.
func (n *Node) appendAnnouncement(index uint64) {
	if !highwater.Raise(&n.caches.announced, index) {
		return
	}

	go n.transfers.Append(func() error {
		barrier := n.raft.Barrier(n.timing.Commit)
		return n.await(barrier.Error, nil)
	})
}
