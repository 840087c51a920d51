package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// The column xmin of a user's table identifies a version of a row (see placed), but is not a transaction ID. It serves
// for an optimistic lock, which needs only casts and equality. This file rejects the expressions that would take it for
// a transaction ID. The catalogs are exempt, because their xmin is 1, as for a row that has always existed.
//
// The error is reported when the statement runs (see Plan.err). A view or a function that has such an expression can
// therefore be dumped, loaded and altered.

// xminAttnum is the attribute number of xmin.
const xminAttnum = -2

// provenance is a set of the sources from which a value can come. Calls, cells and columns store theirs, so that it
// takes linear time to find it for all parts of a statement.
type provenance byte

const (
	// fromXmin marks the xmin of a user's table in any type or spelling, and an array of such values.
	fromXmin provenance = 1 << iota
	// fromTransaction marks a value that is computed from the ID or the snapshot of the current transaction.
	fromTransaction
)

// systemProvenance returns the provenance of a system column.
func systemProvenance(table engine.OID, attnum int16) provenance {
	if attnum == xminAttnum && table >= engine.FirstNormalObjectID {
		return fromXmin
	}
	return 0
}

// provenanceOf returns the provenance of a value that can be that of any of the expressions.
func provenanceOf(list ...expr) (p provenance) {
	for _, e := range list {
		switch e := e.(type) {
		case *columnExpr:
			p |= e.from
		case *cellExpr:
			p |= e.from
		case *callExpr:
			p |= e.from
		case *srfExpr:
			p |= e.call.from
		case *aggExpr:
			p |= resultProvenance(e.fn, e.args)
		case *windowExpr:
			p |= resultProvenance(e.call.fn, e.call.args)
		case *outerAggExpr:
			p |= provenanceOf(e.agg)
		case *relabelExpr:
			p |= provenanceOf(e.arg)
		case *ioCastExpr:
			p |= provenanceOf(e.arg)
		case *arrayCastExpr:
			p |= provenanceOf(e.arg)
		case *domainExpr:
			p |= provenanceOf(e.arg)
		case *subscriptExpr:
			p |= provenanceOf(e.arg)
		case *groupExpr:
			p |= provenanceOf(e.orig)
		case *nullIfExpr:
			p |= provenanceOf(e.eq.args[0])
		case *coalesceExpr:
			p |= provenanceOf(e.args...)
		case *minMaxExpr:
			p |= provenanceOf(e.args...)
		case *arrayExpr:
			p |= provenanceOf(e.args...)
		case *fieldExpr:
			if row, ok := e.arg.(*rowExpr); ok && e.index < len(row.args) {
				p |= provenanceOf(row.args[e.index])
			}
		case *caseExpr:
			p |= provenanceOf(e.els)
			for _, w := range e.whens {
				p |= provenanceOf(w.result)
			}
		case *sublinkExpr:
			if e.compare == nil && e.kind != parser.SubLinkExists {
				p |= e.q.provenance(0)
			}
		}
	}

	return p
}

// provenance returns the provenance of a result column.
func (q *query) provenance(column int) provenance {
	if column >= len(q.targets) {
		return 0
	}
	return provenanceOf(q.targets[column])
}

func isXmin(e expr) bool { return provenanceOf(e)&fromXmin != 0 }

// resultProvenance returns the provenance of the result of a built-in function, operator or aggregate.
func resultProvenance(fn *builtin.Function, args []expr) provenance {
	if strings.HasPrefix(fn.Source, "pg_current_xact_id") || fn.Source == "pg_current_snapshot" {
		return fromTransaction
	}

	p := provenanceOf(args...)
	if p&fromXmin != 0 && !keepsXmin(fn, args) {
		p &^= fromXmin
	}

	return p
}

