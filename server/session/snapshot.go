package session

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// ExportSnapshot implements pg_export_snapshot. The snapshot is valid until the transaction ends.
func (e evaluator) ExportSnapshot() (string, error) {
	s := e.s
	if len(s.tx.savepoints) > 0 {
		return "", sqlstate.New(sqlstate.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}

	finished, err := e.Transactions()
	if err != nil {
		return "", err
	}

	contents, err := s.contents()
	if err != nil {
		return "", err
	}
	if s.tx.snapshot != nil {
		contents = s.tx.snapshot.Contents
	}

	id := s.entry.ExportSnapshot(finished, contents, len(s.tx.exported)+1)
	s.tx.exported = append(s.tx.exported, id)
	return id, nil
}

// setSnapshot executes SET TRANSACTION SNAPSHOT.
func (s *Session) setSnapshot(v *parser.VariableSetStmt) error {
	s.warnOutsideBlock("SET TRANSACTION")
	if s.tx.queried {
		return sqlstate.New(sqlstate.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	}
	if s.cachedSettings().isolation == readCommitted {
		return sqlstate.New(sqlstate.FeatureNotSupported,
			"a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}

	finished, contents, err := s.entry.ImportSnapshot(v.Values[0].(*parser.Const).Text)
	if err != nil {
		return err
	}

	s.tx.queried = true // The isolation level cannot change once there is a snapshot.
	s.keepSnapshot(finished, contents)
	return nil
}
