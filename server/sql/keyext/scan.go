package keyext

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/counters"
	"seqd/server/sql/pgtypes"
)

// Session is the part of a client's session that the extension needs.
type Session interface {
	// Catalog returns the catalog as the session sees it.
	Catalog() *engine.Catalog
	// Database returns the catalog of the session's database.
	Database() *engine.Database
	// Sequence returns the sequence with the given OID, or the error that nextval would report.
	Sequence(oid engine.OID) (*engine.Sequence, error)
	// Regclass returns a relation's OID as a value of type regclass.
	Regclass(oid engine.OID) pgtypes.Value
	// Allow returns a permission error if the current role has none of the given privileges on a relation.
	Allow(relation engine.OID, any acl.Privileges) error
	// NextKeyed allocates one value from each key. Unless requests is empty, it has a request ID for each key.
	NextKeyed(seq engine.OID, keys, requests []string) ([]int64, error)
	// CatchUp waits until this node has applied every change that was acknowledged before the call.
	CatchUp() error
	// Counters returns the keys and requests of a sequence on this node. It does not check privileges.
	Counters(seq engine.OID) (*counters.Set, error)
	// LockKeys locks the keys of a sequence until the transaction ends, and brings this node up to date.
	LockKeys(seq engine.OID, mode engine.LockModes) error
	// LockKeysAndSequence must be called before a statement locks a sequence, if it will also take IntentLock. It
	// waits for the other changes of the key offset without blocking nextval, unless the transaction does so already.
	LockKeysAndSequence(seq engine.OID, alters bool) error
	// ResumeKeys ends the suspension of a sequence's keys when the transaction commits. It waits for concurrent loads
	// and calls. It returns false if the keys are not suspended by then, or if the transaction has already resumed
	// them. In either case, the largest skip of these calls and of the transaction applies.
	// The result skipped reports whether this call has raised that skip. ResumeKeys does not check privileges.
	ResumeKeys(seq *engine.Sequence, skip uint64) (resumed, skipped bool, err error)
	// ClearKeyOffset makes the future keys of a sequence start at START when the transaction commits. It does not check
	// privileges.
	ClearKeyOffset(seq *engine.Sequence) error
	// RestoringDump reports whether the running statement is part of a dump.
	RestoringDump() bool
	// LoadsPgDump reports whether the script seems to be the output of pg_dump.
	LoadsPgDump() bool
	// Replicated returns the position that the Raft log stores for a sequence.
	Replicated(seq engine.OID) engine.Position
	// LoadIsIntact reports whether the session of a load still exists, or has finished the load.
	LoadIsIntact(loader engine.Loader) (bool, error)
	// KeyLoaded records that the running statement is inserting a row with the given key and value into one
	// of the tables.
	KeyLoaded(t Table, seq *engine.Sequence, key string, value int64) error
	// AnnouncementLoaded records that the running statement has inserted a row for which AnnouncedByKey returns keys.
	// It returns false unless the session is loading a dump.
	AnnouncementLoaded(seq *engine.Sequence, keys engine.DumpedKeys) bool
}

// Reader reads keys and requests for one statement. It catches up with the leader once, and then keeps one immutable
// view of each sequence that it reads. The zero value is ready to use.
type Reader struct {
	// Own has the transaction's changes before the statement. Only scans use it.
	Own engine.OwnKeyChanges

	caughtUp bool
	sets     map[engine.OID]*counters.Set
	// inUse caches the result of Sequences. It is nil before the first call.
	inUse []*engine.Sequence
	// intact caches the results of Session.LoadIsIntact, which may wait for another node.
	intact map[engine.Loader]bool
}

// Counters returns the keys and requests of a sequence.
func (r *Reader) Counters(s Session, seq engine.OID) (*counters.Set, error) {
	if set, ok := r.sets[seq]; ok {
		return set, nil
	}

	if !r.caughtUp {
		if err := s.CatchUp(); err != nil {
			return nil, err
		}
		r.caughtUp = true
	}

	set, err := s.Counters(seq)
	if err == nil && !set.IsZero() {
		if r.sets == nil {
			r.sets = map[engine.OID]*counters.Set{}
		}
		r.sets[seq] = set
	}

	return set, err
}

// Missing calls engine.Catalog.Missing for a sequence of any kind. It also returns the sequence's keys, or nil if it
// cannot have any.
func (r *Reader) Missing(s Session, seq *engine.Sequence) (m engine.Missing, set *counters.Set, err error) {
	if s.Database().HasKeysExtension() && engine.CanHaveKeys(seq) {
		if set, err = r.Counters(s, seq.OID); err != nil {
			return m, nil, err
		}
	}

	return s.Catalog().Missing(s.Database(), seq, set), set, nil
}

