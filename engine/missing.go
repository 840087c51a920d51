package engine

import (
	"cmp"

	"seqd/engine/counters"
)

// Missing says which parts of a sequence's state are missing, and why. A sequence may serve only the calls that need
// none of them. The zero value means that the sequence is not suspended.
type Missing struct {
	Position Cause // Stops all calls.
	Keys     Cause // Stops the calls with a key.
	Secret   Cause // Stops all calls.

	// DumpedOffset is the key offset that a dump has announced for the missing keys. It applies when they are resumed.
	DumpedOffset uint64
}

// Missing decides whether a sequence of db may serve. Every check and every view must ask this function. It does not
// allocate memory unless the sequence is suspended, is being loaded or has kept keys.
//
// The argument set holds the keys of the sequence. A caller may pass nil if it ignores Missing.Keys, or if it is
// about to submit a call with a key, because Store.Apply rejects that call if the set is suspended.
func (c *Catalog) Missing(db *Database, seq *Sequence, set *counters.Set) Missing {
	var m Missing
	switch u, _ := db.Unpositioned(seq.OID); {
	case db.heldBy(c.holdID(), seq.OID):
		m.Position = Held
	case u.Suspended:
		m.Position = PositionNotLoaded
	}

	marked := db.MarkedCause(seq)
	if marked.OfSecret() {
		m.Secret = marked
	}

	switch {
	case marked.OfKeys():
		m.Keys = marked
		m.DumpedOffset = db.DumpedKeys(seq.OID).Offset
	case !CanHaveKeys(seq):
	case db.HasKeysExtension():
		if set.Suspended() {
			m.Keys = LostAllocations
		}
	case db.KeptKeys(seq.OID).Suspended:
		m.Keys = LostAllocations
	}

	return m
}

// OfAllCalls returns the cause for which nextval fails even without a key, or "". The secret precedes the position,
// because it must be set before the sequence can be advanced or resumed.
func (m Missing) OfAllCalls() Cause { return cmp.Or(m.Secret, m.Position) }

// Cause returns the cause to resolve first, or "" if the sequence is not suspended. A call with a key fails for it.
func (m Missing) Cause() Cause { return cmp.Or(m.OfAllCalls(), m.Keys) }
