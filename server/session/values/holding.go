package values

import (
	"cmp"
	"fmt"
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// In PostgreSQL, every sequence function locks its sequence until the transaction ends. A script can therefore alter
// the sequence, and then rely on max(id) covering all values that have been returned.
//
// In seqd, that lock needs a request to the leader, so a transaction takes it only once it locks a table. Until then,
// it only notes what it has received. If another transaction has altered the sequence in between, where PostgreSQL
// would have made it wait, this transaction fails with 40001 (serialization_failure) before it can do harm:
//
//   - It cannot write rows if the sequence may return one of its values a second time.
//   - It cannot alter or set the sequence if the other transaction has set the position.
//
// Invariant: before a transaction writes a permanent row, it has locked and judged each shared sequence that it has
// used.

// Holdings lists the shared sequences that a transaction has used. The zero value is ready to use, and must not be
// copied afterward.
type Holdings struct {
	// Locking must be set before the transaction first locks a table. From then on, it locks each sequence that it
	// uses.
	Locking bool

	list    []holding          // In the order of first use.
	first   [1]holding         // The initial storage of the list.
	indexes map[engine.OID]int // Nil unless the list has several entries.
	locked  int                // The entries before this index are locked.

	// altered lists the indexes of the holdings whose sequence another transaction has altered or dropped before the
	// lock. A later setval can still complete that transaction's repair, so they are judged before every write.
	altered []int
}

// holding is what a transaction has received from one sequence.
type holding struct {
	oid        engine.OID
	handle     Handle
	definition *engine.Sequence // As the transaction first saw it.
	// first and last are the catalogs of the first and of the latest use. They are nil after ReleaseCatalogs.
	first, last *engine.Catalog

	latest  receipt   // Zero if the transaction has no value yet.
	earlier []receipt // Each precedes an alteration.
	locked  bool
	wasSet  bool // Another transaction has altered the sequence and set its position since a nextval.
}

type receipt struct {
	engine.Receipt
	allocated bool // A value comes from nextval, and not only from setval or currval.
}

// find returns the holding of a sequence, or nil. The result is valid until the list grows. t may be nil.
func (t *Holdings) find(oid engine.OID) *holding {
	if t == nil || len(t.list) == 0 {
		return nil
	}
	if h := &t.list[len(t.list)-1]; h.oid == oid {
		return h
	}
	if i, ok := t.indexes[oid]; ok {
		return &t.list[i]
	}

	return nil
}

// receipts returns the receipts of a holding.
func (h *holding) receipts(yield func(receipt) bool) {
	for _, r := range h.earlier {
		if !yield(r) {
			return
		}
	}
	if h.latest != (receipt{}) {
		yield(h.latest)
	}
}

// locksAtOnce reports whether a sequence must be locked before it is used. t may be nil.
func (t *Holdings) locksAtOnce() bool { return t != nil && t.Locking }

// Clear prepares the Holdings for the next transaction.
func (t *Holdings) Clear() {
	if t.list != nil {
		*t = Holdings{}
	}
}

// ReleaseCatalogs is like State.ReleaseCatalogs.
func (t *Holdings) ReleaseCatalogs() {
	for i := range t.list {
		t.list[i].first, t.list[i].last = nil, nil
	}
}

// Unlocked must be called if the transaction releases the lock of a sequence early.
func (t *Holdings) Unlocked(oid engine.OID) {
	if h := t.find(oid); h != nil {
		h.locked = false
		t.locked = min(t.locked, t.indexes[oid])
	}
}

// Unprotected returns the sequences that the transaction has used and not locked.
func (t *Holdings) Unprotected() (list []engine.OID) {
	for t.locked < len(t.list) && t.list[t.locked].locked {
		t.locked++
	}

	for i := t.locked; i < len(t.list); i++ {
		if !t.list[i].locked {
			list = append(list, t.list[i].oid)
		}
	}
	return list
}

// holdingOf returns the holding of a shared sequence, which it creates on first use.
func (s *Caller) holdingOf(e *entry) *holding {
	t := s.View.Holdings
	if h := t.find(e.oid); h != nil {
		return h
	}

	switch len(t.list) {
	case 0:
		t.list = t.first[:0]
	case 1:
		t.indexes = map[engine.OID]int{t.list[0].oid: 0}
	}
	if t.indexes != nil {
		t.indexes[e.oid] = len(t.list)
	}

	t.list = append(t.list, holding{oid: e.oid, handle: e.handle, definition: s.seenDefinition(e), first: e.seen})
	return &t.list[len(t.list)-1]
}

// seenDefinition returns the definition with which a call was admitted. If the session has released that catalog during
// a wait, it returns a later definition, or a blank one for a sequence that has been dropped since.
func (s *Caller) seenDefinition(e *entry) *engine.Sequence {
	if seq := s.sequenceIn(cmp.Or(e.seen, s.View.Catalog), e.oid); seq != nil {
		return seq
	}
	return &engine.Sequence{OID: e.oid}
}

// hold notes that the transaction has received values in an epoch.
func (s *Caller) hold(e *entry, epoch uint64, values sequence.Block, allocated bool) {
	h := s.holdingOf(e)
	r := &h.latest

	switch {
	case *r == (receipt{}):
		r.Version = h.definition.Version
	case (r.Epoch != epoch || h.last != e.seen) && h.handle.Since(r.Receipt).Altered:
		h.earlier = append(h.earlier, *r)
		*r = receipt{Version: s.seenDefinition(e).Version}
	}

	h.last = e.seen
	r.Epoch = epoch
	r.Values = sequence.Cover(r.Values, values)
	r.allocated = r.allocated || allocated
}

// holdResult notes the values that record is about to return. The counter of a key is no concern of ALTER SEQUENCE.
func (s *Caller) holdResult(c *Call) {
	switch e := c.entry; {
	case c.Kind == Keyed || c.private != nil:
	case c.Kind == Range:
		s.hold(e, c.epoch, c.Block, true)
	case c.Count == 1:
		s.hold(e, e.source.committed, single(e.cache.First), true)
	default:
		values, _, _ := e.cache.Cut(min(c.Count, e.cache.Count()))
		s.hold(e, e.source.committed, values, true)
	}
}

func single(v int64) sequence.Block { return sequence.Block{First: v, Last: v, Increment: 1} }

// holdLast is the part of currval and lastval that protects their result, which may come from an earlier transaction.
func (s *Caller) holdLast(e *entry) error {
	if s.View.Holdings == nil || e.handle == nil || s.private(e.oid) != nil {
		return nil
	}
	if s.View.Holdings.Locking {
		if err := s.lockUse(e); err != nil {
			return err
		}
	}

	// The position that a value of a shuffled sequence had is unknown.
	if h := s.holdingOf(e); h.latest == (receipt{}) && e.permutation == nil {
		s.hold(e, e.handle.Epoch(), single(e.last), false)
	}
	return nil
}

// holdPosition is called before a shared sequence is set to a position. The client may store IDs up to that position. A
// blind setval compares nothing, so only the lock keeps it from undoing what another transaction is about to set.
func (s *Caller) holdPosition(e *entry, seq *engine.Sequence, to sequence.State, blind bool) error {
	if s.View.Holdings == nil || s.private(e.oid) != nil {
		return nil
	}

	h := s.View.Holdings.find(e.oid)
	if s.View.Holdings.Locking || (blind && h != nil && h.hasAllocated()) {
		if err := s.lockUse(e); err != nil {
			return err
		}
	}

	if !to.IsCalled {
		to = sequence.Before(to.LastValue, seq.Params.Increment)
	}
	s.hold(e, e.handle.Epoch(), single(to.LastValue), false)
	return nil
}

func (h *holding) hasAllocated() bool {
	for r := range h.receipts {
		if r.allocated {
			return true
		}
	}
	return false
}

// WillLock reports whether a call of the kind Plain or Identity would take a new lock in a locking transaction.
func (s *Caller) WillLock(oid engine.OID, kind Kind) bool {
	if h := s.View.Holdings.find(oid); h != nil {
		return false // The lock on the table includes it.
	}

	e, err := s.entryFor(oid)
	return err == nil && s.usesShared(e, kind)
}

// lockUse locks a shared sequence that the statement is about to use.
func (s *Caller) lockUse(e *entry) error {
	h := s.holdingOf(e)
	if h.locked {
		return nil
	}
	if err := s.Host.LockUse(e.oid); err != nil {
		return err
	}

	s.noteLocked(h)
	return nil
}

// NoteLocked must be called when the transaction has locked sequences that Holdings.Unprotected has returned.
func (s *Caller) NoteLocked(oids ...engine.OID) {
	for _, oid := range oids {
		s.noteLocked(s.View.Holdings.find(oid))
	}
}

// noteLocked finds out what has happened to a sequence without the lock. No other transaction can alter it from now on.
func (s *Caller) noteLocked(h *holding) {
	h.locked = true
	if h.latest == (receipt{}) {
		return
	}

	t := s.View.Holdings
	o := h.judge()
	h.wasSet = o.Set

	altered := o.Altered || s.sequenceIn(s.Backend.Catalog(), h.oid) == nil
	if i := t.indexes[h.oid]; altered && !slices.Contains(t.altered, i) {
		t.altered = append(t.altered, i)
	}
}

// judge returns what has happened since the receipts of a holding. Set counts only after a nextval.
func (h *holding) judge() (all engine.Overtaking) {
	for r := range h.receipts {
		o := h.handle.Since(r.Receipt)
		all.Altered = all.Altered || o.Altered
		all.Set = all.Set || (o.Set && r.allocated)
		all.Repeats = all.Repeats || o.Repeats
	}
	return all
}

// HasAltered reports whether CheckMayWrite can fail.
func (t *Holdings) HasAltered() bool { return len(t.altered) > 0 }

// CheckMayWrite returns an error if the transaction must not write rows to a table, because one of its values may be
// returned again. All holdings must be locked, and this node must be up to date.
func (s *Caller) CheckMayWrite(table engine.OID) error {
	t := s.View.Holdings
	for _, i := range t.altered {
		h := &t.list[i]
		if h.judge().Repeats {
			return errOvertaken(h.definition, "The sequence may return a value again that this transaction holds.")
		}

		for _, next := range append(s.successorsIn(table, h), s.namesake(h)) {
			if s.mayRepeat(next, h) {
				return errOvertaken(h.definition, fmt.Sprintf(
					"Sequence \"%s\" has taken its place, and does not start after the values of this transaction.",
					next.Name))
			}
		}
	}

	return nil
}

// namesake returns the committed sequence that now has the name of a holding's sequence, or nil.
func (s *Caller) namesake(h *holding) *engine.Sequence {
	db := s.database(s.Backend.Catalog())
	if db == nil {
		return nil
	}

	seq, _ := db.Sequence(h.definition.Schema, h.definition.Name)
	return seq
}

// successorsIn returns the committed sequences that a table has gained, if it has stopped using the sequence of a
// holding. A migration may also have replaced the table by one with the same name. If the table's earlier definition
// is unknown, all of its sequences count.
func (s *Caller) successorsIn(table engine.OID, h *holding) (list []*engine.Sequence) {
	db := s.database(s.Backend.Catalog())
	if db == nil {
		return nil
	}
	t, ok := db.TableByOID(table)
	if !ok {
		return nil
	}

	var before []engine.OID
	if old := s.database(h.first); old != nil {
		was, ok := old.TableByOID(table)
		if !ok {
			r, _ := old.Relation(t.Schema, t.Name)
			was, ok = r.(*engine.Table)
		}
		if ok {
			before = defaultSequences(old, was)
		}
		if !slices.Contains(before, h.oid) {
			return nil
		}
	}

	now := defaultSequences(db, t)
	for _, oid := range now {
		if seq, ok := db.SequenceByOID(oid); ok && !slices.Contains(before, oid) && !slices.Contains(now, h.oid) {
			list = append(list, seq)
		}
	}
	return list
}

// defaultSequences returns the sequences of a table's defaults and identity columns.
func defaultSequences(db *engine.Database, t *engine.Table) (list []engine.OID) {
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && c.Default != nil {
			list = append(list, c.Default.Sequences...)
		}
	}

	db.OwnedSequences(t.OID, func(seq *engine.Sequence) bool {
		if seq.OwnedBy.Identity {
			list = append(list, seq.OID)
		}
		return true
	})

	return list
}

