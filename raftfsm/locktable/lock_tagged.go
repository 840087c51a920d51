package locktable

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// taggedLock is the state of a lock that is identified by an engine.LockTag: an advisory lock, or a lock on a table,
// row, unique key or name. It exists only while the lock is held or awaited. Table.mu guards it and all other state
// in this file.
type taggedLock struct {
	tag      engine.LockTag
	holders  map[uint64]tagHold
	granted  [engine.LockModeCount]int32 // Number of holders in each mode.
	queue    []*tagWaiter
	next     uint32 // For a table, the next row number to assign; 0 if none has been assigned.
	numbered bool   // This leader has assigned row numbers for the table.
}

// tagHold records the modes in which a session holds a lock. The "single" field has the modes acquired with
// LockTag, which are released individually. The "tx" field has the modes acquired for the current transaction (see
// txLocks).
type tagHold struct{ single, tx engine.LockModes }

func (h tagHold) modes() engine.LockModes { return h.single | h.tx }

// tagWaiter is a request for an advisory lock, or for a lock on a table, row, unique key or name.
type tagWaiter struct {
	owner  uint64
	modes  engine.LockModes
	at     time.Duration // Time at which the request began to wait.
	tx     *txLocks      // The transaction that gets the lock; nil for a LockTag request.
	ticket uint64
	again  bool // The request renews a lock, or reacquires one after a leader change.

	lock     *taggedLock
	finished bool
	err      *sqlstate.Error
	done     chan struct{} // Closed when the request finishes; nil if it did not wait.
}

// TagRequest holds the options of LockTag.
type TagRequest struct {
	Exclusive bool
	// Try makes LockTag return false instead of waiting.
	Try bool
	// Again is true if the session is not a new holder of the lock. It is either renewing the lock, or reacquiring
	// it after a leader change (see reclaim.go). Such a request never waits, as if the Try field were set.
	Again bool
}

// LockTag acquires the lock on a tag for the session identified by owner. If r.Try is set, it returns false instead
// of waiting for an unavailable lock. A session may hold the same tag in both shared and exclusive mode. Repeated
// acquisitions are not counted, so the caller must count them. Waiters are served in arrival order, and a deadlock
// fails with 40P01 (deadlock_detected).
func (l *Table) LockTag(ctx context.Context, owner uint64, tag engine.LockTag, r TagRequest) (bool, error) {
	if err := l.config.Confirm(ctx); err != nil {
		// This node may have been deposed, and a new leader may have granted the lock to another session.
		return false, err
	}

	var timeout <-chan time.Time
	for {
		w, grace, err := l.acquireTag(owner, tag, r)
		switch {
		case err != nil:
			return false, err

		// This node has just become the leader. Wait, because a session that held the lock under the previous
		// leader may still reacquire it.
		case grace != nil:
			if r.Try && timeout == nil {
				timeout = time.After(tryGrace)
			}

			select {
			case <-grace:
				continue
			case <-timeout:
				return false, nil
			case <-ctx.Done():
				return false, l.config.Canceled(ctx)
			}

		case w == nil:
			return false, nil
		}

		if err := l.waitForTag(ctx, w); err != nil {
			return false, err
		}

		return true, nil
	}
}

// waitForTag waits until w is granted its lock. It then confirms that this node is still the leader, because the
// lock is valid only in that case.
func (l *Table) waitForTag(ctx context.Context, w *tagWaiter) error {
	if err := l.await(ctx, w); err != nil {
		return err
	}
	if err := l.config.Confirm(ctx); err != nil {
		l.UnlockTag(w.owner, w.lock.tag, w.modes == engine.Exclusive)
		return err
	}

	return nil
}

// await waits until w is granted its lock, fails, or is canceled.
func (l *Table) await(ctx context.Context, w *tagWaiter) error {
	if w.done == nil {
		return nil
	}

	select {
	case <-w.done:
	case <-ctx.Done():
		l.mu.Lock()
		waited := l.withdraw(w)
		l.mu.Unlock()
		if waited {
			return l.config.Canceled(ctx)
		}
	}

	if w.err != nil {
		return w.err
	}

	return nil
}

// UnlockTag releases a session's shared or exclusive lock on a tag.
func (l *Table) UnlockTag(owner uint64, tag engine.LockTag, exclusive bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	k := l.tagged[tag]
	if k == nil {
		return
	}

	h := k.holders[owner]
	h.single &^= engine.ShareOrExclusive(exclusive)
	l.setHold(k, owner, h)
	l.grantWaiters(k)
}

// holds reports whether a session holds a lock that it took with LockTag, in the given mode.
func (l *Table) holds(owner uint64, tag engine.LockTag, mode engine.LockModes) bool {
	k := l.tagged[tag]
	return k != nil && k.holders[owner].single&mode != 0
}

