package restore

import (
	"sync"

	"seqd/engine"
)

// Loads tracks whether the dumps that a node is loading have included the table sequence_keys. A dump sets the position
// of a sequence and loads that table in separate statements. pg_restore --jobs runs them in any order and in several
// sessions, which all stay connected until the end. The sessions that load into one database at the same time
// therefore share a Load.
//
// Jobs on different nodes do not see each other. That can only leave a sequence suspended. The zero value is ready to use.
type Loads struct {
	mu      sync.Mutex
	running map[engine.OID]*Load
}

// Load is the state of the sessions that are loading a dump into one database.
type Load struct {
	loads    *Loads
	database engine.OID
	sessions int

	keys    bool                // sequence_keys has been loaded
	covered map[engine.OID]bool // the sequences whose positions were set since then
	waiting []engine.OID        // the sequences for which Covers has returned false since then
}

// Join adds a session to the Load of a database. The session must call Leave when it closes.
func (l *Loads) Join(database engine.OID) *Load {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running == nil {
		l.running = map[engine.OID]*Load{}
	}
	if l.running[database] == nil {
		l.running[database] = &Load{loads: l, database: database, covered: map[engine.OID]bool{}}
	}
	l.running[database].sessions++
	return l.running[database]
}

// Leave removes a session.
func (l *Load) Leave() {
	l.loads.mu.Lock()
	defer l.loads.mu.Unlock()
	if l.sessions--; l.sessions == 0 {
		delete(l.loads.running, l.database)
	}
}

// Covers records that the position of a sequence was set, and reports whether sequence_keys came with it. A dump sets
// each position once, so a second position belongs to another dump.
func (l *Load) Covers(seq engine.OID) bool {
	l.loads.mu.Lock()
	defer l.loads.mu.Unlock()
	if !l.keys || l.covered[seq] {
		l.waiting = append(l.waiting, seq)
		return false
	}
	l.covered[seq] = true
	return true
}

// Settled reports whether sequence_keys has been loaded, and no sequence is waiting for it.
func (l *Load) Settled() bool {
	l.loads.mu.Lock()
	defer l.loads.mu.Unlock()
	return l.keys && len(l.waiting) == 0
}

// KeysLoaded records that rows were loaded into sequence_keys, and returns the sequences that were waiting for them.
func (l *Load) KeysLoaded() (waiting []engine.OID) {
	l.loads.mu.Lock()
	defer l.loads.mu.Unlock()
	clear(l.covered)
	waiting, l.waiting, l.keys = l.waiting, nil, true
	return waiting
}
