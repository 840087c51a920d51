package pginspect

import (
	"context"
	"fmt"
	"slices"
)

// Gap is a range of sequence values that none of the sequence's columns contains. It excludes both of its ends.
type Gap struct {
	Before int64   // the last value before the gap
	After  int64   // the first value after the gap; valid only if Column is not nil
	Column *Column // the column that contains After; nil if no value follows Before
}

// walkSteps is the maximum number of index lookups in one query of ReadGap.
const walkSteps = 10_000

// walk is a task that reads a column's values in order, in one part of a table, until it finds a large gap between
// two of them.
type walk struct {
	task
	check *check
	part  tablePart
	// The field "before" is the last number that the query reached, and "after" is the next one. Both are as the
	// column stores them.
	before, after *int64
}

// GapSearch holds the arguments of ReadGap.
type GapSearch struct {
	Sequence  *Sequence
	From      int64  // the sequence value at which the search starts
	MaxGap    uint64 // the largest difference between neighboring values that does not end the search
	Unindexed int64  // see ReadConflicts
	// Scan makes the search read each table once instead of using its index. Set it if the server is seqd, which
	// would scan the table for each index lookup.
	Scan bool
}

// ReadGap follows the values in the columns of a sequence, and returns the first gap that is larger than q.MaxGap.
// It ignores the sequence's INCREMENT. Values beyond the sequence's bounds do not count.
func (db *Database) ReadGap(ctx context.Context, conn *Conn, q GapSearch) (Gap, error) {
	s := q.Sequence
	var walks []*walk
	checks := (&Database{Sequences: []*Sequence{s}, SearchNonUnique: db.SearchNonUnique}).planChecks(q.Unindexed)
	for _, c := range checks {
		for _, p := range c.parts {
			walks = append(walks, &walk{check: c, part: p})
		}
	}
	gap := Gap{Before: q.From}
	// One column or partition can fill a gap in another, so all are searched repeatedly until no search advances.
	for active := slices.Clone(walks); len(active) > 0; {
		tasks := make([]*task, len(active))
		for i, w := range active {
			tasks[i] = w.startAt(gap.Before, q)
		}
		if err := conn.runTasks(ctx, tasks); err != nil {
			return gap, err
		}
		for _, w := range active {
			if !w.check.succeeded(w.part, w.err) {
				w.after = nil
			} else if value := w.check.Column.Formula.invert(*w.before); s.Later(value, gap.Before) {
				gap.Before = value
			}
		}
		active, gap.Column = nil, nil
		for _, w := range walks {
			if w.after == nil {
				continue
			}
			value := w.check.Column.Formula.invert(*w.after)
			if !s.Later(value, gap.Before) || uint64(max(value, gap.Before))-uint64(min(value, gap.Before)) <= q.MaxGap {
				active = append(active, w)
			} else if gap.Column == nil || s.Later(gap.After, value) {
				gap.After, gap.Column = value, w.check.Column
			}
		}
	}
	for _, c := range checks {
		if c.unread != "" {
			db.Unread = append(db.Unread, Unread{c.Column.SQL(), c.unread})
		}
	}
	return gap, nil
}

// startAt prepares the task to continue after the given sequence value, and returns the task.
func (w *walk) startAt(first int64, q GapSearch) *task {
	s, c := w.check.Sequence, w.check.Column
	begin, end := c.Formula.apply(first), c.Formula.apply(s.Limit(nil))
	gap := fmt.Sprintf("%d::numeric * %d", q.MaxGap, c.Formula.Factor)
	further, within, sign, nearer, forward, backward := ">", "<=", "+", "least", "ASC", "DESC"
	if !s.Ascending() {
		further, within, sign, nearer, forward, backward = "<", ">=", "-", "greatest", "DESC", "ASC"
	}
	w.task = w.part.task(c, c.Formula.Factor > 1, func(from, column string) string {
		values := fmt.Sprintf("SELECT %s AS v FROM %s WHERE %[1]s %[3]s %d AND %[1]s %[5]s %d", column, from, further, begin, within, end)
		if c.Formula.Factor > 1 || c.Type == Numeric {
			values += fmt.Sprintf(" AND (%s::numeric - (%d)) %% %d = 0", column, begin, c.Formula.Factor)
		}
		if q.Scan || slices.ContainsFunc(w.part.members, func(r *relation) bool { return r.stored && c.needsScan(r) }) {
			return fmt.Sprintf(`SELECT v, following FROM (
  SELECT v, lead(v) OVER (ORDER BY v %s) AS following FROM (SELECT (%d)::int8 AS v UNION ALL SELECT v::int8 FROM (%s) AS t) AS t) AS t
WHERE following IS NULL OR abs(following::numeric - v) > %s ORDER BY v %[1]s LIMIT 1`, forward, begin, values, gap)
		}
		// Each step is one index lookup that advances by up to q.MaxGap.
		return fmt.Sprintf(`WITH RECURSIVE walk (reached, steps) AS (SELECT (%d)::int8, 0 UNION ALL
  SELECT (SELECT t.v::int8 FROM (%s) AS t WHERE t.v %s reached AND t.v %s %s(reached::numeric %s %s, %d)::int8 ORDER BY t.v %s LIMIT 1), steps + 1
  FROM walk WHERE reached IS NOT NULL AND steps < %d)
SELECT reached, (SELECT t.v::int8 FROM (%[2]s) AS t WHERE t.v %[3]s reached ORDER BY t.v %[11]s LIMIT 1) AS following
FROM (SELECT reached FROM walk WHERE reached IS NOT NULL ORDER BY steps DESC LIMIT 1) AS furthest`,
			begin, values, further, within, nearer, sign, gap, end, backward, walkSteps, forward)
	}, &w.before, &w.after)
	return &w.task
}
