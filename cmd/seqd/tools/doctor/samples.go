package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// sampleSize is the number of IDs that are read from one end of a sequence's columns.
const sampleSize = 5000

// sample holds the stored values of a sequence that are closest to one end of its range.
type sample struct {
	values   []int64 // distinct values, beginning at that end
	complete bool    // whether the columns hold no other values in the range
}

// readSamples sets the facts that explain why sequences use up their values.
func (e *examiner) readSamples(ctx context.Context, soon time.Duration) error {
	e.waste, e.vacancies = map[*pginspect.Sequence]waste{}, map[*pginspect.Sequence]vacancy{}
	cached := slices.DeleteFunc(slices.Clone(e.db.Sequences), func(s *pginspect.Sequence) bool { return s.Cache < minWastefulCache })
	newest, err := e.sampleEnds(ctx, cached, func(s *pginspect.Sequence) (from, to int64) { return origin(s.Unfed(), s.Last), s.Last })
	if err != nil {
		return err
	}
	if len(newest) > 0 {
		var sessions int
		if err := e.conn.QueryRow(ctx, "SELECT count(*) - 1 FROM pg_stat_activity WHERE datname = current_database()").Scan(&sessions); err != nil {
			return err
		}
		for s, rows := range newest {
			e.waste[s] = wasteOf(s, rows.values, sessions)
		}
	}
	exhausted := slices.DeleteFunc(slices.Clone(e.db.Sequences), func(s *pginspect.Sequence) bool {
		found := checkExhaustion(s, e.waste[s], soon)
		return len(found) == 0 || found[0].used < noteUsed || s.Note != nil || s.Cycle
	})
	if newest, err = e.sampleEnds(ctx, exhausted, usedRange); err != nil {
		return err
	}
	oldest, err := e.sampleEnds(ctx, exhausted, func(s *pginspect.Sequence) (from, to int64) {
		to, from = usedRange(s)
		return from, to
	})
	for s, rows := range newest {
		if first, ok := oldest[s]; ok {
			e.vacancies[s] = vacancyOf(s, first, rows)
		}
	}
	return err
}

// sampleEnds reads, for each sequence, the values in the range "between" that are closest to its end "to". It omits a
// sequence unless all its columns can be searched. The samples only serve notes, so failures are not recorded.
func (e *examiner) sampleEnds(ctx context.Context, sequences []*pginspect.Sequence, between func(*pginspect.Sequence) (from, to int64)) (map[*pginspect.Sequence]sample, error) {
	var all []*pginspect.NewestSearch
	searches := map[*pginspect.Sequence][]*pginspect.NewestSearch{}
	for _, s := range sequences {
		if !s.Read || len(s.Copies)+len(s.Unverified()) > 0 || slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return c.WhyNotSearchable() != "" }) {
			continue
		}
		from, to := between(s)
		toward := *s
		toward.Increment = int64(cmp.Or(cmp.Compare(to, from), 1))
		for _, c := range s.Columns {
			q := &pginspect.NewestSearch{Sequence: &toward, Column: c, From: from, To: to, Limit: sampleSize}
			all, searches[s] = append(all, q), append(searches[s], q)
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
	// Beyond sampleSize values, a column whose search was cut off may have values that are missing here.
	return sample{complete: len(values) < sampleSize, values: slices.Compact(values[:min(len(values), sampleSize)])}
}