// DumpedKeys returns what a dump must say about the keys of a sequence.
func (r *Reader) DumpedKeys(s Session, seq *engine.Sequence) (engine.DumpedKeys, error) {
	missing, set, err := r.Missing(s, seq)
	if err != nil {
		return engine.DumpedKeys{}, err
	}

	lost, err := r.loadLostKeys(s, seq, set)
	return engine.DumpedKeys{
		Present:   set.Len() > 0,
		Suspended: missing.Keys != "" || lost,
		Offset:    max(set.Offset(), missing.DumpedOffset, s.Database().KeptKeys(seq.OID).Offset),
	}, err
}

// loadLostKeys reports whether a load that never set the position of a sequence may have lost its keys too. A dump
// shows such a sequence as exhausted, but that does not stop the copy's calls with a key.
func (r *Reader) loadLostKeys(s Session, seq *engine.Sequence, set *counters.Set) (bool, error) {
	db := s.Database()
	u, _ := db.Unpositioned(seq.OID)
	switch {
	case u == engine.Unpositioned{} || !engine.CanHaveKeys(seq):
		return false, nil
	case !db.HasKeysExtension() && db.DumpedKeys(seq.OID) == engine.DumpedKeys{}:
		return false, nil // Nothing suggests that the source had keys.
	case u.Suspended:
		return true, nil
	case set.InUse() || s.Replicated(seq.OID).State.IsCalled:
		return false, nil // An interrupted load does not suspend a sequence that is in use.
	}

	if _, known := r.intact[u.Loader]; !known {
		intact, err := s.LoadIsIntact(u.Loader)
		if err != nil {
			return false, err
		}
		if r.intact == nil {
			r.intact = map[engine.Loader]bool{}
		}
		r.intact[u.Loader] = intact
	}

	return !r.intact[u.Loader], nil
}

// Sequences returns the sequences that have keys or an offset, lack their keys, or on which a call with a key fails
// because of a suspension. It ignores privileges.
func (r *Reader) Sequences(s Session) ([]*engine.Sequence, error) {
	db := s.Database()
	if r.inUse != nil {
		return r.inUse, nil
	}

	list := []*engine.Sequence{}
	for seq := range db.Sequences {
		if engine.CheckKeyed(seq) != nil {
			continue
		}

		missing, set, err := r.Missing(s, seq)
		if err != nil {
			return nil, err
		}

		inUse := set.Len() > 0 || set.Offset() != 0 || db.KeptKeys(seq.OID).Offset != 0
		if inUse || missing.Keys != "" || (db.HasKeysExtension() && missing.Cause() != "") {
			list = append(list, seq)
		}
	}

	r.inUse = list
	return list, nil
}

// Filter restricts a scan. It has the accepted values of SequenceColumn, KeyColumn and RequestColumn, without
// duplicates or NULL. A nil list accepts any value. A scan ignores a list of several request IDs if reading the rows
// costs less than looking them up, so the caller must check such a list again.
type Filter [3][]pgtypes.Value

// Scan is a running scan of a table. It holds at most one leaf of a trie in memory, and need not be closed.
type Scan struct {
	r         *Reader
	s         Session
	table     Table
	filter    Filter
	tick      func() error
	sequences []*engine.Sequence // The sequences that have not been started.

	sequence pgtypes.Value // The current sequence as a regclass.
	set      *counters.Set // Its keys and requests.
	nextKey  iterator      // The keys that have not been looked up in set.

	key      string          // The current key.
	requests []pgtypes.Value // The request IDs that have not been looked up for it.
	next     iterator        // The entries that have been found, but not returned.

	forDump      bool
	announcement *counters.Request // The row that follows the keys of the current sequence, or nil.
}

// ForDump makes a new scan of all keys include the announcements.
func (sc *Scan) ForDump() {
	sc.forDump = sc.table == Keys && sc.filter[KeyColumn] == nil
	if sc.forDump && sc.filter[SequenceColumn] == nil { // Reader.Sequences does not look for interrupted loads.
		sc.sequences = slices.DeleteFunc(slices.Collect(sc.s.Database().Sequences),
			func(seq *engine.Sequence) bool { return !engine.CanHaveKeys(seq) })
	}
}

// Scan starts a scan of the rows of those sequences on which the current role has the SELECT privilege. The scan
// calls tick for each step that returns no row, so that it can be canceled.
func (r *Reader) Scan(s Session, table Table, filter Filter, tick func() error) (*Scan, error) {
	sc := &Scan{r: r, s: s, table: table, filter: filter, tick: tick, next: exhausted, nextKey: exhausted}
	if err := sc.checkOwnChanges(); err != nil {
		return nil, err
	}

	if filter[SequenceColumn] == nil {
		var err error
		sc.sequences, err = r.Sequences(s)
		return sc, err
	}

	for _, v := range filter[SequenceColumn] {
		if seq, ok := s.Database().SequenceByOID(engine.OID(v.OID())); ok && engine.CheckKeyed(seq) == nil {
			sc.sequences = append(sc.sequences, seq)
		}
	}

	return sc, nil
}

