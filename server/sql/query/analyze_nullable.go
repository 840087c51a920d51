package query

import (
	"slices"

	"seqd/server/sql/parser"
)

// A result column that comes straight from a NOT NULL column of a table can still be NULL, if it is null-extended: by
// an outer join, by a grouping set that omits it, or as a column of OLD or NEW. This file finds such columns for
// Plan.ShowNullExtension.

// isNullExtended reports whether a column of a FROM item can be null-extended at this point of the analysis.
func isNullExtended(item *namespaceItem, c *relColumn) bool {
	return c.nullExtended || item.nullable
}

// nullExtendedIn is isNullExtended for a column of one of the items.
func nullExtendedIn(items []*namespaceItem, c *relColumn) bool {
	return slices.ContainsFunc(items, func(r *namespaceItem) bool {
		for i := range r.columns {
			if &r.columns[i] == c {
				return isNullExtended(r, c)
			}
		}
		return false
	})
}

// noteNullExtended records which result columns can be null-extended. targets are their expressions.
func (q *query) noteNullExtended(targets []expr) {
	var required []*columnExpr
	known := false
	for i := range q.cols {
		e := targets[i]
		omitted := false
		if key, ok := e.(*groupExpr); ok {
			e, omitted = key.orig, slices.ContainsFunc(q.group.sets, func(set []int) bool {
				return !slices.Contains(set, key.slot)
			})
		}

		c, ok := e.(*columnExpr)
		if !ok || (!omitted && !c.nullExtended && (c.rel == nil || !c.rel.nullable)) {
			continue
		}
		if !known {
			required = append(requiredColumns(q.where), requiredByJoins(q.from)...)
			known = true
		}

		// An outer join makes all columns of an item NULL at once, so one column that is not NULL rules it out.
		present := slices.ContainsFunc(required, func(r *columnExpr) bool {
			return r.level == c.level && (r.slot == c.slot || (r.rel == c.rel && !c.nullExtended))
		})
		if omitted || !present {
			q.nullExtended = append(q.nullExtended, i)
		}
	}
}

// requiredByJoins returns columns that the conditions of inner joins keep from being NULL in the rows of src.
func requiredByJoins(src source) []*columnExpr {
	switch j, ok := src.(*joinSource); {
	case !ok || j.kind == parser.JoinFull:
		return nil
	case j.kind == parser.JoinLeft:
		return requiredByJoins(j.left)
	case j.kind == parser.JoinRight:
		return requiredByJoins(j.right)
	default:
		return slices.Concat(requiredByJoins(j.left), requiredByJoins(j.right), requiredColumns(j.on))
	}
}

// requiredColumns returns columns that cannot be NULL if a condition is true (find_nonnullable_vars).
func requiredColumns(condition expr) (list []*columnExpr) {
	var notNull func(e expr)
	notNull = func(e expr) {
		switch n := e.(type) {
		case *columnExpr:
			list = append(list, n)
		case *relabelExpr:
			notNull(n.arg)
		case *notExpr:
			notNull(n.arg)
		case *callExpr:
			if n.Fn.Strict {
				for _, arg := range n.args {
					notNull(arg)
				}
			}
		}
	}

	for _, e := range conjuncts(condition) {
		if test, ok := e.(*nullTestExpr); ok && test.not && !test.row {
			e = test.arg
		} else if in, ok := e.(*arrayOpExpr); ok && !in.all {
			e = in.call
		}
		notNull(e)
	}

	return list
}
