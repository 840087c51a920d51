// Package notify implements LISTEN and NOTIFY. Pending holds the commands of a transaction, and Subscriptions the
// channels of a session. A Queue delivers committed notifications from the Raft log to the sessions on this node.
//
// As in PostgreSQL, a server has one queue, and each listener has a read position in it. A notification is
// therefore stored once regardless of the number of listeners, and the slowest listener determines the length of
// the queue. When the queue is full, the slowest listeners are disconnected, so a listener that stays connected
// never misses a notification.
//
// With an archive, a notification is announced only once its commit is archived, because it can carry a number that a
// restore would otherwise return again.
package notify

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Queue holds the notifications that this node's sessions have not read yet.
type Queue struct {
	// The upper 32 bits hold a random ID for this node. The Sender method puts a process ID in the lower 32 bits.
	node uint64

	// This mutex guards the next five fields. Add runs while the Raft log is being applied, and must not be
	// delayed. It therefore takes only this mutex, which is never held for long. Lock order: Queue.mu before
	// Queue.adding.
	adding   sync.Mutex
	open     bool    // There is at least one listener.
	archive  Archive // Set while the queue is open.
	newest   *entry
	released *entry // Last entry that is known to be archived.
	lost     bool   // Notifications have been lost, and the listeners have not been evicted yet.
	// undistributed is true if listeners have not yet been told about new or lost notifications.
	undistributed atomic.Bool
	wake          chan struct{}
	unarchived    chan struct{} // Wakes the goroutine awaitArchive.

	mu       sync.Mutex
	reached  *entry        // Last entry that has been announced to the listeners.
	position atomic.Uint64 // Queue offset of the end of that entry.
	// Every listener has read all of its notifications up to this queue offset.
	oldest   uint64
	all      map[*Listener]struct{}             // Listeners with at least one channel.
	channels map[channel]map[*Listener]struct{} // The same listeners, by channel.
	stop     context.CancelFunc                 // Stops the background goroutines; nil if they are not running.
}

// Archive reports which commits would survive a restore. It is described by session.Archive.
type Archive interface {
	Archived() uint64
	AwaitArchived(ctx context.Context, index uint64) error
}

type channel struct {
	database engine.OID
	name     string
}

// entry holds the notifications of one transaction.
type entry struct {
	index    uint64 // Index in the Raft log.
	database engine.OID
	sender   uint64
	list     []engine.Notification
	// Queue offset at which this entry ends: the total size in bytes of this entry and all earlier ones.
	end  uint64
	next *entry // Guarded by Queue.adding.
}

const (
	// Capacity is the maximum size of a queue in bytes.
	Capacity = 64 << 20
	// overhead is the approximate size of a notification in bytes, excluding its channel and payload.
	overhead = 64
)

// New returns an empty queue.
func New() *Queue {
	start := &entry{}
	return &Queue{
		node:       uint64(rand.Uint32()) << 32,
		newest:     start,
		released:   start,
		reached:    start,
		wake:       make(chan struct{}, 1),
		unarchived: make(chan struct{}, 1),
		all:        map[*Listener]struct{}{},
		channels:   map[channel]map[*Listener]struct{}{},
	}
}

// Sender returns the ID that identifies a session in engine.Commit.Sender. It includes a node ID, because sessions
// on different nodes can have the same process ID.
func (q *Queue) Sender(pid uint32) uint64 { return q.node | uint64(pid) }

// Add appends the notifications of the transaction that was committed at a log index. It never waits for listeners.
func (q *Queue) Add(index uint64, c *engine.Commit) {
	if len(c.Notifications) == 0 {
		return
	}

	q.adding.Lock()
	defer q.adding.Unlock()

	if !q.open {
		return
	}

	size := uint64(0)
	for i := range c.Notifications {
		size += uint64(len(c.Notifications[i].Channel) + len(c.Notifications[i].Payload) + overhead)
	}

	if q.newest.end-q.position.Load() > Capacity {
		// The queue is full: the entries that have not yet been announced to the listeners exceed Capacity. Drop
		// the new notifications. The distribute method will then evict all listeners.
		q.lost = true
		q.signal()
	} else {
		q.newest.next = &entry{
			index:    index,
			database: c.Database,
			sender:   c.Sender,
			list:     c.Notifications,
			end:      q.newest.end + size,
		}
		q.newest = q.newest.next
	}

	if q.release(q.archive.Archived()) != 0 {
		select {
		case q.unarchived <- struct{}{}:
		default:
		}
	}
}

// release lets the listeners read the entries up to an archived index. It returns the index of the next entry, or 0 if
// there is none. The caller must hold q.adding.
func (q *Queue) release(archived uint64) (next uint64) {
	for q.released != q.newest {
		if q.released.next.index > archived {
			return q.released.next.index
		}
		q.released = q.released.next
		q.signal()
	}

	return 0
}