// acquireTag grants a lock or queues the request. There are three possible results besides an error:
//   - Normally w is set, and the caller passes it to Table.await to wait for the lock.
//   - All results are nil if the lock is unavailable and the request must not wait.
//   - The channel grace is set if a new leader is not granting advisory locks yet (see StartGracePeriod). The
//     caller must retry when the channel is closed.
func (l *Table) acquireTag(
	owner uint64, tag engine.LockTag, r TagRequest,
) (w *tagWaiter, grace chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.config.Serving() {
		return nil, nil, l.config.ErrNotServing
	}
	if l.reclaims.grace != nil && !r.Again && !tag.OfTransaction() {
		return nil, l.reclaims.grace, nil
	}

	mode := engine.ShareOrExclusive(r.Exclusive)
	now := l.config.Now()
	if r.Again && !l.holds(owner, tag, mode) && !l.reclaims.allow(tag, mode, now) {
		return nil, nil, nil
	}

	w, err = l.acquire(&tagWaiter{owner: owner, modes: mode, at: now}, tag, r)
	return w, nil, err
}

// acquire grants the lock to w or queues w. It returns nil if the lock is unavailable and the request must not
// wait.
func (l *Table) acquire(w *tagWaiter, tag engine.LockTag, r TagRequest) (*tagWaiter, error) {
	k := l.tagged[tag]
	if k == nil {
		k = &taggedLock{tag: tag, holders: map[uint64]tagHold{}}
		l.tagged[tag] = k
	}

	w.lock = k
	w.again = r.Again
	_, holds := k.holders[w.owner]
	bypassesQueue := holds || r.Again
	switch {
	case k.compatible(w) && (bypassesQueue || !blockedByQueue(w, k.queue)):
		l.grant(w)
		l.forgetUnused(k)
		return w, nil
	case r.Try || r.Again:
		return nil, nil
	}

	at := len(k.queue)

	// The session already holds the lock in another mode, so the queued requests may be waiting for this session.
	// Put its new request at the front of the queue to avoid a deadlock.
	if holds {
		at = 0
	}

	w.done = make(chan struct{})
	k.queue = slices.Insert(k.queue, at, w)
	if err := l.addWait(w); err != nil {
		w.dequeue()
		return nil, err
	}

	return w, nil
}

// compatible reports whether the lock modes that w requests are compatible with all modes that other sessions hold.
func (k *taggedLock) compatible(w *tagWaiter) bool {
	own := k.holders[w.owner].modes()
	for i, mode := range w.modes.Conflicts().Each {
		heldByOther := k.granted[i] > 1 || (k.granted[i] == 1 && own&mode == 0)
		if heldByOther {
			return false
		}
	}

	return true
}

// inOrder reports whether a request must wait behind earlier conflicting requests. As in PostgreSQL, a row lock
// request is blocked only by holders.
func (k *taggedLock) inOrder() bool { return k.tag.Class != engine.LockRow }

// blockedByQueue reports whether w must wait because it conflicts with one of the given earlier requests.
func blockedByQueue(w *tagWaiter, before []*tagWaiter) bool {
	conflicts := w.modes.Conflicts()
	return w.lock.inOrder() && slices.ContainsFunc(before, func(b *tagWaiter) bool { return b.modes&conflicts != 0 })
}

// setHold sets the modes in which a session holds a lock. If h is the zero value, the session is removed from the
// lock's holders.
func (l *Table) setHold(k *taggedLock, owner uint64, h tagHold) {
	for i := range k.holders[owner].modes().Each {
		k.granted[i]--
	}

	for i := range h.modes().Each {
		k.granted[i]++
	}

	own := l.owned[owner]
	if h == (tagHold{}) {
		delete(k.holders, owner)
		delete(own, k)
		if len(own) == 0 {
			delete(l.owned, owner)
		}
		return
	}

	k.holders[owner] = h
	if own == nil {
		own = map[*taggedLock]struct{}{}
		l.owned[owner] = own
	}

	own[k] = struct{}{}
}

// grant grants the lock to w and wakes it.
func (l *Table) grant(w *tagWaiter) {
	h := w.lock.holders[w.owner]
	switch {
	case w.tx == nil:
		h.single |= w.modes
	case w.modes != engine.AwaitingWriter:
		w.tx.locks = append(w.tx.locks, txLock{w.lock, w.modes &^ h.tx, w.ticket})
		h.tx |= w.modes
	}

	l.setHold(w.lock, w.owner, h)
	if !w.again && w.modes != engine.AwaitingWriter {
		l.reclaims.note(w.lock.tag, w.modes, w.at)
	}

	w.finished = true
	if w.done != nil {
		close(w.done)
	}
}

// dequeue removes the request from its lock's queue and marks it as finished.
func (w *tagWaiter) dequeue() {
	w.finished = true
	if i := slices.Index(w.lock.queue, w); i >= 0 {
		w.lock.queue = slices.Delete(w.lock.queue, i, i+1)
	}
}

