// Package partial marks what a load has left incomplete: the tables that lack some of their imported rows or their row
// security, and the sequences that lack their positions (see positions.go).
//
// Rows can be missing because they did not fit in memory, because a statement of a dump failed or was skipped, or
// because an error rolled them back. The table's largest key may then be smaller than the keys of the missing rows, and
// setting a sequence from that key would produce duplicates.
//
// Such a table is marked as incomplete until it is truncated, or until its owner clears the mark. A statement that
// reads an incomplete table cannot call setval, and a table that it fills is incomplete too. The tables of seqd_keys
// are never marked. The keys of the sequences are suspended instead, except keys in use that no row was ahead of.
//
// A session reports the outcome of its statements to a Tracker. The marks must survive the rollback that usually
// follows, so the Tracker keeps them in Notes, and Notes.Store commits them after the transaction has ended.
package partial

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/keyext"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// Session is the session whose statements import rows.
type Session interface {
	// Database returns the database as the transaction sees it, or nil if it has been dropped.
	Database() *engine.Database
	// Changes returns the transaction's uncommitted changes.
	Changes() *engine.Tx
	// Rows returns the latest rows of a table.
	Rows(table engine.OID) *engine.Rows
	// LookUpRelation resolves a name without checking privileges.
	LookUpRelation(name parser.RangeVar) (engine.Relation, bool)
	// CheckRelationPrivilege requires any of the privileges p. A role can mark only what it has permission to change.
	CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error
	// ReadOnly reports whether the transaction is read-only.
	ReadOnly() bool
	// RestoringDump reports whether the running statement is in dump mode.
	RestoringDump() bool
	// KeysAhead reports whether the current dump has had a row that would create or advance a key of a sequence.
	KeysAhead(seq engine.OID) bool
}

// Notes holds what a Tracker has recorded since the last call of Store. The zero value is empty. It takes one word,
// because every session has one and few use it.
type Notes struct{ n *notes }

type notes struct {
	pending map[engine.OID]string // The tables that lack rows, with the reasons.
	// keys has an entry for each sequence that may lack keys. The value is true if the dump has had a row that would
	// create or advance one of the sequence's keys (see Session.KeysAhead).
	keys     map[engine.OID]bool
	rejected []engine.OID // The arguments of LabelRejected.
	// rowSecurity has the arguments of RowSecurityRejected.
	rowSecurity map[engine.OID]engine.RowSecurity
	progress    []Progress
	// positioning has the arguments of Positioned. Commit moves them to positioned.
	positioning, positioned []engine.OID
	// Tables that have received rows of a dump, in order. Savepoints are indexes into this list.
	loaded []engine.OID
	since  int // The savepoint that was last created or rolled back to.
}

func newNotes() *notes {
	return &notes{
		pending:     map[engine.OID]string{},
		keys:        map[engine.OID]bool{},
		rowSecurity: map[engine.OID]engine.RowSecurity{},
	}
}

// IsEmpty reports whether a call of Store is unnecessary.
func (n Notes) IsEmpty() bool { return n.n == nil }

// Tracker records in Notes which tables lose rows in a session.
type Tracker struct {
	Session Session
	Notes   *Notes
}

func (t Tracker) notes() *notes {
	if t.Notes.n == nil {
		t.Notes.n = newNotes()
	}
	return t.Notes.n
}

// Tables returns the session's view of which tables are incomplete. It includes the marks that are not stored yet.
func (t Tracker) Tables() dumprules.Tables {
	tables := dumprules.Tables{DB: t.Session.Database(), Rows: t.Session.Rows}
	if !t.Notes.IsEmpty() {
		tables.Pending = t.Notes.n.pending
	}
	return tables
}

// Table returns the table with a name, or nil if there is none.
func (t Tracker) Table(name parser.RangeVar) *engine.Table {
	found, _ := t.Session.LookUpRelation(name)
	table, _ := found.(*engine.Table)
	return table
}

