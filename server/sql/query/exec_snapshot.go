package query

import (
	"seqd/engine"
	"seqd/server/sql/keyext"
	"seqd/server/sql/pgtypes"
)

// snapshot is the session as seen by a statement that reads tables. The rows stay as they were when the statement
// began.
type snapshot struct {
	Session
	seen     map[engine.OID]Seen
	indexes  *Indexes
	versions map[engine.OID]*versions
	keys     keyext.Reader
	finished *pgtypes.Snapshot
}

// Transactions implements Session. A transaction that commits while the statement runs is still in progress for it.
func (s *snapshot) Transactions() (*pgtypes.Snapshot, error) { return s.finished, nil }

// Rows implements Session.
func (s *snapshot) Rows(table engine.OID) *engine.Rows {
	if seen, ok := s.seen[table]; ok {
		return seen.Rows
	}
	return s.Session.Rows(table)
}

// Indexes implements Session. The returned indexes cover the rows of the snapshot, whereas the session's indexes
// cover rows that the statement may modify.
func (s *snapshot) Indexes() *Indexes { return s.indexes }

// versionsOf returns the tracker of row versions for one of the statement's tables.
func (r *execution) versionsOf(rel *heapRelation) *versions {
	s := r.Session.(*snapshot)
	v := s.versions[rel.t.OID]
	if v == nil {
		if s.versions == nil {
			s.versions = map[engine.OID]*versions{}
		}
		v = &versions{rel: rel, seen: s.seen[rel.t.OID]}
		s.versions[rel.t.OID] = v
	}

	return v
}

// freeze locks the tables whose rows the plan changes or locks, and lets the session lock those that it reads. It then
// returns the session with a snapshot of all of them.
func (p *Plan) freeze(s Session) (Session, error) {
	if len(p.changes) > 0 {
		if err := mayChange(&execution{Session: s}, p.changes); err != nil {
			return nil, err
		}
	}

	if len(p.tables) == 0 {
		return s, nil
	}

	if len(p.expected) > 0 {
		if err := s.ExpectInsert(p.modifications[0].guard.rel.t.OID, p.expected); err != nil {
			return nil, err
		}
	}

	for _, m := range p.modifications {
		if m.catalog != nil {
			continue
		}
		if _, err := s.LockTable(m.guard.rel.t.OID, engine.RowExclusive); err != nil {
			return nil, err
		}
	}

	for _, l := range p.locks {
		if _, err := s.LockTable(l.table, engine.RowShare); err != nil {
			return nil, err
		}
	}

	if err := s.LockReads(p.tables); err != nil {
		return nil, err
	}

	finished, err := s.Transactions()
	if err != nil {
		return nil, err
	}

	seen, err := s.Snapshot(p.catalog, p.tables)
	if err != nil {
		return nil, err
	}

	indexes := s.Indexes()
	if p.Changes() {
		indexes = indexes.below(ofStatement)
	}

	frozen := &snapshot{Session: s, seen: seen, indexes: indexes, finished: finished}
	if p.readsKeys {
		frozen.keys.Own = s.OwnKeyChanges()
	}

	return frozen, nil
}
