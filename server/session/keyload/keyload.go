// Package keyload keeps a dump from loading a sequence without its keys, which would then repeat their values. It
// decides when a load suspends and resumes keys. batches.go handles a COPY with too many keys for one transaction.
//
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
// lockLoads, and keys that arrive second end the suspension.
package keyload

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
)

// Session is the session that loads keys.
type Session interface {
	// Database returns the database as the transaction sees it, or nil if it has been dropped. RequireDatabase returns
	// an error in that case.
	Database() *engine.Database
	RequireDatabase() (*engine.Database, error)
	// Changes returns the transaction's uncommitted changes.
	Changes() *engine.Tx
	// Keys returns the means to read and lock the keys of sequences.
	Keys() keyext.Transaction
	// Loads returns the loads that can be other jobs of the session's restore.
	Loads() *restore.Loads
	// DatabaseOID returns the OID of the session's database.
	DatabaseOID() engine.OID
	// RestoringDump reports whether the running statement is in restore mode.
	RestoringDump() bool
	// SuspensionsEnforced reports whether every node enforces engine.SuspensionMarker.
	SuspensionsEnforced() (bool, error)
	// SetSuspension makes the transaction suspend a sequence and warns the client, or resumes it if the cause is empty.
	SetSuspension(seq *engine.Sequence, cause engine.Cause) error
	// Notice sends a warning to the client.
	Notice(*sqlstate.Error)
}

// State holds what one session has loaded. The zero value is ready to use.
type State struct {
	load *restore.Load // Nil until join is called.
	// keyed has the sequences for which the running statement has loaded rows of sequence_keys, with any announcement.
	keyed map[engine.OID]engine.DumpedKeys
	// requested has the sequences for which a dump has loaded requests that warnOfSharedValues has not checked.
	requested map[engine.OID]bool
	offStep   engine.OID // The last sequence for which warnOffStep has warned.
}

// join returns the state that the session shares with the other jobs of its restore.
func (st *State) join(s Session) *restore.Load {
	if st.load == nil {
		st.load = s.Loads().Join(s.DatabaseOID())
	}
	return st.load
}

// EndDump is called when the session begins another dump or closes.
func (st *State) EndDump() {
	if st.load != nil {
		st.load.Leave()
		st.load = nil
	}
}

// PositionLoaded is called after a dump has set the position of a sequence. dataOnly is true if the dump is the output
// of pg_dump and has not created the sequence.
func (st *State) PositionLoaded(s Session, oid engine.OID, dataOnly bool) error {
	seq, err := s.Keys().Sequence(oid)
	if err != nil || engine.CheckKeyed(seq) != nil {
		return nil // The sequence was replaced during the call, or cannot have keys.
	}
	if err := st.warnOfSharedValues(s, seq); err != nil {
		return err
	}
	needsTable, err := needsKeysTable(s, seq, dataOnly)
	if err != nil {
		return err
	}
	covered := needsTable && st.join(s).Covers(oid)
	if db := s.Database(); db == nil || db.DumpedKeys(oid) == (engine.DumpedKeys{}) && (!needsTable || covered && db.Suspension(seq) == "") {
		return nil
	}
	db, err := lockLoads(s)
	if err != nil {
		return err
	}
	covered = covered || needsTable && st.join(s).Covers(oid)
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
	return Settle(s, seq, cause)
}

// needsKeysTable reports whether a position from a dump is incomplete without the table sequence_keys, regardless of
// announcements.
func needsKeysTable(s Session, seq *engine.Sequence, dataOnly bool) (bool, error) {
	db := s.Database()
	if db == nil || !db.HasKeysExtension() || !dataOnly {
		return false, nil
	}
	if seq.OwnedBy.Table == engine.InvalidOID || db.Suspension(seq) == engine.KeysUnknown {
		return true, nil
	}
	set, err := new(keyext.Reader).Counters(s.Keys(), seq.OID)
	return set.Len() > 0, err
}

// KeyLoaded is called for each row that a statement inserts into a table of seqd_keys.
func (st *State) KeyLoaded(s Session, t keyext.Table, seq *engine.Sequence, value int64) {
	switch {
	case !s.RestoringDump():
		st.warnOffStep(s, seq, value)
	case t == keyext.Keys:
		st.AnnouncementLoaded(s, seq, engine.DumpedKeys{})
	case !seq.Params.Cycle:
		if st.requested == nil {
			st.requested = map[engine.OID]bool{}
		}
		st.requested[seq.OID] = true
	}
}

