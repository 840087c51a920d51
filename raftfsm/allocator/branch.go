package allocator

import (
	"context"

	"seqd/engine"
)

// Branch creates a database from a template. Each sequence in the new database starts at its exact position in the
// template, and the template keeps its own reservations. The flusher reads the positions and proposes the command,
// so no reservation is in flight at the time. Canceling ctx interrupts the wait for the flusher, but not the wait
// for the commit.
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

// exact returns the exact positions of a database's sequences, omitting those that are known to equal the
// replicated position.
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

// diverged reports whether the exact position differs from the replicated position, or may come to differ because a
// proposal with an unknown outcome is still applied. s.mu must be held. Only the flusher calls it.
func (s *Sequence) diverged() bool {
	return s.term == s.a.lastTerm.Load() && s.dropped == nil && (s.state != s.replicated || s.a.inDoubt)
}

// releaseItem returns the exact position in the form that log commands use.
func (s *Sequence) releaseItem() engine.ReleaseItem {
	return engine.ReleaseItem{ID: s.id, Epoch: s.epoch.Load(), State: s.state}
}
