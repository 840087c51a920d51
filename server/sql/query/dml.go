package query

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/function"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// modification is an analyzed INSERT, UPDATE, DELETE or MERGE. The rows of q.from supply the values to insert, or
// identify the rows to change. The targets of q are the values to assign, followed by the columns of RETURNING.
type modification struct {
	verb  verb
	guard *guard
	q     *query
	table *relationSource // the columns of the table in rows of q, as RETURNING and UPDATE see them
	// number is the slot of a changed row's number.
	number     int
	set        []assignment
	when       []mergeWhen
	from       int // Index of the first target that belongs to RETURNING.
	returns    bool
	onConflict *onConflict
	viewChecks []viewCheck
	defaults   []int // For the DEFAULT option of COPY: the target with each column's default, or -1.
	// catalog is set if the statement updates a system catalog.
	catalog *updatableCatalog
	// keyTable is set if the statement changes a table of seqd_keys.
	keyTable keyext.Table
	// newTable is set if the statement fills the table of CREATE TABLE AS.
	newTable bool
	// oldRow and newRow are OLD and NEW in RETURNING. Each is nil unless the statement refers to it.
	oldRow, newRow *returnedRow
	// sourceMarker is a column of MERGE's query that is NULL if the target row has no source row. It is nil
	// unless the statement has a NOT MATCHED BY SOURCE clause.
	sourceMarker *relColumn
	// actionColumn holds the result of merge_action(). It is nil unless the statement is MERGE with RETURNING.
	actionColumn *relColumn
}

type verb byte

const (
	verbInsert verb = iota
	verbUpdate
	verbDelete
	verbMerge
)

func (v verb) tag() string { return [...]string{"INSERT", "UPDATE", "DELETE", "MERGE"}[v] }

func (v verb) privilege() acl.Privileges {
	return [...]acl.Privileges{acl.Insert, acl.Update, acl.Delete, 0}[v]
}

// assignment assigns the value of a query target to a column. Both are identified by index.
type assignment struct {
	column, target int
	// old holds the column's previous value for an assignment to a part of the column, and is nil for other
	// assignments. If column is inCell, the target's value is stored in old for later assignments to read.
	old *cellExpr
}

const inCell = -1

// modify analyzes a statement that changes rows. parent is the query level whose WITH clause contains the statement, or
// nil.
func (a *analyzer) modify(stmt parser.Statement, parent *level) (*modification, error) {
	s := &scope{level: &level{parent: parent}, a: a}
	var with *parser.WithClause
	switch stmt := stmt.(type) {
	case *parser.InsertStmt:
		with = stmt.With
	case *parser.MergeStmt:
		with = stmt.With
	case *parser.UpdateStmt:
		with = stmt.With
	case *parser.DeleteStmt:
		with = stmt.With
	}

	if with != nil {
		if err := s.withClause(with); err != nil {
			return nil, err
		}
	}

	m := &modification{q: &query{}}
	var err error
	switch stmt := stmt.(type) {
	case *parser.InsertStmt:
		err = s.insert(m, stmt)
	case *parser.MergeStmt:
		err = s.merge(m, stmt)
	case *parser.UpdateStmt:
		err = s.update(m, stmt)
	case *parser.DeleteStmt:
		err = s.delete(m, stmt)
	}

	if err == nil && m.keyTable != "" {
		err = m.finishKeyChange()
	}
	if err == nil {
		err = s.computeColumns(m.q)
	}
	if err != nil {
		return nil, err
	}

	m.q.ctes = s.ctes
	m.q.slots = s.slots
	m.q.volatile = true
	a.modifications = append(a.modifications, m)
	return m, nil
}

// target finds the table that a statement changes.
func (s *scope) target(m *modification, v verb, n *parser.RangeVar) (*heapRelation, error) {
	m.verb = v
	found, view, err := s.lookupRelation(n)
	if err != nil {
		return nil, err
	}
	if view != nil {
		return nil, errNotUpdatable(v, n.Name, notSingle)
	}

	switch r := found.(type) {
	case *heapRelation:
		if r.t.View != nil {
			if r, err = s.targetView(r.t, v); err != nil {
				return nil, err
			}
		}

		if err := m.setKeyTable(s.a.s.Database(), r.t); err != nil {
			return nil, err
		}
		if m.guard, err = guardOf(s.a.unbound(), r.t); err != nil {
			return nil, err
		}

		s.a.changes = append(s.a.changes, rowAccess{table: r.t.OID, privilege: v.privilege()})
		s.a.tables = append(s.a.tables, r.t.OID)
		return r, nil

	case *sequenceRelation:
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "cannot change sequence \"%s\"", r.name)
	}

	return s.catalogTarget(m, found, n.Name)
}

