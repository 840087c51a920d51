package budget

import (
	"fmt"
	"math"
	"sync/atomic"

	"seqd/server/sql/pgtypes"
)

// Account tracks the memory that one statement holds in rows, keys and groups. It is a part of the account of the
// statement's session. Callers must call Take before they retain data. An Account is not safe for concurrent use.
// The zero Account has no limit.
type Account struct {
	node      *Node
	session   *SessionAccount
	epoch     uint64        // Value of SessionAccount.epoch when the allowance was last raised.
	taken     int64         // Bytes charged with Take and not yet released.
	allowance int64         // Bytes that held may reach before the account must charge the session for more.
	long      *atomic.Int64 // Bytes of large values not yet garbage collected; nil until the first one is created.
}

// free is the number of bytes that a statement may hold without charging its session. The simplest statements
// therefore never write to a counter that other sessions use.
const free = 4 << 10

// step returns the number of spare bytes that an account charges in advance when it holds the given number.
func step(held int64) int64 { return min(max(held/8, free), 256<<10) }

// Open returns a new account that is subject to the node's limits, for work that belongs to no session.
func (n *Node) Open() *Account {
	if n == nil {
		return (*SessionAccount)(nil).Open()
	}
	return n.unowned.Open()
}

// Open returns a new account for one of the session's statements.
func (s *SessionAccount) Open() *Account {
	a := new(Account)
	a.Reset(s)
	return a
}

// Reset initializes an account in place. Unlike Open it does not allocate, so the account can be a field of another
// struct.
func (a *Account) Reset(s *SessionAccount) {
	if s == nil {
		*a = Account{allowance: math.MaxInt64}
		return
	}
	*a = Account{node: s.node, session: s, allowance: free}
}

// Take charges bytes that the statement is about to retain. It returns an error if this exceeds a memory limit. If
// the node is short of memory, Take may wait while a larger consumer releases its memory.
func (a *Account) Take(bytes int) error {
	a.taken += int64(bytes)
	if a.taken <= a.allowance || a.node == nil {
		return nil
	}
	return a.chargeSession()
}

// chargeSession charges the session for the bytes that the account holds beyond its allowance.
func (a *Account) chargeSession() error {
	if err := a.fit(0); err != nil {
		return err
	}

	before := a.charged() + free
	a.allow(a.taken + step(a.taken))
	if err := a.session.admit(a.allowance - before); err != nil {
		a.allow(before)
		return err
	}

	return nil
}

// charged returns the number of bytes for which the session is currently charged on behalf of the account.
func (a *Account) charged() int64 {
	if a.epoch != a.session.epoch.Load() {
		return 0 // SessionAccount.ReleaseStatements has already credited them.
	}
	return a.allowance - free
}

// allow sets the allowance, and charges or credits the session for the difference.
func (a *Account) allow(allowance int64) {
	more := allowance - free - a.charged()
	a.allowance, a.epoch = allowance, a.session.epoch.Load()
	if more != 0 {
		a.session.statements.Add(more)
		a.session.add(more)
	}
}

// Release credits bytes that the statement no longer retains.
func (a *Account) Release(bytes int) {
	a.taken = max(0, a.taken-int64(bytes))
	if a.node != nil && a.allowance-a.taken > 4*step(a.taken) {
		a.allow(a.taken + step(a.taken))
	}
}

// Charged returns the number of bytes that the statement holds, including large values.
func (a *Account) Charged() int64 {
	if a.long == nil {
		return a.taken
	}
	return a.taken + a.long.Load()
}

// Close releases all bytes that were charged with Take. The account can be used again.
func (a *Account) Close() {
	if a.node == nil {
		return
	}

	a.taken = 0
	if a.allowance != free {
		a.allow(free)
	}
}

// Made charges the account for a value that a function has created, if the value is large (see Long).
func (a *Account) Made(v pgtypes.Value) error {
	data, size := dataOf(v)
	if data == nil || a.node == nil {
		return nil
	}
	if _, shared := sharedRowAt(data); shared > 0 {
		return nil
	}
	if a.long == nil {
		a.long = new(atomic.Int64)
	}

	a.node.track(data, size, a.long, a.session)
	return a.Room(0)
}

// Room returns an error if a large value of the given size would exceed a memory limit. It does not charge the
// account.
func (a *Account) Room(bytes int64) error {
	if a.node == nil || (bytes < Long && bytes != 0) {
		return nil
	}
	if err := a.fit(bytes); err != nil {
		return err
	}

	a.session.add(bytes)
	defer a.session.add(-bytes)
	return a.session.admit(bytes)
}

// fit returns an error if more additional bytes would exceed the per-statement limit. It first runs the garbage
// collector if freeing large values could make enough room.
func (a *Account) fit(more int64) error {
	fits := func() bool { return more <= a.node.statement-a.Charged() }
	if fits() || (more <= a.node.statement-a.taken && a.node.collect(fits)) {
		return nil
	}
	return errStatement(a.node.statement)
}

// Share tracks the part of an Account that one operator (such as a sort) holds. The zero Share belongs to no
// account and has no limit.
type Share struct {
	of    *Account
	taken int
}

// Share returns an empty Share of the account for one operator.
func (a *Account) Share() Share { return Share{of: a} }

// Take charges bytes that the operator is about to retain. It returns an error if this exceeds a memory limit.
func (s *Share) Take(bytes int) error {
	if s == nil || s.of == nil {
		return nil
	}
	s.taken += bytes
	return s.of.Take(bytes)
}

// Row charges the size of a row that the operator is about to retain.
func (s *Share) Row(row []pgtypes.Value) error { return s.Take(RowBytes(row)) }

// Release credits bytes that the operator no longer retains.
func (s *Share) Release(bytes int) {
	if s != nil && s.of != nil {
		bytes = min(bytes, s.taken)
		s.taken -= bytes
		s.of.Release(bytes)
	}
}

// Free releases all bytes of the Share, which can then be used again.
func (s *Share) Free() { s.Release(s.taken) }

// Size formats a number of bytes with a unit, for use in messages.
func Size(bytes int64) string {
	for _, unit := range []struct {
		name string
		size int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if bytes >= unit.size {
			if bytes%unit.size == 0 {
				return fmt.Sprintf("%d %s", bytes/unit.size, unit.name)
			}
			return fmt.Sprintf("%.1f %s", float64(bytes)/float64(unit.size), unit.name)
		}
	}

	return fmt.Sprintf("%d bytes", bytes)
}
