package engine

import "math"

// ValueKind says how a sequence chooses the values that nextval returns. The numbers are stored in the Raft log and
// must never change.
type ValueKind byte

// Values of ValueKind.
const (
	PlainValues    ValueKind = iota // the sequence counts, as in PostgreSQL
	TimeValues                      // the sequence skips forward to keep up with the clock
	ShuffledValues                  // the sequence counts positions, and clients receive a permutation of them

	valueKinds // number of ValueKind values
)

var valueKindNames = [valueKinds]string{"plain", "time", "shuffled"}

// String returns the word that follows "values=" in a security label.
func (k ValueKind) String() string {
	if k < valueKinds {
		return valueKindNames[k]
	}
	return "unknown"
}

// Valid reports whether k is a known ValueKind.
func (k ValueKind) Valid() bool { return k < valueKinds }

// LabelOptions holds the options of a sequence's security label that few sequences use. It is never modified once a
// Sequence points to it.
type LabelOptions struct {
	Values ValueKind
	// Shift is the number of low-order bits that count within one millisecond. It is used with TimeValues.
	Shift uint8
	// TimeEpoch is the time that the value 0 encodes, in milliseconds since 1970. It is used with TimeValues.
	TimeEpoch int64
	// Secret selects the permutation. It is used with ShuffledValues.
	Secret [16]byte
	// Retain is the minimum time for which idempotent requests are stored, in minutes. 0 means DefaultRetain.
	Retain uint32
}

// Special values of LabelOptions.Retain.
const (
	DefaultRetain uint32 = 24 * 60
	RetainForever uint32 = math.MaxUint32
)

// Values returns the kind of values that the sequence returns.
func (s *Sequence) Values() ValueKind {
	if s.Options == nil {
		return PlainValues
	}
	return s.Options.Values
}

// Retain returns the minimum time for which the sequence's idempotent requests are stored, in minutes, or
// RetainForever.
func (s *Sequence) Retain() uint32 {
	if s.Options == nil || s.Options.Retain == 0 {
		return DefaultRetain
	}
	return s.Options.Retain
}
