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
// Values that follow a large gap often belong to another server's range, or are placeholders such as 999999999. Moving a
// sequence past them could cause duplicates or exhaust it, so they are only reported.
type rows struct {
	near *row   // furthest value before the first large gap; nil if there is none
	far  *row   // first value after that gap; nil if there is none
	gap  uint64 // smallest --max-gap with which the sequence would move past far
}

// search is the state of the search for the rows of one pair on one side.
type search struct {
	*pair
	sequence *pginspect.Sequence // source or target
	start    func() point        // first point at which a row matters
	result   *rows
}

// maxGap returns the largest gap that the target is moved across. With a large INCREMENT, a few unused values already
// leave a gap of more than --max-gap. The rule is the same as in seqd doctor.
func (s *search) maxGap(o Options) uint64 { return max(o.MaxGap, steps(s.target, 4)) }

// dense returns a copy of the sequence that covers every value to search. The copy has an INCREMENT of 1 or -1. It
// ends at bound, or at the target's limit if that comes first.
func (s *search) dense(bound point) *pginspect.Sequence {
	limit, _ := s.limit()
	bound = min(bound, pointOf(s.target, limit))
	if s.sequence == s.source && hasExplicitLimit(s.source) { // Rows beyond that limit belong to another site.
		bound = min(bound, pointOf(s.source, s.source.Limit(nil)))
	}
	dense := *s.sequence
	dense.Note, dense.References = nil, nil
	if dense.Ascending() {
		dense.Increment, dense.Max = 1, bound.value(s.target)
	} else {
		dense.Increment, dense.Min = -1, bound.value(s.target)
	}
	return &dense
}

// hasExplicitLimit reports whether the user has limited s to a range of its own. The end of a block from seqd feed is
// not such a limit. Neither is the limit of the data type, because the column may have been widened without s.
func hasExplicitLimit(s *pginspect.Sequence) bool {
	lowest, highest := s.Type.Bounds()
	return s.Note == nil && s.Limit(nil) != lowest && s.Limit(nil) != highest
}

// searchRows sets the result of each search. It looks for gaps only in the tables that have rows far ahead.
func (db *database) searchRows(ctx context.Context, searches []*search, o Options) error {
	furthest, err := db.probe(ctx, searches, o.Scan, func(*search) point { return end })
	if err != nil {
		return err
	}
	var distant []*search
	beforeGap := map[*search]point{}
	for i, s := range searches {
		*s.result = rows{}
		if furthest[i] == nil || furthest[i].at <= s.start().plus(s.maxGap(o)) {
			s.result.near = furthest[i]
			continue
		}
		gap, err := db.ReadGap(ctx, db.conn, pginspect.GapSearch{
			Sequence: s.dense(end), From: s.start().value(s.target), MaxGap: s.maxGap(o), Unindexed: o.Scan, Scan: db.isSeqd,
		})
		if err != nil {
			return db.wrap(err)
		}
		distant, beforeGap[s] = append(distant, s), pointOf(s.target, gap.Before)
		if gap.Column != nil {
			after := pointOf(s.target, gap.After)
			*s.result = rows{far: &row{after, gap.Column}, gap: uint64(after - beforeGap[s])}
		}
	}
	furthest, err = db.probe(ctx, distant, o.Scan, func(s *search) point { return beforeGap[s] })
	for i, s := range distant {
		s.result.near = furthest[i]
	}
	return err
}

// probe finds the furthest row of each search, between the sequence's position and the point that bound returns. The
// result is nil for a search that has no such row.
//
// If probe finds a row, it reads the sequence's position again. Otherwise a row that another session has just
// inserted would appear to be ahead of the sequence.
func (db *database) probe(ctx context.Context, searches []*search, scan int64, bound func(*search) point) ([]*row, error) {
	view := *db.Database
	view.Sequences, view.Unread = nil, nil
	index := map[*pginspect.Sequence]int{}
	for i, s := range searches {
		if dense := s.dense(bound(s)); !dense.Later(dense.Last, dense.Limit(nil)) {
			view.Sequences, index[dense] = append(view.Sequences, dense), i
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
