package session

import (
	"seqd/engine"
	"seqd/server/sql/query"
)

// Running implements query.Session.
func (e evaluator) Running() *query.Running { return &e.s.account().running }

// checkNotConverting returns an error if ALTER TABLE is converting the rows of a table.
func (s *Session) checkNotConverting(table engine.OID) error {
	if !s.account().running.Converts(table) {
		return nil
	}
	t, _ := s.db().TableByOID(table)
	return query.ErrInUse("access", t.Name)
}

// RunTrigger implements query.Session. A dump can create triggers before it loads rows. A trigger that needs an
// unsupported feature or a skipped object must not cost the rows, so dump mode omits the call. Any role can enter
// dump mode, so this applies only to the table's owner, who could disable the trigger anyway.
func (e evaluator) RunTrigger(t *engine.Table, run func() error) (omitted bool, err error) {
	s := e.s
	r := e.s.restorer()
	if r == nil || !s.identity.Owns(t.Owner) || e.Running().InTrigger() {
		return false, run()
	}

	undo := s.internalSavepoint()
	deferred := s.tx.deferred
	err = run()
	if !r.OmitsTrigger(err) {
		return false, err
	}

	undo()
	s.tx.deferred.rollbackTo(deferred)
	return true, nil
}
