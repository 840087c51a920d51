package allocator

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
)

// A transaction's locks on tables, rows, unique keys and names are a stack, since ROLLBACK TO gives back the
// newest. Its node and the leader both keep the stack. Each lock has the ticket of the request that took
// it, so the ticket of the topmost names the whole stack. Every request and the commit name it: that is
// how it is noticed that locks were lost.
//
// Unique and foreign keys rely on these locks, since the log does not look into rows. See Pin.

// RowAction is what a RowRequest asks for.
type RowAction byte

// Row actions. They travel between nodes, so their numbers stay.
const (
	RowsLock    RowAction = 1 // take Locks[0], and wait for it
	RowsTry     RowAction = 2 // take Locks[0] if it is free
	RowsNumber  RowAction = 3 // give Count numbers for new rows of the table of Locks[0]
	RowsRelease RowAction = 4 // no more than give back what lies above Top
	RowsKeep    RowAction = 5 // the transaction lives
	RowsRegain  RowAction = 6 // take all Locks again, which were lost after Sure
)

// RowRequest is a request about the locks of a transaction. All but RowsKeep first give back what lies
// above Top, so a request whose answer got lost leaves nothing behind.
type RowRequest struct {
	Do RowAction
	// Ticket is greater than that of all earlier requests of the node. A request that a later one has
	// overtaken is refused.
	Ticket uint64
	Top    uint64 // the ticket of the newest lock that the transaction has; 0: it has none
	Locks  []RowLock
	Count  uint32
	Sure   uint64 // see RowAnswer
	// Lease is how long the locks are kept without another request; 0: for good.
	Lease time.Duration
}

// RowLock is one of a transaction's locks.
type RowLock struct {
	Key    engine.LockKey
	Modes  engine.LockModes
	Ticket uint64
	// Next is the number behind those that the transaction has got for rows of a table; 0: none.
	Next uint32
}

// RowAnswer is the answer to a RowRequest.
type RowAnswer struct {
	Lost  bool // the transaction has not the locks that it names; nothing was done
	Got   bool // it has got the lock
	First uint32
	// Sure is a log index up to which all commits have respected the transaction's locks.
	Sure uint64
	// Seen is the log index that a node must have applied to see what earlier holders have done.
	Seen uint64
}

// Log is what locks on rows need to know of the replicated state.
type Log interface {
	Applied() uint64
	Contents() *engine.Contents
}

// stack has the locks of one transaction. locks.mu guards it.
type stack struct {
	owner  uint64
	ticket uint64 // of the last request
	locks  []stacked
	waiter *keyWaiter
	lease  *time.Timer
	// pins counts the commands in progress that rely on the stack, and unpinned is closed after the
	// last. All locks but the first keep are released then.
	pins     int
	unpinned chan struct{}
	keep     int
}

// stacked is a lock in a stack. added are the modes that the owner did not have before.
type stacked struct {
	lock   *keyLock
	added  engine.LockModes
	ticket uint64
}

