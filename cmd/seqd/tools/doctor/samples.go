package doctor

import (
	"cmp"
	"context"
	"slices"

	"seqd/cmd/seqd/tools/pginspect"
)

// sample holds the stored values of a sequence that are closest to one end of its range.
type sample struct {
	values   []int64 // distinct values, beginning at that end
	complete bool    // whether the columns hold no other values in the range
}

// sampleEnds reads, for each sequence, up to "size" values in the range "between" that are closest to its end "to". It
// omits a sequence unless all its columns can be searched. The samples only serve notes, so failures are not recorded.
func (e *examiner) sampleEnds(
	ctx context.Context,
	sequences []*pginspect.Sequence,
	size int,
	between func(*pginspect.Sequence) (from, to int64),
) (map[*pginspect.Sequence]sample, error) {
	var all []*pginspect.NewestSearch
	searches := map[*pginspect.Sequence][]*pginspect.NewestSearch{}
	for _, s := range sequences {
		if !s.Read || len(s.Copies)+len(s.Unverified()) > 0 ||
			slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return c.WhyNotSearchable() != "" }) {
			continue
		}

		from, to := between(s)
		toward := *s
		toward.Increment = int64(cmp.Or(cmp.Compare(to, from), 1))

		for _, c := range s.Columns {
			q := &pginspect.NewestSearch{Sequence: &toward, Column: c, From: from, To: to, Limit: size}
			all = append(all, q)
			searches[s] = append(searches[s], q)
		}
	}

	var db pginspect.Database
	if err := db.ReadNewest(ctx, e.conn, all, e.scan); err != nil {
		return nil, err
	}

	samples := map[*pginspect.Sequence]sample{}
	for s, columns := range searches {
		unread := func(u pginspect.Unread) bool {
			return slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return c.String() == u.What })
		}
		if !slices.ContainsFunc(db.Unread, unread) {
			samples[s] = merge(columns)
		}
	}

	return samples, nil
}

// merge combines the results of the searches in the columns of one sequence.
func merge(searches []*pginspect.NewestSearch) sample {
	var values []int64
	for _, q := range searches {
		for _, r := range q.Found {
			values = append(values, r.Value)
		}
	}

	slices.Sort(values)
	if searches[0].Sequence.Ascending() {
		slices.Reverse(values)
	}

	size := searches[0].Limit

	// Beyond that many values, a column whose search was cut off may have values that are missing here.
	return sample{complete: len(values) < size, values: slices.Compact(values[:min(len(values), size)])}
}
