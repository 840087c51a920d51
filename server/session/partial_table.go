package session

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/query"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
)

// A table can lack some of its imported rows, for example because they did not fit in memory. Its largest key may
// then be smaller than the keys of the missing rows, and setting a sequence from that key would produce duplicates.
//
// Such a table is marked as incomplete until it is truncated, or until its owner clears the mark. A statement that
// reads an incomplete table cannot call setval (see setval_guard.go).
//
// The tables of seqd_keys are never marked. The keys are suspended instead (see partial_keys.go).

// markPartialTimeout limits the time that a session spends storing markers after a transaction.
const markPartialTimeout = 10 * time.Second

// tables returns the session's view of which tables are incomplete.
func (s *Session) tables() restore.Tables {
	return restore.Tables{DB: s.db(), Rows: evaluator{s}.Rows, Pending: s.partial}
}

// notePartial remembers that a table has rejected an imported row. When the transaction ends, markPartial records
// this in the catalog.
func (s *state) notePartial(table engine.OID, reason string) {
	if s.partial == nil {
		s.partial = map[engine.OID]string{}
	}
	if !engine.IsTemporary(table) && s.partial[table] == "" {
		s.partial[table] = reason
		s.notePartialKeys(table, reason)
	}
}

// targetOf returns the table into which an INSERT or a COPY FROM writes. It returns nil if there is no such table,
// or if stmt is another kind of statement.
func (s *state) targetOf(stmt parser.Statement) *engine.Table {
	name := restore.Target(stmt)
	if name == nil {
		return nil
	}
	found, _ := s.lookUpRelation(*name)
	t, _ := found.(*engine.Table)
	return t
}

// noteLoad remembers the target of an INSERT or a COPY FROM that has succeeded while a dump is being restored. If an
// error later rolls the rows back, noteLostLoads marks the table.
func (s *state) noteLoad(stmt parser.Statement) {
	if !s.restoringDump() || s.db() == nil {
		return
	}
	since := 0
	if n := len(s.tx.savepoints); n > 0 {
		since = s.tx.savepoints[n-1].loaded
	}
	if t := s.targetOf(stmt); t != nil && !slices.Contains(s.tx.loaded[since:], t.OID) && restore.MustNotBeLost(s.db(), stmt, t) {
		s.tx.loaded = append(s.tx.loaded, t.OID)
	}
}

// noteLostLoads marks the tables in s.tx.loaded[since:] as incomplete, because their new rows are being rolled back.
func (s *state) noteLostLoads(since int) {
	for _, table := range s.tx.loaded[since:] {
		s.notePartial(table, "rows of a dump were rolled back because their transaction failed")
	}
}

// undoLoads is called when the client rolls back the loads in s.tx.loaded[since:]. Their tables are marked only if
// an error has forced the rollback.
func (s *state) undoLoads(since int) {
	if s.tx.state == txFailed {
		s.noteLostLoads(since)
	}
	s.tx.loaded = s.tx.loaded[:since]
}

// noteUnparsedLoads calls noteFailedLoad for each INSERT and COPY FROM in a text that could not be parsed. If the
// statement is canceled, only the first target is looked up. If the text may have other targets, all tables count.
func (s *Session) noteUnparsedLoads(sql string, err error) {
	if s.readOnly() {
		return
	}
	literals, found := s.cachedSettings().strings, false
	note := func(name parser.RangeVar) {
		// The columns are unknown. A COPY without a column list stands for a statement that supplies all of them.
		s.noteFailedLoad(&parser.CopyStmt{Relation: &name, From: true}, err)
		found = true
	}
	if parser.LoadTargets(s.parseMeter(sql), sql, literals, note) == nil {
		return
	}
	_ = parser.LoadTargets(nil, strings.ToValidUTF8(sql[:longStatement], ""), literals, note) // Only a Meter can stop it.
	if first, later := parser.MayLoad(sql); (later || first && !found) && s.db() != nil {
		for t := range s.db().Tables {
			if schema, ok := s.db().SchemaByOID(t.Schema); ok && t.View == nil {
				note(parser.RangeVar{Schema: schema.Name, Name: t.Name})
			}
		}
	}
}

// noteFailedLoad marks the target of an INSERT or a COPY FROM as incomplete if the statement fails while a dump is
// being restored. It does not matter whether the error is reported or the statement is skipped. Rows that would
// have taken their keys from a sequence do not count, because their keys cannot be above the sequence.
func (s *state) noteFailedLoad(stmt parser.Statement, err error) {
	if err == nil || !s.restoringDump() || s.db() == nil || sqlstate.CodeOf(err) == sqlstate.ReadOnlySQLTransaction {
		return
	}
	t := s.targetOf(stmt)
	if name := restore.Target(stmt); t == nil && name != nil && name.Name == engine.KeysTable && !s.readOnly() {
		s.noteLostKeys("the table does not exist")
	}
	if t != nil && s.checkRelationPrivilege(t.OID, acl.Insert) == nil && restore.MustNotBeLost(s.db(), stmt, t) {
		// The reason omits the error's message, which can contain values that other roles must not see.
		s.notePartial(t.OID, fmt.Sprintf("rows of a dump were rejected with SQLSTATE %s", sqlstate.CodeOf(err)))
	}
}

