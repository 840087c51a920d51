package pginspect

import (
	"context"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// valueGap is a range of sequence values that none of the sequence's columns contains. It excludes both of its ends.
type valueGap struct {
	Before int64   // the last value before the gap
	After  int64   // the first value after the gap; valid only if Column is not nil
	Column *Column // the column that contains After; nil if no value follows Before
}

// walkSteps is the maximum number of index lookups in one query of readGap.
const walkSteps = 10_000

// walk is a task that reads a column's values in order, in one part of a table, until it finds a large gap between
// two of them.
type walk struct {
	task
	check *check
	part  tablePart
	// lastNumber is the last number that the query reached, and nextNumber is the next one. Both are as the column
	// stores them.
	lastNumber, nextNumber *int64
}

// gapSearch holds the arguments of readGap.
type gapSearch struct {
	Sequence  *Sequence
	From      int64  // the sequence value at which the search starts
	MaxGap    uint64 // the largest difference between neighboring values that does not end the search
	Unindexed int64  // see ReadValuesAhead
	// Scan makes the search read each table once instead of using its index. Set it if the server is seqd, which
	// would scan the table for each index lookup.
	Scan bool
}

// readGap follows the values in the columns of a sequence, and returns the first gap that is larger than q.MaxGap.
// It ignores the sequence's INCREMENT. Values beyond the sequence's bounds do not count.
func (db *Database) readGap(ctx context.Context, conn *pgclient.Conn, q gapSearch) (valueGap, error) {
	s := q.Sequence
	var walks []*walk
	checks := (&Database{Sequences: []*Sequence{s}}).planChecks(q.Unindexed)
	for _, c := range checks {
		for _, p := range c.parts {
			walks = append(walks, &walk{check: c, part: p})
		}
	}

	gap := valueGap{Before: q.From}

	// One column or partition can fill a gap in another, so all are searched repeatedly until no search advances.
	for active := slices.Clone(walks); len(active) > 0; {
		tasks := make([]*task, len(active))
		for i, w := range active {
			tasks[i] = w.startAt(gap.Before, q)
		}

		if err := runTasks(ctx, conn, tasks); err != nil {
			return gap, err
		}

		for _, w := range active {
			if !w.check.succeeded(w.part, w.err) {
				w.nextNumber = nil
			} else if value := w.check.Column.Formula.invert(*w.lastNumber); s.Later(value, gap.Before) {
				gap.Before = value
			}
		}

		active = nil
		gap.Column = nil
		for _, w := range walks {
			if w.nextNumber == nil {
				continue
			}

			value := w.check.Column.Formula.invert(*w.nextNumber)
			if !s.Later(value, gap.Before) || sequence.Distance(value, gap.Before) <= q.MaxGap {
				active = append(active, w)
			} else if gap.Column == nil || s.Later(gap.After, value) {
				gap.After = value
				gap.Column = w.check.Column
			}
		}
	}

	db.recordUnread(checks)
	return gap, nil
}

// startAt prepares the task to continue after the given sequence value, and returns the task.
func (w *walk) startAt(first int64, q gapSearch) *task {
	s := w.check.Sequence
	c := w.check.Column
	begin := c.Formula.apply(first)
	end := c.Formula.apply(s.Limit(nil))
	gap := pgsql.Format("%d::numeric * %d", q.MaxGap, c.Formula.Factor)
	var further, within, sign, nearer, forward, backward pgsql.Text = ">", "<=", "+", "least", "ASC", "DESC"
	if !s.Ascending() {
		further = "<"
		within = ">="
		sign = "-"
		nearer = "greatest"
		forward = "DESC"
		backward = "ASC"
	}

	w.task = w.part.task(c, c.Formula.Factor > 1, func(from, column pgsql.Text) pgsql.Text {
		values := pgsql.Format("SELECT %s AS v FROM %s WHERE %[1]s %[3]s %d AND %[1]s %[5]s %d",
			column, from, further, begin, within, end)
		if c.Formula.Factor > 1 || c.Type == Numeric {
			values += pgsql.Format(" AND (%s::numeric - (%d)) %% %d = 0", column, begin, c.Formula.Factor)
		}

		if q.Scan || slices.ContainsFunc(w.part.members, func(r *relation) bool { return r.stored && c.needsScan(r) }) {
			return pgsql.Format(`SELECT v, following FROM (
  SELECT v, lead(v) OVER (ORDER BY v %s) AS following FROM (SELECT (%d)::int8 AS v UNION ALL SELECT v::int8 FROM (%s) AS t) AS t) AS t
WHERE following IS NULL OR abs(following::numeric - v) > %s ORDER BY v %[1]s LIMIT 1`, forward, begin, values, gap)
		}

		// Each step is one index lookup that advances by up to q.MaxGap.
		return pgsql.Format(`WITH RECURSIVE walk (reached, steps) AS (SELECT (%d)::int8, 0 UNION ALL
  SELECT (SELECT t.v::int8 FROM (%s) AS t WHERE t.v %s reached AND t.v %s %s(reached::numeric %s %s, %d)::int8 ORDER BY t.v %s LIMIT 1), steps + 1
  FROM walk WHERE reached IS NOT NULL AND steps < %d)
SELECT reached, (SELECT t.v::int8 FROM (%[2]s) AS t WHERE t.v %[3]s reached ORDER BY t.v %[11]s LIMIT 1) AS following
FROM (SELECT reached FROM walk WHERE reached IS NOT NULL ORDER BY steps DESC LIMIT 1) AS furthest`,
			begin, values, further, within, nearer, sign, gap, end, backward, walkSteps, forward)
	}, &w.lastNumber, &w.nextNumber)

	return &w.task
}
