package query

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// sameExpr reports whether two expressions are equal, ignoring their positions, like PostgreSQL's equal().
func sameExpr(a, b expr) bool { return (&sameness{}).same(a, b) }

// sameness compares two trees; cells are equal if they first occur at the same places.
type sameness struct {
	cells map[int]int
	// deeper is the number of query levels by which the second expression is nested more deeply.
	deeper int
	// compared is the number of pairs of nodes that same has visited.
	compared int
}

func (s *sameness) same(a, b expr) bool {
	s.compared++
	if a == nil || b == nil {
		return a == b
	}
	if a == b {
		return true
	}
	if reflect.TypeOf(a) != reflect.TypeOf(b) || a.typ() != b.typ() || a.typmod() != b.typmod() {
		return false
	}

	if x, ok := a.(*cellExpr); ok {
		y := b.(*cellExpr)
		if s.cells == nil {
			s.cells = map[int]int{}
		}
		if seen, ok := s.cells[x.slot]; ok {
			return seen == y.slot
		}

		s.cells[x.slot] = y.slot
		return true
	}

	if x, ok := a.(*sublinkExpr); ok {
		// Identical subqueries at the same level have the same meaning.
		return sameSyntax(reflect.ValueOf(x.syntax), reflect.ValueOf(b.(*sublinkExpr).syntax))
	}
	if x, ok := a.(*columnExpr); ok {
		y := b.(*columnExpr)
		return x.slot == y.slot && x.level+s.deeper == y.level
	}
	if x, ok := a.(*groupingExpr); ok {
		y := b.(*groupingExpr)
		return x.level+s.deeper == y.level && slices.EqualFunc(x.args, y.args, s.same)
	}
	if x, ok := a.(*outerAggExpr); ok {
		y := b.(*outerAggExpr)
		return x.level+s.deeper == y.level && sameExpr(x.agg, y.agg)
	}

	if x, ok := a.(*callExpr); ok {
		y := b.(*callExpr)
		return x.Fn.OID == y.Fn.OID && x.Variadic == y.Variadic && slices.EqualFunc(x.args, y.args, s.same)
	}

	if x, ok := a.(*constExpr); ok {
		v := x.v
		w := b.(*constExpr).v
		return v.IsNull() == w.IsNull() &&
			(v.IsNull() || (v.Text() == w.Text() && v.Int() == w.Int() && v.Refers() == w.Refers() &&
				(!v.Refers() || string(pgtypes.AppendText(nil, x.t, v)) == string(pgtypes.AppendText(nil, x.t, w)))))
	}

	if properties(a) != properties(b) {
		return false
	}

	var left, right []expr
	visitChildren(a, func(c *expr) { left = append(left, *c) })
	visitChildren(b, func(c *expr) { right = append(right, *c) })

	if len(left) != len(right) {
		return false
	}

	for i := range left {
		if !s.same(left[i], right[i]) {
			return false
		}
	}

	return true
}

var posType = reflect.TypeFor[parser.Pos]()

// sameSyntax compares syntax trees without their positions.
func sameSyntax(a, b reflect.Value) bool {
	if a.IsValid() != b.IsValid() || (a.IsValid() && a.Type() != b.Type()) {
		return false
	}

	switch {
	case !a.IsValid() || a.Type() == posType:
		return true

	case a.Kind() == reflect.Pointer, a.Kind() == reflect.Interface:
		return a.IsNil() == b.IsNil() && (a.IsNil() || sameSyntax(a.Elem(), b.Elem()))

	case a.Kind() == reflect.Struct:
		for i := range a.NumField() {
			if !sameSyntax(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true

	case a.Kind() == reflect.Slice:
		if a.Len() != b.Len() {
			return false
		}

		for i := range a.Len() {
			if !sameSyntax(a.Index(i), b.Index(i)) {
				return false
			}
		}

		return true
	}

	return a.Equal(b)
}

// properties encodes the attributes of a node other than its type and children. Two nodes have the same encoding if and
// only if those attributes are equal.
func properties(e expr) string {
	w := &strings.Builder{}
	switch n := e.(type) {
	case *paramExpr:
		fmt.Fprintf(w, " $%d", n.n)
	case *aggExpr:
		fmt.Fprintf(w, " a%d %t %t", n.fn.OID, n.distinct, n.star)
		for _, k := range n.orderBy {
			fmt.Fprintf(w, " %t %t", k.desc, k.nullsFirst)
		}
	case *groupExpr:
		fmt.Fprintf(w, " g%d", n.slot)
	case *srfExpr:
		fmt.Fprintf(w, " s%d", n.call.Fn.OID)
	case *windowExpr:
		w.WriteString(n.call.properties())
	case *valueFuncExpr:
		w.WriteString(n.name)
	case *boolExpr:
		fmt.Fprintf(w, " %t", n.or)
	case *nullTestExpr:
		fmt.Fprintf(w, " %t", n.not)
	case *booleanTestExpr:
		fmt.Fprintf(w, " %s %t", n.test, n.not)
	case *minMaxExpr:
		fmt.Fprintf(w, " %t", n.least)
	case *distinctExpr:
		fmt.Fprintf(w, " %d %t", n.eq.Fn.OID, n.not)
	case *nullIfExpr:
		fmt.Fprintf(w, " %d", n.eq.Fn.OID)
	case *arrayOpExpr:
		fmt.Fprintf(w, " %d %t", n.call.Fn.OID, n.all)
	case *rowCompareExpr:
		fmt.Fprintf(w, " %d %t", n.less[0].Fn.OID, n.orEqual)
	case *subscriptExpr:
		fmt.Fprintf(w, " %t", n.slice)
		for i := range n.index {
			fmt.Fprintf(w, " %t", n.index[i] == nil)
		}
	case *domainExpr:
		fmt.Fprintf(w, " %d", n.domain)
	case *fieldExpr:
		fmt.Fprintf(w, " %d", n.index)
	}

	return w.String()
}

// properties encodes the attributes of a window function other than its expressions.
func (c *windowCall) properties() string {
	w := c.spec
	var text strings.Builder
	fmt.Fprintln(&text, c.fn.OID, c.filter != nil, len(w.partition), w.mode, w.exclude)
	for _, k := range w.order {
		fmt.Fprintln(&text, k.desc, k.nullsFirst)
	}

	for _, b := range []windowBound{w.start, w.end} {
		fmt.Fprintln(&text, b.unbounded, b.following, b.offset != nil)
	}

	return text.String()
}