// iterator returns the next key or request. After the last one, it always returns false.
type iterator func() (counters.Request, bool)

func exhausted() (counters.Request, bool) { return counters.Request{}, false }

// once returns an iterator over one entry.
func once(entry counters.Request) iterator {
	calls := 0
	return func() (counters.Request, bool) {
		calls++
		return entry, calls == 1
	}
}

// listedKeys returns an iterator over the keys of a filter.
func listedKeys(keys []pgtypes.Value) iterator {
	return func() (counters.Request, bool) {
		if len(keys) == 0 {
			return exhausted()
		}

		key := keys[0].Text()
		keys = keys[1:]
		return counters.Request{Key: key}, true
	}
}

// Next fills in the next row, or returns false after the last one.
func (sc *Scan) Next(row []pgtypes.Value) (bool, error) {
	for {
		entry, ok := sc.next()
		if !ok && sc.announcement != nil {
			entry = *sc.announcement
			ok = true
			sc.announcement = nil
			sc.next = exhausted
		}

		switch {
		case ok && sc.accepts(entry.ID) && !sc.isDeleted(entry):
			row[SequenceColumn], row[KeyColumn] = sc.sequence, pgtypes.NewText(entry.Key)
			if sc.table == Requests {
				row[RequestColumn] = pgtypes.NewText(entry.ID)
			}
			row[len(row)-1] = pgtypes.NewInt(entry.Value)
			return true, nil
		case !ok:
			if more, err := sc.advance(); !more || err != nil {
				return false, err
			}
		}

		if err := sc.tick(); err != nil {
			return false, err
		}
	}
}

// accepts applies a filter that has exactly one request ID.
func (sc *Scan) accepts(request string) bool {
	list := sc.filter[RequestColumn]
	return len(list) != 1 || request == list[0].Text()
}

// advance continues the scan with the next request ID, key or sequence. It returns false if there is none.
func (sc *Scan) advance() (bool, error) {
	if len(sc.requests) > 0 {
		id := sc.requests[0].Text()
		sc.requests = sc.requests[1:]
		if value, found := sc.set.Request(sc.key, id); found {
			sc.next = once(counters.Request{Key: sc.key, ID: id, Value: value})
		}
		return true, nil
	}

	if entry, ok := sc.nextKey(); ok {
		sc.startKey(entry.Key)
		return true, nil
	}

	if len(sc.sequences) == 0 {
		return false, nil
	}
	return true, sc.startSequence()
}

// startSequence continues the scan with the next sequence.
func (sc *Scan) startSequence() (err error) {
	seq := sc.sequences[0]
	oid := seq.OID
	sc.sequences = sc.sequences[1:]
	sc.next = exhausted

	if sc.s.Allow(oid, acl.Select) != nil {
		return nil
	}

	if sc.forDump {
		keys, err := sc.r.DumpedKeys(sc.s, seq)
		if err != nil {
			return err
		}
		if keys.Suspended || keys.Offset != 0 {
			sc.announcement = &counters.Request{Key: Announce("", keys), Value: seq.Params.Start}
		}
	}

	if sc.set, err = sc.r.Counters(sc.s, oid); err != nil || (sc.set.Len() == 0 && sc.announcement == nil) {
		return err
	}

	sc.sequence = sc.s.Regclass(oid)
	keys := sc.filter[KeyColumn]
	switch {
	case sc.set.Len() == 0:
	case keys != nil:
		sc.nextKey = listedKeys(keys)
	case sc.table == Keys:
		sc.next = sc.set.KeyCursor().Next
	case sc.searchesEachKey():
		sc.nextKey = sc.set.KeyCursor().Next
	default:
		sc.next = sc.set.RequestCursor().Next
	}

	return nil
}

// shortList is the number of lookups that cost about as much as reading one leaf of a trie.
const shortList = 16

// searchesEachKey reports whether searching every key for the filter's request IDs costs less than reading all
// requests. That is not the case if most keys have only a few requests.
func (sc *Scan) searchesEachKey() bool {
	requests := sc.filter[RequestColumn]
	usage := sc.set.Usage()
	return requests != nil && usage.Keys*int64(min(len(requests), shortList)) < usage.Requests
}

// startKey continues the scan with one key of the current sequence.
func (sc *Scan) startKey(key string) {
	value, found := sc.set.Get(key)
	if !found {
		return // Every request's key exists.
	}

	requests := sc.filter[RequestColumn]
	switch {
	case sc.table == Keys:
		sc.next = once(counters.Request{Key: key, Value: value})
	case requests != nil && (len(requests) <= shortList || len(requests) < sc.set.RequestsNear(key)):
		sc.key = key
		sc.requests = requests
	default:
		sc.next = sc.set.RequestCursorOf(key).Next
	}
}
