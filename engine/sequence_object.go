package engine

import (
	"slices"

	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sequence/shuffle"
	"seqd/protocol/sqlstate"
)

// Persistence is pg_class.relpersistence.
type Persistence byte

// Values of Persistence.
const (
	Permanent Persistence = 'p'
	Unlogged  Persistence = 'u'
	Temporary Persistence = 't'
)

// Order is the ordering guarantee for the values of a sequence in a cluster with several nodes.
type Order byte

// Values of Order.
const (
	// OrderStrict orders values across the whole cluster. A nextval that starts after another one has returned gets
	// a later value, on any node.
	OrderStrict Order = iota
	// OrderNode lets each node cache blocks of values and allocate from them independently. Values are still
	// unique, but they are ordered only within a node.
	OrderNode

	orders // number of Order values
)

var orderNames = [orders]string{"strict", "node"}

// String returns the order's name.
func (o Order) String() string {
	if o < orders {
		return orderNames[o]
	}
	return "unknown"
}

// Valid reports whether o is a known Order.
func (o Order) Valid() bool { return o < orders }

// ParseOrder returns the Order with the given name.
func ParseOrder(name string) (Order, bool) {
	i := slices.Index(orderNames[:], name)
	return Order(max(i, 0)), i >= 0
}

// Sequence is the definition of a sequence. It is never modified once readers can see it. The position changes far
// more often than the definition, so it is kept separately, in the Store and in the leader's allocator.
type Sequence struct {
	OID         OID
	Schema      OID
	Name        string
	Owner       OID
	Persistence Persistence
	Order       Order // placed next to the other small field to avoid padding, which adds up over a million sequences
	Params      sequence.Params
	ACL         acl.ACL
	OwnedBy     OwnedBy
	// Options is nil if all of its options have their defaults. The pointer fills the last word of the allocation,
	// so a plain sequence takes no more memory because of it.
	Options *LabelOptions
	// Version is the Raft log index of the last change to this record. A commit that changes the sequence is
	// rejected unless its transaction saw this Version.
	Version uint64
}

// OwnedBy identifies the column that owns a sequence. The zero value means that the sequence is not owned by a
// column.
type OwnedBy struct {
	Table    OID
	Column   int16
	Identity bool // the sequence was created by GENERATED … AS IDENTITY
}

// Key implements Object.
func (s *Sequence) Key() Key { return RelationKey(s.OID) }

// Kind implements Relation.
func (*Sequence) Kind() RelationKind { return KindSequence }

// Where implements Relation.
func (s *Sequence) Where() (OID, string) { return s.Schema, s.Name }

func (s *Sequence) version() uint64 { return s.Version }
func (s *Sequence) size() int       { return len(s.Name) + aclSize(s.ACL) }

func (s *Sequence) at(version uint64) Object {
	next := *s
	next.Version = version
	return &next
}

// SequenceID uniquely identifies a sequence within the cluster.
type SequenceID struct{ Database, Sequence OID }

// Position is the replicated position of a sequence. After a crash or failover, the sequence resumes from this
// position, because any value up to State.LastValue may already have been allocated.
type Position struct {
	State sequence.State
	// Epoch is the Raft log index of the last command that reset the position, such as CREATE SEQUENCE, setval, or
	// an ALTER SEQUENCE that changed options. Reservations and cached values from an older epoch are invalid.
	Epoch uint64
	// Serial is the Raft log index of the last change to the position, including reservations.
	Serial uint64
}

// packed is the compact in-memory form of a Position. With a million sequences, positions take up a large part of
// the memory. To save space, the IsCalled flag is stored in the same word as the epoch.
type packed struct {
	lastValue, logCount int64
	epoch               uint64 // the epoch shifted left by one, and IsCalled in the lowest bit
	serial              uint64
}

// maxIndex is the largest Raft log index that can be stored as an epoch.
const maxIndex = 1<<63 - 1

func pack(p Position) packed {
	k := packed{lastValue: p.State.LastValue, logCount: p.State.LogCount, epoch: p.Epoch << 1, serial: p.Serial}
	if p.State.IsCalled {
		k.epoch |= 1
	}
	return k
}

func (k packed) unpack() Position {
	return Position{
		State:  sequence.State{LastValue: k.lastValue, LogCount: k.logCount, IsCalled: k.epoch&1 == 1},
		Epoch:  k.epoch >> 1,
		Serial: k.serial,
	}
}

// CheckBounds returns the error of the named function, such as setval, if v is outside the bounds of the sequence.
func CheckBounds(function string, seq *Sequence, v int64) *sqlstate.Error {
	if seq.Params.InBounds(v) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
		"%s: value %d is out of bounds for sequence \"%s\" (%d..%d)",
		function, v, seq.Name, seq.Params.Min, seq.Params.Max)
}

// needsEpoch reports whether a change of definition makes the reserved and cached values of a sequence invalid.
func needsEpoch(old, next *Sequence) bool {
	return old.Params != next.Params || old.ValueOptions() != next.ValueOptions()
}

// SameCounting reports whether two definitions have the same successor for each position, and the same value for it.
func (s *Sequence) SameCounting(other *Sequence) bool {
	return s.Params == other.Params && s.Permutation() == other.Permutation()
}

// Permutation returns the key of the permutation that turns positions into values. It is zero unless the sequence is
// shuffled.
func (s *Sequence) Permutation() shuffle.Key {
	if s.Values() != ShuffledValues {
		return shuffle.Key{}
	}
	return shuffle.Key{Secret: s.Options.Secret, Min: s.Params.Min, Max: s.Params.Max}
}
