package session

import (
	"sync/atomic"

	"seqd/engine"
	"seqd/engine/sql/query"
)

// tally counts the statements and transactions of a session, and the values it has handed out. The
// session's own goroutine adds to plain numbers, which costs less than atomic ones. tell publishes
// them for others.
type tally struct {
	told struct{ statements, values, commits, rollbacks atomic.Uint64 }

	statements, values, commits, rollbacks uint64
}

// tell publishes the numbers. The session calls it before it waits for its client.
func (t *tally) tell() {
	publish(&t.told.statements, t.statements)
	publish(&t.told.values, t.values)
	publish(&t.told.commits, t.commits)
	publish(&t.told.rollbacks, t.rollbacks)
}

// publish writes only what has changed, since a write costs more than a look.
func publish(to *atomic.Uint64, n uint64) {
	if to.Load() != n {
		to.Store(n)
	}
}

// Totals returns how many statements (Query and Execute messages) the sessions of this server have
// begun, and how many sequence values they were given.
func (d *Directory) Totals() (statements, values uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	statements, values = d.gone.statements, d.gone.values
	for _, s := range d.sessions {
		statements += s.tally.told.statements.Load()
		values += s.tally.told.values.Load()
	}
	return statements, values
}

// DatabaseStatistics implements query.Host.
func (d *Directory) DatabaseStatistics(db engine.OID) query.DatabaseStatistics {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := d.databases[db]
	for _, s := range d.sessions {
		if s.database == db {
			all.Commits += int64(s.tally.told.commits.Load())
			all.Rollbacks += int64(s.tally.told.rollbacks.Load())
		}
	}
	return all
}

// settle adds what a session has counted to what is kept of those that have ended. The caller holds
// mu, and the session has ended.
func (d *Directory) settle(s *Session) {
	d.gone.statements += s.tally.statements
	d.gone.values += s.tally.values
	all := d.databases[s.database]
	all.Commits += int64(s.tally.commits)
	all.Rollbacks += int64(s.tally.rollbacks)
	d.databases[s.database] = all
}
