package session

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/query"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
)

// dumpLoad implements query.DumpLoad.
type dumpLoad struct {
	s       *Session
	table   engine.OID
	omitted []query.Part
	keys    bool // The table is sequence_keys.
}

// partOmissions maps each kind of part to the warning for it.
var partOmissions = map[query.PartKind]ddl.Omission{
	query.PartCheck: ddl.OmitCheck, query.PartDomainCheck: ddl.OmitCheck, query.PartGenerated: ddl.OmitValue,
	query.PartIndex: ddl.OmitPart, query.PartTriggerCondition: ddl.OmitTrigger,
}

// beginLoad lets a statement keep its rows if a function in a constraint fails. It returns nil unless the statement
// loads the rows of a dump. Any role can enter restore mode, so the role must also own the table, which allows it to
// drop the constraint anyway. A load of sequence_keys only needs finish. The caller must call close.
func (s *Session) beginLoad(stmt parser.Statement) *dumpLoad {
	if !s.restoringDump() || s.db().FunctionCount() == 0 && !s.db().HasKeysExtension() {
		return nil
	}
	t := s.targetOf(stmt)
	if keyext.TableOf(s.db(), t) == keyext.Keys {
		s.dumpState().keyed = nil
		return &dumpLoad{s: s, keys: true}
	}
	if t == nil || s.db().FunctionCount() == 0 || !s.authority().Owns(s.currentRole().OID, t.Owner) || !restore.CanSkipChange(s.db(), stmt, t, true) {
		return nil
	}
	l := &dumpLoad{s: s, table: t.OID}
	s.account().running.Load = l
	return l
}

// close ends the load. l may be nil.
func (l *dumpLoad) close() {
	if l != nil {
		l.s.account().running.Load = nil
	}
}

// Omit implements query.DumpLoad.
func (l *dumpLoad) Omit(p query.Part, err error) bool {
	s := l.s
	if !s.restoringDump() || !l.covers(p) || !restore.IsFunctionFailure(err) {
		return false
	}
	s.warnOmitted(partOmissions[p.Kind], err)
	if !l.Omitted(p) {
		l.omitted = append(l.omitted, p)
	}
	return true
}

// Omitted implements query.DumpLoad.
func (l *dumpLoad) Omitted(p query.Part) bool { return slices.Contains(l.omitted, p) }

// covers reports whether a part belongs to the loaded table, or to a domain that the current role owns.
func (l *dumpLoad) covers(p query.Part) bool {
	switch s := l.s; p.Kind {
	case query.PartDomainCheck:
		t, ok := s.db().TypeByOID(p.OID)
		return ok && s.authority().Owns(s.currentRole().OID, t.Owner)
	case query.PartIndex:
		index, ok := s.db().IndexByOID(p.OID)
		return ok && index.Table == l.table
	}
	return p.OID == l.table
}

// finish changes the definitions that the loaded rows contradict. It drops each omitted index, and allows NULL in each
// omitted generated column. l may be nil.
func (l *dumpLoad) finish() error {
	if l.close(); l == nil {
		return nil
	}
	if l.keys {
		return l.s.keysLoaded()
	}
	for _, p := range l.omitted {
		if p.Kind != query.PartIndex && p.Kind != query.PartGenerated {
			continue
		}
		if err := l.relax(p); err != nil {
			return err
		}
	}
	return nil
}

func (l *dumpLoad) relax(p query.Part) error {
	s := l.s
	if err := s.beginDDL(); err != nil {
		return err
	}
	t, ok := s.db().TableByOID(l.table)
	if !ok {
		return sqlstate.New(sqlstate.UndefinedTable, "the table was dropped while its rows were loaded")
	}
	schema, _ := s.db().SchemaByOID(t.Schema)
	prefix, sql := parser.QuoteIdent(schema.Name)+".", ""
	if p.Kind == query.PartGenerated {
		if marker := engine.NullColumnMarker(t.OID); !engine.IsTemporary(t.OID) && !s.db().HasMarker(marker) {
			if err := s.changes().Put(marker); err != nil {
				return err
			}
		}
		if c := t.ColumnAt(p.Column); c != nil && c.NotNull {
			sql = "ALTER TABLE " + prefix + parser.QuoteIdent(t.Name) + " ALTER COLUMN " + parser.QuoteIdent(c.Name) + " DROP NOT NULL"
		}
	} else if index, ok := s.db().IndexByOID(p.OID); ok {
		sql = "DROP INDEX " + prefix + parser.QuoteIdent(index.Name)
	}
	if sql == "" {
		return nil
	}
	parsed, err := parser.Parse(sql)
	if err != nil {
		return err
	}
	defer func(n int) { s.tx.altered = s.tx.altered[:n] }(len(s.tx.altered))
	_, err = ddl.Run(ddlSession{&s.state}, parsed.Stmts[0].Stmt)
	return err
}
