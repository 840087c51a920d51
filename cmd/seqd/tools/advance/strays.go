package advance

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// A placeholder such as 2147483647, or the ID of another generator, can exhaust a sequence. Large gaps are normal
// here, however, because a new sequence starts far from the stored IDs. Without --max-gap, a move is therefore refused
// only if the wide gaps before a few IDs add up to more than half of the remaining range. If the move would exhaust
// the sequence, any number of IDs counts as few.
//
// The check covers only the keys of a sequence that move furthest (maxKeyMoves), and no counters in rows. Unlike a
// sequence, a key or a row can be corrected with DELETE or UPDATE.

const (
	fewIDs = 100 // the number of IDs that can be strays
	// A gap is wide if it exceeds both this fraction of the remaining range, and this many values.
	wideGap = 100
	// maxSpans limits the memory of a move. It misses gaps that are less than this fraction of its length, and notices
	// a repeated ID only among this many.
	maxSpans = 100000
)

// move holds the IDs between a counter and the furthest ID. It measures them by their distance from the start.
// For a shuffled sequence, all values are positions.
type move struct {
	params sequence.Params
	from   sequence.State
	room   uint64  // the distance to the end of the range
	maxGap *uint64 // see Options.MaxGap

	width   uint64          // of a span
	spans   map[uint64]span // by distance divided by width
	seen    map[uint64]bool // the distances of the first IDs
	count   uint64          // number of IDs on the way
	earlier bool            // whether there are IDs before the start
}

// span summarizes the IDs in one part of a move.
type span struct{ first, last, count uint64 }

// newMove returns a move that ends at the value "to", or before it. The range ends at limit.
func newMove(p sequence.Params, from sequence.State, to, limit int64, maxGap *uint64) *move {
	m := &move{
		params:  p,
		from:    from,
		room:    sequence.Distance(from.LastValue, limit),
		spans:   map[uint64]span{},
		seen:    map[uint64]bool{},
		earlier: from.IsCalled,
	}

	step := sequence.Distance(p.Increment, 0)
	m.width = max(m.room/wideGap, min(step, m.room/wideGap+1)*wideGap)
	if maxGap != nil {
		m.maxGap = new(max(*maxGap, step))
		m.width = max(*m.maxGap, sequence.Distance(from.LastValue, to)/maxSpans)
	}

	return m
}

// isFar reports whether the move needs a closer look if it ends at a value.
func (m *move) isFar(to int64) bool {
	limit := m.room / 2
	if m.maxGap != nil {
		limit = *m.maxGap
	}
	return isAhead(m.params, m.from, to) && sequence.Distance(m.from.LastValue, to) > limit
}

// exhausts reports whether less than a thousandth of the range remains after a distance.
func (m *move) exhausts(d uint64) bool { return d >= m.room-m.room/1000 }

// add records a stored ID.
func (m *move) add(value int64) {
	if !isAhead(m.params, m.from, value) {
		m.earlier = true
		return
	}

	d := sequence.Distance(m.from.LastValue, value)
	if m.seen[d] {
		return
	}
	if len(m.seen) < maxSpans {
		m.seen[d] = true
	}

	index := d / m.width
	s, exists := m.spans[index]
	if !exists {
		s.first = d
	}

	m.spans[index] = span{first: min(s.first, d), last: max(s.last, d), count: s.count + 1}
	m.count++
}

// findStrays returns the first ID after a gap that the counter should not cross, or nil if the move is plausible.
func (m *move) findStrays() *int64 {
	order := slices.Sorted(maps.Keys(m.spans))
	var found *int64
	var count, wasted uint64

	for i, index := range slices.Backward(order) {
		s := m.spans[index]
		gap := s.first
		if i > 0 {
			gap -= m.spans[order[i-1]].last
		}

		count += s.count

		if m.maxGap != nil && gap > *m.maxGap {
			return new(m.valueAt(s.first))
		}

		lastSpan := m.spans[order[len(order)-1]]
		isFew := count <= fewIDs || m.exhausts(lastSpan.last)
		if m.maxGap == nil && isFew && gap > m.width {
			wasted += gap
			found = new(m.valueAt(s.first))
		}
	}

	if wasted <= m.room/2 || m.isLateStart(order) {
		return nil
	}

	return found
}

