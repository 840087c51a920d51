package forward

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// rowLocks has the locks on tables, rows, unique keys and names that transactions of this node hold: see
// allocator.RowRequest.
type rowLocks struct {
	tickets atomic.Uint64
	mu      sync.Mutex
	stacks  map[uint64]*stack // by owner
}

// stack has the locks of one transaction.
type stack struct {
	owner uint64
	timer *time.Timer // calls keepRows
	// keeping has a value while the leader is asked to keep the locks, or to give them again. Who gives locks
	// back waits for that, or they could be taken once more afterwards.
	keeping chan struct{}

	mu       sync.Mutex
	locks    []allocator.RowLock
	next     map[engine.LockKey]uint32 // see allocator.RowLock
	sure     uint64                    // see allocator.RowAnswer
	seen     uint64                    // what the node must have applied before the next lock counts
	until    time.Duration             // reading of the node's clock at which the last grant of the locks expires
	doubt    bool                      // the leader may have given a lock whose answer has not come
	lost     bool
	regained int // how often
}

// alone takes keeping until done is called. It is no mutex, since simulated time stands still while
// somebody waits for one.
func (s *stack) alone() (done func()) {
	s.keeping <- struct{}{}
	return func() { <-s.keeping }
}

// top names the locks; mu is held.
func (s *stack) top() uint64 {
	if len(s.locks) == 0 {
		return 0
	}
	return s.locks[len(s.locks)-1].Ticket
}

func (r *rowLocks) of(owner uint64) *stack {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stacks[owner]
}

func (r *rowLocks) forget(s *stack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.stacks, s.owner)
	s.timer.Stop()
}

// look has all transactions ask for their locks now, since there may be a new leader.
func (r *rowLocks) look() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, owner := range slices.Sorted(maps.Keys(r.stacks)) {
		r.stacks[owner].timer.Reset(0)
	}
}

// stackOf returns the stack of an owner, a new one if it has none.
func (b *Backend) stackOf(owner uint64) *stack {
	b.rows.mu.Lock()
	defer b.rows.mu.Unlock()
	s := b.rows.stacks[owner]
	if s == nil {
		s = &stack{owner: owner, keeping: make(chan struct{}, 1)}
		s.timer = time.AfterFunc(keepEvery, func() {
			if b.rows.of(owner) == s && b.ctx.Err() == nil {
				s.timer.Reset(keepEvery)
				ctx, cancel := context.WithTimeout(b.ctx, keepEvery)
				defer cancel()
				_ = b.keepRows(ctx, s) // the session hears of a loss at its next lock, or its commit
			}
		})
		b.rows.stacks[owner] = s
	}
	return s
}

// LocksRows tells whether all members of the cluster know locks on single rows.
func (b *Backend) LocksRows() bool { return b.node.Format() >= codec.RowLocksFormat }

// LockRows gives owner's transaction a lock on a table, a row or a unique key. When it returns, this node
// has applied what earlier holders have committed. With try it does not wait, and got is false if the
// lock can't be had now.
func (b *Backend) LockRows(ctx context.Context, owner uint64, key engine.LockKey, modes engine.LockModes, try bool) (got bool, err error) {
	s := b.stackOf(owner)
	q := allocator.RowRequest{Do: allocator.RowsLock, Locks: []allocator.RowLock{{Key: key, Modes: modes}}}
	if try {
		q.Do = allocator.RowsTry
	}
	until := b.node.Now() + lockLifetime
	r, err := b.askHolding(ctx, s, &q)
	if r.Got {
		s.mu.Lock()
		seen := max(s.seen, r.Seen)
		s.mu.Unlock()
		err = b.caughtUp(ctx, seen, err)
	}
	s.mu.Lock()
	kept, added := len(s.locks), err == nil && r.Got && modes != engine.AwaitingWriter
	if s.doubt = err != nil; err == nil {
		s.sure, s.until = r.Sure, max(s.until, until)
	}
	if added {
		s.locks = append(s.locks, allocator.RowLock{Key: key, Modes: modes, Ticket: q.Ticket})
	}
	s.mu.Unlock()
	if added && b.node.Now() >= until-keepEvery { // After a long wait or a pause, the leader may have freed the lock.
		if err = b.keepRows(ctx, s); err != nil {
			s.mu.Lock()
			s.locks, s.doubt = s.locks[:kept], true
			s.mu.Unlock()
		}
	}
	return err == nil && r.Got, err
}

// RowNumbers returns the first of n numbers for new rows of a table that owner's transaction has locked.
// No other transaction gets them.
func (b *Backend) RowNumbers(ctx context.Context, owner uint64, table engine.LockKey, n uint32) (uint32, error) {
	s := b.stackOf(owner)
	r, err := b.askHolding(ctx, s, &allocator.RowRequest{Do: allocator.RowsNumber, Locks: []allocator.RowLock{{Key: table}}, Count: n})
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = map[engine.LockKey]uint32{}
	}
	s.next[table] = r.First + n
	return r.First, nil
}

// UnlockRows gives back the locks of owner's transaction, but for the first ones that it got. A leader that
// can't be reached frees them by itself.
func (b *Backend) UnlockRows(owner uint64, kept int) {
	s := b.rows.of(owner)
	if s == nil {
		return
	}
	if kept == 0 {
		b.rows.forget(s)
	}
	defer s.alone()()
	s.mu.Lock()
	tell := s.doubt || kept < len(s.locks)
	s.locks, s.doubt = s.locks[:kept], false
	q := allocator.RowRequest{Do: allocator.RowsRelease, Top: s.top()}
	s.mu.Unlock()
	if tell {
		ctx, cancel := context.WithTimeout(b.ctx, b.callTimeout)
		defer cancel()
		_, _ = b.askRows(ctx, owner, &q)
	}
}

