package server

import (
	"container/list"
	"log/slog"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// pending tracks unauthenticated connections. It limits the number that are waiting for client input, and evicts
// (closes) the oldest when the limit is exceeded.
//
// Clients that have sent nothing yet are counted separately. A flood of such clients therefore cannot evict clients
// that are in the middle of logging in. A connection that is waiting for an authQueue slot or holding one is never
// evicted.
type pending struct {
	log *slog.Logger

	mu        sync.Mutex
	max       int // maximum length of each of the two lists below
	closed    bool
	all       map[*login]struct{}
	evictions map[string]int // number of connections closed in the current log interval, by reason

	// These lists hold the connections (*login) that are waiting for client input, oldest first.
	silent  *list.List // clients that have sent nothing yet
	started *list.List // clients that have started to log in
}

// login is a connection that has not been authenticated yet.
type login struct {
	conn     *wire.Conn
	deadline time.Time // deadline for receiving the startup packet
	// These fields are guarded by pending.mu.
	group   *list.List      // pending.silent until the client has sent its first bytes, then pending.started
	element *list.Element   // element in group; nil if the connection is not waiting for client input
	cause   *sqlstate.Error // reason for closing the connection; nil if it is not being closed
}

func newPending(limit int, log *slog.Logger) *pending {
	return &pending{
		log:       log,
		max:       limit,
		all:       map[*login]struct{}{},
		evictions: map[string]int{},
		silent:    list.New(),
		started:   list.New(),
	}
}

func (p *pending) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.all)
}

// add registers a new connection that is waiting for client input. It returns nil if the server is closing.
func (p *pending) add(c *wire.Conn) *login {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.closed {
		return nil
	}

	l := &login{conn: c, group: p.silent}
	p.all[l] = struct{}{}
	p.enlist(l)
	return l
}

// markWaiting records that the client has sent something and that the connection is waiting for its next message.
func (p *pending) markWaiting(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unlist(l)
	l.group = p.started
	p.enlist(l)
}

// markBusy records that the connection is not waiting for client input, which exempts it from eviction.
func (p *pending) markBusy(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlist(l)
}

// unlist removes a connection from the lists of connections that can be evicted. The caller must hold p.mu.
func (p *pending) unlist(l *login) {
	if l.element != nil {
		l.group.Remove(l.element)
		l.element = nil
	}
}

// maxEvictionCandidates limits how many unauthenticated connections are examined when looking for an idle one to
// close. A connection with unread input is not idle. If all examined connections have unread input, none is closed:
// the server is merely slow to read, and will soon catch up.
const maxEvictionCandidates = 8

// enlist records that a connection is waiting for client input. If too many connections are then waiting, it evicts
// an old one. The caller must hold p.mu.
func (p *pending) enlist(l *login) {
	if l.cause != nil {
		return
	}

	l.element = l.group.PushBack(l)
	if l.group.Len() <= p.max {
		return
	}

	for range maxEvictionCandidates {
		if p.evictOldest(l.group, "the client had been idle the longest of all clients that were logging in") {
			return
		}
	}
}

// evictOldest closes the first connection in a list and reports whether it did. A connection with unread input is
// not idle, because its client is waiting for the server. Such a connection stays open and moves to the end of the
// list.
func (p *pending) evictOldest(group *list.List, why string) bool {
	oldest := group.Front().Value.(*login)
	if oldest.conn.PeerHasInput() {
		group.MoveToBack(oldest.element)
		return false
	}

	p.evict(oldest, why)
	return true
}

// remove stops tracking a connection. It returns an error if the connection was evicted.
func (p *pending) remove(l *login) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unlist(l)
	delete(p.all, l)
	if l.cause != nil {
		return &refusal{l.cause}
	}

	return nil
}

// makeRoom evicts up to an eighth of the connections that are waiting for client input, oldest first. It is called
// when the server has run out of file descriptors or memory.
func (p *pending) makeRoom() {
	p.mu.Lock()
	defer p.mu.Unlock()

	waiting := p.silent.Len() + p.started.Len()
	for range (waiting + 7) / 8 {
		group := p.silent
		if group.Len() == 0 {
			group = p.started
		}
		p.evictOldest(group, "the server ran out of file descriptors or memory")
	}
}

// evicted reports whether the connection was closed because there were too many unauthenticated connections.
func (p *pending) evicted(l *login) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return l.cause != nil
}

// refuse closes a connection because too many clients are already waiting for a TLS handshake or a SCRAM exchange.
func (p *pending) refuse(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.evict(l, "too many other clients were waiting to log in")
}

// errCrowded returns the error for a client that is refused because too many others are logging in.
func errCrowded() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.TooManyConnections, "too many clients are logging in").
		WithHint("Try again in a moment.")
}

// evict ends an unauthenticated connection by interrupting its reads. The goroutine that serves the connection then
// sends the reason to the client and closes the connection. The caller must hold p.mu.
func (p *pending) evict(l *login, why string) {
	p.unlist(l)
	if l.cause == nil {
		l.cause = errCrowded().WithDetail("The connection was closed because %s.", why)
		p.countEviction(why)
		l.conn.Interrupt()
	}
}

// logInterval is the minimum time between repeated log messages about Accept errors or about evicted (forcibly
// closed) unauthenticated connections.
const logInterval = 5 * time.Second

// countEviction counts an evicted connection. The first eviction is logged immediately, and later ones are
// summarized after logInterval.
func (p *pending) countEviction(why string) {
	if len(p.evictions) == 0 {
		time.AfterFunc(logInterval, p.logEvictions)
		p.log.Warn("too many unauthenticated connections, closing some", "reason", why)
	}
	p.evictions[why]++
}

func (p *pending) logEvictions() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for why, n := range p.evictions {
		if n > 1 {
			p.log.Warn("closed unauthenticated connections", "count", n, "reason", why)
		}
	}

	clear(p.evictions)
}

// closeAll closes all unauthenticated connections without sending an error. From then on, pending.add refuses new
// connections.
func (p *pending) closeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for l := range p.all {
		_ = l.conn.Close() // makes the connection's next read or write fail
	}
}
