package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// target is a column of the target list.
type target struct {
	name string
	e    expr
	junk bool // not a result column: ORDER BY or DISTINCT ON needs it
	orig parser.Expr
}

type targetList struct{ items []target }

// add returns the index of the target that equals e. If there is none, it appends e as a junk target.
func (t *targetList) add(a *analyzer, e expr) (int, error) {
	for i := range t.items {
		if same, err := a.same(t.items[i].e, e); same || err != nil {
			return i, err
		}
	}

	if len(t.items) >= maxTargets {
		return 0, errTooManyTargets()
	}

	t.items = append(t.items, target{e: e, junk: true})
	return len(t.items) - 1, nil
}

// finish moves the target list into the query. The output columns come first, because junk targets are always appended
// after them.
func (t *targetList) finish(a *analyzer, q *query) {
	for _, item := range t.items {
		q.targets = append(q.targets, item.e)
		if item.junk {
			continue
		}

		c := Column{Name: item.name, Type: item.e.typ(), Typmod: item.e.typmod(), Domain: a.domainOf(item.e)}
		c.collation = a.columnCollationOf(item.e)
		if v, ok := item.e.(*columnExpr); ok {
			c.TableOID = engine.OID(v.tableOID)
			c.Attnum = v.attnum
		}

		q.cols = append(q.cols, c)
	}
}

// targetList analyzes the SELECT list and expands each *.
func (s *scope) targetList(list []parser.ResTarget) (*targetList, error) {
	out := &targetList{}
	in := s.inClause(kindTarget)
	if s.kind == kindReturning {
		in.kind = s.kind
	}

	for _, rt := range list {
		if c, ok := rt.Expr.(*parser.ColumnRef); ok && c.Star {
			if err := in.starOrVariable(c, out); err != nil {
				return nil, err
			}
			continue
		}

		if ind, ok := rt.Expr.(*parser.Indirection); ok && ind.Path[len(ind.Path)-1].Star {
			if err := in.rowStar(ind, out); err != nil {
				return nil, err
			}
			continue
		}

		e, err := in.expr(rt.Expr)
		if err != nil {
			return nil, err
		}

		name := rt.Name
		if name == "" {
			name = s.figureName(rt.Expr)
		}

		out.items = append(out.items, target{name: name, e: e, orig: rt.Expr})
	}

	return out, nil
}

// star expands * or rel.* into one target per column.
func (s *scope) star(c *parser.ColumnRef, out *targetList) error {
	if len(c.Fields) == 0 {
		found := false
		for _, r := range s.names {
			if !r.colVisible {
				continue
			}
			found = true
			if err := s.spread(r, 0, c.Pos, out, false); err != nil {
				return err
			}
		}

		if !found {
			return sqlstate.New(sqlstate.SyntaxError, "SELECT * with no tables specified is not valid").At(int(c.Pos))
		}

		return nil
	}

	schema := ""
	name := c.Fields[len(c.Fields)-1]
	if len(c.Fields) > 1 {
		schema = c.Fields[len(c.Fields)-2]
	}

	r, lvl, err := s.relationByName(schema, name, c.Pos)
	if err != nil {
		return err
	}
	if r == nil {
		return s.noRelation(schema, name, c.Pos)
	}

	s.refer(lvl)
	return s.spread(r, lvl, c.Pos, out, true)
}

// starRow analyzes rel.* inside an expression, where it means the relation's whole row.
func (s *scope) starRow(c *parser.ColumnRef) (expr, error) {
	schema := ""
	name := c.Fields[len(c.Fields)-1]
	if len(c.Fields) > 1 {
		schema = c.Fields[len(c.Fields)-2]
	}

	r, lvl, err := s.relationByName(schema, name, c.Pos)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, s.noRelation(schema, name, c.Pos)
	}

	return s.wholeRow(r, lvl, c.Pos)
}

func (s *scope) spread(r *namespaceItem, lvl int, at parser.Pos, out *targetList, all bool) error {
	if err := s.a.growBy(len(r.columns), 2*nodeSize); err != nil {
		return err
	}

	for i := range r.columns {
		if r.columns[i].hidden && !all {
			continue
		}
		out.items = append(out.items, target{name: r.columns[i].name, e: columnNode(&r.columns[i], r, lvl, at)})
	}

	return nil
}

// figureName returns the name of an output column that has no alias (FigureColname).
func (s *scope) figureName(x parser.Expr) string {
	if name, _ := s.figure(x); name != "" {
		return name
	}
	return "?column?"
}

