package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// All collations sort by code point. They differ only in a database with Unicode case conversion, where every collation
// except "default" limits case conversion and character classes to ASCII.

// collation is the collation of an expression. If the operands of an expression differ, the highest one applies.
type collation byte

const (
	implicitDefault collation = iota
	implicitC                 // A column, a domain or the type name has the collation "C".
	explicitDefault           // A COLLATE clause names "default".
	explicitC
)

func (c collation) isC() bool { return c == implicitC || c == explicitC }

// bindUnicode switches a call to the implementation that follows the database's LC_CTYPE, unless its arguments have the
// collation "C".
func (a *analyzer) bindUnicode(c *callExpr) {
	if impl := function.FindUnicode(c.Fn); impl != nil && !a.commonCollation(c.args...).isC() {
		c.impl, c.unicode = impl, true
	}
}

// unicodeCalls lists for each call in some expressions whether bindUnicode has switched it. They may be nil.
func unicodeCalls(exprs ...expr) (list []bool) {
	note := func(e expr) bool {
		switch e := e.(type) {
		case *callExpr:
			list = append(list, e.unicode)
		case *arrayOpExpr:
			list = append(list, e.call.unicode)
		}
		return false
	}

	for _, e := range exprs {
		if e != nil {
			anyExpr(e, note)
		}
	}

	return list
}

// columnCollation is the collation of a column of a query.
type columnCollation byte

const (
	asDeclared columnCollation = iota // The column has the collation of its table's column, if it has one.
	computedDefault
	computedC
)

// columnCollationOf returns the collation of a column that holds an expression.
func (a *analyzer) columnCollationOf(e expr) columnCollation {
	if a.collationOf(e).isC() {
		return computedC
	}
	return computedDefault
}

// commonCollation returns the collation that applies to some operands. They may be nil.
func (a *analyzer) commonCollation(operands ...expr) (c collation) {
	for _, e := range operands {
		if e != nil {
			c = max(c, a.collationOf(e))
		}
	}
	return c
}

// collationOf returns the collation of an expression (assign_collations_walker). Only strings and their arrays pass
// it on.
func (a *analyzer) collationOf(e expr) collation {
	if c, ok := a.collations[e]; ok {
		return c
	}

	t := e.typ()
	switch {
	case t == pgtypes.Name:
		return max(implicitC, a.operandsCollation(e))
	case !isCollatedString(t) && syscat.TypeCollation(t) == 0:
		return implicitDefault
	case !a.ignoresDeclaredCollations && a.declaresCollationC(e):
		return implicitC
	}

	return a.operandsCollation(e)
}

// operandsCollation returns the collation that an expression gets from its operands.
func (a *analyzer) operandsCollation(e expr) (c collation) {
	switch n := e.(type) {
	case *caseExpr:
		for _, w := range n.whens {
			c = max(c, a.collationOf(w.result))
		}
		return max(c, a.commonCollation(n.els))
	case *cellExpr:
		return n.collation
	case *letExpr:
		return a.collationOf(n.body)
	case *groupExpr:
		return a.collationOf(n.orig)
	case *outerAggExpr:
		return a.collationOf(n.agg)
	case *aggExpr:
		return a.commonCollation(slices.Concat(n.direct, n.args)...)
	case *windowExpr:
		if n.call.agg != nil {
			return a.collationOf(n.call.agg)
		}
		return a.commonCollation(n.call.args...)
	}

	visitChildren(e, func(operand *expr) { c = max(c, a.commonCollation(*operand)) })
	return c
}

// declaresCollationC reports whether an expression is a column or a subquery with the collation "C", or a value of a
// domain with that collation.
func (a *analyzer) declaresCollationC(e expr) bool {
	declared := engine.Column{}
	switch n := e.(type) {
	case *sublinkExpr:
		return n.compare == nil && (n.kind == parser.SubLinkExpr || n.kind == parser.SubLinkArray) &&
			n.q.cols[0].collation == computedC
	case *domainExpr:
		declared.Domain = engine.OID(n.domain)
	case *callExpr:
		if n.user != nil {
			declared.Domain = engine.OID(n.user.result.Domain)
		}
	case *columnExpr:
		if n.collation != asDeclared {
			return n.collation == computedC
		}

		if n.tableOID == 0 {
			declared.Domain = engine.OID(a.domainOf(n))
		} else if t, ok := a.s.Database().TableByOID(engine.OID(n.tableOID)); ok && t.ColumnAt(n.attnum) != nil {
			declared = *t.ColumnAt(n.attnum)
		}
	}

	if declared.Collation == 0 && declared.Domain == 0 { // A query without tables must not read the catalog.
		return false
	}

	oid := syscat.ColumnCollation(a.s.Database(), &declared)
	return oid != 0 && oid != syscat.TypeCollation(pgtypes.Text)
}

// noteCollation records the COLLATE clause of an expression.
func (a *analyzer) noteCollation(e expr, c collation) {
	if a.collations == nil {
		a.collations = map[expr]collation{}
	}
	a.collations[e] = c
}

// needsCollate reports whether a COLLATE clause can affect the result of an analyzed expression. Deparsed text lacks
// the clause, so the expression must then be stored as written.
func (a *analyzer) needsCollate() bool { return a.collations != nil && a.s.Database().UnicodeCase() }
