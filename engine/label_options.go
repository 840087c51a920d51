package engine

import (
	"math"
	"slices"
	"strconv"

	"seqd/protocol/sqlstate"
)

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

// ParseValueKind returns the ValueKind with the given name.
func ParseValueKind(name string) (ValueKind, bool) {
	i := slices.Index(valueKindNames[:], name)
	return ValueKind(max(i, 0)), i >= 0
}

// ValueOptions holds the label options that determine which values a sequence returns. A change to any of them starts
// an epoch, and a shuffled sequence that is in use rejects it.
type ValueOptions struct {
	Values ValueKind
	// Shift is the number of low-order bits that count within one millisecond. It is used with TimeValues.
	Shift uint8
	// TimeEpoch is the time that the value 0 encodes, in milliseconds since 1970. It is used with TimeValues.
	TimeEpoch int64
	// Secret selects the permutation. It is used with ShuffledValues.
	Secret [16]byte
}

// LabelOptions holds the options of a sequence's security label that few sequences use. It is never modified once a
// Sequence points to it.
type LabelOptions struct {
	ValueOptions

	// Retain is the minimum time for which idempotent requests are stored, in minutes. 0 means DefaultRetain.
	Retain uint32
	// Offline is the period for which a node may return cached values without a leader, in seconds. It is between
	// MinOffline and MaxOffline, or 0 if the option is not set. It is used with OrderNode.
	Offline uint32
	// Keys says which calls the sequence accepts. With GaplessKeys, Retain is RetainForever.
	Keys KeyUse
}

// ValueOptions returns the options that determine which values the sequence returns.
func (s *Sequence) ValueOptions() ValueOptions {
	if s.Options == nil {
		return ValueOptions{}
	}
	return s.Options.ValueOptions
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

// ErrSetShuffled returns the error for a call of the named function, such as setval, that would set the position of a
// shuffled sequence.
func ErrSetShuffled(function string, seq *Sequence) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot use %s on shuffled sequence \"%s\"",
		function, seq.Name).
		WithDetail("The function sets the sequence's position, which is unrelated to the values that nextval returns.").
		WithHint("Omit the call. An argument such as max(id) would move the sequence close to the end of its range. Loading rows with IDs from this sequence requires no change to it. " +
			"After a restore, pass the IDs in use to seqd.advance_shuffled.")
}

// HiddenSecret replaces the secret of a shuffled sequence in text that is shown to roles other than its owner.
const HiddenSecret = "hidden"

// SecretVisibleTo reports whether a role has permission to see the sequence's secret. The owner, superusers and
// members of pg_read_all_data have this permission, so that their dumps are complete.
func (s *Sequence) SecretVisibleTo(a Access, role OID) bool {
	return a.Owns(role, s.Owner) || a.Inherits(role, PgReadAllData)
}

// FormatRetain formats a value of LabelOptions.Retain in the largest unit that represents it exactly.
func FormatRetain(minutes uint32) string {
	n := uint64(minutes)
	unit := "min"
	switch {
	case minutes == RetainForever:
		return "forever"
	case n%(24*60) == 0:
		n /= 24 * 60
		unit = "d"
	case n%60 == 0:
		n /= 60
		unit = "h"
	}

	return strconv.FormatUint(n, 10) + unit
}
