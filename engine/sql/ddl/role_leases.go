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

// reassignLeases gives the worker ID leases of a role to a new owner, within that owner's limit. DROP OWNED has no
// counterpart, because the holders can go on using their worker IDs through another login.
func (s *executor) reassignLeases(role engine.OID, to *engine.Role) error {
	// Unlike DDL, a lease is acknowledged before the other nodes have applied it.
	if err := s.Evaluator().CatchUp(); err != nil {
		return err
	}
	related := engine.Access{Catalog: s.Catalog()}.ShareGroup(role, to.OID)
	var labels []engine.Object
	for _, w := range s.leasesOf(role) {
		if w.Ended {
			continue
		}
		if w.Owner = to.OID; !related { // The new owner's groups do not identify the holder's next login.
			w.Holder.Role = engine.Reassigned
		}
		labels = append(labels, w.Object())
	}
	if len(labels) == 0 {
		return nil
	}
	err := s.Changes().PutAll(labels)
	if err == nil && len(s.leasesOf(to.OID)) > engine.MaxLeases {
		return engine.ErrTooManyLeases(to.Name)
	}
	return err
}
