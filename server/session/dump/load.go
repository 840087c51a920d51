package dump

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/ddl"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// CanSkipRows reports whether a restore can continue without a COPY or a data-modifying statement that failed with err.
// analyzed is false if the error came from the analysis of the statement. Whatever the result, the statement's table is
// marked if it now lacks rows. A caller that skips the rows must call RowsSkipped.
func (r *Restore) CanSkipRows(stmt parser.Statement, err error, analyzed bool) bool {
	if r == nil || !r.s.RestoringDump() || r.s.Database() == nil {
		return false
	}

	target := r.tables.Target(stmt)
	if !dumprules.CanSkipChange(r.s.Database(), stmt, target, analyzed) || !r.causes().Rows(stmt, target, err) ||
		!r.maySkip(err) {
		r.tables.Failed(stmt, err)
		return false
	}

	r.tables.Skipped(stmt, err)
	return true
}

// RowsSkipped warns that the rows of a statement were skipped because of err, which CanSkipRows has accepted.
func (r *Restore) RowsSkipped(err error) { r.warnOmitted(ddl.OmitRows, err) }

// OmitsTrigger reports whether the restore has caused the error of a trigger, and warns if so. The caller must then
// undo the trigger's changes.
func (r *Restore) OmitsTrigger(err error) bool {
	if r == nil || err == nil || r.s.Database() == nil {
		return false
	}
	if c := r.causes(); (!c.Code(err) && !(c.IsHidden(err) && r.LoadsWholeRows())) || !r.maySkip(err) {
		return false
	}

	r.warnOmitted(ddl.OmitTrigger, err)
	return true
}

// LoadsWholeRows reports whether the running statement loads rows as a dump does. No trigger has to assign their IDs.
func (r *Restore) LoadsWholeRows() bool {
	l, ok := r.s.Evaluator().Running().Load.(*Load)
	if !ok {
		return false
	}
	t, ok := r.s.Database().TableByOID(l.table)
	return ok && dumprules.SuppliesRows(l.stmt, t)
}

// Load is a COPY FROM or a data-modifying statement that runs in dump mode. It ends with Finish if it has succeeded,
// or with Skip. A nil Load does nothing. Load implements query.DumpLoad.
type Load struct {
	r          *Restore
	stmt       parser.Statement
	undo       func()
	finishKeys func() error // Nil unless the table belongs to seqd_keys.
	table      engine.OID   // The table whose parts can be omitted, or 0.
	omitted    []query.Part
	// misled is set once a function has read a table that lacks rows, or has handled an error that the restore has
	// caused. Its result may then differ from its result in the source database.
	misled bool
}

// partOmissions maps each kind of part to the warning for it.
var partOmissions = map[query.PartKind]ddl.Omission{
	query.PartCheck: ddl.OmitCheck, query.PartDomainCheck: ddl.OmitCheck, query.PartGenerated: ddl.OmitValue,
	query.PartIndex: ddl.OmitPart, query.PartTriggerCondition: ddl.OmitTrigger,
}

// BeginLoad is called before a statement changes rows. The caller must call Close.
//
// A statement that loads the rows of a dump keeps them if a constraint fails because of the restore. Any role can enter
// dump mode, so the role must also own the table, which allows it to drop the constraint anyway.
func (r *Restore) BeginLoad(stmt parser.Statement) *Load {
	if r == nil {
		return nil
	}

	l := &Load{r: r, stmt: stmt, undo: r.s.Savepoint()}
	db := r.s.Database()
	mayOmit := db.FunctionCount() > 0 || r.IsPgDump()
	if !mayOmit && !db.HasKeysExtension() {
		return l
	}

	switch t := r.tables.Target(stmt); {
	case keyext.TableOf(db, t) != "":
		l.finishKeys = r.s.BeginKeys(keyext.TableOf(db, t))
	case t != nil && mayOmit && r.s.Owns(t.Owner) && dumprules.CanSkipChange(db, stmt, t, true):
		l.table, r.s.Evaluator().Running().Load = t.OID, l
	}

	return l
}

// Close ends the load.
func (l *Load) Close() {
	if l != nil {
		l.r.s.Evaluator().Running().Load = nil
	}
}

