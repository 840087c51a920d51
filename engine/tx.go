package engine

import (
	"slices"

	"seqd/engine/acl"
)

// Tx holds a transaction's private changes on top of a catalog. The changes are visible only to the transaction
// itself until its Commit command is applied. A Tx belongs to one session and is not safe for concurrent use.
type Tx struct {
	numbers  Numbers
	database OID
	temp     *Temp    // the session's temporary objects; may be nil
	base     *Catalog // the committed catalog, without temporary objects or pending writes
	view     *Catalog // the base catalog with the temporary objects and pending writes applied
	writes   []Write  // pending writes, at most one per object; a discarded write leaves a nil element
	at       map[Key]int
	live     int  // number of non-nil elements in t.writes
	shared   bool // the transaction has changed shared objects
	private  map[OID]*PrivatePosition
	undo     undo
	rows     map[OID]*txRows // keyed by table OID
	keys     txKeys
	openKeys map[OID]int // for each sequence, the element of keys.changes that its next change is added to
	// keySummaries caches the results of pendingKeys. It is cleared when changes are removed.
	keySummaries map[OID]*pendingKeys
	keyIndex     *keyChangeIndex // See OwnKeyChanges. It is cleared with keySummaries.
	// usedAfterDelete is the last deletion whose key the transaction has advanced, or nil. Like the call, it outlasts a
	// rollback to a savepoint.
	usedAfterDelete *keyDeletion
	usage           RowUsage
	retired         int64 // see the method Retired
	// saved is the state of the tables at the latest savepoint, and unsaved lists the tables that have changed since.
	saved     dense[*txRows]
	unsaved   []OID
	lastSaved int // number of tables that the latest savepoint has copied
	// deleteRows lists the tables that the transaction has created with ON COMMIT DELETE ROWS.
	deleteRows []OID
	// Interrupted, if not nil, is called before each change, so that a statement that affects many objects can be
	// canceled. If it returns an error, the change fails with that error.
	Interrupted func() error
	// attached is used when an object is dropped, to find and discard the pending writes to its comments and other
	// attached objects. It maps the object to indexes into Tx.writes. An index can be stale if the write was
	// discarded or rolled back.
	attached map[parent][]int
}

// Begin is like Numbers.Begin, for a caller that keeps no version or epoch beyond the transaction.
func Begin(c *Catalog, database OID, temp *Temp) *Tx { return NewNumbers().Begin(c, database, temp) }

// Begin starts a transaction in a database. The last parameter holds the session's temporary objects and may be nil.
// All transactions of a session must use the same Numbers.
func (n Numbers) Begin(c *Catalog, database OID, temp *Temp) *Tx {
	return &Tx{
		numbers:  n,
		database: database,
		temp:     temp,
		base:     c,
		view:     temp.Over(c),
		at:       map[Key]int{},
		private:  map[OID]*PrivatePosition{},
		attached: map[parent][]int{},
	}
}

// Catalog returns the catalog as the transaction sees it. The pointer changes whenever the transaction changes an
// object.
func (t *Tx) Catalog() *Catalog { return t.view }

// Base returns the catalog without the transaction's changes, but with the temporary objects.
func (t *Tx) Base() *Catalog { return t.temp.Over(t.base) }

// Database returns the database as the transaction sees it.
func (t *Tx) Database() *Database {
	db, _ := t.view.DatabaseByOID(t.database)
	return db
}

// Refresh rebases the transaction's changes onto the newer catalog c. This matches PostgreSQL, where catalog
// lookups do not use the transaction's snapshot. If the changes conflict with c, the transaction keeps its old
// catalog, and its commit will fail.
func (t *Tx) Refresh(c *Catalog) {
	if t.base == c {
		return
	}

	below := t.temp.Over(c)
	if !t.Dirty() {
		t.base = c
		t.view = below
		return
	}
	if t.graft(c) {
		return
	}

	v := open(below, t.database)
	if v == nil {
		return
	}
	if _, err := v.apply(keepVersion, t.pending()...); err != nil {
		return
	}

	t.base = c
	t.view = v.c
}

// graft is the fast path of Refresh. Instead of reapplying all writes, it inserts the transaction's version of the
// database into the newer catalog. It does nothing and returns false unless both conditions hold:
//
//   - No other transaction has changed this database.
//   - This transaction has changed nothing outside this database.
func (t *Tx) graft(c *Catalog) bool {
	if t.shared || t.temp.Schema() != 0 {
		return false // t.base, which is read below, can be nil if there is a temporary schema (see Temp.Make)
	}

	before, _ := t.base.DatabaseByOID(t.database)
	if now, _ := c.DatabaseByOID(t.database); now == nil || now != before {
		return false
	}

	view := c.fork()
	densePut(&view.databases, t.database, t.Database())
	view.nextOID = max(view.nextOID, t.view.nextOID)
	t.base = c
	t.view = view

	return true
}

