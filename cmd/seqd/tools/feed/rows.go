package feed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// readRows searches the columns of each sequence for the values after the forward coordinate that startAfter returns.
// It stores the furthest value that counts in member.rows, and returns the values that are set aside. A leap across a
// large gap causes a warning.
func (in *inspection) readRows(
	ctx context.Context, members []*member, startAfter func(*member) (at int64, leap bool),
) map[*member]pginspect.Rows {
	var searches []pginspect.RowSearch
	var searched []*member
	for _, m := range members {
		s := in.sequences[m.s.OID]
		if at, leap := startAfter(m); s != nil && at < bounds(s).last {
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
	if len(searches) > 0 {
		in.query(ctx, func(ctx context.Context, conn *pgclient.Conn) (err error) {
			results, err = in.db.ReadRows(ctx, conn, searches, in.scan)
			return err
		})
	}

	return results
}

// rowSearches is the maximum number of times that the columns of a sequence are searched for one block.
const rowSearches = 4

// checkRows keeps the next block of each sequence clear of the values in its columns. The block begins after the values
// that count, and ends before a value that is set aside, such as a placeholder. When the blocks have come close to such
// a value, they continue after it. One database can move the blocks of a whole job, so each round covers all databases.
func checkRows(ctx context.Context, inspections map[*database]*inspection, members []*member) {
	found := map[*member]pginspect.Rows{}
	read := func(members []*member, after func(*member) (int64, bool)) {
		for db, candidates := range candidatesByDatabase(members) {
			maps.Copy(found, inspections[db].readRows(ctx, candidates, after))
		}
	}

	read(members, func(m *member) (int64, bool) {
		if m.need == needFirst || m.need == needBounds {
			return position(m.s), true
		}
		return max(position(m.s), m.group.reached), false
	})

	for n := 1; ; n++ {
		resume := map[*member]int64{}
		for _, j := range formJobs(members) {
			j.planSearches(found, resume)
		}

		if len(resume) == 0 || n == rowSearches {
			break
		}

		maps.DeleteFunc(found, func(m *member, _ pginspect.Rows) bool {
			_, again := resume[m]
			return again
		})

		read(slices.Collect(maps.Keys(resume)), func(m *member) (int64, bool) { return resume[m], false })
	}

	for m, rows := range found {
		m.untrusted = rows.Untrusted
		if rows.Far != nil {
			far := m.direction().convert(rows.Far.Value)
			if distance(far, m.limit) > widthOf(m.s, m.size) {
				m.outerLimit = new(m.limit)
			}
			m.limit = min(m.limit, far-1)
		}

		m.setAside(rows.SetAside())
	}
}

// planSearches sets member.reach. For each member whose columns must be searched again, it stores in resume the forward
// coordinate after which to search.
func (j job) planSearches(found map[*member]pginspect.Rows, resume map[*member]int64) {
	at := max(j.after(), j[0].group.reached)
	reach := at
	for _, m := range j {
		reach += int64(min(widthOf(m.s, m.size), distance(reach, m.limit)))
	}

	for _, m := range j {
		rows, d := found[m], m.direction()
		m.reach = reach

		if rows.Untrusted != nil && d.convert(rows.Untrusted.Value) <= at {
			resume[m] = at
		} else if rows.Far != nil {
			if far := d.convert(rows.Far.Value); far <= reach && distance(at, far) < distance(far, m.limit) {
				resume[m] = max(at, far-1)
			}
		}
	}
}

// untrustedInReach returns an error if the first blocks of the job could contain a value of an untrusted column. Such a
// value must not advance the sequence, so the user has to decide.
func (m *member) untrustedInReach() error {
	if u := m.untrusted; u != nil && m.direction().convert(u.Value) <= m.reach {
		return errors.New(untrustedText(u))
	}
	return nil
}

func untrustedText(u *pginspect.Row) string {
	return pginspect.Rows{Untrusted: u}.SetAside()[0].String()
}

// passNearPlaceholders continues the searches of seqd return after each placeholder that is in the first hundredth of
// the remaining values. Ending the sequence there would cost it almost all of its range.
func (in *inspection) passNearPlaceholders(ctx context.Context, found map[*member]pginspect.Rows) {
	for range rowSearches {
		resume := map[*member]int64{}
		for m, rows := range found {
			if !rows.Placeholder {
				continue
			}

			d := m.direction()
			limit, _ := in.sequences[m.s.OID].OwnCapacity()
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
