package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// returningScope holds the names that only RETURNING can use: OLD, NEW and merge_action().
type returningScope struct {
	s                *scope // Scope of the statement.
	m                *modification
	oldName, newName string
}

// returnedRow is the old or the new version of a modified row. Its slots are NULL if that version does not exist.
type returnedRow struct {
	item         *namespaceItem
	slot, system int // First slots of the table's columns and of its system columns.
}

// returning analyzes RETURNING, which may be nil. Its columns must be the last targets of the query, so the
// conditions of views are added first.
func (s *scope) returning(m *modification, c *parser.ReturningClause) error {
	if err := s.viewConditions(m); err != nil {
		return err
	}

	m.from = len(m.q.targets)
	if c == nil {
		return nil
	}

	m.returns = true
	s.inReturning = &returningScope{s: s, m: m}
	if err := s.inReturning.setNames(c.Aliases); err != nil {
		return err
	}

	targets, err := s.inClause(kindReturning).targetList(c.Targets)
	if err != nil {
		return err
	}
	if err := s.a.resolveTargets(targets); err != nil {
		return err
	}
	if len(s.aggs) > 0 {
		return sqlstate.New(sqlstate.GroupingError, "aggregate functions are not allowed in RETURNING")
	}

	targets.finish(s.a, m.q)
	m.q.noteNullExtended(m.q.targets[m.from:])
	if m.q.cols == nil {
		m.q.cols = []Column{}
	}

	return nil
}

// setNames chooses the names of OLD and NEW.
func (r *returningScope) setNames(aliases []parser.ReturningAlias) error {
	for _, a := range aliases {
		name := &r.oldName
		keyword := "OLD"
		if a.New {
			name = &r.newName
			keyword = "NEW"
		}
		if *name != "" {
			return sqlstate.Errorf(sqlstate.SyntaxError, "%s cannot be specified multiple times", keyword).
				At(int(a.Pos))
		}
		if a.Name == r.oldName || a.Name == r.newName ||
			slices.ContainsFunc(r.s.names, func(n *namespaceItem) bool { return n.relVisible && n.name == a.Name }) {
			return sqlstate.Errorf(sqlstate.DuplicateAlias, `table name "%s" specified more than once`, a.Name).
				At(int(a.Pos))
		}

		*name = a.Name
	}

	if r.oldName == "" && r.newName != "old" {
		r.oldName = "old"
	}
	if r.newName == "" && r.oldName != "new" {
		r.newName = "new"
	}

	return nil
}

// relation returns OLD or NEW if name refers to one of them, and otherwise nil. It adds the row to the query on
// first use, so that statements without OLD and NEW do not pay for them.
func (r *returningScope) relation(name string) (*namespaceItem, error) {
	row := &r.m.oldRow
	if name == r.newName {
		row = &r.m.newRow
	} else if name != r.oldName {
		return nil, nil
	}

	if *row != nil {
		return (*row).item, nil
	}

	s := r.s
	rel := r.m.guard.rel
	item := s.row(r.m, rel, &parser.RangeVar{Name: name})
	*row = &returnedRow{item: item, slot: item.system[0].slot - len(item.columns), system: item.system[0].slot}
	exists := presence((*row).system + 1) // The first system column, tableoid, is never NULL in a row that exists.
	item.nullable = true
	item.there = &exists

	if s.through == nil {
		use := &columnUse{}
		use.watch(item)
		s.a.reads = append(s.a.reads, readRelation{relation: rel.t.OID, use: use, when: use})
		return item, nil
	}

	if err := s.asView(item); err != nil {
		return nil, err
	}

	s.through.read.watch(item)
	for slot, c := range s.through.computed {
		if slot > (*row).system {
			c.exists = &relColumn{typ: pgtypes.Oid, typmod: -1, slot: (*row).system}
			s.through.computed[slot] = c
		}
	}

	return item, nil
}

// mergeActionCall analyzes merge_action().
func (s *scope) mergeActionCall(c *parser.FuncCall) (expr, error) {
	depth := 0
	for l := s.level; l != nil; l = l.parent {
		if r := l.inReturning; r != nil && r.m.actionColumn != nil {
			s.refer(depth)
			return columnNode(r.m.actionColumn, nil, depth, c.Pos), nil
		}
		depth++
	}

	return nil, sqlstate.New(sqlstate.SyntaxError,
		"MERGE_ACTION() can only be used in the RETURNING list of a MERGE command").At(int(c.Pos))
}

// setReturned stores a version of the modified row in OLD or NEW. If values is nil, that version does not exist.
func (c *changer) setReturned(r *returnedRow, values []value, number uint32) {
	switch {
	case r == nil:
	case values == nil:
		clear(c.f.row[r.slot : r.system+len(systemValues)])
	default:
		copy(c.f.row[r.slot:r.system], values)
		c.setSystemColumns(r.system, number)
	}
}

// setSystemColumns stores the system columns of a row in the query's row, starting at slot.
func (c *changer) setSystemColumns(slot int, number uint32) {
	system := c.f.row[slot:]
	system[0] = pgtypes.NewInt(int64(c.t.rel.t.OID))
	copy(system[1:], systemValues[1:])
	placed(system, c.t.rel.t.OID, number)
}

// addReturned evaluates RETURNING for the row in the table's frame. For an update, the caller has already set OLD.
func (c *changer) addReturned(v verb, number uint32) error {
	c.see(number)
	switch v {
	case verbInsert:
		c.setReturned(c.oldRow, nil, 0)
		c.setReturned(c.newRow, c.t.f.row, number)
	case verbUpdate:
		c.setReturned(c.newRow, c.t.f.row, number)
	case verbDelete:
		c.setReturned(c.oldRow, c.t.f.row, number)
		c.setReturned(c.newRow, nil, 0)
	}

	if c.met { // Applications use RETURNING xmax = 0 to distinguish inserted rows from updated rows.
		system := c.f.row[c.modification.table.system:]
		system[2] = system[4]
		if c.newRow != nil {
			c.f.row[c.newRow.system+2] = system[2]
		}
	}

	if c.actionColumn != nil {
		c.f.row[c.actionColumn.slot] = pgtypes.NewText(v.tag())
	}

	row := make([]value, len(c.q.targets)-c.from)
	for i, e := range c.q.targets[c.from:] {
		var err error
		if row[i], err = e.eval(c.f); err != nil {
			return err
		}
	}

	if err := c.memory.Take(budget.RowBytes(row)); err != nil {
		return err
	}

	c.out.rows = append(c.out.rows, row)
	return nil
}
