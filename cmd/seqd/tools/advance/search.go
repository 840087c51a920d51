package advance

import (
	"context"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// furthestID is the ID that a sequence reaches last, with its position. The two differ only if the sequence is
// shuffled.
type furthestID struct{ id, position int64 }

// search is one reading of the queries of an ordinary counter.
type search struct {
	*ordinaryJob
	furthest *furthestID    // nil if the queries return no ID
	seqd     sequence.State // the counter's position after the queries have run

	count     int64 // number of shuffled IDs
	positions *move // of the shuffled IDs
}

// search runs all queries. If ownOnly is set, it ignores the IDs of another, interleaved generator, which may be far
// ahead. Advancing passes them too, because an application that reserves a block with each call stores the values
// between those of the sequence.
func (j *ordinaryJob) search(ctx context.Context, ownOnly bool) (*search, error) {
	d := j.sequence
	s := &search{ordinaryJob: j}

	var own *sequence.State // a position of the counter, if only its own IDs count
	needsFilter := ownOnly && isInterleaved(d.Params)
	if needsFilter || d.values == "shuffled" {
		at, err := d.position(ctx)
		if err != nil {
			return nil, err
		}

		if needsFilter {
			own = &at
		} else {
			s.positions = newMove(d.Params, at, d.Max, d.Max, j.run.MaxGap)
		}
	}

	var err error
	for _, q := range j.entry.ordinary {
		if d.values == "shuffled" {
			err = s.findShuffled(ctx, q)
		} else {
			err = s.findLast(ctx, q, own)
		}
		if err != nil {
			return nil, err
		}
	}

	s.seqd, err = d.position(ctx)
	return s, err
}

// note keeps an ID if it is the furthest so far.
func (s *search) note(id, position int64) {
	if s.furthest == nil || isAhead(s.sequence.Params, after(s.furthest.position), position) {
		s.furthest = &furthestID{id, position}
	}
}

// findLast finds a query's furthest ID. The database uses an index for that, if there is one. If own is not nil, only
// the IDs count that the counter can reach from that position.
func (s *search) findLast(ctx context.Context, q query, own *sequence.State) error {
	d := s.run.dialect(q)
	sql := d.selectFurthest(s.sequence.Increment, d.numbers(q.sql))
	if own != nil {
		sql += pgsql.Format(" WHERE (%s - (%d)) %% (%d) = 0",
			pgsql.Format(d.exact, pgsql.Text("v")), own.LastValue, s.sequence.Increment)
	}

	return s.run.eachNumber(ctx, q, sql, func(id int64) error {
		s.note(id, id)
		return nil
	})
}

// shuffledBatch is the number of IDs whose positions one statement computes.
const shuffledBatch = 20000

// findShuffled finds the positions of all IDs of a query. IDs below the range are from an earlier range, to which the
// sequence never returns.
func (s *search) findShuffled(ctx context.Context, q query) error {
	d := s.sequence
	batch := make([]int64, 0, shuffledBatch)

	dialect := s.run.dialect(q)
	sql := dialect.selectAll(dialect.numbers(q.sql)) + pgsql.Format(" WHERE v >= (%d)", d.Min)
	err := s.run.eachNumber(ctx, q, sql, func(id int64) error {
		if err := checkRange(d.Params, id); err != nil {
			return err
		}

		batch = append(batch, id)
		if len(batch) < shuffledBatch {
			return nil
		}

		err := s.locate(ctx, batch)
		batch = batch[:0]
		return err
	})
	if err != nil {
		return err
	}

	return s.locate(ctx, batch)
}

// locate asks seqd for the positions of shuffled IDs.
func (s *search) locate(ctx context.Context, ids []int64) error {
	d := s.sequence
	s.count += int64(len(ids))
	s.run.progress(": " + phrase.GroupedCount(s.count, "ID"))

	var id, position int64
	addPosition := func() {
		s.note(id, position)
		s.positions.add(position)
	}

	sql := "SELECT v, seqd.position_of(" + d.regclass() + ", v) FROM unnest($1::int8[]) v"
	err := d.target.ask(ctx, func(ctx context.Context) error {
		return d.target.conn.Each(ctx, sql, []any{&id, &position}, addPosition, ids)
	})
	return refuseIfDenied(err)
}