// warnOfSharedValues warns of the requests in a dump that another statement could not load (see engine.ChangeKeys.Unique).
// It reads all requests, so it runs only once, at the position that follows the rows.
func (st *State) warnOfSharedValues(s Session, seq *engine.Sequence) error {
	if !st.requested[seq.OID] {
		return nil
	}
	delete(st.requested, seq.OID)
	set, err := s.Keys().Counters(seq.OID)
	if err != nil {
		return err
	}
	w := engine.CheckUniqueRequests(seq, set, s.Changes().KeyChanges())
	if key, value, found := set.StoredTwice(); found {
		w = engine.ErrSharedValue(seq, key, value)
	}
	if w != nil {
		w.Severity = sqlstate.SeverityWarning
		s.Notice(w)
	}
	return nil
}

// AnnouncementLoaded is called for a row of sequence_keys that holds an announcement. It accepts the row only in restore
// mode. The row follows the sequence's keys, so it counts as one of them.
func (st *State) AnnouncementLoaded(s Session, seq *engine.Sequence, keys engine.DumpedKeys) bool {
	if !s.RestoringDump() {
		return false
	}
	if st.keyed == nil {
		st.keyed = map[engine.OID]engine.DumpedKeys{}
	}
	st.keyed[seq.OID] = st.keyed[seq.OID].Merge(keys)
	return true
}

// warnOffStep warns if a key is loaded with a value that is not a multiple of INCREMENT away from START. The key then
// returns the values of another sequence that is interleaved with this one. It warns once for a run of such rows.
func (st *State) warnOffStep(s Session, seq *engine.Sequence, value int64) {
	p := &seq.Params
	if p.Cycle || (value%p.Increment-p.Start%p.Increment)%p.Increment == 0 || st.offStep == seq.OID {
		return
	}
	st.offStep = seq.OID
	s.Notice(sqlstate.Warningf(sqlstate.Warning, "sequence \"%s\" with START %d and INCREMENT %d does not return %d", seq.Name, p.Start, p.Increment, value).
		WithDetail("A key that continues from this value can return the same values as an interleaved sequence.").
		WithHint("Add ((START - value) %% INCREMENT + INCREMENT) %% INCREMENT to each value that you load."))
}

// BeginTable is called before an INSERT or a COPY loads rows of a dump into sequence_keys. The caller must call finish
// if the statement succeeds.
func (st *State) BeginTable(s Session) (finish func() error) {
	st.keyed = nil
	return func() error { return st.tableLoaded(s) }
}

// tableLoaded makes the transaction resume the sequences that were waiting for the rows of the statement.
func (st *State) tableLoaded(s Session) error {
	load, keyed, db := st.join(s), st.keyed, s.Database()
	st.keyed = nil
	oids := slices.Sorted(maps.Keys(keyed))
	marked := func(oid engine.OID) bool {
		return db.DumpedKeys(oid).Merge(keyed[oid]) != (engine.DumpedKeys{}) || db.HasMarker(engine.SuspensionMarker(oid, ""))
	}
	if load.Settled() && db != nil && !slices.ContainsFunc(oids, marked) {
		load.KeysLoaded()
		return nil
	}
	db, err := lockLoads(s)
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
		if err := s.Changes().SetDumpedKeys(oid, dumped); err != nil {
			return err
		}
		switch cause := db.Suspension(seq); {
		case cause.OfSecret():
		case arrived && (dumped.Suspended || cause == engine.SourceSuspended):
			err = Settle(s, seq, engine.SourceSuspended)
		case arrived || cause == engine.KeysUnknown:
			err = Settle(s, seq, "")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockLoads waits for the transactions that are loading keys, and keeps others waiting until this transaction ends.
// It returns the database as it is afterward.
func lockLoads(s Session) (*engine.Database, error) {
	if db := s.Database(); db != nil {
		if x, ok := db.Extension(keyext.Name); ok {
			if err := s.Keys().LockKeys(keyext.Tables(db, x)[0].OID, engine.ShareUpdateExclusive); err != nil {
				return nil, err
			}
		}
	}
	return s.RequireDatabase()
}

// Settle records that data of a sequence has arrived from a dump. The cause is empty if its keys are complete.
func Settle(s Session, seq *engine.Sequence, cause engine.Cause) error {
	enforced, err := s.SuspensionsEnforced()
	if err != nil {
		return err
	}
	tx := s.Changes()
	db := tx.Database()
	pending := engine.DumpedKeys{Offset: db.DumpedKeys(seq.OID).Offset}
	switch {
	case pending.Offset == 0:
	case enforced && db.HasKeysExtension():
		err, pending.Offset = keyext.RaiseOffset(s.Keys(), seq, pending.Offset), 0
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
	return s.SetSuspension(seq, cause)
}