// noteFailedChild marks the parents of a table as incomplete if a dump has failed to create that table.
func (s *state) noteFailedChild(stmt parser.Statement) {
	c, ok := stmt.(*parser.CreateTableStmt)
	if !ok || s.db() == nil || s.checkWritable("CREATE TABLE") != nil {
		return
	}
	if _, exists := s.lookUpRelation(c.Name); exists {
		return
	}
	for _, name := range c.Parents {
		found, _ := s.lookUpRelation(name)
		if parent, ok := found.(*engine.Table); ok && s.checkRelationPrivilege(parent.OID, acl.Insert) == nil {
			s.notePartial(parent.OID, fmt.Sprintf("its partition or child table \"%s\" could not be created", c.Name.Name))
		}
	}
}

// Refused implements query.Session. The executor calls this method when a row does not fit in table memory. The
// table is then marked as missing rows, so that its largest key is not trusted for setval.
//
// There is one exception: the session has just allocated the row's key from the table's own sequence. The sequence
// is then already past that key, so losing the row cannot lead to duplicates.
func (e evaluator) Refused(table engine.OID, value func(column int16) pgtypes.Value) {
	allocated := false
	e.s.db().OwnedSequences(table, func(seq *engine.Sequence) bool {
		m, v := e.s.sequences[seq.OID], value(seq.OwnedBy.Column)
		allocated = m != nil && m.defined && !v.IsNull() && v.Int() == m.last
		return !allocated
	})
	if !allocated {
		e.s.notePartial(table, "some rows did not fit in table memory")
	}
}

// markCopy marks a table as incomplete if the plan that fills it reads another table that is incomplete. The marker
// is part of the transaction, like the rows.
func (s *Session) markCopy(target engine.OID, plan *query.Plan) error {
	for _, source := range plan.Sources() {
		if source.Table == target || s.db().LacksRows(target) || s.tables().WhyIncomplete(source.Table, source.Only) == "" {
			continue
		}
		if t, ok := s.db().TableByOID(source.Table); ok {
			return s.changes().Put(engine.RowsMissing(target, fmt.Sprintf("it was filled from the incomplete table \"%s\"", t.Name)))
		}
	}
	return nil
}

// markCopies calls markCopy for each table that a statement has changed. It ignores the target of an INSERT that
// takes its keys from a sequence.
func (s *Session) markCopies(p *prepared) error {
	if len(p.plan.Sources()) == 0 {
		return nil
	}
	named := s.targetOf(p.stmt)
	for _, target := range p.plan.ChangeTargets() {
		if named != nil && named.OID == target && !restore.SuppliesKeys(s.db(), p.stmt, named) {
			continue
		}
		if err := s.markCopy(target, p.plan); err != nil {
			return err
		}
	}
	return nil
}

// markPartial stores the markers that notePartial has collected. It is called after both commit and rollback,
// because rejected rows are missing in either case.
func (s *Session) markPartial() {
	var markers []*engine.Comment
	for _, table := range slices.Sorted(maps.Keys(s.partial)) {
		markers = append(markers, engine.RowsMissing(table, s.partial[table]))
	}
	s.partial = nil
	if markers == nil {
		return
	}
	// Do not use s.interrupt, because the session may be closing.
	ctx, cancel := context.WithTimeout(context.Background(), markPartialTimeout)
	defer cancel()
	// Retry a conflict until the timeout, because any number of sessions can be marking the same objects.
	const attempts = 3 // The limit for other errors.
	for attempt := 1; ; attempt++ {
		tx := engine.Begin(s.backend.Catalog(), s.database, nil)
		db := tx.Database()
		if db == nil {
			return
		}
		var sequences []*engine.Sequence
		for _, marker := range markers {
			if seq, ok := db.SequenceByOID(marker.OID); ok {
				sequences = append(sequences, seq)
			} else if t, ok := db.TableByOID(marker.OID); ok && keyext.TableOf(db, t) == "" && !db.HasMarker(marker) {
				_ = tx.Put(marker) // Cannot fail: the table exists.
			}
		}
		suspends := s.suspendKeys(ctx, tx, sequences)
		if !tx.Dirty() {
			return
		}
		result, err := s.backend.Commit(ctx, uint64(s.pid), tx.Commit())
		if err == nil && result.Err != nil {
			err = result.Err
		}
		retry := err != nil && ctx.Err() == nil && (attempt < attempts || sqlstate.CodeOf(err) == sqlstate.SerializationFailure)
		if !retry || s.backend.CatchUp(ctx) != nil {
			if suspends {
				s.notice(restore.MissingKeysWarning(err == nil))
			}
			return
		}
	}
}
