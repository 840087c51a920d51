package allocator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// keyLock is the state of an engine.LockKey that somebody holds or waits for. locks.mu guards it,
// and everything else about keys.
type keyLock struct {
	key      engine.LockKey
	holders  map[uint64]keyHold
	held     [engine.LockModeCount]int32 // how many of the holders have each mode
	queue    []*keyWaiter
	next     uint32 // of a table: the number behind those that holders have got for new rows; 0: none
	numbered bool   // some of these are from this leader
}

// keyHold has the modes in which an owner holds a key: by LockKey, and by its stack.
type keyHold struct{ single, stacked engine.LockModes }

func (h keyHold) modes() engine.LockModes { return h.single | h.stacked }

// keyWaiter waits for a key.
type keyWaiter struct {
	owner  uint64
	modes  engine.LockModes
	at     time.Duration // the clock when it began to wait
	stack  *stack        // gets the lock, under ticket; nil: it is one of LockKey
	ticket uint64
	again  bool // the owner has held the lock before

	lock     *keyLock
	finished bool
	err      *sqlstate.Error
	done     chan struct{} // closed when finished; nil if it was at once
}

// KeyRequest says how a key is wanted.
type KeyRequest struct {
	Exclusive bool
	// With Try LockKey does not wait, and tells whether it got the key.
	Try bool
	// Again renews a key that the owner holds, or reclaims one that it held under the previous leader
	// (see reclaim.go). Again implies Try.
	Again bool
}

// LockKey gives owner a key, and returns false if Try is set and the key can't be had now. An
// owner may hold a key shared and exclusively at once. It has to count by itself how often it took
// a key. Waiters are served in the order in which they came, and a deadlock gives 40P01.
func (a *Allocator) LockKey(ctx context.Context, owner uint64, key engine.LockKey, r KeyRequest) (bool, error) {
	if err := a.Confirm(ctx); err != nil {
		return false, err // a new leader may have given the key to somebody else
	}
	var impatient <-chan time.Time
	for {
		w, grace, err := a.locks.wantKey(a, owner, key, r)
		switch {
		case err != nil:
			return false, err
		case grace != nil: // in the grace period nobody can say whether the key is free
			if r.Try && impatient == nil {
				impatient = time.After(tryGrace)
			}
			select {
			case <-grace:
				continue
			case <-impatient:
				return false, nil
			case <-ctx.Done():
				return false, canceled(ctx)
			}
		case w == nil:
			return false, nil
		}
		if err := a.waitForKey(ctx, w); err != nil {
			return false, err
		}
		return true, nil
	}
}

// waitForKey waits until w has its key, and confirms that this node still leads: the key counts
// only then.
func (a *Allocator) waitForKey(ctx context.Context, w *keyWaiter) error {
	if err := a.locks.await(ctx, w); err != nil {
		return err
	}
	if err := a.Confirm(ctx); err != nil {
		a.UnlockKey(w.owner, w.lock.key, w.modes == engine.Exclusive)
		return err
	}
	return nil
}

// await waits until w has its key.
func (l *locks) await(ctx context.Context, w *keyWaiter) error {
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
			return canceled(ctx)
		}
	}
	if w.err != nil {
		return w.err
	}
	return nil
}

// UnlockKey gives back a key that owner holds shared or, if exclusive is set, exclusively.
func (a *Allocator) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	a.locks.mu.Lock()
	defer a.locks.mu.Unlock()
	k := a.locks.keys[key]
	if k == nil {
		return
	}
	h := k.holders[owner]
	h.single &^= engine.KeyMode(exclusive)
	a.locks.hold(k, owner, h)
	a.locks.settle(k)
}

// holds reports whether owner holds a key that it took with LockKey.
func (l *locks) holds(owner uint64, key engine.LockKey, mode engine.LockModes) bool {
	k := l.keys[key]
	return k != nil && k.holders[owner].single&mode != 0
}

// wantKey takes a key, or queues for it: w.done is closed when w has the key. w is nil if the key
// can't be had now and the request does not wait. In the grace period wantKey can't tell, and
// returns a channel that is closed at its end.
func (l *locks) wantKey(a *Allocator, owner uint64, key engine.LockKey, r KeyRequest) (w *keyWaiter, grace chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.term.Load() == 0 {
		return nil, nil, ErrNotServing
	}
	if l.reclaims.grace != nil && !r.Again && !key.OfTransaction() {
		return nil, l.reclaims.grace, nil
	}
	mode, now := engine.KeyMode(r.Exclusive), a.now()
	if r.Again && !l.holds(owner, key, mode) && !l.reclaims.allow(key, mode, now) {
		return nil, nil, nil
	}
	w, err = l.want(&keyWaiter{owner: owner, modes: mode, at: now}, key, r)
	return w, nil, err
}

// want gives w a key, or queues it. It returns nil if it does neither.
func (l *locks) want(w *keyWaiter, key engine.LockKey, r KeyRequest) (*keyWaiter, error) {
	k := l.keys[key]
	if k == nil {
		k = &keyLock{key: key, holders: map[uint64]keyHold{}}
		l.keys[key] = k
	}
	w.lock, w.again = k, r.Again
	_, holds := k.holders[w.owner]
	switch {
	case k.compatible(w) && (holds || r.Again || !behind(w, k.queue)):
		l.give(w)
		l.forgetUnused(k)
		return w, nil
	case r.Try || r.Again:
		return nil, nil
	}
	at := len(k.queue)
	if holds { // the others wait for this owner, so it must not wait for them
		at = 0
	}
	w.done = make(chan struct{})
	k.queue = slices.Insert(k.queue, at, w)
	if err := l.noteWait(w); err != nil {
		w.leave()
		return nil, err
	}
	return w, nil
}

