package keyload

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// CheckReload is called at COMMIT for each sequence whose keys the transaction has changed and locked. After a restore,
// any load counts as a comparison with the values in use, and lets seqd.resume proceed without a skip.
// engine.DeleteRequestsProcedure loads keys without such a comparison, so its commit fails until there has been one.
func CheckReload(s Session, oid engine.OID) error {
	set, err := s.Keys().Counters(oid)
	if err != nil || !set.Stale() || !onlyReloads(s.Changes().KeyChanges(), oid) {
		return err
	}

	if seq, ok := s.Database().SequenceByOID(oid); ok {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"cannot reload the keys of sequence \"%s\", because they still have the values from the restored data", seq.Name).
			WithDetail("They would count as up to date, and repeat any values that were returned later.").
			WithHint("First run seqd advance, or insert the last value of every key into sequence_keys without deleting any. Then try again.")
	}

	return nil
}

// onlyReloads reports whether the changes load keys of a sequence, all with the values that they delete, and skip no
// values.
func onlyReloads(changes []engine.ChangeKeys, seq engine.OID) (reloads bool) {
	deleted := map[engine.KeyValue]bool{}
	for _, c := range changes {
		if c.Sequence != seq {
			continue
		}
		if len(c.Requests) > 0 || c.Skip > 0 {
			return false
		}

		for _, k := range c.Delete {
			deleted[k] = true
		}

		for _, k := range c.Load {
			if !deleted[k] {
				return false
			}
			reloads = true
		}
	}

	return reloads
}
