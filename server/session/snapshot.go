package session

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// exportedSnapshot is a snapshot that a transaction has exported to other sessions on the same node. Parallel
// pg_dump uses this feature.
type exportedSnapshot struct {
	database engine.OID
	contents *engine.Contents
}

// exportSnapshot implements pg_export_snapshot. The snapshot is valid until the transaction ends.
func (s *Session) exportSnapshot() (string, error) {
	if len(s.tx.savepoints) > 0 {
		return "", sqlstate.New(sqlstate.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	contents, err := s.contents()
	if err != nil {
		return "", err
	}
	if s.tx.snapshot != nil {
		contents = s.tx.snapshot.Contents
	}
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	d.exported++
	id := fmt.Sprintf("%08X-%08X-%d", s.pid, d.exported, len(s.tx.exported)+1)
	if d.snapshots == nil {
		d.snapshots = map[string]exportedSnapshot{}
	}
	d.snapshots[id] = exportedSnapshot{s.database, contents}
	s.tx.exported = append(s.tx.exported, id)
	return id, nil
}

// forgetSnapshots removes the snapshots that the transaction has exported.
func (s *Session) forgetSnapshots() {
	if len(s.tx.exported) == 0 {
		return
	}
	s.directory.mu.Lock()
	defer s.directory.mu.Unlock()
	for _, id := range s.tx.exported {
		delete(s.directory.snapshots, id)
	}
}

// setSnapshot executes SET TRANSACTION SNAPSHOT.
func (s *Session) setSnapshot(v *parser.VariableSetStmt) error {
	s.warnOutsideBlock("SET TRANSACTION")
	if s.tx.queried {
		return sqlstate.New(sqlstate.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	}
	if s.cachedSettings().isolation == readCommitted {
		return sqlstate.New(sqlstate.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	id := v.Values[0].(*parser.Const).Text
	s.directory.mu.Lock()
	x, ok := s.directory.snapshots[id]
	s.directory.mu.Unlock()
	switch {
	case !ok:
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	case x.database != s.database:
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot import a snapshot from a different database")
	}
	s.tx.queried = true // The isolation level cannot change once there is a snapshot.
	s.keepSnapshot(x.contents)
	return nil
}