// grantWaiters grants the lock, in queue order, to every waiter that is no longer blocked.
func (l *Table) grantWaiters(k *taggedLock) {
	var barred engine.LockModes // Modes that conflict with earlier requests that are still waiting.
	for i := 0; i < len(k.queue); {
		w := k.queue[i]
		if w.modes&barred != 0 || !k.compatible(w) {
			if k.tag.Class != engine.LockTable && k.inOrder() {
				break // With only shared and exclusive modes, all later waiters are blocked too.
			}
			i++
			if k.inOrder() {
				barred |= w.modes.Conflicts()
			}
			continue
		}

		copy(k.queue[1:], k.queue[:i])
		k.queue[0] = nil
		k.queue = k.queue[1:]
		if l.waits[w.owner] == Wait(w) {
			delete(l.waits, w.owner)
		}

		l.grant(w)
	}

	l.forgetUnused(k)
}

func (l *Table) forgetUnused(k *taggedLock) {
	if len(k.holders) == 0 && len(k.queue) == 0 {
		delete(l.tagged, k.tag)
	}
}

// withdraw cancels a waiting request. It returns false if the request has already finished.
func (l *Table) withdraw(w *tagWaiter) bool {
	if w.finished {
		return false
	}

	w.dequeue()
	if l.waits[w.owner] == Wait(w) {
		delete(l.waits, w.owner)
	}

	l.grantWaiters(w.lock)
	return true
}

// ResetLocked discards all locks in the table and fails the requests that are waiting for them. Call it when this node
// has stopped being the leader. Config.Mutex must be held.
func (l *Table) ResetLocked() {
	for tag, k := range l.tagged {
		for _, w := range k.queue {
			w.err = l.config.ErrNotServing
			w.finished = true
			delete(l.waits, w.owner)
			close(w.done)
		}
		delete(l.tagged, tag)
	}

	for _, s := range l.txs {
		s.locks = nil
		l.renewOrForget(s, 0)
	}

	clear(l.txs)
	clear(l.owned)
	l.reclaims.endGrace()
}

// OwnerID returns the ID of the waiting session.
func (w *tagWaiter) OwnerID() uint64 { return w.owner }

// Blockers returns the sessions that block the request. Like PostgreSQL, it lists the lock holders first and then
// the sessions that are ahead in the queue.
func (w *tagWaiter) Blockers() (list []Blocker) {
	k, conflicts := w.lock, w.modes.Conflicts()
	list = w.holders()
	if !k.inOrder() {
		return list
	}

	holders := len(list)

	// Add the conflicting requests that are ahead in the queue. The search for a deadlock cycle need not follow a
	// request whose own blockers it already visits, so such a request is marked as covered. The "listed" variable
	// holds the lock modes whose holders and waiters the search already visits.
	listed := conflicts
	for _, b := range slices.Backward(k.queue[:max(0, slices.Index(k.queue, w))]) {
		if b.modes&conflicts != 0 {
			list = append(list, Blocker{Owner: b.owner, covered: b.modes.Conflicts()&^listed == 0})
			listed |= b.modes.Conflicts()
		}
	}

	slices.Reverse(list[holders:])
	return list
}

// holders returns the sessions that hold the lock in a mode that conflicts with w.
func (w *tagWaiter) holders() (list []Blocker) {
	if w.lock.compatible(w) {
		return nil
	}

	conflicts := w.modes.Conflicts()
	for owner, h := range w.lock.holders {
		if owner != w.owner && h.modes()&conflicts != 0 {
			list = append(list, Blocker{Owner: owner})
		}
	}

	slices.SortFunc(list, func(a, b Blocker) int { return cmp.Compare(a.Owner, b.Owner) })
	return list
}

// Describe returns the requested lock mode and the locked object, for the detail of a deadlock error.
func (w *tagWaiter) Describe() string {
	mode := w.modes
	switch k := w.lock.tag; k.Class {
	case engine.LockAdvisory:
		return fmt.Sprintf("%s on advisory lock [%d,%d,%d,1]", mode, k.Database, k.Number>>32, uint32(k.Number))
	case engine.LockAdvisoryPair:
		return fmt.Sprintf("%s on advisory lock [%d,%d,%d,2]", mode, k.Database, k.Number>>32, uint32(k.Number))
	case engine.LockTable:
		return fmt.Sprintf("%s on relation %d of database %d", mode, k.Number, k.Database)
	case engine.LockRow, engine.LockUnique:
		return fmt.Sprintf("ShareLock on a row of relation %d of database %d", k.Schema, k.Database)
	default:
		return fmt.Sprintf("%s on the name \"%s\" in schema %d of database %d", mode, k.Name, k.Schema, k.Database)
	}
}
