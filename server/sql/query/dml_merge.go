package query

import (
	"slices"

	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// mergeWhen is a WHEN clause of MERGE.
type mergeWhen struct {
	match     parser.MergeMatch
	condition int     // Index of the target that holds the condition, or -1.
	action    *action // nil: DO NOTHING
}

// merge analyzes MERGE (transformMergeStmt). Its query joins the source with the table. The join is an outer join if
// the statement has NOT MATCHED clauses.
func (s *scope) merge(m *modification, stmt *parser.MergeStmt) error {
	if err := s.checkMerge(stmt); err != nil {
		return err
	}

	rel, err := s.changed(m, verbMerge, &stmt.Relation, nil, "")
	if err != nil {
		return err
	}

	s.a.changes = s.a.changes[:len(s.a.changes)-1] // each action needs its own privilege
	table := s.names[0]
	s.names = nil

	from, err := s.from([]parser.TableRef{stmt.Source})
	if err != nil {
		return err
	}

	source := slices.Clip(s.names)
	if slices.ContainsFunc(source, func(r *namespaceItem) bool { return r.relVisible && r.name == table.name }) {
		return sqlstate.Errorf(sqlstate.DuplicateAlias, "name \"%s\" specified more than once", table.name).
			WithDetail("The name is used both as MERGE target table and data source.")
	}

	both := append(source, table)
	s.names = both
	join := &joinSource{left: from, right: m.table, kind: parser.JoinInner}
	if join.on, err = s.condition(stmt.On, kindJoinOn, "JOIN/ON"); err != nil {
		return err
	}

	visible := map[parser.MergeMatch][]*namespaceItem{
		parser.Matched:            both,
		parser.NotMatchedByTarget: source,
		parser.NotMatchedBySource: {table},
	}
	for i := range stmt.When {
		s.names = visible[stmt.When[i].Match]
		if err := s.mergeWhen(m, rel, &stmt.When[i]); err != nil {
			return err
		}
	}

	s.keepUnmatched(m, join)
	if m.sourceMarker != nil {
		mayMiss(source)
	}

	m.q.from = join
	s.names = both
	if stmt.Returning != nil {
		m.actionColumn = &relColumn{name: "merge_action", typ: pgtypes.Text, typmod: -1, slot: s.newSlots(1)}
	}

	return s.returning(m, stmt.Returning)
}

// keepUnmatched makes the join of MERGE return the unmatched rows that its WHEN clauses need.
func (s *scope) keepUnmatched(m *modification, join *joinSource) {
	has := func(match parser.MergeMatch) bool {
		return slices.ContainsFunc(m.when, func(w mergeWhen) bool { return w.match == match })
	}
	if has(parser.NotMatchedByTarget) {
		join.kind = parser.JoinLeft
	}
	if !has(parser.NotMatchedBySource) {
		return
	}

	join.kind = parser.JoinRight
	if has(parser.NotMatchedByTarget) {
		join.kind = parser.JoinFull
	}

	// All columns of a source row can be NULL, so an extra column shows whether there is a source row.
	m.sourceMarker = &relColumn{typ: pgtypes.Bool, typmod: -1, slot: s.newSlots(1)}
	marker := &valuesSource{
		rows: [][]expr{{&constExpr{info: typed(pgtypes.Bool, 0), v: pgtypes.NewBool(true)}}},
		slot: m.sourceMarker.slot,
	}
	join.left = &joinSource{left: marker, right: join.left, kind: parser.JoinCross}
}

// checkMerge rejects WITH RECURSIVE, unreachable WHEN clauses, and a target that is a view or a sequence.
func (s *scope) checkMerge(stmt *parser.MergeStmt) error {
	if stmt.With != nil && stmt.With.Recursive {
		return sqlstate.New(sqlstate.SyntaxError, "WITH RECURSIVE is not supported for MERGE statement")
	}

	ended := map[parser.MergeMatch]bool{}
	for _, w := range stmt.When {
		if ended[w.Match] {
			return sqlstate.New(sqlstate.SyntaxError,
				"unreachable WHEN clause specified after unconditional WHEN clause")
		}
		ended[w.Match] = w.Condition == nil
	}

	found, view, err := s.lookupRelation(&stmt.Relation)
	heap, _ := found.(*heapRelation)
	kind := "views"
	if _, ok := found.(*sequenceRelation); ok {
		kind = "sequences"
	} else if view == nil && (heap == nil || heap.t.View == nil) {
		return err
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot execute MERGE on relation \"%s\"", stmt.Relation.Name).
		WithDetail("This operation is not supported for %s.", kind)
}

func (s *scope) mergeWhen(m *modification, rel *heapRelation, c *parser.MergeWhenClause) (err error) {
	w := mergeWhen{match: c.Match, condition: -1}
	if c.Condition != nil {
		e, err := s.condition(c.Condition, kindMergeWhen, "WHEN")
		if err != nil {
			return err
		}
		if column := systemColumnIn(e); column != nil {
			return sqlstate.Errorf(sqlstate.InvalidColumnReference,
				"cannot use system column \"%s\" in MERGE WHEN condition", column.name).At(int(column.at))
		}

		w.condition = len(m.q.targets)
		m.q.targets = append(m.q.targets, e)
	}

	begin := func(v verb) {
		w.action = &action{verb: v}
		s.a.changes = append(s.a.changes, rowAccess{table: rel.t.OID, privilege: v.privilege()})
	}
	switch {
	case c.Delete:
		begin(verbDelete)
	case c.Set != nil:
		begin(verbUpdate)
		w.action.set, err = s.setClauses(m, rel, c.Set)
	case c.Insert != nil:
		begin(verbInsert)
		w.action.set, err = s.insertAssignments(m, rel, c.Insert)
	default:
		s.a.changes = append(s.a.changes, rowAccess{table: rel.t.OID, privilege: acl.Select, anyColumn: true})
	}

	m.when = append(m.when, w)
	return err
}

// systemColumnIn returns a system column other than tableoid that an expression reads, nil if there is none.
func systemColumnIn(e expr) (found *columnExpr) {
	anyExpr(e, func(e expr) bool {
		if c, ok := e.(*columnExpr); ok && c.attnum < 0 && c.name != "tableoid" {
			found = c
		}
		return found != nil
	})

	return found
}

// mergeOne executes MERGE for one row of its query (ExecMerge).
func (c *changer) mergeOne() error {
	if c.returns { // RETURNING overwrites the table's columns, which the join may still need.
		joined := c.f.row
		c.f.row = slices.Clone(joined)
		defer func() { c.f.row = joined }()
	}

	if !c.f.row[c.number].IsNull() {
		c.unmatched = false
		fate, err := c.existing(func() (*action, error) { return c.mergeAction(c.targetMatch()) })
		if fate == rowSelfModified && err == nil {
			return sqlstate.New(sqlstate.CardinalityViolation, "MERGE command cannot affect row a second time").
				WithHint("Ensure that not more than one source row matches any one target row.")
		}
		if err != nil || (fate != rowGone && !c.unmatched) || c.targetMatch() == parser.NotMatchedBySource {
			return err
		}
	}

	a, err := c.mergeAction(parser.NotMatchedByTarget)
	if a == nil || err != nil {
		return err
	}

	return c.insertOne(a.set)
}

// targetMatch returns the kind of WHEN clause that applies to the current target row.
func (c *changer) targetMatch() parser.MergeMatch {
	if c.sourceMarker != nil && c.f.row[c.sourceMarker.slot].IsNull() {
		return parser.NotMatchedBySource
	}
	return parser.Matched
}

// rematch evaluates the join condition again for a target row that another transaction has updated. If the rows no
// longer match, both kinds of NOT MATCHED clauses apply. As in PostgreSQL, an unmatched target row stays unmatched.
func (c *changer) rematch() error {
	if c.targetMatch() == parser.NotMatchedBySource {
		return nil
	}

	updated := slices.Clone(c.f.row)
	still, err := c.q.recheck(c.f)
	c.unmatched = !still || c.f.row[c.number].IsNull() || c.targetMatch() != parser.Matched
	if c.unmatched {
		c.f.row = updated
		c.f.row[c.sourceMarker.slot] = value{}
	}

	return err
}

// mergeAction returns the action of the first clause that applies, or nil if there is nothing to do.
func (c *changer) mergeAction(match parser.MergeMatch) (*action, error) {
	for _, w := range c.when {
		if w.match != match {
			continue
		}
		if w.condition < 0 {
			return w.action, nil
		}
		if v, err := c.q.targets[w.condition].eval(c.f); err != nil || v.Bool() {
			return w.action, err
		}
	}

	return nil, nil
}
