package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
)

// The column xmin of a user's table identifies a version of a row (see placed), but is not a transaction ID. It serves
// for an optimistic lock, which needs only casts and equality. This file rejects the expressions that would take it for
// a transaction ID. The catalogs are exempt, because their xmin is 1, as for a row that has always existed.
//
// The error is reported when the statement runs (see Plan.err). A view or a function that has such an expression can
// therefore be dumped, loaded and altered.

// xminAttnum is the attribute number of xmin.
const xminAttnum = -2

// isXmin reports whether the value of e can be the xmin of a user's table, or an array of such values, in any type.
func isXmin(e expr) bool {
	switch e := e.(type) {
	case *columnExpr:
		return e.attnum == xminAttnum && engine.OID(e.tableOID) >= engine.FirstNormalObjectID
	case *cellExpr:
		return e.xmin
	case *callExpr:
		return isCast(e) && isXmin(e.args[0])
	case *relabelExpr:
		return isXmin(e.arg)
	case *ioCastExpr:
		return isXmin(e.arg)
	case *arrayCastExpr:
		return isXmin(e.arg)
	case *domainExpr:
		return isXmin(e.arg)
	case *groupExpr:
		return isXmin(e.orig)
	case *nullIfExpr:
		return isXmin(e.eq.args[0])
	case *coalesceExpr:
		return slices.ContainsFunc(e.args, isXmin)
	case *arrayExpr:
		return slices.ContainsFunc(e.args, isXmin)
	case *caseExpr:
		return isXmin(e.els) || slices.ContainsFunc(e.whens, func(w caseWhen) bool { return isXmin(w.result) })
	case *sublinkExpr:
		return (e.kind == parser.SubLinkExpr || e.kind == parser.SubLinkArray) && e.q.returnsXmin(0)
	}

	return false
}

// isCast reports whether a call is a cast, which can also be written as a function, as in int8(x).
func isCast(c *callExpr) bool {
	if c.cast || len(c.args) != 1 {
		return c.cast
	}
	cast, ok := builtin.FindCast(c.args[0].typ(), c.t)
	return ok && cast.Func == c.Fn
}

// returnsXmin applies isXmin to a result column.
func (q *query) returnsXmin(column int) bool {
	return column < len(q.targets) && isXmin(q.targets[column])
}

// checkXminCall rejects a call of a built-in function or operator that takes xmin for a transaction ID.
func (a *analyzer) checkXminCall(c *callExpr) {
	if c.cast || !slices.ContainsFunc(c.args, isXmin) {
		return
	}

	switch c.op {
	case "":
		if !isCast(c) {
			a.checkXminFunction(c.Fn, c.args)
		}
	case "=", "<>":
		if slices.ContainsFunc(c.args, readsTransactionID) {
			a.rejectXmin("comparison with a transaction ID", c.args...)
		}
	case "<", "<=", ">", ">=", "~<~", "~<=~", "~>~", "~>=~":
		a.rejectXmin("operator "+c.op, c.args...)
	default:
		if category(c.t) == 'N' {
			a.rejectXmin("operator "+c.op, c.args...)
		}
	}
}

// checkXminFunction is checkXminCall for a function or an aggregate.
func (a *analyzer) checkXminFunction(fn *builtin.Function, args []expr) {
	if len(fn.Args) == 0 {
		return
	}

	computes := category(fn.Args[0]) == 'N' && category(fn.Result) == 'N'
	if computes || fn.Name == "min" || fn.Name == "max" || slices.Contains(takeTransactionID, fn.Source) {
		a.rejectXmin("function "+fn.Name, args...)
	}
}

// takeTransactionID lists the implementations of the functions whose argument is a transaction ID.
var takeTransactionID = []string{"xid_age", "mxid_age", "pg_xact_status", "pg_visible_in_snapshot", "xid8cmp"}

// readsTransactionID reports whether an expression uses the ID or the snapshot of the current transaction.
func readsTransactionID(e expr) bool {
	return anyExpr(e, func(e expr) bool {
		switch e := e.(type) {
		case *callExpr:
			return strings.HasPrefix(e.Fn.Source, "pg_current_xact_id") || e.Fn.Source == "pg_current_snapshot"
		case *sublinkExpr:
			return e.kind == parser.SubLinkExpr && slices.ContainsFunc(e.q.targets, readsTransactionID)
		}
		return false
	})
}

// rejectXmin makes the statement fail if any of the operands of an operation is xmin.
func (a *analyzer) rejectXmin(operation string, operands ...expr) {
	if a.xminErr == nil && slices.ContainsFunc(operands, isXmin) {
		a.xminErr = sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"%s is not supported for the system column xmin of a table", operation).
			WithDetail("In seqd, xmin identifies a version of a row, but is not a transaction ID.").
			WithHint("Compare xmin only for equality with an earlier value of the same row. To record transaction IDs, add a column of type xid8, and set it to pg_current_xact_id() in each INSERT and UPDATE.")
	}
}
