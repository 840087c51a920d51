package keyext

import (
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
	LockKeysAndSequence(seq engine.OID) error
	// ResumeKeys ends the suspension of a sequence's keys when the transaction commits. It waits for concurrent loads
	// and calls. It returns false if the keys are not suspended by then, or if the transaction has already resumed them.
	// In either case, the largest skip of these calls and of the transaction applies.
	// The result skipped reports whether this call has raised that skip. ResumeKeys does not check privileges.
	ResumeKeys(seq *engine.Sequence, skip uint64) (resumed, skipped bool, err error)
	// ClearKeyOffset makes the future keys of a sequence start at START when the transaction commits. It does not check
	// privileges.
	ClearKeyOffset(seq *engine.Sequence) error
	// RestoringDump reports whether the running statement is part of a dump.
	RestoringDump() bool
	// LoadsPgDump reports whether the script seems to be the output of pg_dump.
	LoadsPgDump() bool
	// KeyLoaded records that the running statement is inserting a row with the given key and value into one of the tables.
	KeyLoaded(t Table, seq *engine.Sequence, key string, value int64) error
	// AnnouncementLoaded records that the running statement has inserted a row for which AnnouncedByKey returns keys. It
	// returns false unless the session is loading a dump.
	AnnouncementLoaded(seq *engine.Sequence, keys engine.DumpedKeys) bool
}

// Reader reads keys and requests for one statement. It catches up with the leader once, and then keeps one immutable
// view of each sequence that it reads. The zero value is ready to use.
type Reader struct {
	caughtUp bool
	sets     map[engine.OID]*counters.Set
	// inUse caches the result of Sequences. It is nil before the first call.
	inUse []*engine.Sequence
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

// Suspension returns why a sequence of any kind is suspended, or "".
func (r *Reader) Suspension(s Session, seq *engine.Sequence) (engine.Cause, error) {
	db := s.Database()
	if cause := s.Catalog().Suspension(db, seq); cause != "" || engine.CheckKeyed(seq) != nil {
		return cause, nil
	}

	if !db.HasKeysExtension() {
		if db.KeptKeys(seq.OID).Suspended {
			return engine.LostAllocations, nil
		}
		return "", nil
	}

	if set, err := r.Counters(s, seq.OID); err != nil || !set.Suspended() {
		return "", err
	}

	return engine.LostAllocations, nil
}

// DumpedKeys returns what a dump must say about the keys of a sequence.
func (r *Reader) DumpedKeys(s Session, seq *engine.Sequence) (k engine.DumpedKeys, err error) {
	db := s.Database()
	if db.Suspension(seq).OfKeys() {
		k = engine.DumpedKeys{Suspended: true, Offset: db.DumpedKeys(seq.OID).Offset}
	}
	if !db.HasKeysExtension() || engine.CheckKeyed(seq) != nil {
		return k.Merge(db.KeptKeys(seq.OID)), nil
	}

	set, err := r.Counters(s, seq.OID)
	return k.Merge(engine.SummaryOf(set)), err
}

// Sequences returns the sequences that have keys or an offset, or whose keys are suspended, regardless of privileges.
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

		if !db.HasKeysExtension() {
			if db.KeptKeys(seq.OID) != (engine.DumpedKeys{}) {
				list = append(list, seq)
			}
			continue
		}

		set, err := r.Counters(s, seq.OID)
		if err != nil {
			return nil, err
		}
		if !set.IsZero() || db.Suspension(seq) != "" {
			list = append(list, seq)
		}
	}

	r.inUse = list
	return list, nil
}

// Filter restricts a scan. It has the accepted values of SequenceColumn, KeyColumn and RequestColumn, without
// duplicates or NULL. A nil list accepts any value. A scan can return more rows than its filter accepts, unless only
// one column is restricted.
type Filter [3][]pgtypes.Value

// Scan is a running scan of a table. It holds at most one leaf of a trie in memory, and need not be closed.
type Scan struct {
	r         *Reader
	s         Session
	table     Table
	filter    Filter
	tick      func() error
	sequences []*engine.Sequence // The sequences that have not been started.

	sequence pgtypes.Value   // The current sequence as a regclass.
	set      *counters.Set   // Its keys and requests.
	keys     []pgtypes.Value // The keys of the filter that have not been looked up in set.
	next     func() (counters.Request, bool)

	forDump      bool
	announcement *counters.Request // The row that follows the keys of the current sequence, or nil.
}

// ForDump makes a new scan of all keys include the announcements.
func (sc *Scan) ForDump() { sc.forDump = sc.table == Keys && sc.filter[KeyColumn] == nil }

// Scan starts a scan of the rows of those sequences on which the current role has the SELECT privilege. The scan
// calls tick for each step that returns no row, so that it can be canceled.
func (r *Reader) Scan(s Session, table Table, filter Filter, tick func() error) (*Scan, error) {
	sc := &Scan{r: r, s: s, table: table, filter: filter, tick: tick, next: exhausted}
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

func exhausted() (counters.Request, bool) { return counters.Request{}, false }

// Next fills in the next row, or returns false after the last one.
func (sc *Scan) Next(row []pgtypes.Value) (bool, error) {
	for {
		entry, ok := sc.next()
		if !ok && sc.announcement != nil {
			entry, ok, sc.announcement, sc.next = *sc.announcement, true, nil, exhausted
		}

		switch {
		case ok && sc.accepts(entry.ID):
			row[SequenceColumn], row[KeyColumn] = sc.sequence, pgtypes.NewText(entry.Key)
			if sc.table == Requests {
				row[RequestColumn] = pgtypes.NewText(entry.ID)
			}
			row[len(row)-1] = pgtypes.NewInt(entry.Value)
			return true, nil
		case ok:
		case len(sc.keys) > 0:
			sc.next, sc.keys = sc.lookUp(sc.keys[0].Text()), sc.keys[1:]
		case len(sc.sequences) == 0:
			return false, nil
		default:
			if err := sc.startSequence(); err != nil {
				return false, err
			}
		}

		if err := sc.tick(); err != nil {
			return false, err
		}
	}
}

// onlyRequest returns the request ID that the filter accepts, if there is exactly one.
func (sc *Scan) onlyRequest() (string, bool) {
	if list := sc.filter[RequestColumn]; len(list) == 1 {
		return list[0].Text(), true
	}
	return "", false
}

func (sc *Scan) accepts(request string) bool {
	want, restricted := sc.onlyRequest()
	return !restricted || request == want
}

// startSequence continues the scan with the next sequence.
func (sc *Scan) startSequence() (err error) {
	seq := sc.sequences[0]
	oid := seq.OID
	sc.sequences, sc.next = sc.sequences[1:], exhausted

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
	sc.keys = sc.filter[KeyColumn]
	switch {
	case sc.keys != nil, sc.set.Len() == 0:
	case sc.table == Keys:
		sc.next = sc.set.KeyCursor().Next
	default:
		sc.next = sc.set.RequestCursor().Next
	}

	return nil
}

// lookUp returns an iterator over the entries of one key of the current sequence.
func (sc *Scan) lookUp(key string) func() (counters.Request, bool) {
	entry, found := counters.Request{Key: key}, false
	switch request, restricted := sc.onlyRequest(); {
	case sc.table == Keys:
		entry.Value, found = sc.set.Get(key)
	case restricted:
		entry.ID = request
		entry.Value, found = sc.set.Request(key, request)
	default:
		return sc.set.RequestCursorOf(key).Next
	}

	return func() (counters.Request, bool) {
		ok := found
		found = false
		return entry, ok
	}
}
