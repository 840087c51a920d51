package allocator

import (
	"context"

	"seqd/engine"
)

// Branch creates a database from a template. Each sequence in the new database continues from the last value
// allocated in the template, and the template keeps its own reservations. The positions are read and the command is
// proposed on the flush goroutine, so no reservation is in flight at the time. Canceling ctx interrupts the wait
// for that goroutine, but not the wait for the commit.
func (a *Allocator) Branch(ctx context.Context, c *engine.CreateDatabase,
	propose func(*engine.CreateDatabase) (engine.Result, error)) (r engine.Result, err error) {
	command := *c
	refused := a.runOnFlusher(ctx, func() {
		command.Exact = a.exact(command.Template)
		r, err = propose(&command)
	})
	if refused != nil {
		return engine.Result{}, refused
	}
	return r, err
}

// exact returns the current in-memory positions of a database's sequences. It omits a sequence if the Raft log is
// known to contain the same position.
func (a *Allocator) exact(database engine.OID) (list []engine.ReleaseItem) {
	for _, s := range a.handles() {
		if s.id.Database != database {
			continue
		}
		s.mu.Lock()
		if s.diverged() {
			list = append(list, s.releaseItem())
		}
		s.mu.Unlock()
	}
	return list
}

// diverged reports whether the sequence's position in memory may differ from its position in the Raft log. It also
// returns true while a proposal has an unknown outcome, because that proposal could still move the logged position.
// s.mu must be held. Only the flush goroutine calls it.
func (s *Sequence) diverged() bool {
	return s.term == s.a.lastTerm.Load() && s.dropped == nil && (s.state != s.replicated || s.a.inDoubt)
}

// releaseItem returns the sequence's current in-memory position as an engine.ReleaseItem, for use in a Raft log
// command.
func (s *Sequence) releaseItem() engine.ReleaseItem {
	return engine.ReleaseItem{ID: s.id, Epoch: s.epoch.Load(), State: s.state}
}
