package transport

import (
	"errors"

	"github.com/hashicorp/raft"
)

// This file holds the rules of the Raft paper that hashicorp/raft breaks in its requests. The sender and the receiver
// both apply them where they can, because a member that is upgraded late may still run a release up to 0.6.0, which
// does not. Such a member stops at the first new entry, but its log must stay correct.

// verifiedCommit returns the highest index that a request may commit. The request shows that the follower's log matches
// the leader's only up to its own last entry (Figure 2, AppendEntries, step 5). The library commits up to the
// follower's last entry instead, which may be left over from an earlier leader.
func verifiedCommit(a *raft.AppendEntriesRequest) uint64 {
	return min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))
}

// errDeposed rejects a request that a leader has built after it was deposed. The library builds requests without a
// lock, even after it has stepped down, so they can mix its own uncommitted entries with those of its successor.
var errDeposed = errors.New("the leader was deposed before it sent the request")

// isDeposed reports whether this node has left the given term. Raft changes the term before it changes the log or
// installs a snapshot, so a finished request is consistent if its term is still current.
func (t *Transport) isDeposed(term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.CurrentTerm() > term
}

// isMixed reports whether the terms in a request decrease, or exceed the sender's own.
// Only a deposed leader sends that.
func isMixed(a *raft.AppendEntriesRequest) bool {
	term := a.PrevLogTerm
	for _, x := range a.Entries {
		if x.Term < term {
			return true
		}
		term = x.Term
	}

	return term > a.Term
}

// errNotFollowing rejects a TimeoutNow request that is late.
var errNotFollowing = errors.New("the node does not follow the sender of the request")

// mayTakeOver reports whether this node may obey a TimeoutNow request: it must be a follower that knows no leader other
// than the sender. The request has no term, so the library obeys it in any state. Without this check, a late request
// could depose a later leader, or make a candidate keep campaigning with an old quorum size while it accepts changes of
// the members.
func (t *Transport) mayTakeOver(sender raft.ServerID) bool {
	r := t.raft.Load()
	_, leader := r.LeaderWithID()
	return r.State() == raft.Follower && (leader == "" || leader == sender)
}
