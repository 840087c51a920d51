package storage

import (
	"bytes"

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

// voteStore wraps the raft.StableStore so that a node votes once in a term. The raft library repeats a vote, without
// checking the candidate's log, if the candidate matches the stored one. That is unsafe for two reasons:
//
//   - The library stores the candidate's address instead of its ID, and another node can take that address.
//   - It writes the term before the candidate (hashicorp/raft issue 661), so a crash can pair the new term with an
//     earlier candidate.
//
// voteStore therefore reports the stored vote as a vote for a nonexistent candidate. A candidate that has missed the
// response retries in a later term.
type voteStore struct{ raft.StableStore }

// noCandidate is an address that matches no real candidate.
var noCandidate = []byte{0}

// Get implements raft.StableStore.
func (v *voteStore) Get(key []byte) ([]byte, error) {
	if bytes.Equal(key, keyVoteCandidate) {
		return noCandidate, nil
	}
	return v.StableStore.Get(key)
}
