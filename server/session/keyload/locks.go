package keyload

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/keyext"
)

// Loads take four kinds of locks, in this order:
//
//  1. The role, for a statement that loads rows outside a transaction block. pg_restore --jobs loads both tables at
//     once, and the two statements could otherwise deadlock on their sequences.
//  2. Each sequence whose rows or position the transaction loads.
//  3. The table sequence_requests, once a COPY commits batches.
//  4. The table sequence_keys, during a commit that has Pending work.
//
// Invariant: an open transaction block holds only locks on its own sequences. The arrival of sequence_keys concerns
// every sequence of the role, so it is recorded at commit.

// lock waits for the other loads that have locked an object, but not for an ordinary INSERT or DELETE. It returns the
// database as it is afterward.
func lock(s Session, oid engine.OID) (*engine.Database, error) {
	if err := s.Keys().LockKeys(oid, keyext.IntentLock); err != nil {
		return nil, err
	}
	return s.RequireDatabase()
}

// lockTable calls lock for a table of seqd_keys, if the extension is installed.
func lockTable(s Session, t keyext.Table) (*engine.Database, error) {
	db, err := s.RequireDatabase()
	if err != nil {
		return nil, err
	}

	if x, ok := db.Extension(keyext.Name); ok {
		if table, ok := db.Relation(x.Schema, string(t)); ok {
			return lock(s, table.Key().OID)
		}
	}

	return db, nil
}

// lockRows locks a sequence for which the running statement loads rows.
func lockRows(s Session, seq engine.OID) (*engine.Database, error) {
	if !s.InBlock() {
		if _, err := lock(s, s.CurrentRole().OID); err != nil {
			return nil, err
		}
	}
	return lock(s, seq)
}

// Pending is the work that a transaction's loads have left for its commit. A savepoint stores a copy.
type Pending struct {
	// supplied has the sequences for which sequence_keys has arrived, and no position since. The value is true if the
	// sequence needs an engine.KeysSuppliedMarker. A rollback to a savepoint does not restore deleted elements, which
	// can only leave a sequence suspended.
	supplied map[engine.OID]bool
	unknown  []engine.OID // The sequences that a position has suspended with engine.KeysUnknown.
}

// IsEmpty reports whether there is no work.
func (p *Pending) IsEmpty() bool { return len(p.supplied) == 0 && len(p.unknown) == 0 }

// supply notes the arrival of sequence_keys for each sequence whose keys the role may load.
func (p *Pending) supply(s Session, db *engine.Database) {
	p.supplied = maps.Clone(p.supplied)
	for seq := range db.Sequences {
		switch {
		case engine.CheckKeyed(seq) != nil || s.Keys().Allow(seq.OID, acl.Update) != nil:
		case db.MarkedCause(seq) == engine.KeysUnknown:
			put(&p.supplied, seq.OID, false)
		case needsTable(seq) && !s.CreatedByDump(seq.OID):
			put(&p.supplied, seq.OID, true)
		}
	}
}

// take applies the arrival of sequence_keys to a sequence whose position has followed in the same transaction. It
// reports whether the position would have found a marker.
func (p *Pending) take(s Session, seq *engine.Sequence) (marked bool, err error) {
	marked, ok := p.supplied[seq.OID]
	delete(p.supplied, seq.OID)
	if ok && s.Changes().Database().MarkedCause(seq) == engine.KeysUnknown {
		return false, ApplyAnnouncement(s, seq, "")
	}
	return marked, nil
}

// Finish does the work just before the commit. If a position and the table arrive in concurrent transactions, the one
// that commits second ends the suspension.
func (p *Pending) Finish(s Session) error {
	db, err := lockTable(s, keyext.Keys)
	if err != nil {
		return err
	}

	for _, oid := range slices.Sorted(maps.Keys(p.supplied)) {
		switch seq, ok := db.SequenceByOID(oid); {
		case !ok:
		case db.MarkedCause(seq) == engine.KeysUnknown:
			err = ApplyAnnouncement(s, seq, "")
		case p.supplied[oid]:
			err = s.Changes().SetMarker(engine.KeysSuppliedMarker(oid))
		}

		if err != nil {
			return err
		}
	}

	for _, oid := range p.unknown {
		marker := engine.KeysSuppliedMarker(oid)
		if seq, ok := db.SequenceByOID(oid); ok && db.MarkedCause(seq) == engine.KeysUnknown && db.HasMarker(marker) {
			if err := s.Changes().DropMarker(marker); err != nil {
				return err
			}
			if err := ApplyAnnouncement(s, seq, ""); err != nil {
				return err
			}
		}
	}

	return nil
}
