package engine

import (
	"iter"
	"math/bits"
)

// SequencesFrom returns the OIDs of the sequences in ascending order, without those below first. The time that it takes
// to start does not depend on their number.
func (d *Database) SequencesFrom(first OID) iter.Seq[OID] {
	return func(yield func(OID) bool) {
		if d.sequences.root != nil {
			keysFrom(d.sequences.root, first, yield)
		}
	}
}

// keysFrom yields the keys of a subtree that are not below first. It returns false if yield has done so.
func keysFrom[V any](n *node[V], first OID, yield func(OID) bool) bool {
	if n.first < first && !covers(n, first) {
		return true
	}

	for _, c := range n.children {
		if !keysFrom(c, first, yield) {
			return false
		}
	}

	for rest := n.occupied; n.level == 0 && rest != 0; rest &= rest - 1 {
		if oid := n.first + OID(bits.TrailingZeros64(rest)); oid >= first && !yield(oid) {
			return false
		}
	}

	return true
}
