package engine

import "math/bits"

// LockModes is a set of lock modes, represented as a bit mask.
type LockModes uint16

// PostgreSQL's table lock modes, from weakest to strongest, followed by two internal modes for rows.
const (
	AccessShare LockModes = 1 << iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	// Writing is a mode that is added to a row lock when the transaction updates or deletes the row.
	Writing
	// AwaitingWriter is a mode that is requested but never held. A session requests it to wait until no transaction
	// holds the Writing mode on a row.
	AwaitingWriter

	// LockModeCount is the number of lock modes.
	LockModeCount = iota
)

// The four row lock modes are aliases of table lock modes. These table lock modes conflict with each other in the
// same way as PostgreSQL's row lock modes do.
const (
	ForKeyShare    = AccessShare
	ForShare       = RowShare
	ForNoKeyUpdate = Exclusive
	ForUpdate      = AccessExclusive
)

var lockModes = [LockModeCount]struct {
	name      string
	conflicts LockModes
}{
	{"AccessShareLock", AccessExclusive},
	{"RowShareLock", Exclusive | AccessExclusive},
	{"RowExclusiveLock", Share | ShareRowExclusive | Exclusive | AccessExclusive},
	{"ShareUpdateExclusiveLock", ShareUpdateExclusive | Share | ShareRowExclusive | Exclusive | AccessExclusive},
	{"ShareLock", RowExclusive | ShareUpdateExclusive | ShareRowExclusive | Exclusive | AccessExclusive},
	{"ShareRowExclusiveLock", tableModes &^ (AccessShare | RowShare)},
	{"ExclusiveLock", tableModes &^ AccessShare},
	{"AccessExclusiveLock", tableModes},
	{"", AwaitingWriter},
	{"", Writing},
}

const tableModes = AccessExclusive<<1 - 1

// ShareOrExclusive returns the mode for a lock that is either shared or exclusive, such as an advisory lock.
func ShareOrExclusive(exclusive bool) LockModes {
	if exclusive {
		return Exclusive
	}
	return Share
}

// LockModeNamed returns the table lock mode that pg_locks shows under the given name, or 0 if there is none.
func LockModeNamed(name string) LockModes {
	for i, mode := range tableModes.Each {
		if lockModes[i].name == name {
			return mode
		}
	}
	return 0
}

// Each yields every mode in the set, together with its zero-based bit number.
func (m LockModes) Each(yield func(int, LockModes) bool) {
	for m &= 1<<LockModeCount - 1; m != 0; m &= m - 1 {
		if !yield(bits.TrailingZeros16(uint16(m)), m&-m) {
			return
		}
	}
}

// Conflicts returns the modes that conflict with at least one mode in m.
func (m LockModes) Conflicts() (all LockModes) {
	for i := range m.Each {
		all |= lockModes[i].conflicts
	}
	return all
}

// Covers reports whether m is at least as strong as the given set of modes. That is the case if every mode that
// conflicts with the given set also conflicts with m.
func (m LockModes) Covers(others LockModes) bool { return others.Conflicts()&^m.Conflicts() == 0 }

// String returns the pg_locks name of the strongest mode in the set.
func (m LockModes) String() (name string) {
	for i := range (m & tableModes).Each {
		name = lockModes[i].name
	}
	return name
}