// Acknowledged is called when a sender's commit has succeeded, which proves that it is archived. The sender thus
// receives its own notifications before ReadyForQuery, as in PostgreSQL.
func (q *Queue) Acknowledged(sender uint64) {
	q.adding.Lock()
	defer q.adding.Unlock()

	for e := q.released.next; e != nil; e = e.next {
		if e.sender == sender {
			q.release(e.index)
		}
	}
}

// retryArchive is the pause after a failed wait for the archive.
const retryArchive = 250 * time.Millisecond

// awaitArchive releases the entries as they are archived, until ctx is done.
func (q *Queue) awaitArchive(ctx context.Context, archive Archive) {
	for archived := uint64(0); ctx.Err() == nil; {
		q.adding.Lock()
		next := q.release(max(archived, archive.Archived()))
		q.adding.Unlock()

		var retry <-chan time.Time
		added := q.unarchived
		if next != 0 {
			if archive.AwaitArchived(ctx, next) == nil {
				archived = next
				continue
			}
			retry = time.After(retryArchive)
			added = nil
		}

		select {
		case <-retry:
		case <-added:
		case <-ctx.Done():
		}
	}
}

// Missed evicts all listeners because they may have missed notifications. It is called when the node skips part of
// the Raft log without applying it, for example by installing a snapshot.
func (q *Queue) Missed() {
	q.adding.Lock()
	defer q.adding.Unlock()
	if q.open {
		q.lost = true
		q.signal()
	}
}

func (q *Queue) signal() {
	q.undistributed.Store(true)
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Usage returns the fraction of the queue's capacity that is in use, from 0 to 1.
func (q *Queue) Usage() float64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.findOldest()
	return min(1, float64(q.reached.end-q.oldest)/Capacity)
}

// run announces new entries to the listeners until ctx is done.
func (q *Queue) run(ctx context.Context) {
	for {
		select {
		case <-q.wake:
			q.distribute(nil)
		case <-ctx.Done():
			return
		}
	}
}

// distribute wakes the listeners that have new notifications, except for the listener passed as the argument. It
// also evicts listeners that are too slow or have missed notifications.
func (q *Queue) distribute(caller *Listener) {
	q.mu.Lock()
	q.adding.Lock()
	until := q.released
	lost := q.lost
	q.lost = false
	q.adding.Unlock()

	var wake []*Listener
	for q.reached != until {
		e := q.reached.next
		for i := range e.list {
			for l := range q.channels[channel{e.database, e.list[i].Channel}] {
				if l.at == nil {
					l.at = e
					l.from = q.reached.end
					l.read = 0
					l.waiting.Store(true)
					wake = append(wake, l)
				}
			}
		}

		q.reached = e
	}

	q.position.Store(until.end)
	ended := q.tooSlow()
	reason := errTooSlow
	if lost {
		ended = q.allListeners()
		reason = errMissed
	}

	for _, l := range ended {
		q.remove(l)
	}

	q.finishDistribute()
	q.mu.Unlock()

	for _, l := range wake {
		if l != caller {
			l.wake()
		}
	}

	for _, l := range ended {
		l.end(reason())
	}
}

// finishDistribute updates the flag Queue.undistributed. The distribute method must call it last, after it has
// updated all listeners.
//
// A concurrent Listener.Next that sees the flag set calls distribute too, and so blocks on q.mu until the update is
// complete. If the flag were cleared earlier, Listener.Next would not block, and could wrongly report that there
// are no notifications.
func (q *Queue) finishDistribute() {
	q.adding.Lock()
	defer q.adding.Unlock()
	q.undistributed.Store(q.released != q.reached || q.lost)
}

// findOldest sets q.oldest to the read position of the slowest listener.
func (q *Queue) findOldest() {
	q.oldest = q.reached.end
	for l := range q.all {
		if l.at != nil {
			q.oldest = min(q.oldest, l.from)
		}
	}
}

// tooSlow returns the listeners that lag by more than Capacity bytes, and clears their read positions.
func (q *Queue) tooSlow() (list []*Listener) {
	if q.reached.end-q.oldest <= Capacity {
		return nil
	}

	for l := range q.all {
		if l.at != nil && q.reached.end-l.from > Capacity {
			list = append(list, l)
			l.at = nil
		}
	}

	q.findOldest()
	return list
}

func (q *Queue) allListeners() (list []*Listener) {
	for l := range q.all {
		list = append(list, l)
	}
	return list
}

func errTooSlow() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.ProgramLimitExceeded,
		"terminating connection because it has too many unread notifications").
		WithDetail("The notification queue of this node is full, and this session is the furthest behind.").
		WithHint("A listening session must read its notifications promptly and must not stay in a transaction for long.")
}

func errMissed() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.CrashShutdown, "terminating connection because it may have missed notifications").
		WithDetail("This node fell behind and skipped some notifications while catching up.").
		WithHint("Reconnect, run LISTEN again, and check for changes that you may have missed.")
}
