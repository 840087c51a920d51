package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/query"
	"seqd/protocol/parser"
	"seqd/protocol/sqlstate"
)

// lockStmt is LOCK TABLE. A statement that only reads takes no lock, so no mode keeps it waiting.
func (s *view) lockStmt(l *parser.LockStmt) (string, error) {
	if !s.tx.inBlock() {
		return "", sqlstate.New(sqlstate.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	for _, name := range l.Relations {
		if _, ok := query.SystemRelation(name.Schema, name.Name); ok {
			continue
		}
		found, err := s.findRelation(name, false)
		switch found := found.(type) {
		case *engine.Table:
			if err := s.allow(found.OID, lockPrivileges(l.Mode)); err != nil {
				return "", err
			}
			if err := s.lockTableRows(found, l); err != nil {
				return "", err
			}
			continue
		case *engine.Sequence:
			return "", sqlstate.Errorf(sqlstate.WrongObjectType, "cannot lock relation \"%s\"", found.Name).
				WithDetail("This operation is not supported for sequences.")
		case *engine.Index:
			return "", sqlstate.Errorf(sqlstate.WrongObjectType, "cannot lock relation \"%s\"", found.Name).
				WithDetail("This operation is not supported for indexes.")
		}
		if err != nil {
			return "", err
		}
		return "", sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", qualified(name))
	}
	return "LOCK TABLE", nil
}

var tableModes = map[string]engine.LockModes{
	"ACCESS SHARE": engine.AccessShare, "ROW SHARE": engine.RowShare, "ROW EXCLUSIVE": engine.RowExclusive,
	"SHARE UPDATE EXCLUSIVE": engine.ShareUpdateExclusive, "SHARE": engine.Share, "SHARE ROW EXCLUSIVE": engine.ShareRowExclusive,
	"EXCLUSIVE": engine.Exclusive, "ACCESS EXCLUSIVE": engine.AccessExclusive,
}

func (s *view) lockTableRows(t *engine.Table, l *parser.LockStmt) error {
	got, err := s.tryTable(t.OID, tableModes[l.Mode], l.NoWait)
	if err == nil && !got {
		err = sqlstate.Errorf(sqlstate.LockNotAvailable, "could not obtain lock on relation \"%s\"", t.Name)
	}
	return err
}

// lockPrivileges returns the privileges of which a role needs one for a mode (PostgreSQL's
// LockTableAclCheck).
func lockPrivileges(mode string) acl.Privileges {
	switch mode {
	case "ACCESS SHARE":
		return acl.Select
	case "ROW EXCLUSIVE":
		return acl.Insert | acl.Update | acl.Delete | acl.Truncate
	}
	return acl.Update | acl.Delete | acl.Truncate
}
