package node

import (
	"sync"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
)

// During a stall, which means that the disk is full or hangs, a proposer stops waiting for its entry. That proposal is
// abandoned: it may not even have reached Raft, but it can still commit. The allocator and chunked transactions rely on
// the order of their entries.
//
// Invariant: Node.propose waits while an abandoned proposal is unfinished, so that no command overtakes it. Lease
// renewals, ticks, records of members and the last Release of a leadership do not wait, because their order does not
// matter.

// abandoned tracks the unfinished proposals that nobody waits for.
type abandoned struct {
	mu       sync.Mutex
	count    int
	finished chan struct{} // Closed when the count reaches 0; nil while it is 0.
}

// add changes the number of abandoned proposals, and wakes the waiters when none is left.
func (a *abandoned) add(delta int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.count += delta
	switch {
	case a.count == 0:
		close(a.finished)
		a.finished = nil
	case a.finished == nil:
		a.finished = make(chan struct{})
	}
}

// awaitProposal is like await, for a function that proposes an entry. If a stall ends the wait, the proposal counts as
// abandoned until the function returns or the node shuts down.
func (n *Node) awaitProposal(propose func() error, stalled <-chan struct{}) error {
	finished := make(chan struct{})
	err := n.await(func() error {
		defer close(finished)
		return propose()
	}, stalled)

	if err == errStalled {
		n.stall.abandoned.add(1)
		go func() {
			defer n.stall.abandoned.add(-1)
			select {
			case <-finished:
			case <-n.life.down():
			}
		}()
	}

	return err
}

// awaitAbandoned is like stall.state, but first waits for the abandoned proposals unless there is a stall. If why is
// not nil, the caller must return that error instead of proposing. Otherwise stalled is closed when the next stall
// begins.
func (s *stall) awaitAbandoned() (stalled <-chan struct{}, why *sqlstate.Error) {
	stalled, why = s.state()

	s.abandoned.mu.Lock()
	finished := s.abandoned.finished
	s.abandoned.mu.Unlock()

	if why != nil || finished == nil {
		return stalled, why
	}

	select {
	case <-finished:
		return s.state()
	case <-stalled:
		return nil, allocator.ErrNotServing // The request is retried, and then gets the error of the stall.
	}
}
