package advance

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// A restore does not know the application's columns, so its estimate can move a sequence beyond their type. The remedy
// is never setval, which would also discard what the restored data knows about IDs that no table keeps.

// capacity is the range of the IDs that a column can store.
type capacity struct {
	column          string // for a message
	lowest, highest int64
}

func (c capacity) fits(id int64) bool { return c.lowest <= id && id <= c.highest }

// addCapacities records the capacities of the columns from which a query takes its IDs. If they are unknown, the type
// of its result stands in for them, unless the query is a constant.
func (e *evidence) addCapacities(q query, columns []*column, result resultColumn) {
	if len(columns) == 0 && selectList.MatchString(q.sql.String()) {
		name := fmt.Sprintf("the column of the query on line %d", q.line)
		e.capacities = append(e.capacities, capacity{name, result.lowest, result.highest})
	}

	// An expression can use several columns of a table, as in CASE kind WHEN 1 THEN id END. The widest has the IDs.
	highest := map[pgsql.Text]int64{}
	for _, c := range columns {
		highest[c.tableSQL()] = max(highest[c.tableSQL()], c.highest)
	}

	for _, c := range columns {
		if c.highest == highest[c.tableSQL()] {
			e.capacities = append(e.capacities, capacity{c.String(), c.lowest, c.highest})
		}
	}
}

// currentCapacities omits the columns that the stored IDs have outgrown already, such as that of an archive.
func (j *ordinaryJob) currentCapacities() []capacity {
	isOutgrown := func(c capacity) bool { return j.StoredID != nil && !c.fits(*j.StoredID) }
	return slices.DeleteFunc(slices.Clone(j.evidence.capacities), isOutgrown)
}

// warnIfTooLarge warns if the value after a position is beyond the sequence's range, or that of a column.
func (j *ordinaryJob) warnIfTooLarge(ctx context.Context, at sequence.State) {
	d := j.sequence

	var alternative string
	if d.values == "" && j.before.IsCalled {
		alternative = ". If a restore has moved the sequence there, and no client has started, you can instead restore again with --skip; " +
			`see "Estimates that are too large" in docs/advance.md`
	}

	if !d.Cycle && d.ValuesLeft(at) == 0 {
		j.evidence.warn("the sequence is exhausted at %d, so nextval will fail. If possible, extend its range and widen its columns%s",
			at.LastValue, alternative)
		return
	}

	next := d.nextValue(ctx, at)

	var columns []string
	for _, c := range j.currentCapacities() {
		if !c.fits(next) && !slices.Contains(columns, c.column) {
			columns = append(columns, c.column)
		}
	}

	if columns == nil {
		return
	}

	value := fmt.Sprintf("the next value, %d,", next)
	if d.values == "shuffled" {
		value = fmt.Sprintf("the largest value, %d,", next)
	}

	j.evidence.warn("%s does not fit %s, so storing it there will fail. Widen the column%s",
		value, phrase.List(columns, ", "), alternative)
}

// nextValue returns the value that nextval would return at a position. For a shuffled sequence, that can be its
// largest.
func (d *definition) nextValue(ctx context.Context, at sequence.State) int64 {
	next := sequence.Skip(d.Params, at, 1).LastValue

	switch d.values {
	case "shuffled":
		return d.Max
	case "time":
		// If the clock is outside the range, the query fails, and the position counts.
		now := next
		_ = d.target.ask(ctx, func(ctx context.Context) error {
			return d.target.conn.QueryRow(ctx, pgsql.Format("SELECT seqd.value_at(%s, now())", d.regclass())).Scan(&now)
		})
		return max(next, now)
	}

	return next
}
