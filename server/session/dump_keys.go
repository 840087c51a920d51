package session

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/sql/keyext"
)

// A dump has the keys of a sequence in the table sequence_keys, which pg_dump omits with options such as -n and -t.
// Every dump with data calls setval, even on a sequence that was used only with keys. That call suspends the keys,
// unless there is evidence that none are missing:
//
//   - If the dump announces that the sequence has keys (engine.DumpedKeys), rows for the sequence must arrive.
//   - If the dump has created the sequence without an announcement, the sequence has no keys.
//   - Otherwise, as in a data-only dump, the table must arrive (restore.Load). The sequence of a serial or identity
//     column is exempt while it has no keys here, so that copying a table's rows raises no alert.
//
// Invariant: the result does not depend on whether the position or the keys arrive first. Both decide under the lock of
// lockKeyLoads, and keys that arrive second end the suspension.

// positionLoaded is called after a dump has set the position of a sequence.
func (s *Session) positionLoaded(oid engine.OID) error {
	seq, err := s.sequenceByOID(oid)
	if err != nil || engine.CheckKeyed(seq) != nil {
		return nil // The sequence was replaced during the call, or cannot have keys.
	}
	needsTable, err := s.needsKeysTable(seq)
	if err != nil {
		return err
	}
	covered := needsTable && s.joinLoad().Covers(oid)
	if db := s.db(); db == nil || db.DumpedKeys(oid) == (engine.DumpedKeys{}) && (!needsTable || covered && db.Suspension(seq) == "") {
		return nil
	}
	db, err := s.lockKeyLoads()
	if err != nil {
		return err
	}
	covered = covered || needsTable && s.joinLoad().Covers(oid)
	dumped, cause := db.DumpedKeys(oid), db.Suspension(seq)
	switch {
	case cause.OfSecret():
		return nil
	case dumped.Suspended || cause == engine.SourceSuspended:
		cause = engine.SourceSuspended
	case dumped.Present:
		cause = engine.KeysNotLoaded
	case cause == engine.KeysUnknown && covered:
		cause = ""
	case cause == "" && needsTable && !covered:
		cause = engine.KeysUnknown
	}
	return s.settleKeys(seq, cause)
}

// needsKeysTable reports whether a position from a dump is incomplete without the table sequence_keys, regardless of
// announcements.
func (s *Session) needsKeysTable(seq *engine.Sequence) (bool, error) {
	db := s.db()
	if db == nil || !db.HasKeysExtension() || !s.loadsPgDump() || s.dumpState().created(seq.OID) {
		return false, nil
	}
	if seq.OwnedBy.Table == engine.InvalidOID || db.Suspension(seq) == engine.KeysUnknown {
		return true, nil
	}
	set, err := new(keyext.Reader).Counters(evaluator{s}, seq.OID)
	return set.Len() > 0, err
}

// KeyLoaded implements keyext.Session.
func (e evaluator) KeyLoaded(t keyext.Table, seq *engine.Sequence, value int64) {
	switch {
	case !e.s.restoringDump():
		e.s.warnOffStep(seq, value)
	case t == keyext.Keys:
		e.AnnouncementLoaded(seq, engine.DumpedKeys{})
	}
}

// AnnouncementLoaded implements keyext.Session. The row follows the sequence's keys, so it counts as one of them.
func (e evaluator) AnnouncementLoaded(seq *engine.Sequence, keys engine.DumpedKeys) bool {
	if !e.s.restoringDump() {
		return false
	}
	d := e.s.dumpState()
	if d.keyed == nil {
		d.keyed = map[engine.OID]engine.DumpedKeys{}
	}
	d.keyed[seq.OID] = d.keyed[seq.OID].Merge(keys)
	return true
}

// keysLoaded is called after an INSERT or a COPY has loaded rows of a dump into sequence_keys. It makes the transaction
// resume the sequences that were waiting for those rows.
func (s *Session) keysLoaded() error {
	load, keyed, db := s.joinLoad(), s.dump.keyed, s.db()
	s.dump.keyed = nil
	oids := slices.Sorted(maps.Keys(keyed))
	marked := func(oid engine.OID) bool {
		return db.DumpedKeys(oid).Merge(keyed[oid]) != (engine.DumpedKeys{}) || db.HasMarker(engine.SuspensionMarker(oid, ""))
	}
	if load.Settled() && db != nil && !slices.ContainsFunc(oids, marked) {
		load.KeysLoaded()
		return nil
	}
	db, err := s.lockKeyLoads()
	if err != nil {
		return err
	}
	affected := append(load.KeysLoaded(), oids...)
	slices.Sort(affected)
	for _, oid := range slices.Compact(affected) {
		seq, ok := db.SequenceByOID(oid)
		if !ok || !marked(oid) {
			continue
		}
		announced, arrived := keyed[oid]
		dumped := db.DumpedKeys(oid).Merge(announced)
		if err := s.changes().SetDumpedKeys(oid, dumped); err != nil {
			return err
		}
		switch cause := db.Suspension(seq); {
		case cause.OfSecret():
		case arrived && (dumped.Suspended || cause == engine.SourceSuspended):
			err = s.settleKeys(seq, engine.SourceSuspended)
		case arrived || cause == engine.KeysUnknown:
			err = s.settleKeys(seq, "")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockKeyLoads waits for the transactions that are loading keys, and keeps others waiting until this transaction ends.
// It returns the database as it is afterward.
func (s *Session) lockKeyLoads() (*engine.Database, error) {
	if db := s.db(); db != nil {
		if x, ok := db.Extension(keyext.Name); ok {
			if _, err := s.takeLock(engine.TableKey(s.database, keyext.Tables(db, x)[0].OID), engine.ShareUpdateExclusive, false); err != nil {
				return nil, err
			}
		}
	}
	if db := s.db(); db != nil {
		return db, nil
	}
	return nil, s.errNoDatabase()
}

// settleKeys records that data of a sequence has arrived from a dump. The cause is empty if its keys are complete.
func (s *Session) settleKeys(seq *engine.Sequence, cause engine.Cause) error {
	enforced, err := s.suspensionsEnforced()
	if err != nil {
		return err
	}
	tx := s.changes()
	db := tx.Database()
	pending := engine.DumpedKeys{Offset: db.DumpedKeys(seq.OID).Offset}
	switch {
	case pending.Offset == 0:
	case enforced && db.HasKeysExtension():
		err, pending.Offset = keyext.RaiseOffset(evaluator{s}, seq, pending.Offset), 0
	case cause == "":
		cause = engine.KeysNotLoaded // seqd.resume applies the offset.
	}
	if err == nil && cause != "" && !enforced && db.HasKeysExtension() {
		err = tx.SuspendKeys(seq)
	}
	if err == nil {
		err = tx.SetDumpedKeys(seq.OID, pending)
	}
	if err != nil {
		return err
	}
	return s.setSuspension(seq, cause)
}
