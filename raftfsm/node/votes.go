package node

import (
	"bytes"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Keys that hashicorp/raft uses in its stable store.
var (
	keyCurrentTerm   = []byte("CurrentTerm")
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// voteStore wraps the raft.StableStore to protect against partially written votes. The raft library persists a vote
// in two writes, first the term and then the candidate (hashicorp/raft issue 661). A crash between the writes pairs
// the new term with an earlier candidate. The library would conclude that it has already voted for that candidate
// in the new term, and would repeat the vote without checking the candidate's log. Committed entries could then be
// lost.
//
// voteStore therefore reports any vote from before the restart as a vote for a nonexistent candidate, so the node
// grants no further vote in that term. This is always safe, and it costs nothing, because a candidate that gets no
// vote retries in a later term. It also works for data directories that older releases wrote.
type voteStore struct {
	raft.StableStore
	cast atomic.Bool // A complete vote has been persisted since startup.
}

// noCandidate is an address that matches no real candidate.
var noCandidate = []byte{0}

// Get implements raft.StableStore.
func (v *voteStore) Get(key []byte) ([]byte, error) {
	if bytes.Equal(key, keyVoteCandidate) && !v.cast.Load() {
		return noCandidate, nil
	}
	return v.StableStore.Get(key)
}

// Set implements raft.StableStore.
func (v *voteStore) Set(key, value []byte) error {
	err := v.StableStore.Set(key, value)
	if err == nil && bytes.Equal(key, keyVoteCandidate) {
		v.cast.Store(true)
	}
	return err
}
