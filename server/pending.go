package server

import (
	"container/list"
	"log/slog"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// pending holds the connections that are not authenticated yet. It bounds how many of them wait for
// their clients to send something. If there is one more, the oldest is closed to make room.
// Connections whose clients have sent nothing yet are counted apart, so that a crowd of them can't
// push out clients that are logging in. A connection is not closed while its client waits for the
// server or has its turn.
type pending struct {
	log *slog.Logger

	mu     sync.Mutex
	max    int // how many may be in each list of silent
	closed bool
	all    map[*login]struct{}
	// silent has the connections that wait for their clients, the longest wait first. The first
	// list is for clients that have sent nothing yet, the second for all others.
	silent [2]*list.List  // of *login
	closes map[string]int // how many were closed and not logged yet, by reason
}

// login is a connection that is not authenticated yet.
type login struct {
	conn     *wire.Conn
	deadline time.Time // for the start-up packet
	// Guarded by pending.mu.
	spoke  int             // index in pending.silent: 0 until the client has sent something, then 1
	silent *list.Element   // in pending.silent; nil: the connection does not wait for its client
	cause  *sqlstate.Error // why the connection is being closed; nil: it is not
}

func newPending(limit int, log *slog.Logger) *pending {
	return &pending{log: log, max: limit, all: map[*login]struct{}{}, closes: map[string]int{}, silent: [2]*list.List{list.New(), list.New()}}
}

func (p *pending) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.all)
}

// add adds a new connection, which waits for its client. It returns nil if the server is closing.
func (p *pending) add(c *wire.Conn) *login {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	l := &login{conn: c}
	p.all[l] = struct{}{}
	p.enlist(l)
	return l
}

// spoke records that the client has sent something, and that the connection waits for it again.
func (p *pending) spoke(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlist(l)
	l.spoke = 1
	p.enlist(l)
}

// works records that the connection does not wait for its client now, so it must not be closed.
func (p *pending) works(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlist(l)
}

// unlist takes a connection off the list of those that wait for their clients.
func (p *pending) unlist(l *login) {
	if l.silent != nil {
		p.silent[l.spoke].Remove(l.silent)
		l.silent = nil
	}
}

// candidates is how many of the oldest connections enlist looks at to find one to close. It passes
// over clients that have sent something. If all of them have, the server is behind with reading and
// will soon have fewer that wait, so none is closed.
const candidates = 8

// enlist adds a connection to the list of those that wait for their clients. If there are too many
// then, it closes an old one.
func (p *pending) enlist(l *login) {
	if l.cause != nil {
		return
	}
	s := p.silent[l.spoke]
	l.silent = s.PushBack(l)
	if s.Len() <= p.max {
		return
	}
	for range candidates {
		if p.endOldest(s, "its client had said nothing for the longest time") {
			return
		}
	}
}

// endOldest closes the first connection of a list, and tells whether it has. If its client has sent something, it
// is the server that is behind, and the connection goes to the end of the list instead.
func (p *pending) endOldest(silent *list.List, why string) bool {
	oldest := silent.Front().Value.(*login)
	if oldest.conn.PeerWaits() {
		silent.MoveToBack(oldest.silent)
		return false
	}
	p.end(oldest, why)
	return true
}

// remove removes a connection. It returns an error if the connection was closed to make room.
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

// makeRoom closes up to an eighth of the connections that wait for their clients, the oldest first. It is
// called when the server has run out of file descriptors or memory.
func (p *pending) makeRoom() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for range (p.silent[0].Len() + p.silent[1].Len() + 7) / 8 {
		s := p.silent[0]
		if s.Len() == 0 {
			s = p.silent[1]
		}
		p.endOldest(s, "the server ran out of file descriptors or memory")
	}
}

// ended tells whether a connection was closed to make room.
func (p *pending) ended(l *login) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return l.cause != nil
}

// refuse closes a connection whose client found the line full.
func (p *pending) refuse(l *login) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end(l, "too many others were waiting to log in")
}

// errCrowded is the error for a client that is refused because too many others log in.
func errCrowded() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.TooManyConnections, "too many clients are logging in").WithHint("Try again in a moment.")
}

// end makes the connection's own goroutine send the reason to the client, and close.
func (p *pending) end(l *login, why string) {
	p.unlist(l)
	if l.cause == nil {
		l.cause = errCrowded().WithDetail("The connection was closed because %s.", why)
		p.note(why)
		l.conn.Interrupt()
	}
}

// noteEvery is how often the log mentions closed connections, however many there are.
const noteEvery = 5 * time.Second

// note counts a closed connection. It logs the first one at once, and others later in one line.
func (p *pending) note(why string) {
	if len(p.closes) == 0 {
		time.AfterFunc(noteEvery, p.tell)
		p.log.Warn("connections that have not logged in are being closed: there are too many", "because", why)
	}
	p.closes[why]++
}

func (p *pending) tell() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for why, n := range p.closes {
		if n > 1 {
			p.log.Warn("connections that had not logged in were closed", "count", n, "because", why)
		}
	}
	clear(p.closes)
}

// closeAll closes all connections without a message, and makes add refuse new ones.
func (p *pending) closeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for l := range p.all {
		_ = l.conn.Close() // ends the next read or write of the connection's goroutine
	}
}
