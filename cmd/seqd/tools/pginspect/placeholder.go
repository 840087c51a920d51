package pginspect

import (
	"context"
	"math"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/engine/sequence"
)

// A placeholder is an ID that was chosen because it is the largest that fits some width, such as 999999999 or
// 2147483647. It is recognized by that form, and by the large gap that precedes it. The gap alone would not do, because
// it also precedes the first IDs of another database's range.

// placeholderRange is the number of IDs just below a power of ten or two that can be placeholders.
const placeholderRange = 100

// placeholdersAround returns the range of possible placeholders that contains value, or false if there is none.
func placeholdersAround(value int64) (interval, bool) {
	size := sequence.Distance(value, 0)
	for _, base := range []uint64{10, 2} {
		power := base
		for power <= size && power <= math.MaxUint64/base {
			power *= base
		}

		if power <= DefaultMaxGap || power <= size || power-size > placeholderRange {
			continue
		}
		if value < 0 {
			return interval{-int64(power - 1), -int64(power - placeholderRange)}, true
		}

		return interval{int64(power - placeholderRange), int64(power - 1)}, true
	}

	return interval{}, false
}

// cutPlaceholders shortens a span, whose furthest value has been found, so that it ends before the placeholders. It
// returns the first of them as Rows.Far, or the zero Rows if there is none.
func (db *Database) cutPlaceholders(
	ctx context.Context, conn *pgclient.Conn, all *span, maxGap uint64, unindexed int64,
) (r Rows, err error) {
	s := all.sequence
	for all.found != nil && sequence.Distance(all.from, all.found.Value) > maxGap {
		around, ok := placeholdersAround(all.found.Value)
		edge := s.earlier(around.lowest, around.highest)
		if !ok || !s.Later(edge, all.from) {
			break
		}

		before := *all
		among := *all
		before.to, among.from = s.forward(edge, math.MaxUint64), edge // One value backward.
		if err := db.searchSpans(ctx, conn, []*span{&before}, unindexed, true); err != nil {
			return r, err
		}
		if err := db.searchSpans(ctx, conn, []*span{&among}, unindexed, false); err != nil {
			return r, err
		}

		previous := all.from
		if before.found != nil {
			previous = before.found.Value
		}
		if among.found == nil || sequence.Distance(previous, among.found.Value) <= maxGap {
			break
		}

		*all, r = before, Rows{Far: among.found, Gap: sequence.Distance(previous, among.found.Value), Placeholder: true}
	}

	return r, nil
}