// figure returns a column name for an expression, and the name's strength: 0 for no name, 1 for a fallback and 2 for a
// good name (FigureColnameInternal).
func (s *scope) figure(x parser.Expr) (string, int) {
	switch n := x.(type) {
	case *parser.ColumnRef:
		if len(n.Fields) > 0 {
			return n.Fields[len(n.Fields)-1], 2
		}
	case *parser.Indirection:
		for _, v := range slices.Backward(n.Path) {
			if v.Field != "" {
				return v.Field, 2
			}
		}
		return s.figure(n.Arg)
	case *parser.FuncCall:
		return n.Name[len(n.Name)-1], 2
	case *parser.AExpr:
		if n.Kind == parser.AExprNullIf {
			return "nullif", 2
		}
	case *parser.TypeCast:
		if name, strength := s.figure(n.Arg); strength > 1 {
			return name, strength
		}
		return n.Type.Names[len(n.Type.Names)-1], 1
	case *parser.CollateClause:
		return s.figure(n.Arg)
	case *parser.CaseExpr:
		if n.Else != nil {
			if name, strength := s.figure(n.Else); strength > 1 {
				return name, strength
			}
		}
		return "case", 1
	case *parser.ArrayExpr:
		return "array", 2
	case *parser.RowExpr:
		return "row", 2
	case *parser.CoalesceExpr:
		return "coalesce", 2
	case *parser.MinMaxExpr:
		if n.Least {
			return "least", 2
		}
		return "greatest", 2
	case *parser.SQLValueFunction:
		return n.Name, 2
	case *parser.GroupingSet:
		return "grouping", 2
	case *parser.SubLink:
		return s.figureSubLink(n)
	}

	return "", 0
}

func (s *scope) figureSubLink(n *parser.SubLink) (string, int) {
	switch n.Kind {
	case parser.SubLinkExists:
		return "exists", 2
	case parser.SubLinkArray:
		return "array", 2
	case parser.SubLinkExpr:
		if name, ok := s.a.subNames[n]; ok { // Use the name of the subquery's column, even if it is "?column?".
			return name, 2
		}
	}

	return "", 0
}

// orderBy analyzes ORDER BY (transformSortClause).
func (s *scope) orderBy(list []parser.SortBy, t *targetList, q *query) error {
	for _, sb := range list {
		i, err := s.findTarget(sb.Expr, t, kindOrderBy, true)
		if err != nil {
			return err
		}

		k, err := s.sortKey(sb, t.items[i].e)
		if err != nil {
			return err
		}

		k.target = i
		q.sort = append(q.sort, k)
	}

	return nil
}

func (s *scope) sortKey(sb parser.SortBy, e expr) (sortKey, error) {
	k := sortKey{e: e, typ: e.typ(), desc: sb.Desc}
	if sb.Using != nil {
		switch sb.Using[len(sb.Using)-1] {
		case "<":
		case ">":
			k.desc = true
		default:
			return k, sqlstate.Errorf(sqlstate.WrongObjectType, "operator %s is not a valid ordering operator",
				strings.Join(sb.Using, ".")).
				WithHint(`Ordering operators must be "<" or ">" members of btree operator families.`).At(int(sb.Pos))
		}
	}

	if !ordered(e.typ()) && e.typ() != pgtypes.Unknown {
		return k, sqlstate.Errorf(sqlstate.UndefinedFunction, "could not identify an ordering operator for type %s",
			pgtypes.Format(e.typ())).
			WithHint("Use an explicit ordering operator or modify the query.").At(int(sb.Expr.Location()))
	}

	s.a.rejectXmin("ORDER BY", e)

	switch sb.Nulls {
	case parser.NullsFirst:
		k.nullsFirst = true
	case parser.NullsDefault:
		k.nullsFirst = k.desc
	}

	return k, nil
}

// findTarget returns the index of the target that an ORDER BY, GROUP BY or DISTINCT ON item refers to
// (findTargetlistEntrySQL92). An unqualified name refers to the output column of that name, if there is one, and an
// integer is a position in the SELECT list. Anything else is an expression over the columns of FROM. If outputFirst is
// false, as for GROUP BY, a column of FROM takes precedence over an output column.
func (s *scope) findTarget(x parser.Expr, t *targetList, kind exprKind, outputFirst bool) (int, error) {
	if len(t.items) > maxTargets {
		return 0, errTooManyTargets()
	}
	if err := s.a.grow(nodeSize); err != nil {
		return 0, err
	}

	i, err := s.matchTarget(x, t, kind, outputFirst)
	if err != nil {
		return 0, err
	}

	return i, s.a.resolveTarget(&t.items[i])
}

