package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
)

// restrictCatalogs keeps scans of system catalogs from building rows that a condition would reject. It handles the
// conditions that clients commonly send and that no lookup can evaluate. The conditions are still checked.
func (pool *joinPool) restrictCatalogs() {
	for _, it := range pool.items {
		src, ok := it.src.(*relationSource)
		if !ok || it.outer {
			continue
		}
		rel, ok := src.rel.(catalogRelation)
		if ok && slices.ContainsFunc(pool.conds, func(c expr) bool { pool.p.step(); return rel.restrict(c, src.slot) }) {
			src.rel, it.size = rel, min(it.size, fewValues)
		}
	}
}

// restrict limits a catalog's scan by a condition, and reports whether that was possible. slot is the slot of the
// catalog's first column.
func (r *catalogRelation) restrict(c expr, slot int) bool {
	is := func(column *columnExpr, name string) bool {
		return column.level == 0 && column.slot == slot+r.t.Relation().ColumnAt(name)
	}
	call, column, constant := columnAndConstant(c)
	switch {
	case call == nil:
	case r.t.Relation().Name == "pg_class" && is(column, "relname"): // pgJDBC finds a table with LIKE.
		r.prefix = patternPrefix(call.Fn.Source, constant.Text())
	case r.t.Relation().Name == "pg_depend" && is(column, "refclassid"): // pg_dump lists the members of extensions.
		r.ofExtensions = call.Fn.Source == "oideq" && constant.OID() == uint32(engine.ClassExtension)
	}
	return r.prefix != "" || r.ofExtensions
}

// columnAndConstant returns the parts of a condition of the form column op constant, or a nil call.
func columnAndConstant(c expr) (*callExpr, *columnExpr, value) {
	if call, ok := c.(*callExpr); ok && len(call.args) == 2 {
		column, isColumn := bareColumn(call.args[0])
		if constant, ok := call.args[1].(*constExpr); ok && isColumn {
			return call, column, constant.v
		}
	}
	return nil, nil, value{}
}

// patternPrefix returns a prefix of all values that the given matching function accepts for a pattern. It understands
// LIKE, and the regular expression that psql sends for a name that ends with a wildcard.
func patternPrefix(function, pattern string) string {
	switch function {
	case "namelike", "textlike":
		return pattern[:strings.IndexAny(pattern+"%", `%_\`)]
	case "nameregexeq", "textregexeq":
		body, anchored := strings.CutPrefix(pattern, "^(")
		body, wildcard := strings.CutSuffix(body, ".*)$")
		if anchored && wildcard && !strings.ContainsAny(body, `\^$.|?*+()[]{}`) {
			return body
		}
	}
	return ""
}

// lookUpSubqueryResult replaces the scan of a catalog that has the condition oid_column IN (uncorrelated subquery) by
// one lookup for each result of the subquery. psql finds the foreign keys that reference a table with such a query.
func lookUpSubqueryResult(planned source) source {
	src, ok := planned.(*relationSource)
	if !ok || src.key != nil {
		return planned
	}
	if _, catalog := src.rel.(catalogRelation); !catalog {
		return planned
	}
	for i, c := range src.filter {
		let, ok := c.(*letExpr)
		if !ok {
			continue
		}
		in, ok := let.body.(*sublinkExpr)
		column, indexed := src.indexedColumn(let.arg)
		if ok && indexed && in.listsOIDs() {
			list := *in
			list.kind, list.t, list.compare, list.cells = parser.SubLinkArray, pgtypes.ArrayOf(in.q.cols[0].Type), nil, nil
			src.key = &lookupKey{column: column, e: &list, any: true, cond: c}
			src.filter = slices.Delete(src.filter, i, i+1)
			break
		}
	}
	return src
}

// listsOIDs reports whether a sublink compares OIDs for equality with the result of an uncorrelated subquery.
func (e *sublinkExpr) listsOIDs() bool {
	eq, ok := e.compare.(*callExpr)
	if !ok || e.kind != parser.SubLinkAny || e.q.reaches > 0 || equalityType(eq) != pgtypes.Oid {
		return false
	}
	t := e.q.cols[0].Type
	return t == pgtypes.Oid || t == pgtypes.Regclass
}
