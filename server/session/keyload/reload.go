package keyload

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// WarnIfOnlyReloaded is called at COMMIT for each sequence whose keys the transaction has changed and locked. After a
// restore, any load counts as a comparison with the values in use, so that resuming the keys no longer warns.
// engine.DeleteRequestsProcedure loads keys without such a comparison, so its commit warns instead.
func WarnIfOnlyReloaded(s Session, oid engine.OID) error {
	set, err := s.Keys().Counters(oid)
	if err != nil || !set.Stale() || !onlyReloads(s.Changes().KeyChanges(), oid) {
		return err
	}

	if seq, ok := s.Database().SequenceByOID(oid); ok {
		s.Notice(sqlstate.Warningf(sqlstate.Warning,
			"the keys of sequence \"%s\" still have the values from the restored data", seq.Name).
			WithDetail("They repeat any values that were returned later. " +
				"This transaction has loaded them again, so resuming them will not warn about that.").
			WithHint("Before clients use the sequence, run seqd advance, " +
				"or insert the last value of every key into sequence_keys."))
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
