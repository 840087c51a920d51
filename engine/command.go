package engine

import (
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// Command is an entry of the log that changes the state: one of the types below. It
// carries every choice that the proposer made, so that Apply only checks and stores.
type Command interface{ command() }

// Reserve moves replicated positions ahead, so that the leader may hand out the values in
// between from memory. PostgreSQL does the same when it logs values ahead of nextval.
// Each item succeeds or is refused on its own.
type Reserve struct{ Items []ReserveItem }

// ReserveItem asks for the next Count ≥ 1 values of a sequence.
type ReserveItem struct {
	ID    SequenceID
	Epoch uint64 // must equal the position's epoch, or the item is refused
	Count uint64
}

// Release sets replicated positions back to the last values that were really handed out,
// so that a clean stop or a hand-over of leadership skips none. Its proposer must have
// stopped serving the sequences: a value drawn afterwards would come again.
type Release struct{ Items []ReleaseItem }

// ReleaseItem is the exact position of a sequence.
type ReleaseItem struct {
	ID    SequenceID
	Epoch uint64 // must equal the position's epoch, or the item is refused
	State sequence.State
}

// SetVal is a call of setval. It is not part of a transaction, and is committed before
// the client gets its answer.
type SetVal struct {
	ID    SequenceID
	State sequence.State
}

// Commit holds a transaction's changes to one database and to shared objects. Either all
// of them are applied or none. A transaction that has only sent notifications has no Writes.
type Commit struct {
	Database OID
	Writes   []Write
	// Exact holds the exact positions of sequences in Writes that continue from where they
	// are (MoveNone, MoveOn) and have reserved values, in the order of their OIDs. The
	// leader fills it in. Between reading these positions and applying this command the
	// leader must let nobody else draw from the sequences. Apply ignores an item whose
	// epoch is over.
	Exact []ReleaseItem
	// Rows may have several ChangeRows for a table. All are checked before the first is applied.
	Rows []ChangeRows
	// Ticket names the locks that the transaction has on tables and rows; 0: none. Apply relies on the
	// leader, which proposes the command only while the transaction has them.
	Ticket uint64
	// Notifications are for the sessions that listen to their channels in the database, in this
	// order. The state does not keep them: whoever hears of the command passes them on.
	Notifications []Notification
	// Sender is the session that has sent them; see Notification.
	Sender uint64
}

// Notification is what NOTIFY sends. The process ID that listeners see of its sender is in the low
// 32 bits of Commit.Sender. The higher ones differ from node to node.
type Notification struct{ Channel, Payload string }

// SkipAll moves every sequence of every database Steps values ahead. It is for a log that
// has lost its newest part: values that the lost part reserved may have been handed out,
// and must not come again. Everything reserved or cached before is void.
type SkipAll struct{ Steps uint64 }

// CreateDatabase makes a database as a branch of another one, its template. The branch
// begins with all objects of the template, under the same OIDs. It takes the same short
// time however many objects there are.
type CreateDatabase struct {
	Database DatabaseInfo // Version is set by Apply
	Template OID
	// Exact holds the exact positions of the template's sequences that have reserved
	// values: the branch continues from there. Between reading these positions and
	// applying this command the leader must not reserve anything. Apply ignores an item
	// whose epoch is over, because whatever ended the epoch has set the exact position.
	Exact []ReleaseItem
}

// DropDatabase removes a database and everything in it.
type DropDatabase struct {
	OID    OID
	Expect uint64 // Version of its DatabaseInfo
}

// Recheck changes nothing in the state. It is proposed before a transaction locks a
// sequence of which other nodes may have cached values. A node that has applied it asks
// the leader, once for each sequence, before it hands out cached values again.
type Recheck struct{}

// Write is one changed object: one of the types below. A Commit holds at most one
// for each object.
type Write interface{ key() Key }

// Put creates an object (Expect 0) or replaces it. Sequences have PutSequence.
type Put struct {
	Object Object // Version is set by Apply
	// Expect is the Version that the transaction saw; another is refused with 40001.
	Expect uint64
}

// Drop removes an object, and with it its comments and labels, the memberships and
// settings of a role, the settings of a database, and the default privileges in a schema.
// The same Commit must remove everything else that refers to the object. Sequences have
// DropSequence.
type Drop struct {
	Key    Key
	Expect uint64
}

// PutSequence creates a sequence (Expect 0) or replaces its definition.
type PutSequence struct {
	Sequence Sequence // Version is set by Apply
	// Expect is the Version that the transaction saw; another is refused with 40001.
	Expect uint64
	// Position is the position of a new sequence. For an existing one Move says what
	// becomes of it.
	Position     *sequence.State
	ExpectSerial uint64         // MoveSeen: the Serial that the transaction saw
	Move         Move           // used for an existing sequence only
	From         sequence.State // MoveOn, MoveTo: where the transaction began to draw; zero: unknown
	LogAnew      bool           // MoveNone: log_cnt becomes 0
}

// Move says what a change of an existing sequence does to its position. It makes sure that
// a position only goes back when the client asked for that, even if the transaction's locks
// were lost and others have drawn values.
type Move byte

// Moves.
const (
	// MoveSeen leaves the position and its epoch as they are if Position is nil. Otherwise
	// Position replaces the old one if that still has ExpectSerial; if not, the commit is
	// refused with 40001. Values handed out from memory do not change the Serial, so the
	// proposer has to make sure that there were none. Log entries before format 3 have
	// only this Move.
	MoveSeen Move = iota
	// MoveNone begins a new epoch at the sequence's current exact position. It ignores
	// Position, so others may have drawn values meanwhile.
	MoveNone
	// MoveOn sets the position to Position. The transaction has drawn values itself, from
	// From to Position. If the sequence is no longer at From, others have drawn the same
	// values, and the commit is refused with 40001.
	MoveOn
	// MoveTo sets the position to Position, wherever the sequence is: RESTART and setval. From matters to
	// the statistics only.
	MoveTo

	moves // the number of Moves
)

// Valid tells whether there is such a move.
func (m Move) Valid() bool { return m < moves }

// DropSequence removes a sequence.
type DropSequence struct {
	OID    OID
	Expect uint64
}

// KeyOf returns the key of the object that a write changes.
func KeyOf(w Write) Key { return w.key() }

func (*Reserve) command()        {}
func (*Release) command()        {}
func (*SetVal) command()         {}
func (*Commit) command()         {}
func (*SkipAll) command()        {}
func (*CreateDatabase) command() {}
func (*DropDatabase) command()   {}
func (*Recheck) command()        {}

func (w *PutSequence) key() Key  { return w.Sequence.Key() }
func (w *DropSequence) key() Key { return RelationKey(w.OID) }
func (w *Put) key() Key          { return w.Object.Key() }
func (w *Drop) key() Key         { return w.Key }

// Result is the outcome of a command, equal on every replica.
type Result struct {
	// Err refuses the command as a whole: nothing changed.
	Err *sqlstate.Error
	// Effects tell what happened to positions, in order. Reserve has one for each item.
	Effects []Effect
}

// EffectKind tells what happened to a sequence's position.
type EffectKind byte

// Kinds of effects.
const (
	EffectRefused         EffectKind = iota // the item was refused: another epoch, no such sequence, limit reached
	EffectReserved                          // Block now belongs to the proposer
	EffectReset                             // State is the position now; everything reserved or cached before is void
	EffectDropped                           // the sequence is gone
	EffectChanged                           // the definition changed, the position did not
	EffectDatabaseDropped                   // all sequences of ID.Database are gone
)

// Effect is what a command did to one sequence. The leader's allocator follows
// effects in log order.
type Effect struct {
	Kind  EffectKind
	ID    SequenceID
	Epoch uint64
	Block sequence.Block // EffectReserved
	State sequence.State // EffectReset
}

// EndsEpoch tells whether the effect voids everything that was reserved or cached before.
// index is the log index of the command that had the effect.
func (e *Effect) EndsEpoch(index uint64) bool {
	return e.Kind == EffectDropped || e.Kind == EffectDatabaseDropped || (e.Kind == EffectReset && e.Epoch == index)
}
