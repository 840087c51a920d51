package storage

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

// SetTerm stores the term in which Raft will start.
func SetTerm(stable raft.StableStore, term uint64) error {
	return stable.SetUint64(keyCurrentTerm, term)
}

// voteStore wraps the raft.StableStore to protect against partially written votes. The raft library persists a vote
// in two writes, first the term and then the candidate (hashicorp/raft issue 661). A crash between the writes
// leaves the new term paired with an earlier candidate. The library would then believe that it has voted for that
// candidate in the new term. It would repeat the vote without checking the candidate's log, and committed entries
// could be lost.
//
// After a restart, voteStore therefore reports the stored vote as a vote for a nonexistent candidate. The node then
// grants no further vote in that term. This is safe, and a candidate that gets no vote simply retries in a later
// term. The method also works for data directories that older releases wrote.
type voteStore struct {
	raft.StableStore
	cast atomic.Bool // Both the term and the candidate of a vote have been persisted since startup.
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