// mayRepeat reports whether another sequence, which may be nil, can return a value of a holding, or may have done so.
// Its past is unknown, so it is assumed to have begun at its start value.
func (s *Caller) mayRepeat(seq *engine.Sequence, h *holding) bool {
	if seq == nil || seq.OID == h.oid {
		return false
	}

	at, _ := s.Backend.Replicated(s.id(seq.OID))
	values := sequence.Cover(
		sequence.Remaining(seq.Params, sequence.State{LastValue: seq.Params.Start}),
		sequence.Remaining(seq.Params, at.State))

	for r := range h.receipts {
		if sequence.MayShare(values, r.Values) {
			return true
		}
	}
	return false
}

// CheckMaySet returns an error if the transaction must not alter or set a sequence, because it may have decided to do
// so from a value that is outdated. Without the lock, the answer is only as new as this node.
func (s *Caller) CheckMaySet(seq *engine.Sequence) error {
	t := s.View.Holdings
	if t == nil {
		return nil
	}

	// Once the sequence is locked, any further alteration is the transaction's own.
	h := t.find(seq.OID)
	wasSet := h != nil && (h.wasSet || (!h.locked && h.judge().Set))

	for _, i := range t.altered {
		if old := &t.list[i]; old.oid != seq.OID && old.hasAllocated() {
			next := s.namesake(old)
			wasSet = wasSet || (next != nil && next.OID == seq.OID)
		}
	}

	if wasSet {
		return errOvertaken(seq, "That transaction has set the position, and this statement could undo its change.")
	}
	return nil
}

func errOvertaken(seq *engine.Sequence, consequence string) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure,
		"could not serialize access due to concurrent change of sequence \"%s\"", seq.Name).
		WithDetail("Another transaction has altered or dropped the sequence since this transaction used it. %s",
			consequence).
		WithHint("Retry the whole transaction, including its calls of nextval.")
}
