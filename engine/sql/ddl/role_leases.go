package ddl

import (
	"seqd/engine"
)

// leasesOf returns the worker ID leases of a role in this database, including those that have been ended.
func (s *executor) leasesOf(role engine.OID) (list []*engine.WorkerID) {
	for w := range s.Database().WorkerIDs {
		if w.Owner == role {
			list = append(list, w)
		}
	}
	return list
}

// changeLeases stores the change that edit makes to each lease of a role that has not been ended. It returns the
// number of those leases.
func (s *executor) changeLeases(role engine.OID, edit func(*engine.WorkerID)) (int, error) {
	// Unlike DDL, a lease is acknowledged before the other nodes have applied it.
	if err := s.Evaluator().CatchUp(); err != nil {
		return 0, err
	}
	var labels []engine.Object
	for _, w := range s.leasesOf(role) {
		if !w.Ended {
			edit(w)
			labels = append(labels, w.Object())
		}
	}
	if len(labels) == 0 {
		return 0, nil
	}
	return len(labels), s.Changes().PutAll(labels)
}

// endLeases ends the worker ID leases of a role for DROP OWNED. It must not drop them, because their holders can use
// the worker IDs until the leases expire.
func (s *executor) endLeases(role engine.OID) error {
	_, err := s.changeLeases(role, func(w *engine.WorkerID) { w.Ended = true })
	return err
}

// reassignLeases gives the worker ID leases of a role to a new owner, within that owner's limit.
func (s *executor) reassignLeases(role engine.OID, to *engine.Role) error {
	n, err := s.changeLeases(role, func(w *engine.WorkerID) { w.Owner = to.OID })
	if err == nil && n > 0 && len(s.leasesOf(to.OID)) > engine.MaxLeases {
		return engine.ErrTooManyLeases(to.Name)
	}
	return err
}
