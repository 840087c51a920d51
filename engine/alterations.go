package engine

import (
	"math"
	"slices"

	"seqd/engine/sequence"
)

// A transaction locks a sequence only when it first locks a table, which can be long after its nextval. It must then
// find out whether another transaction has altered the sequence in between, and with what effect. Every node therefore
// remembers the latest alterations of each sequence in use. They are not part of the replicated state.

// Receipt describes values that a transaction has received from a shared sequence, with no alteration in between.
type Receipt struct {
	Values  sequence.Block // Covers the values; for a shuffled sequence, their positions.
	Epoch   uint64         // The epoch of the values.
	Version uint64         // The Sequence.Version that the transaction saw.
}

// Overtaking describes what other transactions have done to a sequence since a Receipt.
type Overtaking struct {
	Altered bool // One of them has altered the sequence. Otherwise the other fields are false.
	Set     bool // One of those has also set the position.
	Repeats bool // The sequence can now return a value of the Receipt, or may have returned it again.
}

// Alterations holds the latest alterations of one sequence. Its methods must be called in log order. The zero value is
// ready to use.
//
// Invariant: a value that the sequence has returned since the first entry is in the field "reserved" of the entry that
// was the latest at the time, or of a later one.
type Alterations struct {
	list []alteration // Oldest first.
	// start is the position at which the current epoch began. It is unknown, and unused, until an entry is "moved".
	start sequence.State
}

// alteration is one ALTER SEQUENCE, and what has happened to the sequence until the next one.
type alteration struct {
	index uint64
	// epoch is the epoch that it has started, or 0 if it has changed only the name or an owner. It can precede index if
	// the entry stands for several changes.
	epoch    uint64
	reserved sequence.Block
	set      bool // Its transaction has set the position.
	moved    bool // The sequence may have gone back, because of that transaction or a later setval.
}

// maxAlterations limits the list. Older entries are merged, which can only cause a needless failure of a transaction
// that has stayed open during all the later ones.
const maxAlterations = 16

// anyValue covers all values.
var anyValue = sequence.Block{First: math.MinInt64, Last: math.MaxInt64, Increment: 1}

// Alters reports whether a write is an alteration, given the previous definition and its effect. GRANT and REVOKE are
// not, because PostgreSQL does not make them wait for the sequence's users either.
func (w *PutSequence) Alters(old *Sequence, e *Effect) bool {
	next := &w.Sequence
	sameIdentity := old.Schema == next.Schema && old.Name == next.Name && old.Owner == next.Owner &&
		old.OwnedBy == next.OwnedBy

	// If the caller has already loaded a later definition, the previous one is unknown.
	return e.Kind == EffectReset || !sameIdentity || old.Version != w.Expect
}

// Altered records a write for which Alters is true.
func (h *Alterations) Altered(index uint64, old *Sequence, w *PutSequence, e *Effect) {
	a := alteration{index: index}
	if e.Kind == EffectReset {
		a.epoch = index
		h.start = e.State
		a.set = w.Move == MoveTo
		a.moved = w.Move != MoveNone || old.Version != w.Expect || turnsBack(old.Params, w.Sequence.Params)
		a.reserved = w.Allocated
	}

	if next := &w.Sequence; old.Permutation() != next.Permutation() { // Any position can now stand for any value.
		a.moved = true
		a.reserved = sequence.Block{First: next.Params.Min, Last: next.Params.Max, Increment: 1}
	}

	h.add(a)
}

// turnsBack reports whether new parameters can make a sequence return its earlier values without a new position.
func turnsBack(old, next sequence.Params) bool {
	wrapsElsewhere := next.Cycle && (!old.Cycle || old.Min != next.Min || old.Max != next.Max)
	return wrapsElsewhere || (old.Increment > 0) != (next.Increment > 0)
}

// PositionSet records a setval. It is an alteration only if its transaction has locked the sequence.
func (h *Alterations) PositionSet(index uint64, to sequence.State, locked bool) {
	h.start = to
	if locked {
		h.add(alteration{index: index, epoch: index, set: true})
	}
	if n := len(h.list); n > 0 {
		h.list[n-1].moved = true
	}
}

// Reserved records that the leader may return some values.
func (h *Alterations) Reserved(b sequence.Block) {
	if n := len(h.list); n > 0 {
		h.list[n-1].reserved = sequence.Cover(h.list[n-1].reserved, b)
	}
}

// Missed records that a snapshot has replaced some log entries, and assumes the worst about them. The arguments
// describe the sequence before and after.
func (h *Alterations) Missed(old, now *Sequence, oldEpoch uint64, at Position) {
	if old.Version != now.Version {
		a := alteration{index: max(now.Version, at.Epoch), set: at.Epoch != oldEpoch}
		if a.set {
			a.epoch = at.Epoch
		}
		h.add(a)
	}
	if at.Epoch != oldEpoch {
		h.PositionSet(at.Epoch, at.State, false /* locked */)
	}
	h.Reserved(anyValue)
}

func (h *Alterations) add(a alteration) {
	if len(h.list) == maxAlterations {
		h.list[1].absorb(h.list[0])
		h.list = slices.Delete(h.list, 0, 1)
	}

	h.list = append(h.list, a)
}

// absorb merges an earlier entry into a.
func (a *alteration) absorb(earlier alteration) {
	a.reserved = sequence.Cover(earlier.reserved, a.reserved)
	a.epoch = max(a.epoch, earlier.epoch)
	a.set = a.set || earlier.set
	a.moved = a.moved || earlier.moved
}

// compactAlterations is the number of entries that Compact leaves.
const compactAlterations = 2

// IsCompact reports whether Compact would do nothing.
func (h *Alterations) IsCompact() bool { return len(h.list) <= compactAlterations }

// Compact merges all entries but the latest, and frees their memory. That can only cause a needless failure of a
// transaction that has stayed open during the latest two.
func (h *Alterations) Compact() {
	if h.IsCompact() {
		return
	}

	merged := len(h.list) - compactAlterations
	for i := range merged {
		h.list[i+1].absorb(h.list[i])
	}
	h.list = slices.Clone(h.list[merged:])
}

// Since returns what has happened since a receipt. The argument p holds the sequence's current parameters.
func (h *Alterations) Since(r Receipt, p sequence.Params) (o Overtaking) {
	first := slices.IndexFunc(h.list, func(a alteration) bool {
		return a.epoch > r.Epoch || a.index > max(r.Epoch, r.Version)
	})
	if first < 0 {
		return o
	}

	// Without a move, the sequence returns only what it would have returned without the alterations.
	moved := false
	for _, a := range h.list[first:] {
		moved = moved || a.moved
		o.Set = o.Set || a.set
		o.Repeats = o.Repeats || (moved && sequence.MayShare(a.reserved, r.Values))
	}

	o.Altered = true
	o.Repeats = o.Repeats || (moved && sequence.MayShare(sequence.Remaining(p, h.start), r.Values))
	return o
}
