package query

import (
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/server/sql/budget"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Many drivers put a statement's arguments into its text. Statements that differ only in such literals have the same
// shape, and can share a plan in which the literals are parameters.
//
// This must not be observable. A literal therefore becomes a parameter only where its value has no influence on the
// plan. Plan.Bind does all the work that analysis would do with the values. If any of it fails, the caller analyzes the
// statement as usual, so an error has the usual position and comes before any call of nextval.

// Shape is a statement's text without its data.
type Shape struct {
	// Key is the text with a marker for each of the literals. It cannot be SQL, because the markers contain a NUL.
	Key      string
	literals []*parser.Const
	table    *parser.RangeVar
	searches bool // The statement has a WHERE clause.
}

// ShapeOf returns the shape of the only statement in sql, or nil unless the statement is on a single table and has
// data. Data are the strings and numbers in one row of VALUES, in SET, and in the conditions column = x and column
// IN (x, …).
func ShapeOf(stmt parser.Statement, sql string) *Shape {
	h := &Shape{literals: make([]*parser.Const, 0, 4)}
	switch stmt := stmt.(type) {
	case *parser.InsertStmt:
		h.table = &stmt.Relation
		if stmt.With == nil && stmt.Source != nil && len(stmt.Source.Values) == 1 {
			h.add(stmt.Source.Values[0]...)
		}
	case *parser.UpdateStmt:
		h.table = &stmt.Relation
		if stmt.With == nil && stmt.From == nil {
			for _, set := range stmt.Set {
				h.add(set.Expr)
			}
			h.addCondition(stmt.Where)
		}
	case *parser.DeleteStmt:
		h.table = &stmt.Relation
		if stmt.With == nil && stmt.Using == nil {
			h.addCondition(stmt.Where)
		}
	case *parser.SelectStmt:
		if stmt.With == nil && len(stmt.From) == 1 {
			h.table, _ = stmt.From[0].(*parser.RangeVar)
			h.addCondition(stmt.Where)
		}
	}

	if h.table == nil || len(h.literals) == 0 {
		return nil
	}

	// A statement with a parameter of its own must fail.
	h.cut(sql)
	if len(h.literals) == 0 || strings.Contains(h.Key, "$") {
		return nil
	}

	return h
}

// add collects the expressions that are a string or a number, with or without a cast.
func (h *Shape) add(list ...parser.Expr) {
	for _, x := range list {
		if cast, ok := x.(*parser.TypeCast); ok {
			x = cast.Arg
		}

		c, ok := x.(*parser.Const)
		if ok && (c.Kind == parser.ConstString || c.Kind == parser.ConstInt || c.Kind == parser.ConstFloat) {
			h.literals = append(h.literals, c)
		}
	}
}

func (h *Shape) addCondition(x parser.Expr) {
	switch n := x.(type) {
	case *parser.BoolExpr:
		for _, arg := range n.Args {
			h.addCondition(arg)
		}

	case *parser.AExpr:
		if _, ok := n.Left.(*parser.ColumnRef); !ok || n.Op == nil || n.Op[0] != "=" {
			return
		}

		if list, ok := n.Right.(*parser.ExprList); ok && n.Kind == parser.AExprIn {
			h.add(list.Items...)
		} else if n.Kind == parser.AExprOp {
			h.add(n.Right)
		}

		h.searches = true
	}
}

// cut sets h.Key. A literal that is not written exactly as its value, for example because of an escape, remains in the
// key and is removed from the list.
func (h *Shape) cut(sql string) {
	var key strings.Builder
	key.Grow(len(sql))
	done := 0
	offset := 0
	pos := parser.Pos(1)

	h.literals = slices.DeleteFunc(h.literals, func(c *parser.Const) bool {
		for ; pos < c.Pos; pos++ {
			_, size := utf8.DecodeRuneInString(sql[offset:])
			offset += size
		}

		quote := ""
		if c.Kind == parser.ConstString {
			quote = "'"
		}

		rest := sql[offset:]
		for _, part := range [...]string{quote, c.Text, quote} {
			var found bool
			if rest, found = strings.CutPrefix(rest, part); !found {
				return true
			}
		}

		if pos != c.Pos || offset < done || strings.ContainsAny(c.Text, `'\`) {
			return true
		}

		key.WriteString(sql[done:offset])
		key.Write([]byte{0, byte(c.Kind)})
		done = len(sql) - len(rest)
		return false
	})

	key.WriteString(sql[done:])
	h.Key = key.String()
}

// AnalyzeShape analyzes a statement with parameters in place of the literals of its shape. It returns no plan if the
// statement is invalid or the plan could depend on the values. It fails only if it is canceled or lacks resources.
func AnalyzeShape(stmt parser.Statement, h *Shape, s Session) (*Plan, error) {
	plan, err := analyzeShape(stmt, h, s)
	switch {
	case err != nil && dependsOnLoad(err):
		return nil, err
	case err != nil, plan == nil, plan.err != nil, slices.ContainsFunc(plan.Params, hasSpecialLiterals):
		return nil, nil
	}

	return plan, nil
}

func analyzeShape(stmt parser.Statement, h *Shape, s Session) (*Plan, error) {
	// The values can decide whether a query can use a partial index, and which rows of a catalog it computes.
	found, _, err := relationOnPath(s, h.table)
	if rel, ok := found.(*heapRelation); !ok || rel.t.View != nil || (h.searches && rel.unanalyzed != nil) {
		return nil, err
	}

	types := make([]pgtypes.OID, len(h.literals))
	for i, c := range h.literals {
		e, err := constant(c)
		if err != nil {
			return nil, err
		}
		types[i] = e.typ()
	}

	a := newAnalyzer(s, types)
	defer a.memory.Close()

	a.literals = h.literals
	if query, ok := stmt.(*parser.SelectStmt); ok {
		return a.selectPlan(query)
	}

	return a.changePlan(stmt)
}

// hasSpecialLiterals reports whether analysis may do more with a literal of a type than to call the input function.
func hasSpecialLiterals(t pgtypes.OID) bool {
	return (keyFamily(t) == 0 && t != pgtypes.JSON) || t == pgtypes.Interval || pgtypes.IsReg(t)
}

// literalOrParam analyzes a literal, which is a parameter if it belongs to the shape that is being analyzed.
func (s *scope) literalOrParam(c *parser.Const) (expr, error) {
	if i := slices.Index(s.a.literals, c); i >= 0 {
		return s.param(&parser.ParamRef{Number: i + 1, Pos: c.Pos})
	}
	return constant(c)
}

// isLiteralParam reports whether e is a parameter whose value Plan.Bind supplies.
func (a *analyzer) isLiteralParam(e expr) bool {
	_, ok := e.(*paramExpr)
	return ok && a.literals != nil
}

// derive replaces an expression that would be folded, if the literals were known, with a further parameter.
func (a *analyzer) derive(e *expr) {
	n := len(a.literals) + len(a.derived)
	a.derived = append(a.derived, *e)
	*e = &paramExpr{t: (*e).typ(), mod: (*e).typmod(), at: (*e).pos(), n: n}
}

// maxBoundBytes limits the size of the values that Bind computes.
const maxBoundBytes = 64 << 10

// Bind turns a plan from AnalyzeShape into the plan of a statement with the same key. It returns nil if a literal is
// invalid, or is a number of another type.
func (p *Plan) Bind(h *Shape, s Session) *Plan {
	r := &execution{
		Session:   s,
		args:      make([]value, 0, len(h.literals)+len(p.derived)),
		cells:     make([]value, p.cells),
		memory:    foldMemory.Open(),
		timeSlice: s.TimeSlice(),
	}
	defer r.memory.Close()

	for i, c := range h.literals {
		v, ok := literalValue(s, c, p.Params[i])
		if !ok {
			return nil
		}
		r.args = append(r.args, v)
	}

	f := &frame{execution: r}
	bytes := budget.RowBytes(r.args)
	for _, e := range p.derived {
		var v value
		err := catchOpaque(func() (err error) {
			v, err = e.eval(f)
			return err
		})

		bytes += v.Size()
		if err != nil || bytes > maxBoundBytes {
			return nil
		}

		r.args = append(r.args, v)
	}

	bound := *p
	bound.Params = nil
	bound.bound = r.args
	bound.size = p.size + int64(bytes)
	return &bound
}

// literalValue converts a literal to the type of its parameter.
func literalValue(s Session, c *parser.Const, typ pgtypes.OID) (v value, ok bool) {
	if c.Kind == parser.ConstString {
		v, err := namespace.InputText(s, typ, c.Text)
		return v, err == nil
	}

	e, err := constant(c)
	if err != nil || e.typ() != typ {
		return value{}, false
	}

	return e.(*constExpr).v, true
}
