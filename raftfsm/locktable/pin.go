package locktable

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Held lists the locks in the table that a session has been granted and has not released.
type Held struct {
	Owner uint64
	Top   uint64 // Ticket of the request that acquired the transaction's newest lock; 0 if it has no lock.
	Tags  []LockedTag
}

// LockedTag is a lock, such as an advisory lock, that a session took with Table.LockTag.
type LockedTag struct {
	Tag       engine.LockTag
	Exclusive bool
}

// ErrLocksLost reports that a session no longer holds all of its locks. Nothing was committed.
var ErrLocksLost = sqlstate.New(sqlstate.SerializationFailure,
	"could not serialize access because the locks of the transaction were lost").
	WithDetail("The cluster leader, which holds the locks, changed or could not be reached. " +
		"Another session may have held the locks in the meantime.").
	WithHint("The transaction might succeed if retried.")

// Pin checks that a session still holds its transaction locks (h.Top) and its advisory locks (h.Tags), and returns
// ErrLocksLost otherwise. It prevents their release until the returned function is called. To that end, it temporarily
// adds the advisory locks to the transaction's list, where UnlockTag cannot release them. The argument c is the command
// that depends on the locks if that is a commit, and nil otherwise.
//
// A commit may change rows without holding row locks (h.Top is 0). The state machine then detects conflicts by
// comparing table versions. Such a commit must not change rows that another transaction has locked, so Pin
// locks the affected tables for it, or returns ErrLocksLost if it cannot do so at once.
//
// Pass the returned function the log index of the command if it succeeded, and 0 otherwise. After a successful commit,
// that function also releases the transaction's locks.
func (l *Table) Pin(h Held, c *engine.Commit) (unpin func(index uint64), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.config.Serving() {
		return nil, l.config.ErrNotServing
	}

	tx := l.txLocksOf(h.Owner)
	defer l.renewOrForget(tx, 0)

	height := len(tx.locks)
	holdsTop := tx.height(h.Top) >= 0
	if !holdsTop || !l.acquireForPin(tx, h, c) {
		l.truncate(tx, height)
		return nil, ErrLocksLost
	}

	tx.pins++
	if tx.pins == 1 {
		tx.unpinned = make(chan struct{})
		tx.keep = height
	}

	endsTransaction := c != nil && h.Top != 0
	return func(index uint64) { l.unpin(tx, index, endsTransaction) }, nil
}

// acquireForPin adds the advisory locks and table locks that Pin needs to a transaction's list. It returns false
// at the first lock that was lost or is unavailable, and the caller must then truncate the list. l.mu must be held.
func (l *Table) acquireForPin(tx *txLocks, h Held, c *engine.Commit) bool {
	for _, held := range h.Tags {
		mode := engine.ShareOrExclusive(held.Exclusive)
		if !l.holds(h.Owner, held.Tag, mode) || !l.acquireNow(tx, RowLock{Tag: held.Tag, Modes: mode}) {
			return false
		}
	}

	if c == nil || h.Top != 0 {
		return true
	}

	for _, rows := range c.Rows {
		if rows.Locked {
			return false // The change relies on row locks, but the transaction holds none.
		}
		table := RowLock{Tag: engine.TableTag(c.Database, rows.Table), Modes: engine.ShareOrExclusive(rows.Touch)}
		if !l.acquireNow(tx, table) {
			return false
		}
	}

	return true
}

// unpin is called when a command that relied on a transaction's locks has finished. The index is the command's log
// index, or 0 if it failed. The "ends" parameter is true if the command commits the transaction. unpin records the
// index for the next holder of each lock (see changedAt). When no other command relies on the locks, it releases the
// locks that Pin added or, after a successful commit, all of them.
func (l *Table) unpin(tx *txLocks, index uint64, ends bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, held := range tx.locks {
		at := l.changedAt(held.lock.tag)
		*at = max(*at, index)
	}

	if ends && index != 0 {
		tx.keep = 0
	}

	tx.pins--
	if tx.pins > 0 {
		return
	}

	close(tx.unpinned)
	// The min call is needed because tx.locks is emptied when this node stops being the leader.
	l.truncate(tx, min(tx.keep, len(tx.locks)))
	l.renewOrForget(tx, 0)
}
