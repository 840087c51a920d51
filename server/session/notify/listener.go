package notify

import (
	"sync/atomic"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Listener holds one session's subscriptions and its read position in the queue.
type Listener struct {
	queue     *Queue
	database  engine.OID
	wake      func()
	end       func(reason *sqlstate.Error)
	waiting   atomic.Bool // Whether the listener has an entry to read; can be checked without a lock.
	committed []string    // Result of Subscriptions.Channels. Only the session's goroutine uses it.

	// The fields below are guarded by Queue.mu.
	channels map[string]uint64 // Queue offset at which the subscription to each channel started.
	at       *entry            // Next entry to read; nil if nothing is pending.
	from     uint64            // Queue offset at which that entry starts.
	read     int               // Number of notifications already read from that entry.
	removed  bool              // The listener was closed or evicted, and cannot subscribe again.
}

// Listener returns a new listener for a database. The "wake" callback runs when notifications are available.
//
// If the listener would miss a notification, the queue evicts it and passes the reason to the "end" callback. After
// that, Listener.Next returns no more notifications. Both callbacks run on other goroutines and must not block.
func (q *Queue) Listener(database engine.OID, wake func(), end func(reason *sqlstate.Error)) *Listener {
	return &Listener{queue: q, database: database, wake: wake, end: end}
}

// Listen subscribes to channels. The listener does not receive notifications that were added before the call.
func (l *Listener) Listen(names []string) {
	q := l.queue
	// Assign the queued notifications to the existing subscriptions first. Otherwise the new subscriptions would
	// receive notifications that were added before this call.
	q.distribute(l)
	q.mu.Lock()
	defer q.mu.Unlock()
	if l.removed || len(names) == 0 {
		return
	}
	q.all[l] = struct{}{}
	q.openOrClose()
	for _, name := range names {
		if _, ok := l.channels[name]; ok {
			continue
		}
		if l.channels == nil {
			l.channels = map[string]uint64{}
		}
		l.channels[name] = q.reached.end
		key := channel{l.database, name}
		if q.channels[key] == nil {
			q.channels[key] = map[*Listener]struct{}{}
		}
		q.channels[key][l] = struct{}{}
	}
}

// Unlisten unsubscribes from channels. Unread notifications on those channels are discarded.
func (l *Listener) Unlisten(names []string) {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	for _, name := range names {
		if _, ok := l.channels[name]; ok {
			l.queue.forget(l, name)
		}
	}
	if len(l.channels) == 0 {
		l.leave()
	}
}

// Close permanently removes the listener from the queue.
func (l *Listener) Close() {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	l.queue.remove(l)
}

// Waiting reports whether there may be notifications to read.
//
// The queue's flag must be loaded before the listener's flag. Queue.distribute sets the listener's flag and then
// clears the queue's flag. If the loads were swapped, both could return false, and a notification would be missed.
func (l *Listener) Waiting() bool { return l.queue.undistributed.Load() || l.waiting.Load() }

// Next returns the next notification and the ID of its sender (see Queue.Sender). It returns false if there is
// none.
func (l *Listener) Next() (n engine.Notification, sender uint64, ok bool) {
	q := l.queue
	if q.undistributed.Load() {
		q.distribute(l)
	}
	if !l.waiting.Load() {
		return n, 0, false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for l.at != nil {
		e := l.at
		for e.database == l.database && l.read < len(e.list) {
			n := e.list[l.read]
			l.read++
			if since, ok := l.channels[n.Channel]; ok && e.end > since {
				return n, e.sender, true
			}
		}
		l.at, l.from, l.read = nil, e.end, 0
		if e != q.reached {
			l.at = e.next
		}
	}
	l.waiting.Store(false)
	return n, 0, false
}

// remove permanently unsubscribes l from all channels. The caller must hold mu.
func (q *Queue) remove(l *Listener) {
	for name := range l.channels {
		q.forget(l, name)
	}
	l.removed = true
	l.leave()
}

// forget unsubscribes l from one channel. The caller must hold mu.
func (q *Queue) forget(l *Listener, name string) {
	delete(l.channels, name)
	key := channel{l.database, name}
	if delete(q.channels[key], l); len(q.channels[key]) == 0 {
		delete(q.channels, key)
	}
}

// leave removes l from the set of active listeners when it has no channels left. The caller must hold Queue.mu.
func (l *Listener) leave() {
	delete(l.queue.all, l)
	l.at = nil
	l.waiting.Store(false)
	l.queue.openOrClose()
}

// openOrClose starts the queue's background goroutine when the first listener subscribes, and stops it when the
// last one leaves. While there are no listeners, Add discards notifications. The caller must hold mu.
func (q *Queue) openOrClose() {
	open := len(q.all) > 0
	if open == (q.stop != nil) {
		return
	}
	if open {
		q.stop = make(chan struct{})
		go q.run(q.stop)
	} else {
		close(q.stop)
		q.stop = nil
	}
	q.adding.Lock()
	defer q.adding.Unlock()
	q.open = open
	if !open { // Discard the remaining entries, because no listener needs them.
		q.reached, q.lost = q.newest, false
		q.position.Store(q.newest.end)
	}
}