// askHolding makes a request of a transaction that must still have its locks, or get them again.
func (b *Backend) askHolding(ctx context.Context, s *stack, q *allocator.RowRequest) (r allocator.RowAnswer, err error) {
	s.mu.Lock()
	q.Top = s.top()
	s.mu.Unlock()
	for range regainsMax {
		if r, err = b.askRows(ctx, s.owner, q); err != nil || !r.Lost {
			return r, err
		}
		if err = b.keepRows(ctx, s); err != nil {
			return r, err
		}
	}
	return r, allocator.ErrLocksLost
}

// regainsMax is how often one request or commit may find its locks lost, and get them again.
const regainsMax = 3

// keepRows renews the locks of a transaction, and reclaims them if the leader does not know them. A
// reclaim counts only if it succeeds before the last grant expires, because the previous leader may have
// freed the locks after that.
func (b *Backend) keepRows(ctx context.Context, s *stack) error {
	defer s.alone()()
	s.mu.Lock()
	q, locks, lost := allocator.RowRequest{Do: allocator.RowsKeep, Top: s.top(), Sure: s.sure}, s.locks, s.lost
	s.mu.Unlock()
	if lost {
		return allocator.ErrLocksLost
	}
	asked := b.node.Now()
	r, err := b.askRows(ctx, s.owner, &q)
	if err == nil && r.Lost {
		q.Do, q.Locks = allocator.RowsRegain, slices.Clone(locks)
		s.mu.Lock()
		for i := range q.Locks {
			q.Locks[i].Next = s.next[q.Locks[i].Key]
		}
		s.mu.Unlock()
		r, err = b.askRows(ctx, s.owner, &q)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost = r.Lost || q.Do == allocator.RowsRegain && b.node.Now() >= s.until; s.lost {
		return allocator.ErrLocksLost
	}
	if q.Do == allocator.RowsRegain {
		s.seen = r.Sure
		s.regained++
	}
	if s.top() == q.Top {
		s.sure = r.Sure
	}
	if q.Top != 0 {
		s.until = max(s.until, asked+lockLifetime)
	}
	return nil
}

// askRows brings a request to the leader. Each attempt has a ticket of its own.
func (b *Backend) askRows(ctx context.Context, owner uint64, q *allocator.RowRequest) (r allocator.RowAnswer, err error) {
	err = b.run(ctx, &operation{
		kind: kindLockRows, waits: q.Do == allocator.RowsLock,
		request: func() *request {
			q.Ticket = b.rows.tickets.Add(1)
			return &request{owner: uint32(owner), rows: *q}
		},
		local: func(ctx context.Context) (err error) {
			q.Ticket = b.rows.tickets.Add(1)
			r, err = b.node.LockRows(ctx, owner, *q)
			return err
		},
		answer: func(p *reply) {
			r = allocator.RowAnswer{Lost: p.body.bool(), Got: p.body.bool(), First: p.body.uint32(), Sure: p.body.uint(), Seen: p.body.uint()}
		},
	})
	return r, err
}

// keepStack is keepRows for a session that may have no locks.
func (b *Backend) keepStack(ctx context.Context, owner uint64) error {
	if s := b.rows.of(owner); s != nil {
		return b.keepRows(ctx, s)
	}
	return nil
}

// regains returns how often the locks were reclaimed from a new leader. s may be nil.
func (s *stack) regains() int {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.regained
}

// committed notes that the leader has given the locks back, unless they were regained behind the commit.
func (s *stack) committed(regained int) {
	defer s.alone()()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.regained == regained {
		s.locks = nil
	}
}

// lockRows answers kindLockRows.
func (s *Server) lockRows(ctx context.Context, q *request) ([]byte, error) {
	q.rows.Lease = allocator.LockLease
	r, err := s.node.LockRows(ctx, s.gateways.owner(q.gateway, q.owner), q.rows)
	if r.Seen > q.applied {
		s.node.Announce(r.Seen)
	}
	b := binary.AppendUvarint(appendBool(appendBool(nil, r.Lost), r.Got), uint64(r.First))
	return binary.AppendUvarint(binary.AppendUvarint(b, r.Sure), r.Seen), err
}

func appendRowRequest(b []byte, q *allocator.RowRequest) []byte {
	b = append(b, byte(q.Do))
	for _, n := range [...]uint64{q.Ticket, q.Top, uint64(q.Count), q.Sure, uint64(len(q.Locks))} {
		b = binary.AppendUvarint(b, n)
	}
	for _, l := range q.Locks {
		b = binary.AppendUvarint(appendKey(b, l.Key), uint64(l.Modes))
		b = binary.AppendUvarint(binary.AppendUvarint(b, l.Ticket), uint64(l.Next))
	}
	return b
}

func (r *reader) rowRequest() allocator.RowRequest {
	q := allocator.RowRequest{Do: allocator.RowAction(r.byte()), Ticket: r.uint(), Top: r.uint(), Count: r.uint32(), Sure: r.uint()}
	for n := r.count(1 << 24); n > 0 && !r.failed; n-- {
		q.Locks = append(q.Locks, allocator.RowLock{Key: r.key(), Modes: engine.LockModes(r.uint32()), Ticket: r.uint(), Next: r.uint32()})
	}
	if q.Do < allocator.RowsLock || q.Do > allocator.RowsRegain || q.Do <= allocator.RowsNumber && len(q.Locks) != 1 {
		r.fail()
	}
	return q
}
