package query

import "fmt"

// visitChildren visits the direct subexpressions of e through pointers, so that a walk can replace them. It is not
// a method of expr, because a closure that is passed to an interface's method is allocated, and a walk makes one
// for each node.
func visitChildren(e expr, visit func(*expr)) {
	switch e := e.(type) {
	case *constExpr, *paramExpr, *columnExpr, *cellExpr, *valueFuncExpr, *groupExpr, *groupingExpr, *outerAggExpr:
	case *callExpr:
		visitAll(e.args, visit)
	case *boolExpr:
		visitAll(e.args, visit)
	case *coalesceExpr:
		visitAll(e.args, visit)
	case *minMaxExpr:
		visitAll(e.args, visit)
	case *arrayExpr:
		visitAll(e.args, visit)
	case *notCycleExpr:
		visitAll(e.marks, visit)
	case *srfExpr:
		visitAll(e.call.args, visit)
	case *nullIfExpr:
		visitAll(e.eq.args, visit)
	case *distinctExpr:
		visitAll(e.eq.args, visit)
	case *relabelExpr:
		visit(&e.arg)
	case *ioCastExpr:
		visit(&e.arg)
	case *notExpr:
		visit(&e.arg)
	case *nullTestExpr:
		visit(&e.arg)
	case *booleanTestExpr:
		visit(&e.arg)
	case *fieldExpr:
		visit(&e.arg)
	case *domainExpr:
		visit(&e.arg)
	case *rowInputExpr:
		visit(&e.arg)
	case *probeExpr:
		visit(&e.arg)
	default:
		visitParts(e, visit)
	}
}

// visitParts is visitChildren for the nodes that have more than a list of arguments.
func visitParts(e expr, visit func(*expr)) {
	switch e := e.(type) {
	case *rowExpr:
		visitAll(e.args, visit)
		visitOptional(&e.there, visit)
	case *windowExpr:
		visitAll(e.call.args, visit)
		visitOptional(&e.call.filter, visit)
		e.call.spec.exprs(visit)
	case *arrayCastExpr:
		visit(&e.arg)
		visit(&e.elem)
	case *letExpr:
		visit(&e.arg)
		visit(&e.body)
	case *arrayOpExpr:
		visitAll(e.call.args, visit)
		visit(&e.arr)
	case *rowCompareExpr:
		// The operands of equal are those of less, and are never evaluated. Visiting both would take exponential time
		// for nested comparisons.
		for _, c := range e.less {
			visitAll(c.args, visit)
		}
	case *subscriptExpr:
		visit(&e.arg)
		for i := range e.index {
			visitOptional(&e.index[i], visit)
			if e.slice {
				visitOptional(&e.upper[i], visit)
			}
		}
	case *storeExpr:
		visitParts(e.to, visit)
		visit(&e.part)
	case *caseExpr:
		visitOptional(&e.arg, visit)
		for i := range e.whens {
			visit(&e.whens[i].cond)
			visit(&e.whens[i].result)
		}
		visitOptional(&e.els, visit)
	case *sublinkExpr:
		visitOptional(&e.compare, visit)
	case *aggExpr:
		visitAll(e.direct, visit)
		visitAll(e.args, visit)
		visitOptional(&e.filter, visit)
		for i := range e.orderBy {
			visit(&e.orderBy[i].e)
		}
	default:
		panic(fmt.Sprintf("unknown kind of expression %T", e))
	}
}

func visitOptional(e *expr, visit func(*expr)) {
	if *e != nil {
		visit(e)
	}
}

func visitAll(list []expr, visit func(*expr)) {
	for i := range list {
		visit(&list[i])
	}
}

// anyExpr reports whether the predicate holds for e or for any of its subexpressions.
func anyExpr(e expr, is func(expr) bool) bool {
	if is(e) {
		return true
	}

	found := false
	visitChildren(e, func(c *expr) {
		if !found && *c != nil {
			found = anyExpr(*c, is)
		}
	})

	return found
}
