package raftfsm

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// A node may return cached values of an offline sequence for up to an hour without contacting a leader. A command
// that invalidates those values is therefore recorded in codec.Cluster.Offline, until the leader confirms that no node
// can still return them. The record remembers the old period. Without it, a setval that follows a reduction of the
// period would wait only for the new period, although a partitioned node still uses the old one. The record
// also remembers the names that the sequence has lost. A command that reuses one of them waits too, because a
// partitioned node would answer for the new sequence with values of the old one.
//
// Invariant: the records do not depend on the timing of background apply (see apply_async.go). Three kinds of entries
// change them outside that queue:
//   - A setval overtakes only commands that leave the sequence's period unchanged (engine.Conflicts), and that cannot
//     replace an existing record of the sequence. A command that replaced the record after the setval would wait for
//     the setval's period. The setval commutes with the commands that it overtakes, because a record keeps the highest
//     index and the longest period.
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
	f.offline.Store(&offlineView{state: f.state.Offline, sequences: sequences})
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
	keepsNames  bool // The cluster's format has OfflineChange.Names.
	invalidated map[engine.SequenceID]invalidation
	order       []engine.SequenceID // The keys of invalidated, so that Apply does not iterate over a map.
	listChanged bool                // The set of offline sequences may have changed.
}

// invalidation describes a sequence before the command that invalidated it.
type invalidation struct {
	seconds  uint32 // The period; 0 if the sequence only has a record.
	lostName string // The name that the command took from the sequence or from its database, if any.
}

// offlineEffectOf returns the effect of a command on offline sequences, given the catalogs before and after it. A
// command that has failed has none. Nothing is stored until the caller calls offlineEffect.record. The parameter
// "records" holds the unconfirmed changes before the command, and "format" is the cluster's format at the command's
// place in the log.
func offlineEffectOf(before, after *engine.Catalog, records []codec.OfflineChange,
	format, index uint64, c engine.Command, r engine.Result) offlineEffect {
	e := offlineEffect{index: index, keepsNames: format >= engine.SuspensionFormat}
	if r.Err != nil {
		return e
	}

	switch c := c.(type) {
	case *engine.SetVal:
		e.addEffects(before, after, records, c.ID.Database, r.Effects)
	case *engine.Commit:
		e.addEffects(before, after, records, c.Database, r.Effects)
		e.addReusedNames(before, records, c)
		e.listChanged = !before.SameOfflineSequences(after, c.Database)
	case *engine.CreateDatabase:
		for _, record := range records {
			_, exists := before.DatabaseByOID(record.ID.Database)
			if !exists && slices.Contains(record.Names, c.Database.Name) {
				e.add(record.ID, invalidation{})
			}
		}
		e.listChanged = !before.SameOfflineSequences(after, c.Database.OID)
	case *engine.DropDatabase:
		if db, existed := before.DatabaseByOID(c.OID); existed {
			e.addAll(before, records, db.Name, func(database engine.OID) bool { return database == c.OID })
		}
		e.listChanged = !before.SameOfflineSequences(after, c.OID)
	case *engine.SkipAll:
		e.addAll(before, records, "", func(engine.OID) bool { return true })
	}

	return e
}

// add notes that the command invalidates a sequence. Repeated calls keep the longest period and the first lost name.
func (e *offlineEffect) add(id engine.SequenceID, v invalidation) {
	if e.invalidated == nil {
		e.invalidated = map[engine.SequenceID]invalidation{}
	}

	old, known := e.invalidated[id]
	if !known {
		e.order = append(e.order, id)
	}

	e.invalidated[id] = invalidation{seconds: max(old.seconds, v.seconds), lostName: cmp.Or(old.lostName, v.lostName)}
}

// addAll adds the offline sequences and the sequences with a record that belong to the selected databases.
func (e *offlineEffect) addAll(before *engine.Catalog, records []codec.OfflineChange,
	lostName string, selected func(database engine.OID) bool) {
	for _, c := range records {
		if !c.IsRemoval() && selected(c.ID.Database) {
			e.add(c.ID, invalidation{lostName: lostName})
		}
	}

	for db := range before.Databases {
		if selected(db.OID) {
			for seq := range db.OfflineSequences {
				id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
				e.add(id, invalidation{seconds: seq.Offline(), lostName: lostName})
			}
		}
	}
}

