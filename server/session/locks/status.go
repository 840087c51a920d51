package locks

import (
	"sync"
	"time"

	"seqd/engine"
	"seqd/server/sql/query"
)

// relationHold is a held lock on a relation. It is a compact alternative to query.Lock, because a transaction may
// hold a very large number of these locks.
type relationHold struct {
	oid  engine.OID
	mode string
}

// Request is a lock that a session is waiting for.
type Request struct {
	query.Lock
	Tag   engine.LockTag // Zero for a lock on a sequence.
	Modes engine.LockModes
	Since time.Time
}

// Status returns the pg_locks rows for the locks that the session holds, and the lock that it is waiting for or nil.
// The rows do not identify the session.
func (s *Set) Status() (granted []query.Lock, wanted *Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.wanted != nil {
		request := *s.wanted // The session may reuse the original once the mutex is released.
		wanted = &request
	}

	return s.heldLocks(), wanted
}

// heldLocks returns the session's locks on relations and its advisory locks. The caller must hold mu.
func (s *Set) heldLocks() []query.Lock {
	list := make([]query.Lock, 0, s.advisory.len()+len(s.relations))
	for k := range s.advisory.all() {
		list = append(list, StatusOf(k.tag, engine.ShareOrExclusive(!k.shared)))
	}

	for r := range s.relations {
		list = append(list, s.relationLock(r.oid, r.mode))
	}

	if rows := s.rows; rows != nil {
		for tag, modes := range rows.granted {
			if tag.Class != engine.LockTable {
				continue
			}
			for _, mode := range modes.Each {
				list = append(list, s.relationLock(engine.OID(tag.Number), mode.String()))
			}
		}
	}

	return list
}

// Blocks reports whether the session holds a table, row or name lock that conflicts with a request.
func (s *Set) Blocks(tag engine.LockTag, modes engine.LockModes) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rows != nil && s.rows.granted[tag]&modes.Conflicts() != 0
}

// relationLock returns the pg_locks row for a lock on a relation in the session's database.
func (s *Set) relationLock(oid engine.OID, mode string) query.Lock {
	return query.Lock{Type: "relation", Database: s.database, Relation: oid, Mode: mode}
}

// pgTypeOID is the OID of pg_type, which pg_locks shows as the class of a locked type.
const pgTypeOID = 1247

// StatusOf returns the pg_locks row for a lock on a tag. As in PostgreSQL, a wait for a name or a row is shown as a
// wait for the transaction that holds it.
func StatusOf(tag engine.LockTag, modes engine.LockModes) query.Lock {
	l := query.Lock{
		Type:     "advisory",
		Database: tag.Database,
		Class:    uint32(tag.Number >> 32),
		Object:   uint32(tag.Number),
		Sub:      1,
		Mode:     modes.String(),
	}
	switch tag.Class {
	case engine.LockAdvisoryPair:
		l.Sub = 2
	case engine.LockTable:
		if engine.IsDefinedType(engine.OID(tag.Number)) {
			return query.Lock{Type: "object", Database: tag.Database, Class: pgTypeOID, Object: l.Object, Mode: l.Mode}
		}
		return query.Lock{Type: "relation", Database: tag.Database, Relation: engine.OID(tag.Number), Mode: l.Mode}
	case engine.LockName, engine.LockRow, engine.LockUnique, engine.LockSerializable:
		return query.Lock{Type: "transactionid", Mode: "ShareLock"}
	}

	return l
}

// beginWait records that the session is requesting a lock. When the request finishes, the caller must call the
// returned function, passing true if the lock was acquired.
func (s *Set) beginWait(l query.Lock, tag engine.LockTag, modes engine.LockModes) (got func(bool)) {
	done := s.showWait(l, tag, modes)
	return func(ok bool) {
		defer done()

		s.mu.Lock()
		defer s.mu.Unlock()

		s.wanted = nil // At once, so that the lock is never shown as both held and wanted.
		switch {
		case !ok:
		case l.Type == "relation":
			if s.relations == nil {
				s.relations = map[relationHold]struct{}{}
			}
			s.relations[relationHold{l.Relation, l.Mode}] = struct{}{}
		default:
			s.addAdvisory(advisoryLock{tag, modes == engine.Share})
		}
	}
}

// ShowLeaderWait records for pg_locks that the session is waiting for the leader to answer nextval or setval. It
// does nothing on the leader, which tracks lock waits itself.
func (s *Set) ShowLeaderWait(oid engine.OID) (done func()) {
	if s.backend.Leads() {
		return func() {}
	}
	return s.showWait(s.relationLock(oid, engine.RowExclusive.String()), engine.LockTag{}, 0)
}

// showWait shows a request in pg_locks until done is called.
func (s *Set) showWait(l query.Lock, tag engine.LockTag, modes engine.LockModes) (done func()) {
	w, _ := shownWaits.Get().(*shownWait)
	if w == nil {
		w = new(shownWait)
		w.done = w.end
	}

	w.of = s
	w.Request = Request{l, tag, modes, time.Now()}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.wanted = &w.Request
	return w.done
}

// shownWait is the record of one showWait call. Every row lock needs one, and so does every nextval on a follower, so
// they are reused.
type shownWait struct {
	Request
	of   *Set
	done func() // The method value of end.
}

var shownWaits sync.Pool

func (w *shownWait) end() {
	w.of.mu.Lock()
	w.of.wanted = nil
	w.of.mu.Unlock()
	w.of = nil
	shownWaits.Put(w)
}
