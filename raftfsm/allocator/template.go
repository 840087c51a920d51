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

// AwaitTemplate must precede the execution of an engine.CreateDatabase. It waits for the transactions that have locked
// a sequence of the template, because these transactions can have returned values that are not committed. The node that
// runs CREATE DATABASE notices only its own sessions in the template, so the leader must check the locks. After
// templateWait, AwaitTemplate fails with 55006 (object_in_use).
func (a *Allocator) AwaitTemplate(owner uint64, template engine.OID) error {
	ctx, cancel := context.WithTimeout(context.Background(), templateWait)
	defer cancel()

	for _, s := range a.handlesOf(template) {
		if s.Free(owner) {
			continue
		}

		err := a.AwaitUnlock(ctx, owner, s.id)
		switch {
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
