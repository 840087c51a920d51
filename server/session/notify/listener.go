package notify

import (
	"sync/atomic"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Listener is a session that listens, or has listened.
type Listener struct {
	queue    *Queue
	database engine.OID
	wake     func()
	end      func(reason *sqlstate.Error)
	waiting  atomic.Bool // at is set

	// The rest is guarded by Queue.mu.
	channels map[string]uint64 // by name: where in the queue the listener began to listen
	at       *entry            // the next to read; nil: nothing waits
	from     uint64            // where at begins
	read     int               // how much of at was read
	removed  bool              // for good: end was called, or Close
}

// Listener returns a listener in a database. wake is called when there is something to read. If the
// listener can't be told everything, end is called with the reason, and Next finds nothing any
// more. Both are called from other goroutines, and must not wait.
func (q *Queue) Listener(database engine.OID, wake func(), end func(reason *sqlstate.Error)) *Listener {
	return &Listener{queue: q, database: database, wake: wake, end: end}
}

// Listen adds channels. What was sent on them before is not for the listener.
func (l *Listener) Listen(names []string) {
	q := l.queue
	q.distribute(l) // what was added so far came before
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

// Unlisten removes channels. Next does not return what waits on them.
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

// Close ends the listening.
func (l *Listener) Close() {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	l.queue.remove(l)
}

// Waiting tells whether there may be something to read. The order matters: distribute sets waiting before it
// clears fresh, so both can be found false only the other way round.
func (l *Listener) Waiting() bool { return l.queue.fresh.Load() || l.waiting.Load() }

// Next returns the next notification, and what the sender is called: see Queue.Sender. It returns
// false if there is none.
func (l *Listener) Next() (n engine.Notification, sender uint64, ok bool) {
	q := l.queue
	if q.fresh.Load() {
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

// remove ends the listening of l for good.
func (q *Queue) remove(l *Listener) {
	for name := range l.channels {
		q.forget(l, name)
	}
	l.removed = true
	l.leave()
}

// forget removes one channel of l.
func (q *Queue) forget(l *Listener, name string) {
	delete(l.channels, name)
	key := channel{l.database, name}
	if delete(q.channels[key], l); len(q.channels[key]) == 0 {
		delete(q.channels, key)
	}
}

// leave is called when l has no channel any more.
func (l *Listener) leave() {
	delete(l.queue.all, l)
	l.at = nil
	l.waiting.Store(false)
	l.queue.openOrClose()
}

// openOrClose makes Add keep notifications as long as somebody listens.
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
	if q.open = open; !open { // nobody waits for what is left
		q.reached, q.lost = q.newest, false
		q.position.Store(q.newest.end)
	}
}
