package engine

import (
	"slices"

	"seqd/engine/acl"
	"seqd/engine/sequence"
)

// Tx holds a transaction's private changes over a catalog. The transaction's own statements
// see them. Nobody else does until the Commit built from them is applied. A Tx belongs to
// one session and is not safe for concurrent use.
type Tx struct {
	database OID
	temp     *Temp    // the session's temporary objects; nil: it can have none
	base     *Catalog // committed definitions, without temporary objects and writes
	view     *Catalog // base with the temporary objects and the writes applied
	writes   []Write  // at most one for each object; nil where one was taken back
	at       map[Key]int
	live     int  // how many writes are not nil
	shared   bool // the transaction has changed shared objects
	private  map[OID]*PrivatePosition
	epoch    uint64 // counts private epochs if there is no temp, whose counter is used else
	undo     undo
	rows     map[OID]*txRows // by table
	// Interrupted is called before each change, so that a statement about many objects can
	// be canceled. An error ends the statement. A nil func never interrupts.
	Interrupted func() error
	// attached has, for each object, the indexes of writes to objects that are dropped
	// along with it. Some of these writes may have been taken back or undone since.
	attached map[whole][]int
}

// PrivatePosition is the position of a sequence that only one session can use now: it is
// temporary, or the session's transaction has created or altered it. In the second case a
// rollback of the transaction also undoes nextval and setval.
type PrivatePosition struct {
	State sequence.State
	// Epoch has its top bit set, which no committed epoch has. So a value cached under it
	// is never taken for one of the committed sequence.
	Epoch uint64
	// move and from become Move and From of the PutSequence that is committed.
	move Move
	from sequence.State
	// taken has values that the transaction has drawn, if it is kept who takes them (Run).
	taken []sequence.Block
}

// mostTaken is how many blocks a PrivatePosition remembers.
const mostTaken = 1000

// Took remembers values that the transaction has drawn.
func (p *PrivatePosition) Took(b sequence.Block) {
	last := len(p.taken) - 1
	switch {
	case last >= 0 && sequence.Follows(p.taken[last], b):
		p.taken[last].Last = b.Last
	case last+1 < mostTaken:
		p.taken = append(p.taken, b)
	}
}

// Taken returns what Took remembers.
func (p *PrivatePosition) Taken() []sequence.Block { return p.taken }

const privateEpoch = 1 << 63

// Draw moves the position behind values that the transaction has handed out.
func (p *PrivatePosition) Draw(behind sequence.State) {
	if p.State = behind; p.move == MoveNone {
		p.move = MoveOn
	}
}

// Set moves the position to where setval wants it.
func (p *PrivatePosition) Set(to sequence.State) { p.State, p.move, p.from = to, MoveTo, to }

// Begin starts a transaction in a database. temp holds the temporary objects of the session,
// and may be nil.
func Begin(c *Catalog, database OID, temp *Temp) *Tx {
	return &Tx{database: database, temp: temp, base: c, view: temp.Over(c), at: map[Key]int{}, private: map[OID]*PrivatePosition{}, attached: map[whole][]int{}}
}

// Catalog returns the catalog as the transaction sees it. The pointer is a new one after
// every change.
func (t *Tx) Catalog() *Catalog { return t.view }

// Base returns the catalog without the transaction's changes, but with the temporary objects.
func (t *Tx) Base() *Catalog { return t.temp.Over(t.base) }

// Database returns the database as the transaction sees it.
func (t *Tx) Database() *Database {
	db, _ := t.view.DatabaseByOID(t.database)
	return db
}

// Refresh makes the transaction see a newer catalog below its own changes. PostgreSQL's
// catalog lookups are not bound to a snapshot either. If others' changes contradict its
// own, the transaction keeps the old catalog, and its commit will be refused.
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

