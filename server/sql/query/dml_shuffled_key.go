package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// In PostgreSQL, the keys that a sequence generates for INSERT … SELECT … ORDER BY ascend in the order of the rows.
// SQLAlchemy 2 relies on that: it sorts the returned keys to match them with its objects. seqd cannot see whether a
// client sorts, so it warns about a shuffled key, both when DDL creates one and when a statement orders such rows.
// Only a statement whose order can serve nothing but the keys fails (see sortsOnlyForKeys).

// PrimaryKey returns the column numbers of a table's primary key, or nil if it has none.
func PrimaryKey(t *engine.Table) []int16 {
	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Kind == engine.ConstraintPrimary {
			return c.Columns
		}
	}
	return nil
}

// MayBeKey reports whether a client may identify rows by a column. If the table has no primary key, the client's model
// can declare any column as one.
func MayBeKey(t *engine.Table, column int16) bool {
	key := PrimaryKey(t)
	return key == nil || slices.Contains(key, column)
}

// ShuffledKeyWarning returns the warning for a key column that a shuffled sequence fills.
func ShuffledKeyWarning(t *engine.Table, column int16, seq *engine.Sequence) *sqlstate.Error {
	return sqlstate.Warningf(sqlstate.Warning,
		"column \"%s\" of table \"%s\" gets unordered values from shuffled sequence \"%s\"",
		t.Columns[column-1].Name, t.Name, seq.Name).
		WithDetail("A client that expects generated keys to ascend can give its objects each other's keys. SQLAlchemy 2 does so when it inserts several rows.").
		WithHint("Use the shuffled values in a column other than the primary key, or pass use_insertmanyvalues=False to SQLAlchemy's create_engine.")
}

// checkShuffledKey reports an INSERT that has sorted its rows, used a shuffled sequence, and returned generated
// keys that do not ascend. It judges the result, so it does not matter whether a default, a function or a trigger
// called nextval. The argument is the count that Session.Shuffled returned before the first row.
func (c *changer) checkShuffledKey(before uint64) error {
	src, ok := c.q.from.(*subquerySource)
	// With LIMIT, OFFSET or DISTINCT ON, ORDER BY selects rows, and says nothing about keys.
	if !ok || c.verb != verbInsert || len(src.q.sort) == 0 || src.q.limit != nil ||
		src.q.offset != nil || len(src.q.on) > 0 {
		return nil
	}

	count, last := c.Shuffled()
	seq, ok := c.Database().SequenceByOID(last)
	if !ok || count == before {
		return nil
	}

	rel := c.guard.rel

	// A client that omits the primary key from RETURNING identifies its rows by another column.
	returnsKey := slices.ContainsFunc(c.set, func(a assignment) bool {
		return slices.Contains(PrimaryKey(rel.t), rel.columns[a.column].Attnum) && c.returnedAt(a.column) >= 0
	})
	for _, a := range c.set {
		column, at := rel.columns[a.column], c.returnedAt(a.column)
		if at < 0 || (returnsKey && !MayBeKey(rel.t, column.Attnum)) || c.isSupplied(a, src) ||
			(column.Type != pgtypes.Int8 && column.Type != pgtypes.Int4) {
			continue
		}
		if slices.IsSortedFunc(c.out.rows, func(x, y []value) int { return cmp.Compare(x[at].Int(), y[at].Int()) }) {
			continue
		}

		w := ShuffledKeyWarning(rel.t, column.Attnum, seq)
		if sortsOnlyForKeys(src.q) {
			return sqlstate.New(sqlstate.FeatureNotSupported, w.Message).WithDetail("%s", w.Detail).
				WithHint("%s If your program does not need ascending keys, omit ORDER BY.", w.Hint)
		}

		c.WarnAndLog(rel.t.OID, w)
		break
	}

	return nil
}

// sortsOnlyForKeys reports whether the query of an INSERT sorts a VALUES list by a column that it does not return. The
// client knows that order already, and stores nothing of it but the generated keys.
func sortsOnlyForKeys(q *query) bool {
	list, ok := q.from.(*subquerySource)
	if ok {
		_, ok = list.q.from.(*valuesSource)
	}
	return ok && q.sort[0].target >= len(q.cols)
}

// returnedAt returns the position in RETURNING of the table's column with the given index, or -1.
func (m *modification) returnedAt(i int) int {
	return slices.IndexFunc(m.q.targets[m.from:], func(e expr) bool {
		column, ok := e.(*columnExpr)
		return ok && column.slot == m.table.slot+i
	})
}

// isSupplied reports whether an assignment takes its value from a column of src that calls no volatile function.
func (m *modification) isSupplied(a assignment, src *subquerySource) bool {
	return anyExpr(m.q.targets[a.target], func(e expr) bool {
		column, ok := e.(*columnExpr)
		if !ok || column.slot < src.slot || column.slot >= src.slot+len(src.q.targets) {
			return ok // A set operation has no targets.
		}
		return !anyExpr(src.q.targets[column.slot-src.slot], func(e expr) bool {
			call, ok := e.(*callExpr)
			return ok && call.Fn.Volatility == 'v'
		})
	})
}
