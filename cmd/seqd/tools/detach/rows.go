package detach

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// inspectTimeout limits each reading of a database's catalog or tables.
const inspectTimeout = 5 * time.Minute

// inspection searches the columns of the sequences that are about to be detached.
type inspection struct {
	db   *database
	scan int64 // Size in bytes of the largest table to read without an index.
	err  error // Why the rows could not be read.
}

// inspect sets member.original, and determines which columns count.
func inspect(ctx context.Context, db *database, members []*member, scan int64) *inspection {
	var originals []*pginspect.Sequence
	for _, m := range members {
		m.original = m.s.Unfed()
		originals = append(originals, m.original)
	}

	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	return &inspection{db: db, scan: scan, err: db.ReadRetired(ctx, db.conn, originals, scan)}
}

// unread returns an error if the sequence m or one of its columns could not be read.
func (in *inspection) unread(m *member) error {
	if in.err != nil {
		return fmt.Errorf("cannot inspect the database: %s", pgclient.Reason(in.err))
	}

	for _, u := range in.db.Unread {
		if u.What == m.s.String() ||
			slices.ContainsFunc(m.s.Columns, func(c *pginspect.Column) bool { return u.What == c.String() }) {
			return fmt.Errorf("cannot check %s", u)
		}
	}

	return nil
}

// readRows searches the columns of each sequence for the values after the forward coordinate that startAfter returns.
// It stores the furthest value that counts in member.rows, and returns the values that are set aside. A leap across a
// large gap causes a warning.
func (in *inspection) readRows(
	ctx context.Context, members []*member, startAfter func(*member) (at int64, leap bool),
) map[*member]pginspect.Rows {
	var searches []pginspect.RowSearch
	var searched []*member
	for _, m := range members {
		s := m.original
		if at, leap := startAfter(m); at < bounds(s).last {
			q := s.Ahead()
			q.From = m.direction().convert(at + 1)
			q.Leap = leap
			searches = append(searches, q)
			searched = append(searched, m)
		}
	}

	found := map[*member]pginspect.Rows{}
	var steps []pginspect.RowSearch
	var leaping []*member
	for i, rows := range in.search(ctx, searches) {
		m := searched[i]
		q := searches[i]
		found[m] = rows
		if rows.Near == nil {
			continue
		}

		m.rows = max(m.rows, m.direction().convert(rows.Near.Value))
		if q.Leap && distance(m.direction().convert(q.From), m.rows) > q.MaxGap {
			q.To = rows.Near.Value
			q.Leap = false
			steps = append(steps, q)
			leaping = append(leaping, m)
		}
	}

	for i, rows := range in.search(ctx, steps) {
		if m := leaping[i]; rows.Gap > 0 {
			m.setAside([]pginspect.Aside{{
				Column: rows.Far.Column,
				Why: fmt.Sprintf("contains %d after a gap of %d values. "+
					"The sequence skips the gap and continues after %d", rows.Far.Value, rows.Gap, steps[i].To),
			}})
		}
	}

	return found
}

// search returns the result of each search, or nothing if the inspection has failed.
func (in *inspection) search(ctx context.Context, searches []pginspect.RowSearch) (results []pginspect.Rows) {
	if len(searches) == 0 || in.err != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	results, in.err = in.db.ReadRows(ctx, in.db.conn, searches, in.scan)
	return results
}

// maxPlaceholders is the maximum number of placeholders that a sequence passes.
const maxPlaceholders = 4

// passNearPlaceholders continues the searches after each placeholder that is in the first hundredth of
// the remaining values. Ending the sequence there would cost it almost all of its range.
func (in *inspection) passNearPlaceholders(ctx context.Context, found map[*member]pginspect.Rows) {
	for range maxPlaceholders {
		resume := map[*member]int64{}
		for m, rows := range found {
			if !rows.Placeholder {
				continue
			}

			d := m.direction()
			limit, _ := m.original.OwnCapacity()
			if far := d.convert(rows.Far.Value); distance(position(m.s), far) < distance(far, d.convert(limit))/100 {
				resume[m] = far - 1
				m.setAside([]pginspect.Aside{{
					Column: rows.Far.Column,
					Why: fmt.Sprintf("contains %d after a large gap. The sequence continues after it",
						rows.Far.Value),
				}})
			}
		}

		maps.Copy(found, in.readRows(ctx, slices.Collect(maps.Keys(resume)), func(m *member) (int64, bool) {
			return resume[m], false
		}))
	}
}
