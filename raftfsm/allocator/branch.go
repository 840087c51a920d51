package allocator

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// templateWait is how long CREATE DATABASE waits for the locks in its template. It is shorter than the timeout of a
// forwarded request.
const templateWait = 2 * time.Second

// AwaitTemplate must precede Branch. It waits for the transactions that have locked a sequence of the template, because
// they can have returned values that are not committed. A node notices only its own sessions in the template.
func (a *Allocator) AwaitTemplate(owner uint64, template engine.OID) error {
	ctx, cancel := context.WithTimeout(context.Background(), templateWait)
	defer cancel()
	for _, s := range a.handles() {
		if s.id.Database != template || s.Free(owner) {
			continue
		}
		switch err := a.AwaitUnlock(ctx, owner, s.id); {
		case err != nil && ctx.Err() != nil:
			return sqlstate.New(sqlstate.ObjectInUse, "source database is being accessed by other users").
				WithDetail("A transaction on another node has locked one of its sequences.").
				WithHint("End that transaction, which pg_locks shows.")
		case err != nil && s.Dropped() == nil:
			return err
		}
	}
	return nil
}

// Branch creates a database from a template. Each sequence in the new database continues from the last value
// allocated in the template. The template's sequences keep their reserved values.
//
// The work runs on the goroutine that proposes reservations, so that no reservation is in flight while the
// positions are read. Canceling ctx interrupts the wait for that goroutine, but not the wait for the commit.
func (a *Allocator) Branch(ctx context.Context, c *engine.CreateDatabase,
	propose func(*engine.CreateDatabase) (engine.Result, error)) (r engine.Result, err error) {
	command := *c
	refused := a.runOnFlusher(ctx, func() {
		command.Exact = a.exact(command.Template)
		a.assertIntact()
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

// diverged reports whether the sequence's position in memory may differ from its position in the Raft log. This
// includes the time during which the outcome of a proposal is unknown, because that proposal could still change the
// log. s.mu must be held. Only the flush goroutine calls this method.
func (s *Sequence) diverged() bool {
	return s.term == s.a.lastTerm.Load() && s.dropped == nil && (s.state != s.replicated || s.a.inDoubt)
}

// releaseItem returns the sequence's current in-memory position as an engine.ReleaseItem, for use in a Raft log
// command.
func (s *Sequence) releaseItem() engine.ReleaseItem {
	s.checkPosition(s.state)
	return engine.ReleaseItem{ID: s.id, Epoch: s.epoch.Load(), State: s.state, Seen: s.serial}
}