// Target returns the table into which an INSERT or a COPY FROM writes. It returns nil if there is no such table, or
// if stmt is another kind of statement.
func (t Tracker) Target(stmt parser.Statement) *engine.Table {
	if name := dumprules.Target(stmt); name != nil {
		return t.Table(*name)
	}
	return nil
}

// Mark records that a table lacks an imported row. The first reason for a table is kept.
func (t Tracker) Mark(table engine.OID, reason string) {
	pending := t.notes().pending
	if !engine.IsTemporary(table) && pending[table] == "" {
		pending[table] = reason
	}

	if db := t.Session.Database(); db != nil {
		if marked, _ := db.TableByOID(table); keyext.TableOf(db, marked) != "" {
			t.markKeys()
		}
	}
}

// LabelRejected records that a dump has another secret or range for a shuffled sequence. Store then removes the
// sequence's engine.SecretSuppliedMarker, so that the dump's position cannot move it backward.
func (t Tracker) LabelRejected(seq engine.OID) { t.notes().rejected = append(t.notes().rejected, seq) }

// RowSecurityRejected records that a statement has failed to set flags of a table.
func (t Tracker) RowSecurityRejected(table engine.OID, flags engine.RowSecurity) {
	if !engine.IsTemporary(table) {
		t.notes().rowSecurity[table] |= flags
	}
}

// markKeys records that a table of seqd_keys lacks rows, or that the database lacks the extension. The missing rows are
// unknown, so it marks every sequence whose keys the current role has permission to load.
func (t Tracker) markKeys() {
	for seq := range t.Session.Database().Sequences {
		if engine.CheckKeyed(seq) == nil && t.Session.CheckRelationPrivilege(seq.OID, acl.Update) == nil {
			t.notes().keys[seq.OID] = t.Session.KeysAhead(seq.OID)
		}
	}
}

// Loaded remembers the target of an INSERT or a COPY FROM that has succeeded in dump mode, in case an error later
// rolls its rows back.
func (t Tracker) Loaded(stmt parser.Statement) {
	s := t.Session
	if !s.RestoringDump() || s.Database() == nil {
		return
	}

	if table := t.Target(stmt); table != nil {
		n := t.notes()
		if !slices.Contains(n.loaded[n.since:], table.OID) && dumprules.MustNotBeLost(s.Database(), stmt, table) {
			n.loaded = append(n.loaded, table.OID)
		}
	}
}

// Savepoint returns the argument with which Tracker.RollBack undoes the later loads. The start of the transaction is 0.
func (n Notes) Savepoint() int {
	if n.IsEmpty() {
		return 0
	}
	n.n.since = len(n.n.loaded)
	return n.n.since
}

// RollBack forgets the loads since a savepoint. If an error has forced the rollback, their rows are lost, and it marks
// their tables. Rows are not lost if the client has chosen to roll back, or if the statement will be retried.
func (t Tracker) RollBack(savepoint int, lost bool) {
	n := t.Notes.n
	if n == nil {
		return
	}

	if lost {
		for _, table := range n.loaded[savepoint:] {
			t.Mark(table, dumprules.RolledBackRows)
		}
	}

	n.loaded = n.loaded[:savepoint]
	n.since = savepoint
}

// Failed marks the target of an INSERT or a COPY FROM that has failed in dump mode. It does nothing if err is nil.
func (t Tracker) Failed(stmt parser.Statement, err error) { t.lost(stmt, err, dumprules.RejectedRows) }

// Skipped marks the target of an INSERT or a COPY FROM that dump mode has skipped because of err.
func (t Tracker) Skipped(stmt parser.Statement, err error) {
	t.lost(stmt, err, "rows of a dump were skipped")
}

