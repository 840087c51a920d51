package notify

import (
	"context"
	"sync/atomic"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Listener holds one session's subscriptions and its read position in the queue.
type Listener struct {
	queue    *Queue
	archive  Archive
	database engine.OID
	wake     func()
	end      func(reason *sqlstate.Error)
	waiting  atomic.Bool // Whether the listener has an entry to read; can be checked without a lock.

	// Only the session's goroutine uses these two fields.
	committed map[string]uint64 // Serial number of each committed subscription.
	serial    uint64            // The last serial number.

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
func (q *Queue) Listener(
	database engine.OID, archive Archive, wake func(), end func(reason *sqlstate.Error),
) *Listener {
	return &Listener{queue: q, archive: archive, database: database, wake: wake, end: end}
}

// Listen subscribes to channels. The listener does not receive notifications that were added before the call.
func (l *Listener) Listen(names []string) {
	q := l.queue
	q.distribute(l) // Notifications that were lost before this call must not evict a new listener.

	q.mu.Lock()
	defer q.mu.Unlock()

	if l.removed || len(names) == 0 {
		return
	}

	q.all[l] = struct{}{}
	end := q.openOrClose(l.archive)
	for _, name := range names {
		if _, ok := l.channels[name]; ok {
			continue
		}
		if l.channels == nil {
			l.channels = map[string]uint64{}
		}

		l.channels[name] = end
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

		l.at = nil
		l.from = e.end
		l.read = 0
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
	delete(q.channels[key], l)
	if len(q.channels[key]) == 0 {
		delete(q.channels, key)
	}
}

// leave removes l from the set of active listeners when it has no channels left. The caller must hold Queue.mu.
func (l *Listener) leave() {
	delete(l.queue.all, l)
	l.at = nil
	l.waiting.Store(false)
	l.queue.openOrClose(l.archive)
}

// openOrClose starts the queue's background goroutines when the first listener subscribes, and stops them when the
// last one leaves. While there are no listeners, Add discards notifications. It returns the queue offset at which the
// next entry will start. The caller must hold mu.
func (q *Queue) openOrClose(archive Archive) (end uint64) {
	q.adding.Lock()
	defer q.adding.Unlock()

	switch open := len(q.all) > 0; {
	case open == q.open:
	case open:
		var ctx context.Context
		ctx, q.stop = context.WithCancel(context.Background())
		q.open = true
		q.archive = archive
		go q.run(ctx)
		go q.awaitArchive(ctx, archive)
	default: // Discard the remaining entries, because no listener needs them.
		q.stop()
		q.open = false
		q.stop = nil
		q.archive = nil
		q.released = q.newest
		q.reached = q.newest
		q.lost = false
		q.position.Store(q.newest.end)
	}

	return q.newest.end
}
