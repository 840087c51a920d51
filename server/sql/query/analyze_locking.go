package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// rowMark is a table whose rows a query locks (RowMarkClause).
type rowMark struct {
	src *relationSource
	// base is the offset, in the locking query's row, of the row of the query level that reads the table (see
	// subquerySource.carried).
	base int
	rowLock
}

// lockedTable is a table that has a rowMark somewhere in a statement.
type lockedTable struct {
	table    engine.OID
	strength string
}

var lockStrengths = map[string]engine.LockModes{
	"KEY SHARE":     engine.ForKeyShare,
	"SHARE":         engine.ForShare,
	"NO KEY UPDATE": engine.ForNoKeyUpdate,
	"UPDATE":        engine.ForUpdate,
}

// Locks returns the statement's name for the error in a read-only transaction, such as "SELECT FOR UPDATE". It
// returns "" if the statement locks no rows, or only rows of temporary tables.
func (p *Plan) Locks() string {
	for _, l := range p.locks {
		if !engine.IsTemporary(l.table) {
			return "SELECT FOR " + l.strength
		}
	}
	return ""
}

// locking analyzes FOR UPDATE and the other locking clauses (transformLockingClause). q.slots must already be set, and
// locking may increase it.
func (s *scope) locking(stmt *parser.SelectStmt, q *query) error {
	for i := range stmt.Locking {
		clause := &stmt.Locking[i]
		if stmt.Values != nil {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "FOR %s cannot be applied to VALUES", clause.Strength)
		}

		m := &marker{a: s.a, clause: clause, found: map[string]bool{}}
		marks, err := m.query(q, clause.Of)
		if err != nil {
			return err
		}

		for _, of := range clause.Of {
			switch {
			case of.Schema != "":
				return sqlstate.Errorf(sqlstate.SyntaxError, "FOR %s must specify unqualified relation names",
					clause.Strength).At(int(of.Pos))
			case m.found[of.Name]:
			case slices.ContainsFunc(s.names, func(r *namespaceItem) bool { return r.join && r.name == of.Name }):
				return m.reject("a join").At(int(of.Pos))
			default:
				return sqlstate.Errorf(sqlstate.UndefinedTable,
					"relation \"%s\" in FOR %s clause not found in FROM clause", of.Name, clause.Strength).
					At(int(of.Pos))
			}
		}

		q.mark(marks)
	}

	return nil
}

// marker finds the tables that one locking clause applies to.
type marker struct {
	a      *analyzer
	clause *parser.LockingClause
	found  map[string]bool // Names in the OF list that have been found.
}

func (m *marker) reject(what string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "FOR %s cannot be applied to %s", m.clause.Strength, what)
}

// query returns the row marks for the named items in a query's FROM clause, or for all items if names is nil.
func (m *marker) query(q *query, names []parser.RangeVar) ([]rowMark, error) {
	if what := q.unlockable(); what != "" {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "FOR %s is not allowed with %s",
			m.clause.Strength, what)
	}
	return m.item(q, q.from, names, false)
}

// unlockable returns the name of the construct that prevents locking because the query's rows are not table rows. It
// returns "" if there is none (CheckSelectLocking).
func (q *query) unlockable() string {
	switch {
	case q.op != parser.SetOpNone:
		return "UNION/INTERSECT/EXCEPT"
	case q.distinct:
		return "DISTINCT clause"
	case q.group != nil && len(q.group.keys) > 0:
		return "GROUP BY clause"
	case q.group != nil && q.group.having != nil:
		return "HAVING clause"
	case q.group != nil:
		return "aggregate functions"
	case len(q.windows) > 0:
		return "window functions"
	case len(q.srfs) > 0:
		return "set-returning functions in the target list"
	}

	return ""
}

func (m *marker) item(q *query, src source, names []parser.RangeVar, nullable bool) (marks []rowMark, err error) {
	at := -1
	named := func(alias string) bool {
		at = slices.IndexFunc(names, func(n parser.RangeVar) bool { return n.Name == alias })
		if at >= 0 {
			m.found[alias] = true
		}
		return at >= 0
	}

	switch n := src.(type) {
	case *joinSource:
		marks, err = m.item(q, n.left, names, nullable || n.kind == parser.JoinRight || n.kind == parser.JoinFull)
		if err != nil {
			return nil, err
		}
		right, err := m.item(q, n.right, names, nullable || n.kind == parser.JoinLeft || n.kind == parser.JoinFull)
		return append(marks, right...), err
	case *relationSource:
		if names == nil || named(n.alias) {
			marks, err = m.relation(q, n)
		}
	case *subquerySource:
		if names == nil || named(n.alias) {
			marks, err = m.subquery(q, n)
		}
	case *functionSource:
		if named(n.alias) {
			err = m.reject("a function").At(int(names[at].Pos))
		}
	case *cteSource:
		if named(n.alias) {
			err = m.reject("a WITH query").At(int(names[at].Pos))
		}
	}

	if nullable && len(marks) > 0 {
		err = m.reject("the nullable side of an outer join")
	}

	return marks, err
}

