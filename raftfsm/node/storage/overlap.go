package storage

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A leader syncs an entry while it replicates it (Raft thesis, section 10.2.1): StoreLogs returns at once, and the
// append continues in the background. hashicorp/raft counts the leader's copy from that moment. These rules ensure that
// an entry is nevertheless committed only when a quorum, including the leader, has it on disk:
//
//   - An append overlaps only if another voter exists, so that every quorum needs a follower's acknowledgment.
//   - Raft receives that acknowledgment only when the leader's copy is durable (see Store.AwaitDurable).
//   - A change of the members never overlaps, because it can make the leader the only voter.
//   - Every other write waits for the append, and fails if that has failed. A deposed leader stores the new term before
//     it answers any request, so it never acknowledges an entry, or votes, on the basis of a copy that is not durable.
//
// After a power loss, a leader may lack entries that its followers have. It cannot lead in the same term again, so it
// never proposes other entries in their place.

// overlap runs at most one append in the background.
type overlap struct {
	leadsVoters func() bool // See Store.Overlap. It may be nil.
	latest      atomic.Pointer[backgroundAppend]
}

type backgroundAppend struct {
	first uint64 // Index of the first entry.
	done  chan struct{}
	err   error // Valid when done is closed.
}

// allEntries is an index after every entry.
const allEntries = math.MaxUint64

var errUnfinished = errors.New("an append to the Raft log did not finish")

// Overlap lets appends continue in the background. The function leadsVoters must report whether this node is the leader
// and another node is a voter. It is called on Raft's main goroutine, where neither can change. Call Overlap before
// Raft starts.
func (s *Store) Overlap(leadsVoters func() bool) {
	if s.log != nil {
		s.log.overlap.leadsVoters = leadsVoters
	}
}

// AwaitDurable waits until the appended entries up to the given index are durable.
// An error means that they may never be.
func (s *Store) AwaitDurable(index uint64) error {
	if s.log == nil {
		return nil
	}
	return s.log.overlap.await(index)
}

// allows reports whether the entries may be appended in the background. That requires a leader with another voter, and
// entries that are all commands or barriers, so that none changes the members.
func (o *overlap) allows(logs []*raft.Log) bool {
	if len(logs) == 0 {
		return false
	}
	if o.leadsVoters == nil || !o.leadsVoters() {
		return false
	}

	for _, l := range logs {
		if l.Type != raft.LogCommand && l.Type != raft.LogBarrier {
			return false
		}
	}
	return true
}

// start waits for the previous append, and returns its error if it has failed. Otherwise it calls write in the
// background and returns nil; await returns the result of write. The parameter "first" is the index of the first entry.
func (o *overlap) start(first uint64, write func() error) error {
	if err := o.await(allEntries); err != nil {
		return err
	}

	a := &backgroundAppend{first: first, done: make(chan struct{}), err: errUnfinished}
	o.latest.Store(a)

	go func() {
		defer close(a.done) // Config.Fatal need not return.
		a.err = write()
	}()

	return nil
}

// await waits for the latest append in the background and returns its error, unless that append begins after the given
// index. All earlier appends have succeeded, because start waits for them.
func (o *overlap) await(index uint64) error {
	a := o.latest.Load()
	if a == nil || index < a.first {
		return nil
	}
	<-a.done
	return a.err
}
