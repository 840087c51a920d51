package seqsync

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pginspect"
)

// row is a sequence value that a column holds.
type row struct {
	at     point
	column *pginspect.Column
}

func (r *row) describe(s *pginspect.Sequence, side string) string {
	return fmt.Sprintf("column %s on the %s contains %d", r.column.SQL(), side, r.at.value(s))
}

// rows describes the values that the columns of a sequence hold after its position.
//
// Values that follow a large gap often belong to another server's range, or are markers such as 999999999. Moving a
// sequence past them could cause duplicates or exhaust it, so they are only reported.
type rows struct {
	near *row // furthest value before the first large gap; nil if there is none
	far  *row // furthest value after that gap; nil if there is none
}

// search is the state of the search for the rows of one pair on one side.
type search struct {
	*pair
	sequence *pginspect.Sequence // source or target
	start    func() point        // first point at which a row matters
	result   *rows
}

// reach returns the last point that is not separated by a large gap from the rows found so far. The permitted gap
// grows with the range that those rows cover, so that the number of queries is logarithmic in that range.
func (s *search) reach(maxGap uint64) point {
	start, gap := s.start(), steps(s.target, maxGap)
	if near := s.result.near; near != nil && near.at >= start {
		return near.at.plus(max(gap, uint64(near.at-start))).plus(1)
	}
	return start.plus(gap)
}

// searchRows sets the result of each search. Unless a table has rows far ahead, it needs a single probe.
func (db *database) searchRows(ctx context.Context, searches []*search, o Options) error {
	furthest, err := db.probe(ctx, searches, o.Scan, func(*search) point { return end })
	for i, s := range searches {
		*s.result = rows{far: furthest[i]}
	}
	for err == nil {
		var open []*search
		for _, s := range searches {
			if far := s.result.far; far != nil && far.at > s.reach(o.MaxGap) {
				open = append(open, s)
			} else if far != nil {
				*s.result = rows{near: far}
			}
		}
		if len(open) == 0 {
			break
		}
		furthest, err = db.probe(ctx, open, o.Scan, func(s *search) point { return s.reach(o.MaxGap) })
		searches = nil
		for i, s := range open {
			if found, near := furthest[i], s.result.near; found != nil && (near == nil || found.at > near.at) {
				s.result.near, searches = found, append(searches, s)
			}
		}
	}
	return err
}

// probe returns for each search the furthest row after the sequence's position, up to the point that bound returns,
// or nil. It updates the position of each sequence that has such a row, so that a row which a concurrent session
// has just inserted is never ahead of the position.
func (db *database) probe(ctx context.Context, searches []*search, scan int64, bound func(*search) point) ([]*row, error) {
	view := *db.Database
	view.Sequences, view.Unread = nil, nil
	index := map[*pginspect.Sequence]int{}
	for i, s := range searches {
		// Search every value that the target can reach, whatever the increment and the bounds on this side are.
		dense := *s.sequence
		dense.Note, dense.References = nil, nil
		limit, _ := s.limit()
		last := min(bound(s), pointOf(s.target, limit)).value(s.target)
		if dense.Ascending() {
			dense.Increment, dense.Max = 1, last
		} else {
			dense.Increment, dense.Min = -1, last
		}
		if !dense.Later(dense.Last, last) {
			view.Sequences, index[&dense] = append(view.Sequences, &dense), i
		}
	}
	conflicts, err := view.ReadFurthest(ctx, db.conn, scan)
	db.Unread = append(db.Unread, view.Unread...)
	furthest := make([]*row, len(searches))
	for _, c := range conflicts {
		i := index[c.Sequence]
		s := searches[i].sequence
		s.Last, s.Called = c.Sequence.Last, c.Sequence.Called
		if at := pointOf(s, c.Furthest); furthest[i] == nil || at > furthest[i].at {
			furthest[i] = &row{at, c.Column}
		}
	}
	return furthest, db.wrap(err)
}

// readSourceRows searches the source's rows. They can be ahead of the source's own sequence, for example if the
// application gets its IDs from seqd.
func readSourceRows(ctx context.Context, source *database, pairs []*pair, o Options) error {
	var searches []*search
	for _, p := range pairs {
		if p.source != nil && p.failure == "" && !p.cycles() {
			searches = append(searches, &search{p, p.source, p.sourceRowsStart, &p.sourceRows})
		}
	}
	return source.searchRows(ctx, searches, o)
}

// readTargetRows searches the target's rows, and then checks that each goal is within the target's limits.
func readTargetRows(ctx context.Context, target *database, pairs []*pair, o Options) error {
	var searches []*search
	for _, p := range pairs {
		if p.failure == "" && !p.target.Cycle {
			searches = append(searches, &search{p, p.target, p.targetRowsStart, &p.targetRows})
		}
	}
	err := target.searchRows(ctx, searches, o)
	for _, p := range pairs {
		p.checkLimit()
	}
	return err
}
