package engine

import "math/bits"

// LockModes is a set of modes in which a key is locked.
type LockModes uint16

// These are PostgreSQL's modes of locks on tables, from the weakest to the strongest.
const (
	AccessShare LockModes = 1 << iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	// Writing goes with the lock of a row that its transaction changes or deletes.
	Writing
	// AwaitingWriter waits for those who are Writing a row, and is never held.
	AwaitingWriter

	// LockModeCount is how many modes there are.
	LockModeCount = iota
)

// The modes of locks on rows conflict as four of those on tables do.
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

// KeyMode returns the mode of a lock that is either shared or exclusive, as advisory locks are.
func KeyMode(exclusive bool) LockModes {
	if exclusive {
		return Exclusive
	}
	return Share
}

// LockModeNamed returns the mode of a table's lock that has a name in pg_locks, 0 if there is none.
func LockModeNamed(name string) LockModes {
	for i, mode := range tableModes.Each {
		if lockModes[i].name == name {
			return mode
		}
	}
	return 0
}

// Each yields the modes one by one, each with its number from 0.
func (m LockModes) Each(yield func(int, LockModes) bool) {
	for m &= 1<<LockModeCount - 1; m != 0; m &= m - 1 {
		if !yield(bits.TrailingZeros16(uint16(m)), m&-m) {
			return
		}
	}
}

// Conflicts returns the modes that nobody else can have beside these.
func (m LockModes) Conflicts() (all LockModes) {
	for i := range m.Each {
		all |= lockModes[i].conflicts
	}
	return all
}

// Covers tells whether these modes keep out everybody whom others would.
func (m LockModes) Covers(others LockModes) bool { return others.Conflicts()&^m.Conflicts() == 0 }

// String returns the name of the strongest mode in pg_locks.
func (m LockModes) String() (name string) {
	for i := range (m & tableModes).Each {
		name = lockModes[i].name
	}
	return name
}