// isLateStart reports whether all IDs are close together, and leave a tenth of the range. They then stray from nothing.
func (m *move) isLateStart(order []uint64) bool {
	first := m.spans[order[0]].first
	last := m.spans[order[len(order)-1]].last
	remaining := m.room - min(last, m.room)
	return !m.earlier && last-first <= m.width && remaining >= m.room/10
}

// valueAt returns the value at a distance from the start.
func (m *move) valueAt(d uint64) int64 {
	if m.params.Increment < 0 {
		d = -d
	}
	return m.from.LastValue + int64(d)
}

// isScattered reports whether the positions of shuffled IDs reach the last tenth of the range, but fill less than half
// of the way. Those of another secret do, however many there are.
func (m *move) isScattered(to int64) bool {
	d := sequence.Distance(m.from.LastValue, to)
	return m.maxGap == nil && d > m.room-m.room/10 && m.count < d/2
}

// refusal returns the error for a move to a value. The problem is a clause about its IDs.
func (m *move) refusal(to int64, problem string) error {
	d := sequence.Distance(m.from.LastValue, to)
	percent := 100 * float64(d) / float64(max(m.room, 1))
	effect := fmt.Sprintf("use up %.0f%% of the remaining range", percent)
	if m.maxGap != nil {
		effect = "cross a gap that exceeds --max-gap"
	}

	return refuse("%s. Advancing would %s, and cannot be undone. If such IDs are placeholders or have another origin, exclude them with WHERE. "+
		"Otherwise pass --max-gap %d", problem, effect, d)
}

// checkMove returns a refusal if a counter would pass strays on its way to a stored ID. Each query returns one column.
func (e *evidence) checkMove(
	ctx context.Context, p sequence.Params, from sequence.State, to int64, queries []query,
) error {
	m := newMove(p, from, to, end(e.storable(p)), e.run.MaxGap)
	if !m.isFar(to) {
		return nil
	}

	notLater := pgsql.Text("<=")
	order := pgsql.Text("DESC")
	if p.Increment < 0 {
		notLater = ">="
		order = "ASC"
	}

	condition := pgsql.Format("v %s (%d)", notLater, to) // A later ID was stored a moment ago.
	if m.maxGap == nil && !m.exhausts(sequence.Distance(from.LastValue, to)) {
		condition += pgsql.Format(" ORDER BY v %s LIMIT %d", order, fewIDs+1)
	}

	for _, q := range queries {
		d := e.run.dialect(q)
		sql := d.selectAll(pgsql.Format("(SELECT DISTINCT v FROM %s WHERE %s) q", d.numbers(q.sql), condition))
		err := e.run.eachNumber(ctx, q, sql, func(id int64) error {
			m.add(id)
			return nil
		})
		if err != nil && !q.optional {
			return err
		}
	}

	first := m.findStrays()
	switch {
	case first == nil:
		return nil
	case *first == to:
		return m.refusal(to, fmt.Sprintf("the ID %d follows a large gap", to))
	}

	return m.refusal(to, fmt.Sprintf("the IDs from %d to %d follow a large gap", *first, to))
}

// storable limits the range of a sequence to the type of the stored IDs.
func (e *evidence) storable(p sequence.Params) sequence.Params {
	if len(e.queries) > 0 && e.widest.fits(p.Start) {
		p.Min = max(p.Min, e.widest.lowest)
		p.Max = min(p.Max, e.widest.highest)
	}
	return p
}

// unaggregated adds queries for the columns of each aggregate, whose one result would look like a stray.
func (e *evidence) unaggregated(queries []query) []query {
	all := slices.Clone(queries)
	for _, c := range e.columns {
		if c.isNumber && aggregate.MatchString(c.query.sql.String()) {
			q := c.query
			q.optional = true // The role may be able to read only a view of the table.
			q.sql = c.selectAll()
			all = append(all, q)
		}
	}

	return all
}