// addEffects adds the sequences of one database that the effects invalidate, if they are offline sequences or have a
// record. A sequence is invalidated if it is dropped, gets another name or schema, starts a new epoch, or gets a
// shorter period.
func (e *offlineEffect) addEffects(before, after *engine.Catalog, records []codec.OfflineChange,
	database engine.OID, effects []engine.Effect) {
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
		if !existed {
			continue
		}
		if was.Offline() == 0 && !recorded[id] {
			continue
		}

		is, exists := newDB.SequenceByOID(id.Sequence)
		switch {
		case !exists || !sameName(was, is):
			e.add(id, invalidation{seconds: was.Offline(), lostName: was.Name})
		case effects[i].EndsEpoch(e.index) || is.Offline() < was.Offline():
			e.add(id, invalidation{seconds: was.Offline()})
		}
	}
}

func sameName(a, b *engine.Sequence) bool { return a.Name == b.Name && a.Schema == b.Schema }

// addReusedNames finds the names that a commit gives to new, renamed or moved sequences. If a record lists such a name
// as lost, addReusedNames adds the sequence of that record. Schemas are ignored when names are compared, because a
// schema can be dropped and created again too.
func (e *offlineEffect) addReusedNames(before *engine.Catalog, records []codec.OfflineChange, c *engine.Commit) {
	losers := map[string][]engine.SequenceID{}
	for _, record := range records {
		if record.ID.Database == c.Database {
			for _, name := range record.Names {
				losers[name] = append(losers[name], record.ID)
			}
		}
	}

	if len(losers) == 0 {
		return
	}

	db, _ := before.DatabaseByOID(c.Database)
	for _, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok {
			continue
		}

		was, existed := db.SequenceByOID(put.Sequence.OID)
		if !existed || !sameName(was, &put.Sequence) {
			for _, id := range losers[put.Sequence.Name] {
				e.add(id, invalidation{})
			}
		}
	}
}

// record adds or replaces the records of the invalidated sequences, and returns the wait that the command requires.
// A record that replaces another keeps the higher index, the longer period and all lost names.
func (e *offlineEffect) record(s *codec.OfflineState) (wait codec.OfflineWait) {
	if len(e.invalidated) == 0 {
		return wait
	}

	old := map[engine.SequenceID]codec.OfflineChange{}
	list := make([]codec.OfflineChange, 0, len(s.Unconfirmed)+len(e.invalidated))
	for _, c := range s.Unconfirmed {
		if _, replaced := e.invalidated[c.ID]; replaced {
			old[c.ID] = c
		} else {
			list = append(list, c)
		}
	}

	for _, id := range e.order {
		v := e.invalidated[id]
		c := codec.OfflineChange{
			Index:   max(e.index, old[id].Index),
			ID:      id,
			Seconds: max(v.seconds, old[id].Seconds),
			Names:   old[id].Names,
		}
		if e.keepsNames && v.lostName != "" && !slices.Contains(c.Names, v.lostName) {
			c.Names = append(slices.Clip(c.Names), v.lostName)
		}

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

// recordRemoval records that the entry at the given index removes a member, which may still hold an offline lease. The
// record gets the longest period of any offline sequence or other record. The method does nothing before OfflineFormat,
// or if the node is not a member, so it must be called before the member is removed. The caller must hold f.mu, which
// is released while waiting.
func (f *FSM) recordRemoval(index uint64, node string) {
	if f.state.Format < engine.OfflineFormat {
		return
	}

	isMember := slices.ContainsFunc(f.state.Members, func(m codec.Member) bool { return m.ID == node })
	if !isMember {
		return
	}

	f.await() // A queued command may change the longest period.

	removal := codec.OfflineChange{Index: index, Node: node}
	for _, seq := range f.store.Catalog().OfflineSequences {
		removal.Seconds = max(removal.Seconds, seq.Offline())
	}

	var list []codec.OfflineChange
	for _, c := range f.state.Offline.Unconfirmed {
		removal.Seconds = max(removal.Seconds, c.Seconds)
		if c.Node != node {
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
	if slices.ContainsFunc(confirmed, f.tasks.mayReplace) {
		return true
	}

	// A queued command adds its records under its own index.
	return slices.ContainsFunc(f.tasks.list, func(t *task) bool { return slices.Contains(indexes, t.index) })
}

// mayReplace reports whether any queued command can replace a record.
func (q *tasks) mayReplace(record codec.OfflineChange) bool {
	return slices.ContainsFunc(q.list, func(t *task) bool { return t.mayReplace(record) })
}

// mayReplace reports whether the queued command can replace a record.
func (t *task) mayReplace(record codec.OfflineChange) bool {
	switch c := t.command.(type) {
	case *engine.Commit:
		return c.Database == record.ID.Database && (t.writes[record.ID.Sequence] != nil || len(record.Names) > 0)
	case *engine.CreateDatabase:
		return len(record.Names) > 0
	case *engine.DropDatabase:
		return c.OID == record.ID.Database
	case *engine.SkipAll:
		return true
	}

	return false
}