func (s *scope) matchTarget(x parser.Expr, t *targetList, kind exprKind, outputFirst bool) (int, error) {
	clause := kind.clause()
	if c, ok := x.(*parser.ColumnRef); ok && len(c.Fields) == 1 && !c.Star {
		useName := true
		if !outputFirst {
			e, err := s.columnByName(c.Fields[0], c.Pos)
			if err != nil {
				return 0, err
			}
			if v, ok := e.(*columnExpr); ok && v.level == 0 {
				useName = false
			}
		}

		if useName {
			i, err := t.byName(s.a, c, clause)
			if i >= 0 || err != nil {
				return i, err
			}
		}
	}

	if c, ok := x.(*parser.Const); ok {
		if c.Kind != parser.ConstInt {
			return 0, sqlstate.Errorf(sqlstate.SyntaxError, "non-integer constant in %s", clause).At(int(c.Pos))
		}

		v, err := pgtypes.ParseText(pgtypes.Int4, c.Text)
		n := 0
		for i := range t.items {
			if t.items[i].junk {
				break
			}
			n = i + 1
		}

		if err != nil || v.Int() < 1 || int(v.Int()) > n {
			return 0, sqlstate.Errorf(sqlstate.InvalidColumnReference, "%s position %s is not in select list",
				clause, c.Text).At(int(c.Pos))
		}

		return int(v.Int()) - 1, nil
	}

	targets := len(t.items)
	aggs := len(s.aggs)
	wins := len(s.wins)
	e, err := s.inClause(kind).key(x)
	if err != nil {
		return 0, err
	}

	i, err := t.add(s.a, e)
	if err != nil {
		return 0, err
	}
	if i < targets { // An existing target matches, so drop the duplicate aggregate and window calls.
		s.aggs = s.aggs[:aggs]
		s.wins = s.wins[:wins]
	}

	return i, nil
}

// key analyzes an expression that rows are compared by. An untyped literal becomes text.
func (s *scope) key(x parser.Expr) (expr, error) {
	e, err := s.expr(x)
	if err != nil || e.typ() != pgtypes.Unknown {
		return e, err
	}
	return s.a.coerce(e, pgtypes.Text, -1, coerceImplicit, 0)
}

// needEquality rejects a type whose values cannot be tested for equality.
func needEquality(t pgtypes.OID, at parser.Pos) error {
	if ordered(t) || t == pgtypes.XID || t == pgtypes.CID || t == pgtypes.AclItem || t == pgtypes.AclItemArray {
		return nil
	}
	return sqlstate.Errorf(sqlstate.UndefinedFunction, "could not identify an equality operator for type %s",
		pgtypes.Format(t)).At(int(at))
}

// byName returns the index of the output column with the given name, or -1 if there is none.
func (t *targetList) byName(a *analyzer, c *parser.ColumnRef, clause string) (int, error) {
	found := -1
	for i := range t.items {
		if t.items[i].junk || t.items[i].name != c.Fields[0] {
			continue
		}

		if found < 0 {
			found = i
		} else if same, err := a.same(t.items[found].e, t.items[i].e); err != nil {
			return 0, err
		} else if !same {
			return 0, sqlstate.Errorf(sqlstate.AmbiguousColumn, `%s "%s" is ambiguous`, clause, c.Fields[0]).
				At(int(c.Pos))
		}
	}

	return found, nil
}

// distinct analyzes DISTINCT and DISTINCT ON.
func (s *scope) distinct(stmt *parser.SelectStmt, t *targetList, q *query) error {
	if !stmt.Distinct {
		return nil
	}

	q.distinct = true

	if stmt.DistinctOn == nil {
		for _, k := range q.sort {
			if t.items[k.target].junk {
				return sqlstate.New(sqlstate.InvalidColumnReference,
					"for SELECT DISTINCT, ORDER BY expressions must appear in select list").
					At(int(t.items[k.target].e.pos()))
			}
		}

		if err := s.a.resolveTargets(t); err != nil {
			return err
		}

		for _, item := range t.items {
			if err := needEquality(item.e.typ(), item.e.pos()); err != nil {
				return err
			}
		}

		return nil
	}

	return s.distinctOn(stmt.DistinctOn, t, q)
}

// distinctOn analyzes DISTINCT ON. Rows are sorted by its expressions before all others.
func (s *scope) distinctOn(list []parser.Expr, t *targetList, q *query) error {
	sorted := map[int]bool{}
	for _, k := range q.sort {
		sorted[k.target] = true
	}

	for _, x := range list {
		i, err := s.findTarget(x, t, kindDistinctOn, true)
		if err == nil {
			err = needEquality(t.items[i].e.typ(), x.Location())
		}
		if err != nil {
			return err
		}

		q.on = append(q.on, i)
		if !sorted[i] {
			q.sort = append(q.sort, sortKey{target: i})
			sorted[i] = true
		}
	}

	other := false
	seen := map[int]bool{}
	for _, k := range q.sort {
		if seen[k.target] {
			continue
		}

		seen[k.target] = true
		at := slices.Index(q.on, k.target)
		if at >= 0 && other {
			return sqlstate.New(sqlstate.InvalidColumnReference,
				"SELECT DISTINCT ON expressions must match initial ORDER BY expressions").
				At(int(list[at].Location()))
		}

		other = at < 0
	}

	return nil
}
