package engine

import "iter"

// SequencesFrom returns the OIDs of the sequences in ascending order, without those below first. The time that it takes
// to start does not depend on their number.
func (d *Database) SequencesFrom(first OID) iter.Seq[OID] {
	return func(yield func(OID) bool) {
		nodeFrom(d.sequences.root, first, func(oid OID, _ *Sequence) bool { return yield(oid) })
	}
}
