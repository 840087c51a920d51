package allocator

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
)

// A transaction's locks on tables, rows, unique keys and names are kept in order of acquisition, because ROLLBACK
// TO SAVEPOINT releases the newest ones. Both the session's node and the leader keep this list. Each lock carries
// the ticket (a serial number) of the request that acquired it, so the ticket of the newest lock identifies the
// whole list. Every request, and the commit, includes that ticket, which lets the leader detect lost locks.
//
// Unique and foreign key constraints rely on these locks, because the state machine does not inspect rows. See Pin.

// RowAction is the operation that a RowRequest performs.
type RowAction byte

// The values of RowAction are sent between nodes and must not change.
const (
	RowsLock    RowAction = 1 // Acquire Locks[0], waiting if necessary.
	RowsTry     RowAction = 2 // Acquire Locks[0] if it is available.
	RowsNumber  RowAction = 3 // Assign Count new row numbers in the table Locks[0].
	RowsRelease RowAction = 4 // Only release the locks newer than Top.
	RowsRenew   RowAction = 5 // Renew the lease on the transaction's locks.
	RowsReclaim RowAction = 6 // Reacquire all Locks, which were lost after ValidThrough.
)

// RowRequest is a request that concerns a transaction's locks. Every action except RowsRenew first releases the
// locks newer than Top, so a lost reply cannot leak a lock.
type RowRequest struct {
	Do RowAction
	// Ticket increases with every request from a node. A request that arrives after a newer one of the same
	// transaction is rejected.
	Ticket       uint64
	Top          uint64 // Ticket of the transaction's newest lock; 0 if it has none.
	Locks        []RowLock
	Count        uint32
	ValidThrough uint64 // See RowAnswer.ValidThrough.
	// Lease is how long the leader keeps the locks without a further request; 0 means indefinitely.
	Lease time.Duration
}

// RowLock is one of a transaction's locks.
type RowLock struct {
	Key    engine.LockKey
	Modes  engine.LockModes
	Ticket uint64
	// Next is, for a table lock, one more than the last row number assigned to the transaction; 0 if it has none.
	Next uint32
}

// RowAnswer is the reply to a RowRequest.
type RowAnswer struct {
	Lost  bool // The transaction no longer holds the locks up to Top; nothing was done.
	Got   bool // The requested lock was granted.
	First uint32
	// ValidThrough is a log index up to which the transaction is known to have held its locks, so that no commit up
	// to it conflicts with them.
	ValidThrough uint64
	// MustApply is the log index that the node must apply in order to see the changes made by earlier holders of
	// the lock.
	MustApply uint64
}

// Log provides the parts of the replicated state that row locking needs.
type Log interface {
	Applied() uint64
	Contents() *engine.Contents
}

// txLocks holds the locks of one transaction, in order of acquisition. locks.mu guards it.
type txLocks struct {
	owner  uint64
	ticket uint64 // Ticket of the latest request.
	locks  []txLock
	waiter *keyWaiter
	lease  *time.Timer
	// pins counts the commands in flight that rely on these locks. When the last one finishes, unpinned is closed
	// and only the first keep locks are retained.
	pins     int
	unpinned chan struct{}
	keep     int
}

// txLock is one entry in txLocks. added contains the modes that the transaction did not already hold.
type txLock struct {
	lock   *keyLock
	added  engine.LockModes
	ticket uint64
}

// height returns the number of locks up to and including the one whose ticket is top, or -1 if there is no such
// lock.
func (s *txLocks) height(top uint64) int {
	if top == 0 {
		return 0
	}
	for i, x := range slices.Backward(s.locks) {
		if x.ticket == top {
			return i + 1
		}
	}
	return -1
}

// LockRows executes a RowRequest for owner's transaction.
func (a *Allocator) LockRows(ctx context.Context, log Log, owner uint64, q RowRequest) (r RowAnswer, err error) {
	if q.Do == RowsRelease {
		return r, a.releaseRows(owner, q)
	}
	if err := a.Confirm(ctx); err != nil {
		return r, err
	}
	l := &a.locks
	s, err := a.lockTx(ctx, owner, q)
	if err != nil {
		return r, err
	}
	w, err := l.request(a, log, s, q, &r)
	l.renewOrForget(s, q.Lease)
	l.mu.Unlock()
	if w != nil {
		if err = l.await(ctx, w); err == nil {
			r.Got, err = true, a.Confirm(ctx)
		}
	}
	if err != nil || r.Lost {
		return r, err
	}
	r.ValidThrough = log.Applied() // Read the index first. The check below then proves that the locks were still held at this index.
	l.mu.Lock()
	defer l.mu.Unlock()
	top := q.Top
	if r.Got {
		r.MustApply = *l.changedAt(q.Locks[0].Key)
		if q.Locks[0].Key.Class == engine.LockTable {
			r.MustApply = max(r.MustApply, r.ValidThrough)
		}
		if q.Locks[0].Modes != engine.AwaitingWriter {
			top = q.Ticket
		}
	}
	if s.height(top) < 0 {
		return RowAnswer{}, ErrNotServing // The retry will find out which locks remain.
	}
	l.renewOrForget(s, q.Lease)
	return r, nil
}

// lockTx acquires locks.mu and returns the owner's txLocks. Unless the request is only a renewal, it first waits
// until no command in flight has the locks pinned. On error, locks.mu is not held.
func (a *Allocator) lockTx(ctx context.Context, owner uint64, q RowRequest) (*txLocks, error) {
	l := &a.locks
	for {
		l.mu.Lock()
		if a.term.Load() == 0 {
			l.mu.Unlock()
			return nil, ErrNotServing
		}
		s := l.txLocksOf(owner)
		if s.pins == 0 || q.Do == RowsRenew {
			return s, nil
		}
		unpinned := s.unpinned
		l.mu.Unlock()
		select {
		case <-unpinned:
		case <-ctx.Done():
			return nil, canceled(ctx)
		}
	}
}

