package session

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// A row can hold a counter, which a restore sets back like a sequence. During a hold (see engine.Catalog.OnHold), only
// superusers therefore change rows, in order to repeat the changes that were lost.

// AllowRowChanges implements query.Session. It judges the session's own role, because applications usually reach a
// counter through a SECURITY DEFINER function.
func (e evaluator) AllowRowChanges(table engine.OID) error {
	s := e.s
	if engine.IsTemporary(table) {
		return nil
	}

	s.tryCurrent()
	if s.identity.OuterRole().Superuser {
		return nil
	}
	if s.catalog().OnHold() {
		return errRowsHeld()
	}

	s.tx.unprivileged = true
	return nil
}

// checkRowsAtCommit returns an error if a hold has begun since AllowRowChanges admitted a role that is not a superuser.
func (s *state) checkRowsAtCommit() error {
	if s.tx.unprivileged && s.catalog().OnHold() {
		return errRowsHeld()
	}
	return nil
}

func errRowsHeld() error {
	return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "cannot change rows while the cluster is on hold").
		WithDetail("The cluster was restored or recovered, so a counter in a row may be behind the values in use.").
		WithHint("Retry after the operator has finished %s. To repeat a lost change, connect as a superuser.",
			engine.RestoreProcedure)
}