// graft is a short way for Refresh: it puts the transaction's database as it is into the newer
// catalog, instead of applying all writes again. That is right only if others have changed
// nothing in this database, and the transaction nothing outside of it. Otherwise graft does
// nothing and returns false.
func (t *Tx) graft(c *Catalog) bool {
	if t.shared || t.temp.Schema() != 0 {
		return false // with a temporary schema t.base may be nil, see Temp.Make
	}
	before, _ := t.base.DatabaseByOID(t.database)
	if now, _ := c.DatabaseByOID(t.database); now == nil || now != before {
		return false
	}
	view := c.fork()
	view.databases.put(t.database, t.Database())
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

// Private returns the private position of a sequence, if it has one. The caller may change
// it in place.
func (t *Tx) Private(oid OID) (*PrivatePosition, bool) {
	if p, ok := t.private[oid]; ok {
		return p, true
	}
	return t.temp.Position(oid)
}

// Dirty tells whether the transaction changed anything.
func (t *Tx) Dirty() bool { return t.live > 0 || len(t.rows) > 0 }

// Commit returns the command that makes the changes permanent. It returns nil if there are
// none, or only changes of temporary objects, which are kept by KeepTemp.
func (t *Tx) Commit() *Commit {
	c := &Commit{Database: t.database}
	if t.live > 0 {
		c.Writes = make([]Write, 0, t.live)
	}
	for _, w := range t.writes {
		if w == nil || w.key().temporary() { // nil: taken back
			continue
		}
		if put, ok := w.(*PutSequence); ok {
			final := *put
			if p, ok := t.private[put.Sequence.OID]; ok {
				final.place(p)
			}
			w = &final
		}
		c.Writes = append(c.Writes, w)
	}
	c.Rows = t.rowChanges()
	if len(c.Writes)+len(c.Rows) == 0 {
		return nil
	}
	return c
}

// place puts the transaction's position into a write. It always sets Position, which only
// older formats of the log need for every Move: codec.Fit removes what the format in use
// does without.
func (w *PutSequence) place(p *PrivatePosition) {
	state := p.State
	w.Position = &state
	if w.Expect != 0 {
		w.Move, w.From = p.move, p.from
		w.LogAnew = p.move == MoveNone && state.LogCount == 0
	}
}

// NewSequence describes a sequence for CreateSequence.
type NewSequence struct {
	OID         OID // fresh, from the leader's counter
	Schema      OID
	Name        string
	Owner       OID
	Persistence Persistence
	Definition  Definition
	ACL         acl.ACL
	OwnedBy     OwnedBy
}

// CreateSequence adds a sequence. It refuses a taken name.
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

// AlterSequence replaces the options of a sequence and begins a new epoch. d must have been
// computed from the exact position at.
func (t *Tx) AlterSequence(seq *Sequence, d Definition, at Position) error {
	next := *seq
	next.Params = d.Params
	put := &PutSequence{Sequence: next, Expect: seq.Version, ExpectSerial: at.Serial}
	if err := t.put(put); err != nil {
		return err
	}
	p := &PrivatePosition{State: d.State, move: MoveNone, from: at.State}
	if before, own := t.private[seq.OID]; own {
		p.move, p.from, p.taken = before.move, before.from, slices.Clone(before.taken)
	}
	if d.Restarted {
		p.move, p.from = MoveTo, d.State
	}
	t.rewrite(seq.OID, p)
	return nil
}

// ReplaceSequence changes the name, schema, owner or persistence of a sequence. The position
// stays, so next must have the same options as old.
func (t *Tx) ReplaceSequence(old *Sequence, next Sequence) error {
	return t.put(&PutSequence{Sequence: next, Expect: old.Version})
}

// DropSequence removes a sequence.
func (t *Tx) DropSequence(seq *Sequence) error {
	t.setPrivate(seq.OID, nil)
	return t.put(&DropSequence{OID: seq.OID, Expect: seq.Version})
}

// Put creates an object, or replaces the one that the transaction sees under its key. A
// *Sequence must exist already, and keeps its position. Put refuses a taken name. References
// to other objects are checked only when the Commit is applied.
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

// PutAll is Put for new definitions of many existing objects. It applies them in one step,
// which costs much less than one Put for each.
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

// Drop removes an object, and what the Write of the same name removes with it. It does
// nothing if there is no such object.
func (t *Tx) Drop(k Key) error {
	old := t.Get(k)
	if old == nil {
		return nil
	}
	t.forget(k)
	if r := t.rows[k.OID]; r != nil && k.Class == ClassRelation {
		r.dropped = true
	}
	if seq, ok := old.(*Sequence); ok {
		return t.DropSequence(seq)
	}
	return t.put(&Drop{Key: k, Expect: old.version()})
}

// Get returns the object that the transaction sees under a key, nil if none.
func (t *Tx) Get(k Key) Object {
	return t.view.Object(t.Database(), k)
}

// rewrite gives a sequence a private position in a new private epoch.
func (t *Tx) rewrite(oid OID, p *PrivatePosition) {
	epoch := &t.epoch
	if t.temp != nil {
		epoch = &t.temp.epoch // this counter outlives the transaction: epochs must not come again
	}
	*epoch++
	p.Epoch = privateEpoch | *epoch
	t.setPrivate(oid, p)
}

// put applies writes to the view, and adds them to those to commit. Each must be about
// another object.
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
		t.note(w)
	}
	t.view = v.c
	return nil
}

// note adds a write to those to commit. An earlier write of the same object is replaced by
// one that does what both did.
func (t *Tx) note(w Write) {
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

// fold joins two writes of one object into one. The result expects the version that the
// transaction saw before the first of them, because that is what the commit has to check.
// It is nil if the object was created and dropped again.
func fold(earlier, next Write) Write {
	_, before, expect := write(earlier)
	switch next := next.(type) {
	case *PutSequence:
		joined := *next
		joined.Expect = expect
		// An ExpectSerial of 0 means that the earlier write did not depend on a position.
		if before, ok := earlier.(*PutSequence); ok && before.ExpectSerial != 0 {
			joined.ExpectSerial = before.ExpectSerial
		}
		return &joined
	case *Put:
		return &Put{Object: next.Object, Expect: expect}
	}
	if before != nil && expect == 0 {
		return nil // created and dropped: nobody else ever saw it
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
