package engine

import (
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// Command is a change to the replicated state, stored in a Raft log entry. The types below implement it. A command
// carries every choice that its proposer made, so Apply only validates and stores it and is deterministic.
type Command interface{ command() }

// Reserve advances the replicated positions of sequences, so that the leader can allocate the values up to the new
// positions from memory. This corresponds to PostgreSQL's pre-logging of sequence values. Each item succeeds or is
// rejected independently.
type Reserve struct{ Items []ReserveItem }

// ReserveItem reserves the next Count values of a sequence. Count must be at least 1.
type ReserveItem struct {
	ID    SequenceID
	Epoch uint64 // the item is rejected unless this is the sequence's current epoch
	Count uint64
}

// Release moves replicated positions back to the last values actually allocated, so that a clean shutdown or a
// leadership transfer skips no values.
//
// Invariant: the proposer has stopped allocating from these sequences. A value allocated afterward would be
// allocated again later, as a duplicate.
type Release struct{ Items []ReleaseItem }

// ReleaseItem holds the exact position of a sequence, that is, the last value that the leader allocated.
type ReleaseItem struct {
	ID    SequenceID
	Epoch uint64 // the item is rejected unless this is the sequence's current epoch
	State sequence.State
}

// SetVal is the command for a setval call. It is not transactional, and is committed before the client receives the
// result.
type SetVal struct {
	ID    SequenceID
	State sequence.State
}

// Commit holds a transaction's changes to one database and to shared objects. The changes are applied atomically.
// Writes is empty if the transaction only changed rows or sent notifications.
type Commit struct {
	Database OID
	Writes   []Write
	// Exact holds the exact positions of the sequences in Writes that keep their current position (MoveNone,
	// MoveOn) and have reserved values. The leader fills it in, sorted by OID. Apply ignores an item with a stale
	// epoch.
	//
	// Invariant: between reading these positions and applying this command, the leader allocates no values from
	// these sequences to other sessions.
	Exact []ReleaseItem
	// Rows holds the changes to table rows. A table can have several entries. All entries are validated before the
	// first is applied.
	Rows []ChangeRows
	// Ticket identifies the transaction's set of table and row locks, or is 0 if it has none. Apply cannot check
	// locks. It relies on the leader to propose the command only while the transaction still holds them.
	Ticket uint64
	// Notifications are delivered, in this order, to the sessions that listen on their channels in the database.
	// They are not stored in the replicated state. Each node delivers them when it applies the command.
	Notifications []Notification
	// Sender identifies the session that sent the notifications. See Notification.
	Sender uint64
}

// Notification is a message sent with NOTIFY. Listeners see the low 32 bits of Commit.Sender as the sender's
// process ID. The high 32 bits distinguish between nodes.
type Notification struct{ Channel, Payload string }

// SkipAll advances every sequence in every database by Steps values. It is used when the newest Raft log entries
// were lost: values reserved by those entries may have been allocated and must not be allocated again. It
// invalidates all earlier reservations and cached values.
type SkipAll struct{ Steps uint64 }

// CreateDatabase creates a database as a branch of a template database. The branch starts with all objects of the
// template, with the same OIDs. The time it takes does not depend on the number of objects.
type CreateDatabase struct {
	Database DatabaseInfo // Version is set by Apply
	Template OID
	// Exact holds the exact positions of the template's sequences that have reserved values. The branch's sequences
	// continue from these positions. Apply ignores an item with a stale epoch, because the command that started the
	// new epoch stored an exact position.
	//
	// Invariant: the leader makes no reservation between reading these positions and applying this command.
	Exact []ReleaseItem
}

// DropDatabase removes a database and everything in it.
type DropDatabase struct {
	OID    OID
	Expect uint64 // expected DatabaseInfo.Version
}

// Recheck is a command that leaves the state unchanged. The leader proposes it before a transaction locks a
// sequence whose values other nodes may have cached. After applying it, a node checks with the leader, once per
// sequence, before it returns any more cached values.
type Recheck struct{}

// Write is a change to one catalog object. The types below implement it. A Commit holds at most one Write per
// object.
type Write interface{ key() Key }

// Put creates an object (if Expect is 0) or replaces it. Sequences use PutSequence instead.
type Put struct {
	Object Object // Version is set by Apply
	// Expect is the object's Version as the transaction saw it. If the current Version differs, the commit fails
	// with 40001 (serialization_failure).
	Expect uint64
}

// Drop removes an object together with the objects attached to it: its comments and security labels, a role's
// memberships and settings, a database's settings, and a schema's default privileges. The same Commit must remove
// all other references to the object. Sequences use DropSequence instead.
type Drop struct {
	Key    Key
	Expect uint64
}

// PutSequence creates a sequence (if Expect is 0) or replaces its definition.
type PutSequence struct {
	Sequence Sequence // Version is set by Apply
	// Expect is the sequence's Version as the transaction saw it. If the current Version differs, the commit fails
	// with 40001 (serialization_failure).
	Expect uint64
	// Position is the initial position of a new sequence. For an existing sequence, Move determines how Position is
	// used.
	Position      *sequence.State
	ExpectSerial  uint64         // for MoveSeen: the Position.Serial that the transaction saw
	Move          Move           // ignored for a new sequence
	From          sequence.State // for MoveOn and MoveTo: the position from which the transaction allocated; zero if unknown
	ResetLogCount bool           // for MoveNone: reset log_cnt to 0
}

// Move specifies how a change to an existing sequence affects its position. It ensures that a position moves
// backward only if the client asked for it, even if the transaction lost its locks and other sessions allocated
// values in the meantime.
type Move byte

// Values of Move.
const (
	// MoveSeen leaves the position and its epoch unchanged if Position is nil. Otherwise it stores Position,
	// provided that the current position's Serial equals ExpectSerial. If it does not, the commit fails with 40001
	// (serialization_failure). Allocating values from the leader's memory does not change Serial, so the proposer
	// must ensure that none were allocated. This is the only Move in log formats before 3.
	MoveSeen Move = iota
	// MoveNone starts a new epoch at the sequence's current exact position. It ignores Position, so it is safe even
	// if other sessions have allocated values in the meantime.
	MoveNone
	// MoveOn sets the position to Position, after the transaction itself allocated the values between From and
	// Position. If the sequence is no longer at From, other sessions have allocated the same values, and the commit
	// fails with 40001 (serialization_failure).
	MoveOn
	// MoveTo sets the position to Position unconditionally, for RESTART and setval. From is used only for
	// statistics.
	MoveTo

	moves // number of Move values
)

// Valid reports whether m is a known Move.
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

// Result is the outcome of a command. It is identical on every node.
type Result struct {
	// Err is set if the whole command was rejected. The state is then unchanged.
	Err *sqlstate.Error
	// Effects lists, in order, how the command affected sequences. A Reserve has one effect per item.
	Effects []Effect
}

// EffectKind describes how a command affected a sequence.
type EffectKind byte

// Kinds of effects.
const (
	EffectRejected        EffectKind = iota // the item was rejected: stale epoch, unknown sequence, or sequence exhausted
	EffectReserved                          // the proposer can now allocate the values in Block
	EffectReset                             // State is the new position; earlier reservations are invalid (see also EndsEpoch)
	EffectDropped                           // the sequence was dropped
	EffectChanged                           // the definition changed but the position did not
	EffectDatabaseDropped                   // the database ID.Database was dropped with all its sequences
)

// Effect describes what a command did to one sequence. The leader's allocator processes effects in Raft log order.
type Effect struct {
	Kind  EffectKind
	ID    SequenceID
	Epoch uint64
	Block sequence.Block // reserved values, for EffectReserved
	State sequence.State // new position, for EffectReset
}

// EndsEpoch reports whether the effect invalidates all earlier reservations and cached values of the sequence.
// index is the Raft log index of the command that produced the effect.
func (e *Effect) EndsEpoch(index uint64) bool {
	return e.Kind == EffectDropped || e.Kind == EffectDatabaseDropped || (e.Kind == EffectReset && e.Epoch == index)
}
