package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// restrictCatalogs keeps scans of system catalogs from building rows that a condition would reject. It handles the
// conditions that clients commonly send and that no lookup can evaluate. The conditions are still checked.
func (pool *joinPool) restrictCatalogs() {
	for _, it := range pool.items {
		if src, ok := it.src.(*functionSource); ok && !it.outer {
			pool.restrictOwnView(src)
		}

		src, ok := it.src.(*relationSource)
		if !ok || it.outer {
			continue
		}

		rel, ok := src.rel.(catalogRelation)
		if !ok {
			continue
		}

		for _, c := range pool.conds {
			pool.p.step()
			rel.restrict(c, src.slot)
		}

		src.rel = rel
		if rel.prefix != "" || rel.ofExtensions {
			it.size = min(it.size, fewValues)
		}
	}
}

// restrictOwnView passes the name in a condition on sequencename to seqd.suspended_sequences, which otherwise checks
// every sequence. If the FROM item numbers its rows or pairs them with those of another function, it needs all rows.
func (pool *joinPool) restrictOwnView(src *functionSource) {
	fn := &src.funcs[0]
	if len(src.funcs) > 1 || src.ordinality || fn.call == nil || fn.call.user != nil ||
		!builtin.IsOwnView(fn.call.Fn.Schema, fn.call.Fn.Name) {
		return
	}

	slot := fn.slot + slices.IndexFunc(fn.call.Out, func(c builtin.OutArg) bool { return c.Name == "sequencename" })
	for _, c := range pool.conds {
		pool.p.step()
		function, column, names := comparedWithConstants(c)
		equality := function == "nameeq" || function == "nameeqtext"
		if equality && len(names) == 1 && column.level == 0 && column.slot == slot {
			fn.call = copyCall(fn.call)
			fn.call.SequenceName = names[0].Text()
			fn.e = fn.call
			return
		}
	}
}

// restrict limits a catalog's scan by a condition, if that is possible. slot is the slot of the catalog's first column.
func (r *catalogRelation) restrict(c expr, slot int) {
	function, column, values := comparedWithConstants(c)
	catalog := r.t.Relation()
	if len(values) == 0 || column.level != 0 || column.slot < slot || column.slot >= slot+len(catalog.Columns) {
		return
	}

	switch name := catalog.Columns[column.slot-slot].Name; {
	case catalog.Name == "pg_class" && name == "relkind" && function == "chareq":
		r.kinds = ""
		for _, v := range values {
			r.kinds += v.Text()
		}
	case len(values) > 1:
	case catalog.Name == "pg_class" && name == "relname": // pgJDBC finds a table with LIKE.
		if prefix, exact := patternPrefix(function, values[0].Text()); prefix != "" {
			r.prefix = prefix
			r.exact = exact
		}
	case catalog.Name == "pg_depend" && name == "refclassid" && function == "oideq":
		// pg_dump lists the members of extensions.
		r.ofExtensions = values[0].OID() == uint32(engine.ClassExtension)
	}
}

// comparedWithConstants returns the parts of a condition of the form column op constant, or column op ANY (constant
// array). function is the name of the operator's implementation. For other conditions, values is empty.
func comparedWithConstants(c expr) (function string, column *columnExpr, values []value) {
	call, _ := c.(*callExpr)
	if list, ok := c.(*arrayOpExpr); ok && !list.all {
		if k, ok := list.arr.(*constExpr); ok && k.v.Array() != nil {
			call, values = list.call, k.v.Array().Elems
		}
	} else if call != nil && len(call.args) == 2 && isConst(call.args[1]) {
		values = []value{call.args[1].(*constExpr).v}
	}

	if len(values) > 0 {
		if column, ok := bareColumn(call.args[0]); ok {
			return call.Fn.Source, column, values
		}
	}

	return "", nil, nil
}

// patternPrefix returns a prefix of all values that the given matching function accepts for a pattern. exact reports
// that the prefix is the only such value. It understands LIKE, and the regular expression that psql sends for a name
// that ends with a wildcard.
func patternPrefix(function, pattern string) (prefix string, exact bool) {
	switch function {
	case "namelike", "textlike":
		var literal []byte
		for i := 0; i < len(pattern); i++ {
			if pattern[i] == '\\' && i+1 < len(pattern) {
				i++
			} else if strings.IndexByte(`%_\`, pattern[i]) >= 0 {
				return string(literal), false
			}
			literal = append(literal, pattern[i])
		}

		return string(literal), true

	case "nameregexeq", "textregexeq":
		body, anchored := strings.CutPrefix(pattern, "^(")
		body, wildcard := strings.CutSuffix(body, ".*)$")
		if anchored && wildcard && !strings.ContainsAny(body, `\^$.|?*+()[]{}`) {
			return body, false
		}
	}

	return "", false
}

// indexedChoices returns the columns that a CASE expression chooses from, if all its results are indexed OID columns of
// a catalog. information_schema.constraint_column_usage joins pg_constraint on such an expression.
func (src *relationSource) indexedChoices(e expr) (columns []int) {
	choice, ok := e.(*caseExpr)
	if _, catalog := src.rel.(catalogRelation); !ok || !catalog || choice.els == nil || e.typ() != pgtypes.Oid {
		return nil
	}

	for _, when := range append(slices.Clip(choice.whens), caseWhen{result: choice.els}) {
		column, ok := src.indexedColumn(when.result)
		if !ok {
			return nil
		}
		if !slices.Contains(columns, column) {
			columns = append(columns, column)
		}
	}

	return columns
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
			list.kind, list.t, list.compare, list.cells = parser.SubLinkArray,
				pgtypes.ArrayOf(in.q.cols[0].Type), nil, nil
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
	if !ok || e.kind != parser.SubLinkAny || e.q.outerLevels > 0 || equalityType(eq) != pgtypes.Oid {
		return false
	}
	t := e.q.cols[0].Type
	return t == pgtypes.Oid || t == pgtypes.Regclass
}