// compatible tells whether a key could be given to w besides its other holders.
func (k *keyLock) compatible(w *keyWaiter) bool {
	own := k.holders[w.owner].modes()
	for i, mode := range w.modes.Conflicts().Each {
		if k.held[i] > 1 || k.held[i] == 1 && own&mode == 0 {
			return false
		}
	}
	return true
}

// inOrder tells whether one has to wait for those who have asked for the key before. As in PostgreSQL
// only the holders of a row are in anybody's way.
func (k *keyLock) inOrder() bool { return k.key.Class != engine.LockRow }

// behind tells whether w has to wait for one of those who came before it.
func behind(w *keyWaiter, before []*keyWaiter) bool {
	conflicts := w.modes.Conflicts()
	return w.lock.inOrder() && slices.ContainsFunc(before, func(b *keyWaiter) bool { return b.modes&conflicts != 0 })
}

// hold notes how owner holds a key from now on; the zero keyHold means that it does not.
func (l *locks) hold(k *keyLock, owner uint64, h keyHold) {
	for i := range k.holders[owner].modes().Each {
		k.held[i]--
	}
	for i := range h.modes().Each {
		k.held[i]++
	}
	own := l.owned[owner]
	if h == (keyHold{}) {
		delete(k.holders, owner)
		if delete(own, k); len(own) == 0 {
			delete(l.owned, owner)
		}
		return
	}
	k.holders[owner] = h
	if own == nil {
		own = map[*keyLock]struct{}{}
		l.owned[owner] = own
	}
	own[k] = struct{}{}
}

// give gives the key to w, and ends its wait.
func (l *locks) give(w *keyWaiter) {
	h := w.lock.holders[w.owner]
	switch {
	case w.stack == nil:
		h.single |= w.modes
	case w.modes != engine.AwaitingWriter:
		w.stack.locks = append(w.stack.locks, stacked{w.lock, w.modes &^ h.stacked, w.ticket})
		h.stacked |= w.modes
	}
	l.hold(w.lock, w.owner, h)
	if !w.again && w.modes != engine.AwaitingWriter {
		l.reclaims.note(w.lock.key, w.modes, w.at)
	}
	if w.finished = true; w.done != nil {
		close(w.done)
	}
}

// leave takes a waiter out of its queue.
func (w *keyWaiter) leave() {
	w.finished = true
	if i := slices.Index(w.lock.queue, w); i >= 0 {
		w.lock.queue = slices.Delete(w.lock.queue, i, i+1)
	}
}

// settle gives a key to those waiters who can have it now, in their order.
func (l *locks) settle(k *keyLock) {
	var barred engine.LockModes // by those who go on waiting
	for i := 0; i < len(k.queue); {
		w := k.queue[i]
		if w.modes&barred != 0 || !k.compatible(w) {
			if k.key.Class != engine.LockTable && k.inOrder() {
				break // with two modes all behind it would have to pass it, or wait for the same holder
			}
			if i++; k.inOrder() {
				barred |= w.modes.Conflicts()
			}
			continue
		}
		copy(k.queue[1:], k.queue[:i])
		k.queue[0], k.queue = nil, k.queue[1:]
		if l.waits[w.owner] == wait(w) {
			delete(l.waits, w.owner)
		}
		l.give(w)
	}
	l.forgetUnused(k)
}

func (l *locks) forgetUnused(k *keyLock) {
	if len(k.holders) == 0 && len(k.queue) == 0 {
		delete(l.keys, k.key)
	}
}

// withdraw ends a wait, unless the key has been given at that very moment.
func (l *locks) withdraw(w *keyWaiter) bool {
	if w.finished {
		return false
	}
	w.leave()
	if l.waits[w.owner] == wait(w) {
		delete(l.waits, w.owner)
	}
	l.settle(w.lock)
	return true
}

// resetKeys forgets all keys, since this node does not lead any more; mu is held.
func (l *locks) resetKeys() {
	for key, k := range l.keys {
		for _, w := range k.queue {
			w.err = ErrNotServing
			w.finished = true
			delete(l.waits, w.owner)
			close(w.done)
		}
		delete(l.keys, key)
	}
	for _, s := range l.stacks {
		s.locks = nil
		l.tidy(s, 0)
	}
	clear(l.stacks)
	clear(l.owned)
	l.reclaims.endGrace()
}

// waiting implements wait.
func (w *keyWaiter) waiting() uint64 { return w.owner }

// blockers implements wait. It lists the holders and then those who came before, which is
// PostgreSQL's order.
func (w *keyWaiter) blockers() (list []blocker) {
	k, conflicts := w.lock, w.modes.Conflicts()
	list = w.holders()
	if !k.inOrder() {
		return list
	}
	holders := len(list)
	listed := conflicts // who has or wants these modes is listed, or found through one who is not covered
	for _, b := range slices.Backward(k.queue[:max(0, slices.Index(k.queue, w))]) {
		if b.modes&conflicts != 0 {
			list = append(list, blocker{owner: b.owner, covered: b.modes.Conflicts()&^listed == 0})
			listed |= b.modes.Conflicts()
		}
	}
	slices.Reverse(list[holders:])
	return list
}

// holders lists those who have the key in a mode that keeps w waiting.
func (w *keyWaiter) holders() (list []blocker) {
	if w.lock.compatible(w) {
		return nil
	}
	conflicts := w.modes.Conflicts()
	for owner, h := range w.lock.holders {
		if owner != w.owner && h.modes()&conflicts != 0 {
			list = append(list, blocker{owner: owner})
		}
	}
	slices.SortFunc(list, func(a, b blocker) int { return cmp.Compare(a.owner, b.owner) })
	return list
}

// what implements wait.
func (w *keyWaiter) what() string {
	mode := w.modes
	switch k := w.lock.key; k.Class {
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
