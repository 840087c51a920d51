package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// In PostgreSQL, the keys that a sequence generates for INSERT … SELECT … ORDER BY ascend in the order of the rows.
// SQLAlchemy 2 relies on that: it sorts the returned keys to match them with its objects. seqd cannot tell whether a
// client sorts, so it warns about a shuffled key, both when DDL creates one and when a statement orders such rows.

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
	return sqlstate.Warningf(sqlstate.Warning, "column \"%s\" of table \"%s\" gets unordered values from shuffled sequence \"%s\"",
		t.Columns[column-1].Name, t.Name, seq.Name).
		WithDetail("A client that expects generated keys to ascend can give its objects each other's keys. SQLAlchemy 2 does so when it inserts several rows.").
		WithHint("Use the shuffled values in a column other than the primary key, or pass use_insertmanyvalues=False to SQLAlchemy's create_engine.")
}

// warnShuffledKey warns if a completed INSERT has sorted its rows, given them shuffled keys, and returned those keys.
func (c *changer) warnShuffledKey() {
	src, ok := c.q.from.(*subquerySource)
	// With LIMIT, OFFSET or DISTINCT ON, ORDER BY selects rows, and says nothing about keys.
	if !ok || c.verb != verbInsert || !c.returns || c.out.count < 2 ||
		len(src.q.sort) == 0 || src.q.limit != nil || src.q.offset != nil || len(src.q.on) > 0 {
		return
	}
	rel := c.guard.rel
	for _, a := range c.set {
		e := withoutCasts(c.q.targets[a.target])
		if selected, ok := e.(*columnExpr); ok && selected.slot >= src.slot && selected.slot-src.slot < len(src.q.targets) {
			e = withoutCasts(src.q.targets[selected.slot-src.slot])
		}
		seq, ok := c.Database().SequenceByOID(nextvalSequence(e))
		if !ok || seq.Values() != engine.ShuffledValues {
			continue
		}
		if column := rel.columns[a.column].Attnum; MayBeKey(rel.t, column) && c.returnsColumn(a.column) {
			c.Notice(ShuffledKeyWarning(rel.t, column, seq))
		}
	}
}

// returnsColumn reports whether RETURNING lists the table's column with the given index.
func (m *modification) returnsColumn(i int) bool {
	return slices.ContainsFunc(m.q.targets[m.from:], func(e expr) bool {
		column, ok := withoutCasts(e).(*columnExpr)
		return ok && column.slot == m.table.slot+i
	})
}

// nextvalSequence returns the sequence if e calls nextval with a constant, and InvalidOID otherwise. Unlike nextvalOf, it
// accepts the cast from an OID that a stored default has.
func nextvalSequence(e expr) engine.OID {
	if call, ok := e.(*callExpr); ok && call.Fn.Source == "nextval_oid" {
		if arg, ok := withoutCasts(call.args[0]).(*constExpr); ok && arg.t != pgtypes.Text {
			return engine.OID(arg.v.OID())
		}
	}
	return engine.InvalidOID
}

func withoutCasts(e expr) expr {
	for {
		if call, ok := e.(*callExpr); ok && call.cast {
			e = call.args[0]
		} else if relabel, ok := e.(*relabelExpr); ok {
			e = relabel.arg
		} else {
			return e
		}
	}
}
