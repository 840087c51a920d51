package query

import (
	"slices"
	"strings"

	"seqd/server/sql/pgtypes"
)

// indexTerm is a condition in a form that an index can search for: key op value. The key is an expression over one
// table, and the value does not depend on that table. A row that satisfies the condition satisfies all its terms.
type indexTerm struct {
	key   expr
	op    string // =, <, <=, >, >=, opIsNull or opNotNull
	value expr
	list  bool // The value is an array, and the key must equal one of its elements.
	// cond is the original condition if an index search makes it redundant, and otherwise nil.
	cond expr
	// margin widens a bound whose conversion to the key's type is inexact, in the key's units.
	margin int64
	// next is the term for the next field of a row comparison.
	next *indexTerm
}

const (
	opIsNull  = "IS NULL"
	opNotNull = "IS NOT NULL"
)

// commuted maps a comparison operator to the operator for swapped operands.
var commuted = map[string]string{"=": "=", "<>": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

func (t *indexTerm) isBound() bool { return t.isUpper() || t.op[0] == '>' }
func (t *indexTerm) isUpper() bool { return t.op[0] == '<' }

// varies reports whether the value depends on a row of another table or of an outer query.
func (t *indexTerm) varies() bool {
	return t.value != nil && firstReference(t.value, func(expr, int) bool { return true }) != nil
}

// operandFamily returns the key family in which a comparison reads its operand i. It returns 0 for other calls.
func operandFamily(c *callExpr, i int) pgtypes.OID {
	switch {
	case len(c.args) != 2 || commuted[c.op] == "":
		return 0
	case c.Fn.Args[i] == pgtypes.AnyEnum:
		return keyFamily(c.args[i].typ())
	}

	return keyFamily(c.Fn.Args[i])
}

// comparisonFamily returns the key family of both operands of a comparison, or 0 if they differ.
func comparisonFamily(c *callExpr) pgtypes.OID {
	if family := operandFamily(c, 0); family != 0 && family == operandFamily(c, 1) {
		return family
	}
	return 0
}

// bareKey removes the casts that do not change a value's key.
func bareKey(e expr) expr {
	for {
		r, ok := e.(*relabelExpr)
		if !ok || keyFamily(r.t) == 0 || keyFamily(r.t) != keyFamily(r.arg.typ()) {
			return e
		}
		e = r.arg
	}
}

// equivalent reports whether two expressions always have the same value. Unlike sameExpr, it distinguishes calls
// that differ only in collation.
func equivalent(a, b expr) bool {
	if x, ok := a.(*columnExpr); ok {
		y, ok := b.(*columnExpr)
		return ok && x.level == y.level && x.slot == y.slot
	}

	return sameExpr(a, b) && slices.Equal(unicodeCalls(a), unicodeCalls(b))
}

// termFinder extracts the terms of conditions on one table.
type termFinder struct {
	s     Session // If nil, comparisons that need a cast yield no terms.
	own   slotSet // The table's slots.
	terms []*indexTerm
}

func termsOf(s Session, own slotSet, conds ...expr) []*indexTerm {
	f := termFinder{s: s, own: own}
	for _, c := range conds {
		if !isVolatile(c) {
			f.add(c)
		}
	}

	return f.terms
}

func (f *termFinder) add(c expr) {
	switch n := c.(type) {
	case *callExpr:
		if prefix := constantLikePrefix(n); prefix != "" {
			text := func(s string) expr { return &constExpr{info: typed(pgtypes.Text, 0), v: pgtypes.NewText(s)} }
			f.keep(f.term(n.args[0], ">=", text(prefix), pgtypes.Text))
			f.keep(f.term(n.args[0], "<", text(prefix+"\xff"), pgtypes.Text)) // UTF-8 has no byte 0xff.
			return
		}
		f.comparison(n)

	case *arrayOpExpr:
		if family := comparisonFamily(n.call); family != 0 && n.call.op == "=" && !n.all {
			if t := f.term(n.call.args[0], "=", n.arr, family); f.keep(t) {
				t.list = true
				t.cond = c
			}
		}

	case *nullTestExpr:
		op := opIsNull
		if n.not {
			op = opNotNull
		}
		if !n.row {
			f.keep(f.term(n.arg, op, nil, keyFamily(n.arg.typ())))
		}

	case *rowCompareExpr:
		f.rowComparison(n)

	case *letExpr: // BETWEEN computes its left operand only once.
		if body, ok := n.body.(*boolExpr); ok && !body.or {
			for _, part := range body.args {
				f.add(copyExpr(part, func(e expr) expr {
					if e == expr(n.cell) {
						return n.arg
					}
					return nil
				}))
			}
		}
	}
}

func (f *termFinder) keep(t *indexTerm) bool {
	if t != nil {
		f.terms = append(f.terms, t)
	}
	return t != nil
}

// term returns nil unless the operands have the form that indexTerm describes, and the key belongs to family.
func (f *termFinder) term(key expr, op string, value expr, family pgtypes.OID) *indexTerm {
	if family == 0 || keyFamily(key.typ()) != family || !slotsOf(key).meets(f.own) ||
		(value != nil && slotsOf(value).meets(f.own)) {
		return nil
	}

	t := &indexTerm{key: bareKey(key), op: op, value: value}
	if op == "<>" || (t.isBound() && !keepsOrder(family)) {
		return nil
	}

	return t
}

func (f *termFinder) comparison(c *callExpr) {
	if operandFamily(c, 0) == 0 {
		return
	}

	for i, op := range [...]string{c.op, commuted[c.op]} {
		t := f.term(c.args[i], op, c.args[1-i], operandFamily(c, i))
		switch {
		case t == nil:
		case comparisonFamily(c) == 0:
			f.mixedDates(t)
		case f.keep(t) && op == "=":
			t.cond = c
		}
	}
}

// mixedDates adds bounds for a comparison between two of the types date, timestamp and timestamptz. It casts the
// value to the key's type.
func (f *termFinder) mixedDates(t *indexTerm) {
	dates := []pgtypes.OID{pgtypes.Date, pgtypes.Timestamp, pgtypes.Timestamptz}
	to := t.key.typ()
	from := t.value.typ()
	if f.s == nil || !slices.Contains(dates, to) || !slices.Contains(dates, from) {
		return
	}

	value, err := (&analyzer{s: f.s}).coerceTo(t.value, to, -1, coerceAssignment, 0)
	if value == nil || err != nil {
		return
	}

	// The operator converts the key instead if the value's type is wider. That conversion can reorder values, by
	// up to a day, where a time zone changes its offset.
	var margin int64
	switch {
	case to == pgtypes.Date:
		margin = 2
	case from == pgtypes.Timestamptz:
		margin = 2 * pgtypes.MicrosPerDay
	}

	for _, op := range [...]string{"<=", ">="} {
		if t.op == "=" || t.op[0] == op[0] {
			f.keep(&indexTerm{key: t.key, op: op, value: value, margin: margin})
		}
	}
}

// rowComparison adds the term for (a, b, …) < (x, y, …), as a chain of terms for the leading fields.
func (f *termFinder) rowComparison(n *rowCompareExpr) {
	for i, op := range [...]string{n.less[0].op, commuted[n.less[0].op]} {
		var last *indexTerm
		for field, c := range n.less {
			t := f.term(c.args[i], op+"=", c.args[1-i], comparisonFamily(c))
			if t == nil {
				break
			}
			if field == len(n.less)-1 && !n.orEqual {
				t.op = op
			}

			if last == nil {
				f.keep(t)
			} else {
				last.next = t
			}

			last = t
		}
	}
}

// constantLikePrefix returns the text with which all values start that match a call of LIKE or starts_with.
func constantLikePrefix(c *callExpr) string {
	if (c.Fn.Source != "textlike" && c.Fn.Source != "text_starts_with") || c.Fn.Args[0] != pgtypes.Text {
		return ""
	}

	pattern, ok := c.args[1].(*constExpr)
	if !ok || pattern.v.IsNull() {
		return ""
	}

	text := pattern.v.Text()
	if end := strings.IndexAny(text, `%_\`); end >= 0 {
		return text[:end]
	}

	return text
}

// implies reports whether a conjunct of an index predicate is true for all rows that satisfy conds, which have the
// given terms. It recognizes the common cases, like PostgreSQL's predicate_implied_by.
func implies(conds []expr, terms []*indexTerm, own slotSet, predicate expr) bool {
	if slices.ContainsFunc(conds, func(c expr) bool { return equivalent(c, predicate) }) {
		return true
	}

	if b, ok := predicate.(*boolExpr); ok {
		fails := func(part expr) bool { return !implies(conds, terms, own, part) }
		if b.or {
			return slices.ContainsFunc(b.args, func(part expr) bool { return !fails(part) })
		}
		return !slices.ContainsFunc(b.args, fails)
	}

	switch n := predicate.(type) {
	case *nullTestExpr, *arrayOpExpr:
	case *callExpr:
		if comparisonFamily(n) == 0 {
			return false
		}
	default:
		return false // The terms of other predicates are weaker than the predicate.
	}

	wanted := termsOf(nil, own, predicate)
	return len(wanted) == 1 && slices.ContainsFunc(terms, func(t *indexTerm) bool { return t.implies(wanted[0]) })
}

func (t *indexTerm) implies(wanted *indexTerm) bool {
	if !equivalent(t.key, wanted.key) {
		return false
	}
	if wanted.op == opNotNull {
		return t.op != opIsNull
	}

	have, ok := t.value.(*constExpr)
	limit, constant := wanted.value.(*constExpr)
	if !ok || !constant || t.list || have.v.IsNull() || limit.v.IsNull() {
		return false
	}

	order := func(v value) int { return pgtypes.Compare(keyFamily(t.key.typ()), have.v, v) }
	switch {
	case wanted.list:
		return t.op == "=" &&
			slices.ContainsFunc(limit.v.Array().Elems, func(v value) bool { return !v.IsNull() && order(v) == 0 })
	case t.op != "=" && t.op[0] != wanted.op[0]:
		return false
	case order(limit.v) == 0:
		return strings.HasSuffix(wanted.op, "=") || t.op == wanted.op
	}

	return wanted.isBound() && wanted.isUpper() == (order(limit.v) < 0)
}
