package query

import (
	"slices"

	"seqd/engine/acl"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// mergeWhen is a WHEN clause of MERGE.
type mergeWhen struct {
	matched   bool
	condition int     // the target that is its condition; -1: none
	action    *action // nil: DO NOTHING
}

// merge analyses MERGE (transformMergeStmt). Its query joins the source with the table, which has no row
// where nothing matches.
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
	for i := range stmt.When {
		if s.names = both; !stmt.When[i].Matched {
			s.names, join.kind = source, parser.JoinLeft
		}
		if err := s.mergeWhen(m, rel, &stmt.When[i]); err != nil {
			return err
		}
	}
	m.q.from = join
	return s.returning(m, nil)
}

// checkMerge refuses clauses that can't be meant, and relations that are no tables.
func (s *scope) checkMerge(stmt *parser.MergeStmt) error {
	if stmt.With != nil && stmt.With.Recursive {
		return sqlstate.New(sqlstate.SyntaxError, "WITH RECURSIVE is not supported for MERGE statement")
	}
	ended := map[bool]bool{}
	for _, w := range stmt.When {
		if ended[w.Matched] {
			return sqlstate.New(sqlstate.SyntaxError, "unreachable WHEN clause specified after unconditional WHEN clause")
		}
		ended[w.Matched] = w.Condition == nil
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
	w := mergeWhen{matched: c.Matched, condition: -1}
	if c.Condition != nil {
		e, err := s.condition(c.Condition, kindMergeWhen, "WHEN")
		if err != nil {
			return err
		}
		if column := systemColumnIn(e); column != nil {
			return sqlstate.Errorf(sqlstate.InvalidColumnReference, "cannot use system column \"%s\" in MERGE WHEN condition", column.name).At(int(column.at))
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

// mergeOne does what MERGE says of one row of its query (ExecMerge).
func (c *changer) mergeOne() error {
	if !c.f.row[c.number].IsNull() {
		fate, err := c.existing(func() (*action, error) { return c.mergeAction(true) })
		if fate == rowSelfModified && err == nil {
			return sqlstate.New(sqlstate.CardinalityViolation, "MERGE command cannot affect row a second time").
				WithHint("Ensure that not more than one source row matches any one target row.")
		}
		if fate != rowGone || err != nil {
			return err
		}
	}
	a, err := c.mergeAction(false)
	if a == nil || err != nil {
		return err
	}
	return c.insertOne(a.set)
}

// mergeAction returns the action of the first clause that applies, nil if there is nothing to do.
func (c *changer) mergeAction(matched bool) (*action, error) {
	for _, w := range c.when {
		if w.matched != matched {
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
