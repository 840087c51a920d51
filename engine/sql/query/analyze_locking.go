package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// rowMark is a table whose rows a query locks (RowMarkClause).
type rowMark struct {
	src *relationSource
	// base is where the row of the level that reads the table begins in the query's own: see
	// subquerySource.carried.
	base int
	rowLock
}

// lockedTable is a table that has a rowMark somewhere in a statement.
type lockedTable struct {
	table    engine.OID
	strength string
}

var lockStrengths = map[string]engine.LockModes{
	"KEY SHARE": engine.ForKeyShare, "SHARE": engine.ForShare, "NO KEY UPDATE": engine.ForNoKeyUpdate, "UPDATE": engine.ForUpdate,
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

// locking analyses FOR UPDATE and its like (transformLockingClause). q has its slots, and may get more.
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
				return sqlstate.Errorf(sqlstate.SyntaxError, "FOR %s must specify unqualified relation names", clause.Strength).At(int(of.Pos))
			case m.found[of.Name]:
			case slices.ContainsFunc(s.names, func(r *namespaceItem) bool { return r.join && r.name == of.Name }):
				return m.reject("a join").At(int(of.Pos))
			default:
				return sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" in FOR %s clause not found in FROM clause", of.Name, clause.Strength).At(int(of.Pos))
			}
		}
		q.mark(marks)
	}
	return nil
}

// marker finds the tables that one locking clause is about.
type marker struct {
	a      *analyzer
	clause *parser.LockingClause
	found  map[string]bool // names of OF
}

func (m *marker) reject(what string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "FOR %s cannot be applied to %s", m.clause.Strength, what)
}

// query returns the marks for the items of a query's FROM that are named, or for all.
func (m *marker) query(q *query, names []parser.RangeVar) ([]rowMark, error) {
	if what := q.unlockable(); what != "" {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "FOR %s is not allowed with %s", m.clause.Strength, what)
	}
	return m.item(q, q.from, names, false)
}

// unlockable tells why the rows of a query are not those of tables, "" if they are (CheckSelectLocking).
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
		if at = slices.IndexFunc(names, func(n parser.RangeVar) bool { return n.Name == alias }); at >= 0 {
			m.found[alias] = true
		}
		return at >= 0
	}
	switch n := src.(type) {
	case *joinSource:
		if marks, err = m.item(q, n.left, names, nullable || n.kind == parser.JoinRight || n.kind == parser.JoinFull); err != nil {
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
		return nil, nil // no statement changes the rows of a system catalog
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

// needsUpdate notes that who reads a table or a view must be allowed to update it, too.
func (m *marker) needsUpdate(src source) {
	for _, r := range m.a.reads {
		if src == r.source || src == r.view {
			m.a.changes = append(m.a.changes, rowAccess{table: r.relation, privilege: acl.Update, anyColumn: true, as: r.as})
		}
	}
}

// subquery marks the tables of a subquery or view. Their rows are locked when they are known to be in the
// result, unless the subquery has to know which it has got.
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

// mark has a query lock rows. Of two marks for one table the stronger one counts.
func (q *query) mark(marks []rowMark) {
	for _, m := range marks {
		q.keepFrame()
		if i := slices.IndexFunc(q.marks, func(have rowMark) bool { return have.src == m.src }); i >= 0 {
			q.marks[i].modes, q.marks[i].wait = max(q.marks[i].modes, m.modes), max(q.marks[i].wait, m.wait)
		} else {
			q.marks = append(q.marks, m)
		}
	}
}

// keepFrame sees to it that the frame has the row that a result was made of, also after sorting.
func (q *query) keepFrame() {
	if len(q.sort) > 0 && q.late == nil {
		q.late = make([]bool, len(q.targets))
	}
}

// lockRows locks the rows that each result is made of, and lets it through if it still is one
// (ExecLockRows). It stands between ORDER BY and LIMIT.
type lockRows struct {
	in rowIterator
	q  *query
	f  *frame
	// own is the row that the query's iterators go on from, while the frame has one with newer versions.
	own []value
}

func (it *lockRows) next() ([]value, error) {
	for {
		if it.own != nil {
			it.f.row, it.own = it.own, nil
		}
		row, err := it.in.next()
		if row == nil || err != nil {
			return nil, err
		}
		ok, err := it.lock()
		if ok && it.own != nil {
			if ok, err = it.q.recheck(it.f); ok {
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

// lock locks the rows in the frame. It returns false if one of them can't be had.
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
			it.own, f.row = f.row, slices.Clone(f.row)
		}
		if err := m.src.show(f.execution, f.row[m.base:], newest); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (it *lockRows) close() { it.in.close() }