// keepsXmin reports whether the result of a function still counts as xmin, if an argument does. It does unless it is
// plainly something else, so that an ETag or a checksum can be used like any other value.
func keepsXmin(fn *builtin.Function, args []expr) bool {
	if isCast(fn, args) {
		return true
	}

	switch category(fn.Result) {
	case 'B':
		return false
	case 'N': // A count, a length, a position or a hash.
		return fn.Name == "to_number"
	case 'S': // A string that begins with another column, as in id || '-' || xmin, has the order of that column.
		before := args[:slices.IndexFunc(args, isXmin)]
		isOther := func(e expr) bool { return isColumn(e) && !isXmin(e) }
		if fn.Name == "md5" || (fn.Name == "split_part" && anyExpr(args[0], isOther)) {
			return false
		}
		return !slices.ContainsFunc(before, func(e expr) bool { return anyExpr(e, isColumn) })
	case 'U': // A digest, or a JSON document that has other values too.
		return fn.Result != pgtypes.Bytea && len(args) == 1
	}

	return true
}

// isCast reports whether a function is that of a cast, which can also be called by its name, as in int8(x).
func isCast(fn *builtin.Function, args []expr) bool {
	cast, ok := builtin.FindCast(args[0].typ(), fn.Result)
	return ok && cast.Func == fn
}

// checkXminCall rejects a call of a built-in function, operator or aggregate that takes xmin for a transaction ID. op
// is the name of the operator, if it was written as one.
func (a *analyzer) checkXminCall(fn *builtin.Function, op string, args []expr) {
	if !slices.ContainsFunc(args, isXmin) || isCast(fn, args) {
		return
	}

	switch {
	case implements(fn, "=", "<>"):
		x, y := provenanceOf(args[0]), provenanceOf(args[1])
		if (x&fromXmin != 0 && y&fromTransaction != 0) || (y&fromXmin != 0 && x&fromTransaction != 0) {
			a.rejectXmin("comparison with a transaction ID", args...)
		}
	case !needsOrder(fn) && !computes(fn):
	case op != "":
		a.rejectXmin("operator "+op, args...)
	default:
		a.rejectXmin("function "+fn.Name, args...)
	}
}

// implements reports whether a function is that of an operator with one of the names.
func implements(fn *builtin.Function, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc(slices.Concat(builtin.Operators(name), builtin.ExtensionOperators(name)),
			func(op *builtin.Operator) bool { return op.Func == fn })
	})
}

// needsOrder reports whether the result of a function depends on which of its arguments is greater.
func needsOrder(fn *builtin.Function) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(fn.Name, suffix) }
	return fn.Name == "min" || fn.Name == "max" ||
		slices.ContainsFunc([]string{"cmp", "larger", "smaller"}, hasSuffix) ||
		implements(fn, "<", "<=", ">", ">=", "~<~", "~<=~", "~>~", "~>=~")
}

// computes reports whether a function does arithmetic, or takes a transaction ID.
func computes(fn *builtin.Function) bool {
	return slices.Contains([]string{"xid_age", "mxid_age", "pg_xact_status", "pg_visible_in_snapshot"}, fn.Source) ||
		(category(fn.Args[0]) == 'N' && category(fn.Result) == 'N' && !strings.HasPrefix(fn.Name, "hash"))
}

// rejectXmin makes the statement fail if any of the operands of an operation is xmin, or a row that has it as a field.
func (a *analyzer) rejectXmin(operation string, operands ...expr) {
	hasXmin := func(e expr) bool {
		row, ok := e.(*rowExpr)
		return isXmin(e) || (ok && slices.ContainsFunc(row.args, isXmin))
	}

	if a.xminErr == nil && slices.ContainsFunc(operands, hasXmin) {
		a.xminErr = sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"%s is not supported for the system column xmin of a table", operation).
			WithDetail("In seqd, xmin identifies a version of a row, but is not a transaction ID.").
			WithHint("Compare xmin only for equality with an earlier value of the same row. To record transaction IDs, add a column of type xid8, and set it to pg_current_xact_id() in each INSERT and UPDATE.")
	}
}
