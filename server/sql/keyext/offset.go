package keyext

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
)

// After seqd.resume has skipped values, an absent key starts after the key offset, because lost log entries may have
// allocated the values before it. A row that loads such a key must therefore not create it within the offset.
//
// Invariant: a transaction reads the offset only in Lock, so the offset stays the same until the transaction commits.
//
// An ordinary load calls Lock only at COMMIT, so that an open import delays no other statement. A load into a suspended
// sequence calls it at once, so that seqd.resume waits for the missing keys.

// The lock modes for the keys of a sequence. Allocations take no lock.
const (
	// LoadLock is for loads and deletions, which run concurrently with each other.
	LoadLock = engine.RowExclusive
	// IntentLock keeps other transactions from changing the offset, but admits loads.
	IntentLock = engine.ShareUpdateExclusive
	// OffsetLock is for resuming the keys, and for changing the offset or its meaning. It excludes all three.
	OffsetLock = engine.ShareRowExclusive
)

// Lock locks the keys of a sequence until the transaction ends. The first call also reads the key offset, and applies
// it to the keys that the transaction has loaded so far.
func Lock(s Transaction, seq engine.OID, mode engine.LockModes) error {
	if err := s.LockKeys(seq, mode); err != nil {
		return err
	}

	tx := s.Changes()
	if _, locked := tx.KeyOffset(seq); locked {
		return nil
	}

	set, err := s.Counters(seq)
	if err != nil {
		return err
	}

	tx.NoteKeyOffset(seq, set.Offset())

	definition, exists := s.Database().SequenceByOID(seq)
	if !exists || set.Offset() == 0 {
		return nil
	}

	loaded := tx.LoadedKeys(definition)
	for _, key := range slices.Sorted(maps.Keys(loaded)) {
		if err := skipOffset(s, seq, key, loaded[key]); err != nil {
			return err
		}
	}

	return nil
}

// applyOffset is called before a row loads a key, and applies the key offset if the transaction has locked the keys. If
// it has not, applyOffset takes LoadLock for a suspended sequence or during the load of a dump. In any other case it
// leaves the offset to a later call of Lock.
func applyOffset(s Transaction, seq *engine.Sequence, key string, value int64) error {
	tx := s.Changes()

	if _, locked := tx.KeyOffset(seq.OID); !locked && !tx.DefersKeyOffset(seq.OID) {
		// The statement's lock on the table has brought this node up to date.
		set, err := s.Counters(seq.OID)
		if err != nil {
			return err
		}

		suspended := s.Catalog().Missing(s.Database(), seq, set).Cause() != ""
		if suspended || s.RestoringDump() { // A dump can commit its rows in batches.
			if err := Lock(s, seq.OID, LoadLock); err != nil {
				return err
			}
		} else {
			tx.DeferKeyOffset(seq.OID)
		}
	}

	return skipOffset(s, seq.OID, key, value)
}

// skipOffset makes an absent key skip to the end of the offset, if the key is loaded with a value before that end. It
// does nothing until Lock has been called, and nothing for a sequence with CYCLE.
func skipOffset(s Transaction, oid engine.OID, key string, value int64) error {
	offset, locked := s.Changes().KeyOffset(oid)
	if !locked || offset == 0 {
		return nil
	}

	// The offset counts in the definition that the previous holder of the lock has left.
	seq, err := s.Sequence(oid)
	if err != nil {
		return err
	}
	if seq.Params.Cycle {
		return nil
	}

	skipped, within := withinOffset(seq.Params, offset, value)
	if !within {
		return nil
	}

	set, err := s.Counters(oid)
	if err != nil {
		return err
	}
	if _, exists := set.Get(key); exists {
		return nil
	}

	return s.Changes().LoadKey(seq, key, skipped)
}

// withinOffset returns the last value that an offset skips, and reports whether a key's value comes before it.
func withinOffset(p sequence.Params, offset uint64, value int64) (skipped int64, within bool) {
	skipped = sequence.Skip(p, sequence.State{LastValue: p.Start}, offset).LastValue
	if p.Increment > 0 {
		return skipped, value < skipped
	}
	return skipped, value > skipped
}

// RaiseOffset takes OffsetLock, and raises the key offset to the offset from a dump. If the committed offset is lower
// and the sequence has no CYCLE, it also moves the existing keys past the new offset, because they may be older copies
// of keys that the source has lost.
func RaiseOffset(s Transaction, seq *engine.Sequence, offset uint64) error {
	if err := Lock(s, seq.OID, OffsetLock); err != nil {
		return err
	}

	set, err := s.Counters(seq.OID)
	if err != nil {
		return err
	}

	if set.Len() > 0 && set.Offset() < offset && !seq.Params.Cycle {
		for key, value := range set.All {
			skipped, within := withinOffset(seq.Params, offset, value)
			if !within {
				continue
			}
			if err := s.Changes().LoadKey(seq, key, skipped); err != nil {
				return err
			}
		}
	}

	return s.Changes().RaiseKeyOffset(seq, offset)
}

// RestoreKept gives a sequence back the key offset and the suspension that it had when the extension was dropped.
func RestoreKept(s Transaction, seq *engine.Sequence, kept engine.DumpedKeys) error {
	tx := s.Changes()

	if kept.Offset != 0 {
		if err := RaiseOffset(s, seq, kept.Offset); err != nil {
			return err
		}

		// Unlike the offset of a dump, this one also applies to the transaction's own loads.
		if offset, _ := tx.KeyOffset(seq.OID); offset < kept.Offset {
			tx.NoteKeyOffset(seq.OID, kept.Offset)
		}
	}

	if kept.Suspended {
		return tx.SuspendKeys(seq)
	}

	return nil
}
