package query

import "slices"

// copyExpr copies an expression. If replace returns a non-nil expression for a node, the copy contains that expression
// instead. Subqueries, aggregates and similar nodes are shared with the original.
func copyExpr(e expr, replace func(expr) expr) expr {
	if r := replace(e); r != nil {
		return r
	}

	out := shallowCopy(e)
	if out == e { // The node and its children are shared.
		return e
	}

	visitChildren(out, func(c *expr) { *c = copyExpr(*c, replace) })
	return out
}

// shallowCopy copies a node so that its children can be replaced.
func shallowCopy(e expr) expr {
	switch n := e.(type) {
	case *callExpr:
		return copyCall(n)
	case *relabelExpr:
		c := *n
		return &c
	case *ioCastExpr:
		c := *n
		return &c
	case *arrayCastExpr:
		c := *n
		return &c
	case *letExpr:
		c := *n
		return &c
	case *boolExpr:
		c := *n
		c.args = slices.Clone(n.args)
		return &c
	case *notExpr:
		c := *n
		return &c
	case *nullTestExpr:
		c := *n
		return &c
	case *booleanTestExpr:
		c := *n
		return &c
	case *caseExpr:
		c := *n
		c.whens = slices.Clone(n.whens)
		return &c
	case *coalesceExpr:
		c := *n
		c.args = slices.Clone(n.args)
		return &c
	case *minMaxExpr:
		c := *n
		c.args = slices.Clone(n.args)
		return &c
	case *nullIfExpr:
		c := *n
		c.eq = copyCall(n.eq)
		return &c
	case *distinctExpr:
		c := *n
		c.eq = copyCall(n.eq)
		return &c
	case *arrayOpExpr:
		c := *n
		c.call = copyCall(n.call)
		return &c
	case *arrayExpr:
		c := *n
		c.args = slices.Clone(n.args)
		return &c
	}

	return copyRare(e)
}

func copyRare(e expr) expr {
	switch n := e.(type) {
	case *rowExpr:
		c := *n
		c.args = slices.Clone(n.args)
		return &c
	case *rowCompareExpr:
		c := *n
		c.less = copyCalls(n.less)
		return &c
	case *subscriptExpr:
		c := *n
		c.index = slices.Clone(n.index)
		c.upper = slices.Clone(n.upper)
		return &c
	case *storeExpr:
		c := *n
		c.to = shallowCopy(n.to).(*subscriptExpr)
		return &c
	case *probeExpr:
		c := *n
		return &c
	case *rowInputExpr:
		c := *n
		return &c
	case *fieldExpr:
		c := *n
		return &c
	case *domainExpr:
		c := *n
		return &c
	}

	return e // The node has no children, or is never modified.
}

func copyCall(n *callExpr) *callExpr {
	c := *n
	c.args = slices.Clone(n.args)
	return &c
}

func copyCalls(list []*callExpr) []*callExpr {
	out := slices.Clone(list)
	for i := range out {
		out[i] = copyCall(out[i])
	}
	return out
}
