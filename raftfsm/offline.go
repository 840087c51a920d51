package raftfsm

import (
	"slices"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// A node may return cached values of an offline sequence for up to an hour without contacting a leader. A command
// that invalidates those values is therefore recorded in codec.Cluster.Offline, until the leader confirms that no node
// can still return them. The record remembers the old period. Without it, a setval that follows a reduction of the
// period would wait only for the new period, although a partitioned node still uses the old one.
//
// Invariant: the records do not depend on the timing of background apply (see apply_async.go). Three kinds of entries
// change them outside that queue:
//   - A setval overtakes only commands that leave the sequence's period unchanged (engine.Conflicts). The two commands
//     commute, because a record keeps the highest index and the longest period.
//   - A confirmation overtakes only commands that cannot affect the records that it deletes.
//   - The removal of a member overtakes nothing.

// offlineView is the immutable state of offline sequences that readers load without a lock.
type offlineView struct {
	state     codec.OfflineState
	sequences []engine.SequenceID
}

// Offline returns the unconfirmed changes to offline sequences. The caller must not modify the result.
func (f *FSM) Offline() codec.OfflineState { return f.offline.Load().state }

// OfflineSequences returns the sequences that have the label option "offline", ordered by database and then by OID.
// The caller must not modify the result.
func (f *FSM) OfflineSequences() []engine.SequenceID { return f.offline.Load().sequences }

// publishOffline makes the current records and the given list of offline sequences visible to readers. The caller
// must hold f.mu.
func (f *FSM) publishOffline(sequences []engine.SequenceID) {
	f.offline.Store(&offlineView{f.state.Offline, sequences})
}

func listOffline(c *engine.Catalog) (ids []engine.SequenceID) {
	for db, seq := range c.OfflineSequences {
		ids = append(ids, engine.SequenceID{Database: db.OID, Sequence: seq.OID})
	}
	return slices.Clip(ids)
}

// offlineEffect describes what one command did to offline sequences.
type offlineEffect struct {
	index       uint64
	invalidated map[engine.SequenceID]uint32 // Period before the command, in seconds; 0 if the sequence only has a record.
	order       []engine.SequenceID          // The keys of invalidated, so that Apply does not iterate over a map.
	listChanged bool                         // The set of offline sequences may have changed.
}

// offlineEffectOf compares the catalogs before and after a command. The parameter "records" holds the unconfirmed
// changes before the command.
func offlineEffectOf(before, after *engine.Catalog, records []codec.OfflineChange, index uint64, c engine.Command, r engine.Result) offlineEffect {
	e := offlineEffect{index: index}
	if r.Err != nil {
		return e
	}
	switch c := c.(type) {
	case *engine.SetVal:
		e.addEffects(before, after, records, c.ID.Database, r.Effects)
	case *engine.Commit:
		e.addEffects(before, after, records, c.Database, r.Effects)
		e.listChanged = !before.SameOfflineSequences(after, c.Database)
	case *engine.CreateDatabase:
		e.listChanged = !before.SameOfflineSequences(after, c.Database.OID)
	case *engine.DropDatabase:
		e.addAll(before, records, func(database engine.OID) bool { return database == c.OID })
		e.listChanged = !before.SameOfflineSequences(after, c.OID)
	case *engine.SkipAll:
		e.addAll(before, records, func(engine.OID) bool { return true })
	}
	return e
}

func (e *offlineEffect) add(id engine.SequenceID, seconds uint32) {
	if e.invalidated == nil {
		e.invalidated = map[engine.SequenceID]uint32{}
	}
	if _, known := e.invalidated[id]; !known {
		e.order = append(e.order, id)
	}
	e.invalidated[id] = seconds
}

// addAll adds the offline sequences and the sequences with a record that belong to the selected databases.
func (e *offlineEffect) addAll(before *engine.Catalog, records []codec.OfflineChange, selected func(database engine.OID) bool) {
	for _, c := range records {
		if c.Node == "" && selected(c.ID.Database) {
			e.add(c.ID, 0)
		}
	}
	for db := range before.Databases {
		if selected(db.OID) {
			for seq := range db.OfflineSequences {
				e.add(engine.SequenceID{Database: db.OID, Sequence: seq.OID}, seq.Offline())
			}
		}
	}
}

// addEffects adds the sequences of one database that the effects invalidate, if they are offline sequences or have a
// record.
func (e *offlineEffect) addEffects(before, after *engine.Catalog, records []codec.OfflineChange, database engine.OID, effects []engine.Effect) {
	if len(effects) == 0 {
		return
	}
	oldDB, _ := before.DatabaseByOID(database)
	if len(records) == 0 && !oldDB.HasOfflineSequences() {
		return
	}
	newDB, _ := after.DatabaseByOID(database)
	recorded := make(map[engine.SequenceID]bool, len(records))
	for _, c := range records {
		recorded[c.ID] = true
	}
	for i := range effects {
		id := effects[i].ID
		was, existed := oldDB.SequenceByOID(id.Sequence)
		if !existed || was.Offline() == 0 && !recorded[id] {
			continue
		}
		is, exists := newDB.SequenceByOID(id.Sequence)
		if !exists || effects[i].EndsEpoch(e.index) || is.Name != was.Name || is.Schema != was.Schema || is.Offline() < was.Offline() {
			e.add(id, was.Offline())
		}
	}
}

// record adds or replaces the records of the invalidated sequences, and returns the wait that the command requires.
func (e *offlineEffect) record(s *codec.OfflineState) (wait codec.OfflineWait) {
	if len(e.invalidated) == 0 {
		return wait
	}
	old := map[engine.SequenceID]codec.OfflineChange{}
	list := make([]codec.OfflineChange, 0, len(s.Unconfirmed)+len(e.invalidated))
	for _, c := range s.Unconfirmed {
		if _, replaced := e.invalidated[c.ID]; !replaced {
			list = append(list, c)
		} else {
			old[c.ID] = c
		}
	}
	for _, id := range e.order {
		c := codec.OfflineChange{Index: max(e.index, old[id].Index), ID: id, Seconds: max(e.invalidated[id], old[id].Seconds)}
		list = append(list, c)
		wait = codec.OfflineWait{Index: e.index, Seconds: max(wait.Seconds, c.Seconds)}
	}
	slices.SortFunc(list, codec.OfflineChange.Compare)
	*s = codec.OfflineState{Latest: max(s.Latest, e.index), Unconfirmed: list}
	return wait
}

// applyOffline records and publishes the effect of a command that has been applied to f.store. The caller must hold
// f.mu.
func (f *FSM) applyOffline(e *offlineEffect) codec.OfflineWait {
	wait := e.record(&f.state.Offline)
	switch {
	case e.listChanged:
		f.publishOffline(listOffline(f.store.Catalog()))
	case wait.Index != 0:
		f.publishOffline(f.OfflineSequences())
	}
	return wait
}

// recordRemoval records that the entry at the given index removes a member, which may still hold an offline lease. It
// must be called before the member is removed. The caller must hold f.mu, which is released while waiting.
func (f *FSM) recordRemoval(index uint64, node string) {
	if f.state.Format < codec.OfflineFormat || !slices.ContainsFunc(f.state.Members, func(m codec.Member) bool { return m.ID == node }) {
		return
	}
	f.await() // A queued command may change the longest period.
	removal := codec.OfflineChange{Index: index, Node: node}
	for _, seq := range f.store.Catalog().OfflineSequences {
		removal.Seconds = max(removal.Seconds, seq.Offline())
	}
	var list []codec.OfflineChange
	for _, c := range f.state.Offline.Unconfirmed {
		if removal.Seconds = max(removal.Seconds, c.Seconds); c.Node != node {
			list = append(list, c)
		}
	}
	f.state.Offline = codec.OfflineState{Latest: index, Unconfirmed: append(list, removal)}
	f.publishOffline(f.OfflineSequences())
}

// confirmOffline deletes the records with the given indexes. The caller must hold f.mu, which is released while
// waiting.
func (f *FSM) confirmOffline(indexes []uint64) {
	if f.confirmationConflicts(indexes) {
		f.await()
	}
	_, f.state.Offline.Unconfirmed = splitRecords(f.state.Offline.Unconfirmed, indexes)
	f.publishOffline(f.OfflineSequences())
}

// splitRecords separates the records that have one of the indexes from the others.
func splitRecords(records []codec.OfflineChange, indexes []uint64) (matching, others []codec.OfflineChange) {
	indexes = slices.Sorted(slices.Values(indexes))
	for _, c := range records {
		if _, found := slices.BinarySearch(indexes, c.Index); found {
			matching = append(matching, c)
		} else {
			others = append(others, c)
		}
	}
	return matching, others
}

// confirmationConflicts reports whether a queued command may add or replace a record with one of the indexes.
func (f *FSM) confirmationConflicts(indexes []uint64) bool {
	if len(f.tasks.list) == 0 {
		return false
	}
	confirmed, _ := splitRecords(f.state.Offline.Unconfirmed, indexes)
	return slices.ContainsFunc(f.tasks.list, func(t *task) bool {
		return slices.Contains(indexes, t.index) || slices.ContainsFunc(confirmed, func(c codec.OfflineChange) bool { return t.mayInvalidate(c.ID) })
	})
}

// mayInvalidate reports whether the queued command can replace the record of a sequence.
func (t *task) mayInvalidate(id engine.SequenceID) bool {
	switch c := t.command.(type) {
	case *engine.Commit:
		return c.Database == id.Database && t.writes[id.Sequence] != nil
	case *engine.DropDatabase:
		return c.OID == id.Database
	case *engine.SkipAll:
		return true
	}
	return false
}