// lost marks the target of a statement, given the beginning of the reason. Rows that would have taken their keys from a
// sequence do not count, because their keys cannot be above the sequence.
func (t Tracker) lost(stmt parser.Statement, err error, reason string) {
	s := t.Session
	if err == nil || !s.RestoringDump() || s.Database() == nil ||
		sqlstate.CodeOf(err) == sqlstate.ReadOnlySQLTransaction {
		return
	}

	table := t.Target(stmt)
	if name := dumprules.Target(stmt); table == nil && name != nil && name.Name == engine.KeysTable && !s.ReadOnly() {
		t.markKeys()
	}
	if table != nil && s.CheckRelationPrivilege(table.OID, acl.Insert) == nil &&
		dumprules.MustNotBeLost(s.Database(), stmt, table) {
		// The reason omits the error's message, which can contain values that other roles must not see.
		t.Mark(table.OID, fmt.Sprintf("%s with SQLSTATE %s", reason, sqlstate.CodeOf(err)))
	}
}

// unmeteredScan is the number of bytes that Unparsed scans after the statement has been canceled.
const unmeteredScan = 32 << 10

// Unparsed calls Failed for each INSERT and COPY FROM in a text that could not be parsed. If m stops the scan, only
// the first target is looked up. If the text may have other targets, all tables count.
func (t Tracker) Unparsed(m *meter.Meter, sql string, literals parser.Strings, err error) {
	if t.Session.ReadOnly() {
		return
	}

	found := false
	note := func(name parser.RangeVar) {
		// The columns are unknown. A COPY without a column list stands for a statement that supplies all of them.
		t.Failed(&parser.CopyStmt{Relation: &name, From: true}, err)
		found = true
	}
	if parser.LoadTargets(m, sql, literals, note) == nil {
		return
	}

	head := strings.ToValidUTF8(sql[:min(len(sql), unmeteredScan)], "")
	_ = parser.LoadTargets(nil, head, literals, note) // Only a Meter can stop it.

	db := t.Session.Database()
	if first, later := parser.MayLoad(sql); (later || (first && !found)) && db != nil {
		for table := range db.Tables {
			if schema, ok := db.SchemaByOID(table.Schema); ok && table.View == nil {
				note(parser.RangeVar{Schema: schema.Name, Name: table.Name})
			}
		}
	}
}

// ChildFailed marks the parents of a table that a dump has failed to create. It ignores other statements.
func (t Tracker) ChildFailed(stmt parser.Statement) {
	s := t.Session
	c, ok := stmt.(*parser.CreateTableStmt)
	if !ok || s.Database() == nil || s.ReadOnly() {
		return
	}
	if _, exists := s.LookUpRelation(c.Name); exists {
		return
	}

	for _, name := range c.Parents {
		if parent := t.Table(name); parent != nil && s.CheckRelationPrivilege(parent.OID, acl.Insert) == nil {
			t.Mark(parent.OID, fmt.Sprintf("its partition or child table \"%s\" could not be created", c.Name.Name))
		}
	}
}

// Filled marks a table that was filled from the given sources, if one of them is incomplete. This marker is part of the
// transaction, like the rows.
func (t Tracker) Filled(target engine.OID, sources []query.Source) error {
	s := t.Session
	for _, source := range sources {
		if source.Table == target || s.Database().LacksRows(target) ||
			t.Tables().WhyIncomplete(source.Table, source.Only) == "" {
			continue
		}
		if from, ok := s.Database().TableByOID(source.Table); ok {
			return s.Changes().SetComment(engine.RowsMissing(target,
				fmt.Sprintf("it was filled from the incomplete table \"%s\"", from.Name)))
		}
	}

	return nil
}

// Changed is called after a data-modifying statement has succeeded. It calls Loaded, and Filled for each table that the
// statement has changed, except for the target of an INSERT that takes its keys from a sequence.
func (t Tracker) Changed(stmt parser.Statement, plan *query.Plan) error {
	t.Loaded(stmt)
	if len(plan.Sources()) == 0 {
		return nil
	}

	named := t.Target(stmt)
	for _, target := range plan.ChangeTargets() {
		if named != nil && named.OID == target && !dumprules.SuppliesKeys(t.Session.Database(), stmt, named) {
			continue
		}
		if err := t.Filled(target, plan.Sources()); err != nil {
			return err
		}
	}

	return nil
}
