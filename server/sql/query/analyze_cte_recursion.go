package query

import (
	"cmp"
	"reflect"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// withItem is the syntax of a WITH item and, in WITH RECURSIVE, its references to WITH items.
type withItem struct {
	*parser.CommonTableExpr
	needs map[string]bool // Names of the other items that it refers to.
	self  []mention
}

// mention is a place where a query names a WITH item.
type mention struct {
	*parser.RangeVar
	// within names the enclosing construct if that construct forbids a recursive reference. Otherwise it is "".
	within string
}

// orderItems sorts the items of WITH RECURSIVE so that each comes after the items that it reads. It also checks the
// form of self-referencing items.
func (a *analyzer) orderItems(items []withItem, names map[string]bool) error {
	for i := range items {
		c := &items[i]
		c.needs = map[string]bool{}
		search := mentionSearch{
			root: c.Query,
			found: func(m mention) {
				if m.Name == c.Name {
					c.self = append(c.self, m)
				} else if names[m.Name] {
					c.needs[m.Name] = true
				}
			},
		}

		search.node(c.Query)
	}

	for i := range items {
		if err := a.growBy(1+(len(items)-i)/16, 0); err != nil {
			return err
		}

		ready := slices.IndexFunc(items[i:], func(c withItem) bool { return len(c.needs) == 0 })
		if ready < 0 {
			return sqlstate.New(sqlstate.FeatureNotSupported, "mutual recursion between WITH items is not implemented").
				At(int(items[i].Pos))
		}

		items[i], items[i+ready] = items[i+ready], items[i]
		for _, c := range items[i:] {
			delete(c.needs, items[i].Name)
		}

		if err := items[i].checkForm(); err != nil {
			return err
		}
	}

	return nil
}

// checkForm rejects a recursive item that cannot be evaluated iteratively.
func (c *withItem) checkForm() error {
	invalid := func(at parser.Pos, format string) error {
		return sqlstate.Errorf(sqlstate.InvalidRecursion, format, c.Name).At(int(at))
	}

	lacking := func(at parser.Pos, clause string) error {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s in a recursive query is not implemented",
			clause).At(int(at))
	}
	switch stmt, ok := c.Query.(*parser.SelectStmt); {
	case c.self == nil:
		return nil
	case !ok:
		return invalid(c.Pos, `recursive query "%s" must not contain data-modifying statements`)
	case stmt.Op != parser.SetOpUnion:
		return invalid(c.Pos,
			`recursive query "%s" does not have the form non-recursive-term UNION [ALL] recursive-term`)
	case stmt.OrderBy != nil:
		return lacking(stmt.OrderBy[0].Expr.Location(), "ORDER BY")
	case stmt.Offset != nil:
		return lacking(stmt.Offset.Location(), "OFFSET")
	case stmt.Limit != nil:
		return lacking(stmt.Limit.Location(), "LIMIT")
	case stmt.Locking != nil:
		return lacking(0, "FOR UPDATE/SHARE")
	}

	for i, m := range c.self {
		switch {
		case m.within != "":
			return invalid(m.Pos, `recursive reference to query "%s" must not appear within `+m.within)
		case i > 0:
			return invalid(m.Pos, `recursive reference to query "%s" must not appear more than once`)
		}
	}

	return nil
}

// mentionSearch searches a syntax tree for names that may refer to enclosing WITH items. It is passed by value, so
// changes to its fields apply only to the current subtree.
type mentionSearch struct {
	root   parser.Statement
	found  func(mention)
	within string
	hidden []string // Names that an inner WITH shadows.
}

// in returns the search for a subtree. If is is true, the subtree is inside the construct named by what, which forbids
// a recursive reference.
func (s mentionSearch) in(is bool, what string) mentionSearch {
	if is && s.within == "" {
		s.within = what
	}
	return s
}

func (s mentionSearch) node(x any) {
	switch n := x.(type) {
	case *parser.RangeVar:
		if n.Schema == "" && !slices.Contains(s.hidden, n.Name) {
			s.found(mention{n, s.within})
		}
	case *parser.WithClause: // Already searched as part of its statement.
	case *parser.SubLink:
		s.within = "a subquery"
		s.parts(reflect.ValueOf(*n))
	case *parser.JoinExpr:
		s.in(n.Type == parser.JoinRight || n.Type == parser.JoinFull, "an outer join").node(n.Left)
		s.in(n.Type == parser.JoinLeft || n.Type == parser.JoinFull, "an outer join").node(n.Right)
		s.node(n.On)

	case *parser.SelectStmt:
		s.hidden = s.in(x == s.root, "a subquery").with(n.With).hidden
		rest := *n
		if n.Op != parser.SetOpNone {
			counts := n.Op != parser.SetOpUnion && n.All
			s.in(x == s.root, "its non-recursive term").in(counts, setOpName(n.Op)).node(n.Left)
			s.in(counts || n.Op == parser.SetOpExcept, setOpName(n.Op)).node(n.Right)
			rest.Left = nil
			rest.Right = nil
		}

		s.parts(reflect.ValueOf(rest))

	case *parser.InsertStmt:
		s.with(n.With).parts(reflect.ValueOf(*n))
	case *parser.UpdateStmt:
		s.with(n.With).parts(reflect.ValueOf(*n))
	case *parser.DeleteStmt:
		s.with(n.With).parts(reflect.ValueOf(*n))
	default:
		s.parts(reflect.Indirect(reflect.ValueOf(x)))
	}
}

// with searches a WITH clause, and returns the search for its statement.
func (s mentionSearch) with(w *parser.WithClause) mentionSearch {
	if w == nil {
		return s
	}

	around := len(s.hidden)
	s.hidden = slices.Clip(s.hidden)
	for _, c := range w.CTEs {
		s.hidden = append(s.hidden, c.Name)
	}

	for i, c := range w.CTEs {
		inner := s
		if !w.Recursive {
			inner.hidden = s.hidden[:around+i]
		}
		inner.node(c.Query)
	}

	return s
}

func (s mentionSearch) parts(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			s.node(v.Interface())
		}
	case reflect.Struct:
		for i := range v.NumField() { // Value.Fields takes ten times as long.
			s.parts(v.Field(i))
		}
	case reflect.Slice:
		for i := range v.Len() {
			s.parts(v.Index(i))
		}
	}
}

// lastRound returns the FROM item through which a recursive query reads its previous iteration, or nil.
func lastRound(src source) *cteSource {
	switch n := src.(type) {
	case *cteSource:
		if n.work {
			return n
		}
	case *joinSource:
		return cmp.Or(lastRound(n.left), lastRound(n.right))
	}

	return nil
}
