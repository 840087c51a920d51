package node

import (
	"errors"
	"fmt"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/raftlog"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// A leader that lacks a committed entry can return that entry's values again. A node that has the entry may hold the
// only copy. It therefore stops as it does for another cluster's call (see claim.go), and does not start Raft again
// until a recovery has replaced its data.
//
// The node neither votes nor campaigns in the meantime. If it won, it would overwrite what the others have committed
// since. It does not stop the others either, because an earlier release may have given it a wrong entry.

// recordCommitsEvery is the interval at which a node records its last committed entry for the next process.
const recordCommitsEvery = time.Second

// recordCommits keeps the record of the last committed entry current, until Raft shuts down.
func (n *Node) recordCommits() {
	tick := time.NewTicker(recordCommitsEvery)
	defer tick.Stop()

	var recorded uint64
	for running := true; running; {
		select {
		case <-tick.C:
		case <-n.life.down():
			running = false
		}

		if n.raft.CommitIndex() > recorded {
			index, term := n.raftLog.Committed()
			if n.store.WriteCommitted(index, term) == nil { // The Raft log reports a disk that fails.
				recorded = index
			}
		}
	}
}

// stopForLostCommit is called by Raft's transport with the proof that the leader lacks a committed entry. It
// disconnects Raft, makes the node stop serving, and stores the proof in the data directory.
func (n *Node) stopForLostCommit(proof *raftlog.LostCommit) {
	_ = n.trans.Close() // An error leaves no connection usable either.

	text := fmt.Sprintf("node %s has the Raft log entry %d, but the leader %s lacked it in term %d",
		n.name(n.identity.Node), proof.Index, n.name(string(proof.Leader)), proof.Term)
	n.config.Claim.lost.Store(&text)
	err := n.store.WriteLostCommit(text, n.callers.yield)

	n.life.advance(stageReady) // A joining node would wait in Open forever.
	if err != nil && !errors.Is(err, storage.ErrClosed) {
		n.config.Logger.Error("could not record that commits were lost", "error", err,
			"remedy", "do not restart this node before you have recovered the cluster")
	}
}

// LostCommits returns the health of a node that has proof that its cluster has lost commits. The second result is false
// for any other node.
func (c *Claim) LostCommits() (peer.Health, bool) {
	e := c.lostError()
	if e == nil {
		return peer.Health{}, false
	}
	return peer.Health{Reason: peer.ReasonCommitsLost, Detail: withHint(e)}, true
}

func (c *Claim) lostError() *sqlstate.Error {
	text := c.lost.Load()
	if text == nil {
		return nil
	}
	return sqlstate.Errorf(sqlstate.CannotConnectNow, "the cluster has lost commits, so values may repeat: %s", *text).
		WithHint("Keep every data directory, %s.", hold.Restore)
}