func (t *Tx) pending() []Write {
	list := make([]Write, 0, t.live)
	for _, w := range t.writes {
		if w != nil {
			list = append(list, w)
		}
	}

	return list
}

// Private returns the private position of a sequence, if it has one. The caller may modify it in place.
func (t *Tx) Private(oid OID) (*PrivatePosition, bool) {
	if p, ok := t.private[oid]; ok && !p.shared {
		return p, true
	}
	return t.temp.Position(oid)
}

// Dirty reports whether the transaction has pending writes, has changed keys, or has changed or depends on table rows.
func (t *Tx) Dirty() bool { return t.live > 0 || len(t.rows) > 0 || len(t.keys.changes) > 0 }

// ChangesObjects reports whether the transaction creates, alters or drops any object.
func (t *Tx) ChangesObjects() bool { return t.live > 0 }

// Commit returns the command that commits the transaction's changes, or nil if there is nothing to replicate.
// Changes to temporary objects are not included; KeepTemp saves them.
func (t *Tx) Commit() *Commit {
	c := &Commit{Database: t.database}
	if t.live > 0 {
		c.Writes = make([]Write, 0, t.live)
	}

	for _, w := range t.writes {
		if w == nil || w.key().temporary() { // A nil write was discarded.
			continue
		}

		switch put := w.(type) {
		case *Put:
			w = &Put{Object: put.Object.at(0), Expect: put.Expect}
		case *PutSequence:
			final := *put
			final.Sequence.Version = 0
			if p, ok := t.private[put.Sequence.OID]; ok {
				final.setPosition(p)
			}
			w = &final
		}

		c.Writes = append(c.Writes, w)
	}

	c.Rows = t.rowChanges()
	t.addKeys(c)
	if len(c.Writes)+len(c.Rows)+len(c.Keys) == 0 {
		return nil
	}

	return c
}

// setPosition copies the position that the transaction sees for a sequence into the write w. codec.Fit later
// removes the fields that the Raft log does not store.
func (w *PutSequence) setPosition(p *PrivatePosition) {
	state := p.State
	w.Position = &state

	if w.Expect != 0 {
		w.Move = p.move
		w.From = p.from
		w.Allocated = p.allocated
		w.ResetLogCount = p.move == MoveNone && state.LogCount == 0
		if p.move == MoveTo || p.shared {
			w.Seen = p.seen
		}
	}
}

// NewSequence holds the arguments of Tx.CreateSequence.
type NewSequence struct {
	OID         OID // an unused OID, allocated by the leader
	Schema      OID
	Name        string
	Owner       OID
	Persistence Persistence
	Definition  Definition
	ACL         acl.ACL
	OwnedBy     OwnedBy
}

// CreateSequence adds a sequence. It fails if the name is already in use.
func (t *Tx) CreateSequence(n NewSequence) error {
	err := t.put(t.writeOf(&Sequence{
		OID:         n.OID,
		Schema:      n.Schema,
		Name:        n.Name,
		Owner:       n.Owner,
		Persistence: n.Persistence,
		Params:      n.Definition.Params,
		ACL:         n.ACL,
		OwnedBy:     n.OwnedBy,
	}))
	if err != nil {
		return err
	}

	t.rewrite(n.OID, &PrivatePosition{State: n.Definition.State, move: MoveTo})
	return nil
}

// AlterSequence replaces the options of a sequence and starts a new epoch, which invalidates cached values. The
// last argument must be the position of the last value actually allocated. The definition d must have been computed
// from that position.
func (t *Tx) AlterSequence(seq *Sequence, d Definition, at Position) error {
	next := *seq
	next.Params = d.Params
	if err := t.putLocked(&next, at); err != nil {
		return err
	}

	p := &PrivatePosition{
		State:  d.State,
		move:   MoveNone,
		from:   at.State,
		seen:   at.Serial,
		Before: at.State,
	}

	// If the transaction already has its own position, the commit must still describe the whole move from the
	// committed position, and report the values that were allocated on the way.
	if earlier, ok := t.private[seq.OID]; ok && !earlier.shared {
		p.move = earlier.move
		p.from = earlier.from
		p.seen = earlier.seen
		p.allocated = earlier.allocated
		p.Before = earlier.Before
		p.taken = slices.Clone(earlier.taken)
	}

	t.rewrite(seq.OID, p)
	if d.Restarted {
		p.Set(d.State)
	}

	return nil
}

// Get returns the object with key k as the transaction sees it, or nil if there is none.
func (t *Tx) Get(k Key) Object {
	return t.view.Object(t.Database(), k)
}

// rewrite makes p the position that this transaction sees for a sequence, and gives p a new epoch.
func (t *Tx) rewrite(oid OID, p *PrivatePosition) {
	p.numbers, p.Epoch = t.numbers, t.numbers.next()
	t.setPrivate(oid, p)
}
