package ddl

import (
	"seqd/engine"
)

// countLeases returns the number of worker ID leases of a role in this database, including those that have been ended.
func (s *executor) countLeases(role engine.OID) (n int) {
	for w := range s.Database().WorkerIDs {
		if w.Owner == role {
			n++
		}
	}
	return n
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
	for w, version := range s.Database().WorkerIDs {
		if w.Owner != role || w.Ended {
			continue
		}

		w.Owner = to.OID
		if !related { // The new owner's groups do not identify the holder's next login.
			w.Holder.Role = engine.Reassigned
		}

		label := w.Object()
		label.Version = version
		labels = append(labels, label)
	}

	if len(labels) == 0 {
		return nil
	}

	err := s.Changes().PutAll(labels)
	if err == nil && s.countLeases(to.OID) > engine.MaxLeases {
		return engine.ErrTooManyLeases(to.Name)
	}

	return err
}
