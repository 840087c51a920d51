package registry

import (
	"time"

	"seqd/engine"
	"seqd/server/sql/budget"
)

// Usage describes the memory of a session.
type Usage struct {
	Charged   int64 // Bytes that the session's account is charged for.
	Sequences int64 // Size in bytes of the session's state of sequences, which is not charged.
	Computing bool  // The current message has been running in the planner or the executor for some time.
	// Catalog is the version of the catalog that the transaction keeps alive. It is nil if the transaction has no
	// snapshot, cursor or uncommitted change.
	Catalog *engine.Catalog
}

// ReleaseCatalogs makes all idle sessions discard their references to versions of the catalog.
func (r *Registry) ReleaseCatalogs() {
	for _, e := range r.entries() {
		e.member.ReleaseCatalogs()
	}
}

// These constants give the age at which a statement or a transaction can become a suspect.
const (
	suspectStatement   = 50 * time.Millisecond
	suspectTransaction = time.Second
)

// ShedSuspect cancels the statement that has been computing for the longest time. If there is none, it terminates
// the oldest transaction that keeps old versions of the catalog or of rows alive. If current is not nil, it spares
// all statements, and the transactions that use this version of the catalog. The session that mostSequences returns
// takes precedence over both.
func (r *Registry) ShedSuspect(why budget.Shortage, current *engine.Catalog) budget.Outcome {
	statement, transaction := r.suspects(current)
	largest := r.mostSequences(why.Limit)
	for _, e := range []*Entry{largest, statement, transaction} {
		if e == nil {
			continue
		}
		if u, ok := e.member.Usage(); ok {
			why.Session = u.Charged + u.Sequences
			why.Role = why.Session
		}
		if outcome := e.member.Shed(why, e == largest || e != statement); outcome != budget.Spared {
			return outcome
		}
	}

	return budget.Spared
}

// mostSequences returns the session that has used the most sequences, if the state of sequences in all sessions
// together exceeds the given number of bytes. Otherwise it returns nil.
func (r *Registry) mostSequences(limit int64) (largest *Entry) {
	var most, total int64
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, e := range r.sessions {
		if u, ok := e.member.Usage(); ok && e.member.Context().Terminated() == nil {
			total += u.Sequences
			if u.Sequences > most {
				largest = e
				most = u.Sequences
			}
		}
	}

	if total <= limit {
		return nil
	}

	return largest
}

// suspects returns the candidates of ShedSuspect.
func (r *Registry) suspects(current *engine.Catalog) (statement, transaction *Entry) {
	oldestStatement := time.Now().Add(-suspectStatement).UnixMicro()
	oldestTransaction := time.Now().Add(-suspectTransaction).UnixMicro()

	r.mu.Lock()
	defer r.mu.Unlock()

	for _, e := range r.sessions {
		u, ok := e.member.Usage()
		if !ok || e.member.Context().PendingNow() {
			continue
		}

		began, opened := e.started()
		if current == nil && u.Computing && began < oldestStatement {
			statement = e
			oldestStatement = began
		}
		if c := u.Catalog; c != nil && c != current && opened != 0 && opened < oldestTransaction {
			transaction = e
			oldestTransaction = opened
		}
	}

	return statement, transaction
}