// height returns how many locks there are up to the one with a ticket, -1 if it is not there.
func (s *stack) height(top uint64) int {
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

// LockRows answers a request about the locks of owner's transaction.
func (a *Allocator) LockRows(ctx context.Context, log Log, owner uint64, q RowRequest) (r RowAnswer, err error) {
	if q.Do == RowsRelease {
		return r, a.releaseRows(owner, q)
	}
	if err := a.Confirm(ctx); err != nil {
		return r, err
	}
	l := &a.locks
	s, err := a.enter(ctx, owner, q)
	if err != nil {
		return r, err
	}
	w, err := l.request(a, log, s, q, &r)
	l.tidy(s, q.Lease)
	l.mu.Unlock()
	if w != nil {
		if err = l.await(ctx, w); err == nil {
			r.Got, err = true, a.Confirm(ctx)
		}
	}
	if err != nil || r.Lost {
		return r, err
	}
	r.Sure = log.Applied() // before the look at the stack, which shows that it was there until then
	l.mu.Lock()
	defer l.mu.Unlock()
	top := q.Top
	if r.Got {
		if r.Seen = *l.changedAt(q.Locks[0].Key); q.Locks[0].Key.Class == engine.LockTable {
			r.Seen = max(r.Seen, r.Sure)
		}
		if q.Locks[0].Modes != engine.AwaitingWriter {
			top = q.Ticket
		}
	}
	if s.height(top) < 0 {
		return RowAnswer{}, ErrNotServing // the next attempt finds out what is left
	}
	l.tidy(s, q.Lease)
	return r, nil
}

// enter returns the stack of an owner, with locks.mu held. What may change the stack waits for a commit
// that is under way.
func (a *Allocator) enter(ctx context.Context, owner uint64, q RowRequest) (*stack, error) {
	l := &a.locks
	for {
		l.mu.Lock()
		if a.term.Load() == 0 {
			l.mu.Unlock()
			return nil, ErrNotServing
		}
		s := l.stackOf(owner)
		if s.pins == 0 || q.Do == RowsKeep {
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

func (l *locks) stackOf(owner uint64) *stack {
	s := l.stacks[owner]
	if s == nil {
		s = &stack{owner: owner}
		l.stacks[owner] = s
	}
	return s
}

// request does what can be done without a wait, and returns the waiter for a lock, if there is one.
func (l *locks) request(a *Allocator, log Log, s *stack, q RowRequest, r *RowAnswer) (*keyWaiter, error) {
	height := s.height(q.Top)
	switch {
	case q.Do == RowsKeep, q.Do == RowsRegain && height >= 0, q.Do != RowsRegain && height < 0:
		r.Lost = height < 0
		return nil, nil
	case q.Ticket <= s.ticket:
		return nil, ErrNotServing
	}
	s.ticket = q.Ticket
	l.cut(s, max(height, 0))
	switch q.Do {
	case RowsRegain:
		r.Lost = !l.regain(log, s, q, a.now())
		return nil, nil
	case RowsNumber:
		k := l.keys[q.Locks[0].Key]
		if r.Lost = k == nil; !r.Lost {
			r.First = engine.LaterNumber(k.next, rowsOf(log, k.key).NextNumber())
			k.next, k.numbered = max(r.First+q.Count, 1), true
		}
		return nil, nil
	}
	w := &keyWaiter{owner: s.owner, modes: q.Locks[0].Modes, at: a.now(), stack: s, ticket: q.Ticket}
	w, err := l.want(w, q.Locks[0].Key, KeyRequest{Try: q.Do == RowsTry})
	s.waiter = w
	return w, err
}

func rowsOf(log Log, table engine.LockKey) *engine.Rows {
	return log.Contents().Rows(table.Database, engine.OID(table.Number))
}

// regain gives a transaction the locks that it held under the previous leader (see reclaim.go). In
// addition, no transaction that locked one of the tables may have committed since, or have got numbers
// for rows that this one may have, too.
func (l *locks) regain(log Log, s *stack, q RowRequest, now time.Duration) bool {
	if q.Sure < l.reclaims.predecessor {
		return false
	}
	for _, x := range q.Locks {
		ok := l.reclaims.allow(x.Key, x.Modes, now) && l.seize(s, x)
		if k := l.keys[x.Key]; ok && k != nil && x.Key.Class == engine.LockTable {
			ok = rowsOf(log, x.Key).LastUsed() <= q.Sure && (x.Next == 0 || !k.numbered)
			k.next = engine.LaterNumber(k.next, x.Next)
		}
		if !ok {
			l.cut(s, 0)
			return false
		}
	}
	return true
}

// seize takes a lock before all who wait for it, unless somebody holds it.
func (l *locks) seize(s *stack, x RowLock) bool {
	w, _ := l.want(&keyWaiter{owner: s.owner, modes: x.Modes, stack: s, ticket: x.Ticket}, x.Key, KeyRequest{Again: true})
	return w != nil
}

func (a *Allocator) releaseRows(owner uint64, q RowRequest) error {
	l := &a.locks
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.term.Load() == 0 {
		return ErrNotServing
	}
	if s := l.stacks[owner]; s != nil && q.Ticket > s.ticket {
		s.ticket = q.Ticket
		l.cut(s, max(s.height(q.Top), 0))
		l.tidy(s, q.Lease)
	}
	return nil
}

// cut ends a transaction's wait, and gives back all its locks but the first ones. While a commit is under
// way that is put off.
func (l *locks) cut(s *stack, height int) {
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
		h.stacked &^= x.added
		l.hold(x.lock, s.owner, h)
	}
	for _, x := range s.locks[height:] {
		l.settle(x.lock)
	}
	s.locks = slices.Delete(s.locks, height, len(s.locks))
}

// tidy forgets a stack that has nothing, and begins the lease of another anew.
func (l *locks) tidy(s *stack, lease time.Duration) {
	switch {
	case l.stacks[s.owner] != s:
	case len(s.locks) == 0 && s.pins == 0 && (s.waiter == nil || s.waiter.finished):
		delete(l.stacks, s.owner)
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
			if s.lease == timer { // or the lease was renewed while this function waited for the mutex
				l.cut(s, 0)
				l.tidy(s, 0)
			}
		})
		s.lease = timer
	}
}

// changedAt is where it is noted at which log index a holder of a key has committed last. Keys share
// places, so the index may be a later one.
func (l *locks) changedAt(key engine.LockKey) *uint64 {
	return &l.changed[(key.Number+31*uint64(key.Schema))%uint64(len(l.changed))]
}
