package ddl

import (
	"seqd/engine"
)

// lockFound locks a relation that DDL has looked up, if it is a table. If who had the lock has changed, renamed
// or dropped it, the caller has to look it up again (RangeVarGetRelidExtended).
func (s *executor) lockFound(found engine.Relation, mode engine.LockModes) (again bool, err error) {
	t, ok := tableWithRows(found)
	if !ok || !s.OthersKnow(t.OID) {
		return false, nil
	}
	if err := s.LockTable(t.OID, mode); err != nil {
		return false, err
	}
	return s.Outdated(t), nil
}