func (m *marker) relation(q *query, src *relationSource) ([]rowMark, error) {
	if seq, ok := src.rel.(*sequenceRelation); ok {
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, `cannot lock rows in sequence "%s"`, seq.name)
	}
	if keys, ok := src.rel.(*keysRelation); ok {
		return nil, keys.table.Unsupported("row locks")
	}
	if _, ok := src.rel.(*heapRelation); !ok {
		return nil, nil // System catalog rows need no locks, because no statement modifies them.
	}
	if src.number == 0 {
		q.slots++
		src.number = q.slots
	}

	m.a.locks = append(m.a.locks, lockedTable{src.rel.OID(), m.clause.Strength})
	m.needsUpdate(src)
	l := rowLock{modes: lockStrengths[m.clause.Strength]}
	switch {
	case m.clause.NoWait:
		l.wait = noWait
	case m.clause.Skip:
		l.wait = skipLocked
	}

	return []rowMark{{src: src, rowLock: l}}, nil
}

// needsUpdate records that the role that reads a table or view also needs the UPDATE privilege on it.
func (m *marker) needsUpdate(src source) {
	for _, r := range m.a.reads {
		if src == r.source || src == r.view {
			m.a.changes = append(m.a.changes, rowAccess{
				table:     r.relation,
				privilege: acl.Update,
				anyColumn: true,
				as:        r.as,
			})
		}
	}
}

// subquery marks the tables of a subquery or view. Normally the outer query locks their rows, once it knows that they
// are in its result. A subquery with LIMIT, OFFSET or its own locking clause locks the rows itself, because its result
// depends on which rows it could lock.
func (m *marker) subquery(q *query, src *subquerySource) ([]rowMark, error) {
	m.needsUpdate(src)
	marks, err := m.query(src.q, nil)
	if len(marks) == 0 || err != nil {
		return nil, err
	}
	if src.q.limit != nil || src.q.offset != nil || src.q.marks != nil {
		src.q.mark(marks)
		return nil, nil
	}

	if src.carried == 0 {
		src.q.keepFrame()
		src.carried = q.slots + 1
		q.slots += src.q.slots
	}

	for i := range marks {
		marks[i].base += src.carried - 1
	}

	return marks, nil
}

// mark adds row marks to a query. If a table is marked twice, the stronger mark wins.
func (q *query) mark(marks []rowMark) {
	for _, m := range marks {
		q.keepFrame()
		if i := slices.IndexFunc(q.marks, func(have rowMark) bool { return have.src == m.src }); i >= 0 {
			q.marks[i].modes = max(q.marks[i].modes, m.modes)
			q.marks[i].wait = max(q.marks[i].wait, m.wait)
		} else {
			q.marks = append(q.marks, m)
		}
	}
}

// keepFrame ensures that the frame holds the input row of each result row, even after sorting.
func (q *query) keepFrame() {
	if len(q.sort) > 0 && q.late == nil {
		q.late = make([]bool, len(q.targets))
	}
}

// lockRows locks the table rows that each result row comes from (ExecLockRows). If a table row has been updated in the
// meantime, the result row is returned only if it still qualifies. lockRows runs between ORDER BY and LIMIT.
type lockRows struct {
	in rowIterator
	q  *query
	f  *frame
	// own saves the frame's original row while the frame holds a copy with newer row versions. The query's iterators
	// continue from the original.
	own []value
}

func (it *lockRows) next() ([]value, error) {
	for {
		if it.own != nil {
			it.f.row = it.own
			it.own = nil
		}

		row, err := it.in.next()
		if row == nil || err != nil {
			return nil, err
		}

		ok, err := it.lock()
		if ok && it.own != nil {
			ok, err = it.q.recheck(it.f)
			if ok {
				err = it.q.project(it.f, row, false)
			}
		}

		if err == nil {
			err = it.f.tick()
		}
		if err != nil {
			return nil, err
		}
		if ok {
			return row, nil
		}
	}
}

// lock locks the table rows in the frame. It returns false if one of them was deleted, is skipped by SKIP LOCKED, or
// was modified by this transaction itself.
func (it *lockRows) lock() (bool, error) {
	f := it.f
	for _, m := range it.q.marks {
		number := uint32(f.row[m.base+m.src.number-1].Int())
		newest, fate, err := f.versionsOf(m.src.rel.(*heapRelation)).lock(f, number, m.rowLock)
		if err != nil || fate >= rowGone {
			return false, err
		}
		if fate == rowSame {
			continue
		}
		if it.own == nil {
			it.own = f.row
			f.row = slices.Clone(f.row)
		}
		if err := m.src.show(f.execution, f.row[m.base:], newest); err != nil {
			return false, err
		}
	}

	return true, nil
}

func (it *lockRows) close() { it.in.close() }
