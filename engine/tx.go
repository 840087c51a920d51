package engine

import (
	"slices"

	"seqd/engine/acl"
	"seqd/engine/sequence"
)

// Tx holds a transaction's private changes on top of a catalog. The changes are visible only to the transaction
// itself until its Commit command is applied. A Tx belongs to one session and is not safe for concurrent use.
type Tx struct {
	database OID
	temp     *Temp    // the session's temporary objects; may be nil
	base     *Catalog // the committed catalog, without temporary objects or pending writes
	view     *Catalog // the base catalog with the temporary objects and pending writes applied
	writes   []Write  // pending writes, at most one per object; a discarded write leaves a nil element
	at       map[Key]int
	live     int  // number of non-nil elements in t.writes
	shared   bool // the transaction has changed shared objects
	private  map[OID]*PrivatePosition
	epoch    uint64 // counter that generates PrivatePosition.Epoch; used only if the field temp is nil
	undo     undo
	rows     map[OID]*txRows // keyed by table OID
	keys     txKeys
	openKeys map[OID]int // for each sequence, the element of keys.changes that its next change is added to
	usage    RowUsage
	retired  int64 // see the method Retired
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

// PrivatePosition is the position of a sequence that only one session can currently use. There are two cases:
//
//   - The sequence is temporary.
//   - The session's open transaction created or altered the sequence. Rolling back that transaction also undoes
//     nextval and setval.
type PrivatePosition struct {
	State sequence.State
	// Epoch always has its top bit set, unlike a committed epoch. Values cached from a private position are
	// therefore never mistaken for values of the committed sequence.
	Epoch uint64
	// These two fields are copied to PutSequence.Move and PutSequence.From at commit.
	move Move
	from sequence.State
	// taken holds the values that the transaction has allocated. It is filled only if the allocation audit is
	// enabled for the sequence (see AllocationRecord).
	taken []sequence.Block
	// Before is the committed position at the time when the transaction first altered the sequence.
	Before sequence.State
	// shared marks a placeholder from SetOptions. It only makes the commit start a new epoch; Private ignores it.
	shared bool
}

// maxTaken is the maximum number of blocks that a PrivatePosition records.
const maxTaken = 1000

// Took records, for the allocation audit, that the transaction allocated the values in b.
func (p *PrivatePosition) Took(b sequence.Block) {
	last := len(p.taken) - 1
	switch {
	case last >= 0 && sequence.Follows(p.taken[last], b):
		p.taken[last].Last = b.Last
	case last+1 < maxTaken:
		p.taken = append(p.taken, b)
	}
}

// Taken returns the ranges of values that the transaction allocated, as recorded by the method Took.
func (p *PrivatePosition) Taken() []sequence.Block { return p.taken }

const privateEpoch = 1 << 63

// IsPrivateEpoch reports whether an epoch belongs to a PrivatePosition.
func IsPrivateEpoch(epoch uint64) bool { return epoch&privateEpoch != 0 }

// Advance records that the transaction has allocated values. The argument is the position after the allocation.
func (p *PrivatePosition) Advance(to sequence.State) {
	p.State = to
	if p.move == MoveNone {
		p.move = MoveOn
	}
}

// Set sets the position for a setval call.
func (p *PrivatePosition) Set(to sequence.State) { p.State, p.move, p.from = to, MoveTo, to }

// Begin starts a transaction in a database. The last parameter holds the session's temporary objects and may be
// nil.
func Begin(c *Catalog, database OID, temp *Temp) *Tx {
	return &Tx{database: database, temp: temp, base: c, view: temp.Over(c), at: map[Key]int{}, private: map[OID]*PrivatePosition{}, attached: map[parent][]int{}}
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
		t.base, t.view = c, below
		return
	}
	if t.graft(c) {
		return
	}
	v := open(below, t.database)
	if v == nil {
		return
	}
	if _, err := v.apply(0, t.pending()...); err != nil {
		return
	}
	t.base, t.view = c, v.c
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
	t.base, t.view = c, view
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
		if put, ok := w.(*PutSequence); ok {
			final := *put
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

// setPosition copies the position that the transaction sees for a sequence into the write w. It sets w.Position
// regardless of w.Move, because older Raft log formats require that field. codec.Fit later removes the fields that
// the cluster's log format does not need.
func (w *PutSequence) setPosition(p *PrivatePosition) {
	state := p.State
	w.Position = &state
	if w.Expect != 0 {
		w.Move, w.From = p.move, p.from
		w.ResetLogCount = p.move == MoveNone && state.LogCount == 0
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
	err := t.put(&PutSequence{Sequence: Sequence{
		OID: n.OID, Schema: n.Schema, Name: n.Name, Owner: n.Owner, Persistence: n.Persistence, Params: n.Definition.Params,
		ACL: n.ACL, OwnedBy: n.OwnedBy,
	}})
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
	put := &PutSequence{Sequence: next, Expect: seq.Version, ExpectSerial: at.Serial}
	if err := t.put(put); err != nil {
		return err
	}
	p := &PrivatePosition{State: d.State, move: MoveNone, from: at.State, Before: at.State}
	if before, own := t.private[seq.OID]; own && !before.shared {
		p.move, p.from, p.Before, p.taken = before.move, before.from, before.Before, slices.Clone(before.taken)
	}
	if d.Restarted {
		p.move, p.from = MoveTo, d.State
	}
	t.rewrite(seq.OID, p)
	return nil
}

// ReplaceSequence changes the name, schema, owner or persistence of a sequence. It does not change the position, so
// the new definition must have the same Params as the old one.
func (t *Tx) ReplaceSequence(old *Sequence, next Sequence) error {
	return t.put(&PutSequence{Sequence: next, Expect: old.Version})
}

// DropSequence removes a sequence.
func (t *Tx) DropSequence(seq *Sequence) error {
	t.setPrivate(seq.OID, nil)
	return t.put(&DropSequence{OID: seq.OID, Expect: seq.Version})
}

// Put creates an object, or replaces the object with the same key. It fails if the name is already in use. Put
// cannot create a sequence, but it can replace the definition of one, which then keeps its position. References to
// other objects are checked only when the Commit is applied.
func (t *Tx) Put(o Object) error {
	var expect uint64
	old := t.Get(o.Key())
	if old != nil {
		expect = old.version()
	}
	if seq, ok := o.(*Sequence); ok {
		if old == nil {
			return errConcurrentUpdate()
		}
		return t.put(&PutSequence{Sequence: *seq, Expect: expect})
	}
	return t.put(&Put{Object: o.at(0), Expect: expect})
}

// PutAll replaces the definitions of many existing objects in one step, which is much faster than calling Put for
// each.
func (t *Tx) PutAll(objects []Object) error {
	writes := make([]Write, 0, len(objects))
	for _, o := range objects {
		old := t.Get(o.Key())
		if old == nil {
			return errConcurrentUpdate()
		}
		if seq, ok := o.(*Sequence); ok {
			writes = append(writes, &PutSequence{Sequence: *seq, Expect: old.version()})
		} else {
			writes = append(writes, &Put{Object: o.at(0), Expect: old.version()})
		}
	}
	return t.put(writes...)
}

// Drop removes an object together with the objects attached to it, such as its comments (see the type Drop). It
// does nothing if the object does not exist.
func (t *Tx) Drop(k Key) error {
	old := t.Get(k)
	if old == nil {
		return nil
	}
	t.discardAttached(k)
	if k == keysExtensionKey {
		t.dropKeys()
	}
	if t.rows[k.OID] != nil && k.Class == ClassRelation {
		t.dropRows(t.modify(k.OID))
	}
	if seq, ok := old.(*Sequence); ok {
		return t.DropSequence(seq)
	}
	return t.put(&Drop{Key: k, Expect: old.version()})
}

// Get returns the object with key k as the transaction sees it, or nil if there is none.
func (t *Tx) Get(k Key) Object {
	return t.view.Object(t.Database(), k)
}

// rewrite makes p the position that this transaction sees for a sequence, and gives p a new epoch.
func (t *Tx) rewrite(oid OID, p *PrivatePosition) {
	epoch := &t.epoch
	if t.temp != nil {
		epoch = &t.temp.epoch // this counter outlives the transaction, so the session never reuses an epoch
	}
	*epoch++
	p.Epoch = privateEpoch | *epoch
	t.setPrivate(oid, p)
}

// put applies writes to the transaction's view of the catalog and adds them to the pending writes. Each write must
// be for a different object.
func (t *Tx) put(writes ...Write) error {
	if t.Interrupted != nil {
		if err := t.Interrupted(); err != nil {
			return err
		}
	}
	v := open(t.view, t.database)
	if v == nil {
		return errConcurrentUpdate()
	}
	if _, err := v.apply(0, writes...); err != nil {
		return err
	}
	for _, w := range writes {
		t.record(w)
	}
	t.view = v.c
	return nil
}

// record adds w to the pending writes. If there already is a write for the same object, the two are combined.
func (t *Tx) record(w Write) {
	k := w.key()
	if i, ok := t.at[k]; ok {
		folded := fold(t.writes[i], w)
		t.remove(i)
		w = folded
	}
	if w != nil {
		t.add(w)
	}
}

// fold combines two writes of the same object into one. The result takes its Expect field from the earlier write,
// so that the commit is checked against the version that the transaction first saw. The result is nil if the
// transaction created the object and then dropped it.
func fold(earlier, next Write) Write {
	_, before, expect := write(earlier)
	switch next := next.(type) {
	case *PutSequence:
		joined := *next
		joined.Expect = expect
		// If the earlier write depended on the sequence's position (ExpectSerial is not 0), keep that condition.
		if before, ok := earlier.(*PutSequence); ok && before.ExpectSerial != 0 {
			joined.ExpectSerial = before.ExpectSerial
		}
		return &joined
	case *Put:
		return &Put{Object: next.Object, Expect: expect}
	}
	if before != nil && expect == 0 {
		return nil // created and dropped before any other transaction could see it
	}
	if k := next.key(); isSequence(before) {
		return &DropSequence{OID: k.OID, Expect: expect}
	}
	return &Drop{Key: next.key(), Expect: expect}
}

func isSequence(o Object) bool {
	_, ok := o.(*Sequence)
	return ok
}