func (l *locks) txLocksOf(owner uint64) *txLocks {
	s := l.txs[owner]
	if s == nil {
		s = &txLocks{owner: owner}
		l.txs[owner] = s
	}
	return s
}

// request performs the part of a RowRequest that does not block. If a lock was granted or queued, it returns the
// waiter to pass to await.
func (l *locks) request(a *Allocator, log Log, s *txLocks, q RowRequest, r *RowAnswer) (*keyWaiter, error) {
	height := s.height(q.Top)
	switch {
	case q.Do == RowsRenew, q.Do == RowsReclaim && height >= 0, q.Do != RowsReclaim && height < 0:
		r.Lost = height < 0
		return nil, nil
	case q.Ticket <= s.ticket:
		return nil, ErrNotServing
	}
	s.ticket = q.Ticket
	l.truncate(s, max(height, 0))
	switch q.Do {
	case RowsReclaim:
		r.Lost = !l.reclaim(log, s, q, a.now())
		return nil, nil
	case RowsNumber:
		k := l.keys[q.Locks[0].Key]
		if r.Lost = k == nil; !r.Lost {
			r.First = engine.LaterNumber(k.next, rowsOf(log, k.key).NextNumber())
			k.next, k.numbered = max(r.First+q.Count, 1), true
		}
		return nil, nil
	}
	w := &keyWaiter{owner: s.owner, modes: q.Locks[0].Modes, at: a.now(), tx: s, ticket: q.Ticket}
	w, err := l.acquire(w, q.Locks[0].Key, KeyRequest{Try: q.Do == RowsTry})
	s.waiter = w
	return w, err
}

func rowsOf(log Log, table engine.LockKey) *engine.Rows {
	return log.Contents().Rows(table.Database, engine.OID(table.Number))
}

// reclaim restores the locks that a transaction held under the previous leader. In addition to the conditions in
// reclaim.go, it requires that no other transaction that locked one of the tables has committed since, or has been
// assigned row numbers that may overlap with this transaction's.
func (l *locks) reclaim(log Log, s *txLocks, q RowRequest, now time.Duration) bool {
	if q.ValidThrough < l.reclaims.predecessor {
		return false
	}
	for _, x := range q.Locks {
		ok := l.reclaims.allow(x.Key, x.Modes, now) && l.acquireNow(s, x)
		if k := l.keys[x.Key]; ok && k != nil && x.Key.Class == engine.LockTable {
			ok = rowsOf(log, x.Key).LastUsed() <= q.ValidThrough && (x.Next == 0 || !k.numbered)
			k.next = engine.LaterNumber(k.next, x.Next)
		}
		if !ok {
			l.truncate(s, 0)
			return false
		}
	}
	return true
}

// acquireNow acquires a lock ahead of all waiters. It returns false if another session holds the lock in a
// conflicting mode.
func (l *locks) acquireNow(s *txLocks, x RowLock) bool {
	w, _ := l.acquire(&keyWaiter{owner: s.owner, modes: x.Modes, tx: s, ticket: x.Ticket}, x.Key, KeyRequest{Again: true})
	return w != nil
}

func (a *Allocator) releaseRows(owner uint64, q RowRequest) error {
	l := &a.locks
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.term.Load() == 0 {
		return ErrNotServing
	}
	if s := l.txs[owner]; s != nil && q.Ticket > s.ticket {
		s.ticket = q.Ticket
		l.truncate(s, max(s.height(q.Top), 0))
		l.renewOrForget(s, q.Lease)
	}
	return nil
}

// truncate cancels the transaction's pending lock request and releases all but its first height locks. If the locks
// are pinned, the release is deferred until they are unpinned.
func (l *locks) truncate(s *txLocks, height int) {
	if s.pins > 0 {
		s.keep = min(s.keep, height)
		return
	}
	if w := s.waiter; w != nil && l.withdraw(w) {
		w.err = ErrNotServing
		close(w.done)
	}
	s.waiter = nil
	for _, x := range s.locks[height:] {
		h := x.lock.holders[s.owner]
		h.tx &^= x.added
		l.setHold(x.lock, s.owner, h)
	}
	for _, x := range s.locks[height:] {
		l.grantWaiters(x.lock)
	}
	s.locks = slices.Delete(s.locks, height, len(s.locks))
}

// renewOrForget removes s from the lock table if it is empty. Otherwise, if lease is not 0, it restarts the timer
// that releases the transaction's locks.
func (l *locks) renewOrForget(s *txLocks, lease time.Duration) {
	switch {
	case l.txs[s.owner] != s:
	case len(s.locks) == 0 && s.pins == 0 && (s.waiter == nil || s.waiter.finished):
		delete(l.txs, s.owner)
		if s.lease != nil {
			s.lease.Stop()
		}
	case lease == 0:
	default:
		if s.lease != nil {
			s.lease.Stop()
		}
		var timer *time.Timer
		timer = time.AfterFunc(lease, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			if s.lease == timer { // Otherwise the lease was renewed while this function waited for the mutex.
				l.truncate(s, 0)
				l.renewOrForget(s, 0)
			}
		})
		s.lease = timer
	}
}

// changedAt returns the slot that stores the log index of the last commit by a holder of key. Keys share slots, so
// the index may be higher than necessary.
func (l *locks) changedAt(key engine.LockKey) *uint64 {
	return &l.changed[(key.Number+31*uint64(key.Schema))%uint64(len(l.changed))]
}