// rowAccess describes the privilege that a statement needs on a table's columns. Nil columns means all.
type rowAccess struct {
	table     engine.OID
	catalog   string // name of the table if it is a system catalog, which only a superuser can modify
	anyColumn bool   // The privilege on any one column is enough.
	privilege acl.Privileges
	columns   []int16
	as        engine.OID // For access through a view, the view's owner; 0 means the current user.
}

// assign converts an expression to the type of a column (transformAssignedExpr).
func (s *scope) assign(rel *heapRelation, column int, e expr) (expr, error) {
	c := rel.columns[column]
	r, err := s.a.coerceTo(e, c.Type, c.Typmod, coerceAssignment, 0)
	if err != nil {
		return nil, err
	}

	if r == nil {
		return nil, sqlstate.Errorf(sqlstate.DatatypeMismatch,
			"column \"%s\" is of type %s but expression is of type %s",
			s.through.nameOf(c), pgtypes.Format(c.Type), pgtypes.Format(e.typ())).
			WithHint("You will need to rewrite or cast the expression.").At(int(e.pos())).
			WithRoutine(sqlstate.TransformAssignedExpr)
	}

	return s.a.changeDomain(e, r, domainAt(rel, c.Attnum), false)
}

// assigned finds the column that an assignment names.
func (s *scope) assigned(rel *heapRelation, t *parser.AssignTarget, update bool) (int, error) {
	if s.through != nil {
		return s.through.place(s.a.currentTarget(s.through.stack[0].t, t))
	}

	t = s.a.currentTarget(rel.t, t)
	for i := range rel.columns {
		if rel.columns[i].Name == t.Name {
			return i, nil
		}
	}

	for _, c := range systemNames {
		if c == t.Name && update {
			return 0, sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot assign to system column \"%s\"", t.Name).
				At(int(t.Pos))
		}
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist",
		t.Name, rel.t.Name).At(int(t.Pos))
}

// storedText returns a default, or the expression of a generated column, as text that names sequences by
// their OIDs.
func storedText(d *engine.Default) string {
	return d.Text(func(oid engine.OID) string { return itoa(int(oid)) + "::pg_catalog.regclass" })
}

// DefaultText returns the expression that gives a column its default value, or "" if there is none.
func DefaultText(db *engine.Database, t *engine.Table, number int16) string {
	c := t.ColumnAt(number)
	switch {
	case c.Generated:
		return "" // See guard.compute.
	case c.Identity != 0:
		text := ""
		db.OwnedSequences(t.OID, func(q *engine.Sequence) bool {
			if q.OwnedBy.Identity && q.OwnedBy.Column == number {
				text = "pg_catalog.nextval(" + itoa(int(q.OID)) + "::pg_catalog.regclass)"
			}
			return text == ""
		})
		return text
	case c.Default != nil:
		return storedText(c.Default)
	}

	switch d, ok := db.TypeByOID(c.Domain); {
	case !ok:
		return ""
	case c.Domain == d.OID:
		return domainDefault(db, d)
	}

	return "NULL"
}

// analyzeDefault is defaultOf without the cache.
func (a *analyzer) analyzeDefault(rel *heapRelation, column int) (e expr, err error) {
	c := rel.columns[column]
	text := DefaultText(a.s.Database(), rel.t, c.Attnum)
	if text == "" {
		return &constExpr{info: typed(c.Type, 0)}, nil
	}

	x, err := parseExpression(a.s, text)
	if err != nil {
		return nil, err
	}

	err = a.asCatalog(func() (err error) {
		s := &scope{level: &level{}, a: a}
		if e, err = s.expr(x); err == nil {
			e, err = s.assign(rel, column, e)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	eachCertainNextval(e, func(call *callExpr) {
		if rel.t.ColumnAt(c.Attnum).Identity != 0 {
			call.impl = function.IdentityValue
		}
		// The cast to regclass would look up the sequence's name for each row, and nextval needs only the OID.
		if oid := constantOf(call.args[0]); oid != nil && oid.t == pgtypes.Int4 && !oid.v.IsNull() {
			call.args[0] = &constExpr{info: typed(pgtypes.Regclass, 0), v: pgtypes.NewReg(oid.v.OID(), "")}
		}
	})

	return e, nil
}

// defaultValue computes the default of a column.
func defaultValue(r *execution, rel *heapRelation, column int) (value, error) {
	a := &analyzer{s: r.Session}
	e, err := a.defaultOf(rel, column)
	if err != nil {
		return value{}, err
	}

	own := &execution{
		Session:   r.Session,
		cells:     make([]value, a.cells),
		memory:    r.memory,
		timeSlice: r.timeSlice,
		changes:   r.changes,
	}
	return e.eval(&frame{execution: own})
}