// Skip is like CanSkipRows for the statement of the load. If it returns true, it has undone the statement's changes.
func (l *Load) Skip(err error) bool {
	if l == nil || !l.r.CanSkipRows(l.stmt, err, true) {
		return false
	}
	l.undo()
	return true
}

// Omit implements query.DumpLoad.
func (l *Load) Omit(p query.Part, err error, locale query.LocaleEffect) bool {
	r := l.r
	if !r.s.RestoringDump() || !l.covers(p) || !dumprules.IsFunctionFailure(err) {
		return false
	}

	c := r.causes()
	early := l.misled || (p.Kind != query.PartTriggerCondition && c.Unresolved(err))
	if !early && !c.Locale(locale, err) && !c.Code(err) {
		return false
	}

	// The rows of pg_dump have passed their checks in the source. If a check fails only because it runs too early, the
	// copy is exact without it.
	exact := c.PgDump && early && !c.Code(err) && partOmissions[p.Kind] == ddl.OmitCheck
	if !exact && !r.maySkip(err) {
		return false
	}

	r.warnOmitted(partOmissions[p.Kind], err)
	if !l.Omitted(p) {
		l.omitted = append(l.omitted, p)
	}

	return true
}

// NoteRead is called with the tables that a function reads. A dump loads one table after another, so the rows that it
// has not reached yet belong to an empty table or to the loaded table.
func (l *Load) NoteRead(seen map[engine.OID]query.Seen) {
	if l == nil || l.misled {
		return
	}

	c := l.r.causes()
	for table, read := range seen {
		t, _ := c.DB.TableByOID(table)
		l.misled = l.misled || c.LacksRows(t) || (c.PgDump && (table == l.table || read.Rows.Len() == 0))
	}
}

// NoteHandled is called with an error that reaches an exception block.
func (l *Load) NoteHandled(err error) {
	if l != nil && l.r.causes().Code(err) {
		l.misled = true
	}
}

// Omitted implements query.DumpLoad.
func (l *Load) Omitted(p query.Part) bool { return slices.Contains(l.omitted, p) }

// covers reports whether a part belongs to the loaded table, or to a domain that the current role owns.
func (l *Load) covers(p query.Part) bool {
	switch r := l.r; p.Kind {
	case query.PartDomainCheck:
		t, ok := r.s.Database().TypeByOID(p.OID)
		return ok && r.s.Owns(t.Owner)
	case query.PartIndex:
		index, ok := r.s.Database().IndexByOID(p.OID)
		return ok && index.Table == l.table
	}

	return p.OID == l.table
}

// Finish changes the definitions that the loaded rows contradict. It drops each omitted index, and allows NULL in each
// omitted generated column.
func (l *Load) Finish() error {
	l.Close()
	if l == nil {
		return nil
	}
	if l.finishKeys != nil {
		return l.finishKeys()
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

func (l *Load) relax(p query.Part) error {
	r := l.r
	if err := r.s.BeginDDL(); err != nil {
		return err
	}

	t, ok := r.s.Database().TableByOID(l.table)
	if !ok {
		return sqlstate.New(sqlstate.UndefinedTable, "the table was dropped while its rows were loaded")
	}

	schema, _ := r.s.Database().SchemaByOID(t.Schema)
	prefix := parser.QuoteIdent(schema.Name) + "."
	sql := ""
	if p.Kind == query.PartGenerated {
		if marker := engine.NullColumnMarker(t.OID); !engine.IsTemporary(t.OID) && !r.s.Database().HasMarker(marker) {
			if err := r.s.Changes().SetComment(marker); err != nil {
				return err
			}
		}
		if c := t.ColumnAt(p.Column); c != nil && c.NotNull {
			sql = "ALTER TABLE " + prefix + parser.QuoteIdent(t.Name) +
				" ALTER COLUMN " + parser.QuoteIdent(c.Name) + " DROP NOT NULL"
		}
	} else if index, ok := r.s.Database().IndexByOID(p.OID); ok {
		sql = "DROP INDEX " + prefix + parser.QuoteIdent(index.Name)
	}

	if sql == "" {
		return nil
	}

	parsed, err := parser.Parse(sql)
	if err != nil {
		return err
	}

	_, err = r.s.RunDDL(parsed.Stmts[0].Stmt)
	return err
}
