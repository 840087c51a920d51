package query

import "strings"

// simple reports whether e needs no parentheses inside parent in the pretty form (isSimpleNode).
func (d *deparser) simple(e, parent expr) bool {
	if d.view != nil {
		e = d.view.underlyingExpr(e)
	}

	switch n := e.(type) {
	case *aggExpr, *outerAggExpr, *windowExpr, *groupingExpr, *rowExpr, *subscriptExpr, *fieldExpr:
		return true
	case *caseExpr:
		return d.view == nil || d.view.collated[n.at] == ""
	case *arrayCastExpr:
		return d.simple(n.arg, n)
	case *domainExpr:
		return d.simple(n.arg, n)
	case *constExpr, *columnExpr, *arrayExpr, *coalesceExpr, *minMaxExpr, *valueFuncExpr, *nullIfExpr:
		return true
	case *cellExpr:
		x := d.cells[n.slot]
		return x != nil && d.simple(x, parent)
	case *relabelExpr:
		return d.simple(n.arg, n)
	case *ioCastExpr:
		return d.simple(n.arg, n)
	case *callExpr:
		if n.op == "" {
			return true
		}
		if p, ok := parent.(*callExpr); ok && p.op != "" {
			return bindsTighter(n, p)
		}
		return negates(parent) || separates(parent)
	case *nullTestExpr, *booleanTestExpr, *distinctExpr, *sublinkExpr:
		return negates(parent) || separates(parent)
	case *boolExpr:
		if p, ok := parent.(*boolExpr); ok {
			return !n.or || p.or
		}
		return separates(parent)
	case *notExpr:
		return separates(parent)
	}

	return false
}

func negates(parent expr) bool {
	_, ok := parent.(*notExpr)
	return ok
}

// separates reports whether a node already delimits its operands with keywords or parentheses.
func separates(parent expr) bool {
	switch p := parent.(type) {
	case *callExpr:
		return p.op == "" && !p.cast
	case *boolExpr, *arrayExpr, *coalesceExpr, *minMaxExpr, *nullIfExpr, *caseExpr:
		return true
	}

	return false
}

// bindsTighter reports whether an operator needs no parentheses as an operand of another operator. It knows only the
// precedence of + - * / and %.
func bindsTighter(n, parent *callExpr) bool {
	priority := func(c *callExpr) int {
		switch {
		case len(c.args) != 2 || len(c.op) != 1:
			return 0
		case strings.Contains("+-", c.op):
			return 1
		case strings.Contains("*/%", c.op):
			return 2
		}

		return 0
	}

	own := priority(n)
	above := priority(parent)
	switch {
	case own == 0 || above == 0, own < above:
		return false
	case own > above:
		return true
	}

	return parent.args[0] == expr(n)
}
