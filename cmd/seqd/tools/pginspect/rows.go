package pginspect

import (
	"context"
	"fmt"
	"math"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/engine/sequence"
)

// A table can contain values that its sequence has yet to return. After an import, the sequence must move past them.
// But they can also be placeholders such as 2147483647, the range of another server, or the positive IDs of a sequence
// that was restarted at a negative value. Moving past those would exhaust the sequence or cause duplicates, so they are
// set aside. They still exist, so the sequence must never return them without a warning.

// DefaultMaxGap is the largest gap between two values across which a sequence is moved, unless the user raises it.
const DefaultMaxGap = 10_000

// MaxGap returns atLeast, or four increments of s if that is more.
func (s *Sequence) MaxGap(atLeast uint64) uint64 {
	return max(atLeast, 4*min(s.step(), math.MaxInt64/4))
}

// Negative reports whether s counts up and has yet to reach zero. Restarting at the lowest negative value is a common
// remedy for overflow, so such a position can be more recent than a positive one.
func (s *Sequence) Negative() bool {
	next, more := s.Next()
	return s.Ascending() && more && next < 0
}

// RowSearch asks for the values that the columns of a sequence hold in a range.
type RowSearch struct {
	Sequence *Sequence // supplies the columns and the direction; its position is ignored
	From, To int64     // the first and the last value of the range, in the sequence's direction
	MaxGap   uint64    // the largest difference between neighboring values that both count
	// Leap makes values count even after a larger gap, if they are in the first half of the remaining values and are
	// not placeholders.
	Leap bool
}

// Ahead returns the search for all values that s has yet to return. It includes the values just before the next one,
// which a pooled allocator may use.
func (s *Sequence) Ahead() RowSearch {
	from := s.Last
	if s.Called && s.Last != s.Limit(nil) {
		from = s.forward(s.Last, 1)
	}
	return RowSearch{Sequence: s, From: from, To: s.Limit(nil), MaxGap: s.MaxGap(DefaultMaxGap)}
}

// forward returns the value that is n after the given one, in the direction of s. The result must fit in an int64.
func (s *Sequence) forward(value int64, n uint64) int64 {
	if s.Ascending() {
		return value + int64(n)
	}
	return value - int64(n)
}

// Row is a sequence value that a column holds.
type Row struct {
	Value  int64
	Column *Column
}

// Rows is the result of a RowSearch. A field is nil if there is no such value.
type Rows struct {
	Near *Row // the furthest value that counts, and that the sequence must move past
	// Far is the first value that is set aside. It follows a large gap, or is not negative although the search began
	// below zero.
	Far         *Row
	Gap         uint64 // the smallest MaxGap with which Far would count; 0 if it never would
	Placeholder bool   // whether Far and all values after it are placeholders; see placeholder.go
	Untrusted   *Row   // the first value after Near in an untrusted column
}

// HasAside reports whether a value after r.Near was set aside.
func (r Rows) HasAside() bool { return r.Far != nil || r.Untrusted != nil }

// SetAside describes the values that do not count.
func (r Rows) SetAside() (all []Aside) {
	if far := r.Far; far != nil && r.Gap == 0 {
		all = append(all, Aside{
			far.Column,
			fmt.Sprintf("contains %d, which the sequence must not reach when it has used up the negative values. "+
				"Widen the column and advance the sequence before then", far.Value),
		})
	} else if far != nil {
		all = append(all, Aside{
			far.Column,
			fmt.Sprintf("contains %d after a large gap, so the sequence is not advanced past it. "+
				"It may be a placeholder or another server's ID; the sequence must not reach it", far.Value),
		})
	}

	if u := r.Untrusted; u != nil {
		all = append(all, Aside{
			u.Column,
			fmt.Sprintf("contains %d, but the sequence is not advanced past it, because the table's owner %s has no privilege on the sequence. "+
				"If the table is in use, grant that role USAGE on the sequence; otherwise drop the column's default",
				u.Value, u.Column.Table.Owner),
		})
	}

	return all
}

// ReadRows returns the result of each search. It does not search the columns of a sequence with CYCLE. See
// ReadValuesAhead for the argument unindexed and for tables that cannot be read.
//
// In a database that is in use, a row may have been inserted after its sequence was read. Read the position again
// before concluding that the sequence is behind.
func (db *Database) ReadRows(
	ctx context.Context, conn *pgclient.Conn, searches []RowSearch, unindexed int64,
) ([]Rows, error) {
	results := make([]Rows, len(searches))
	spans := make([]*span, len(searches))
	for i, q := range searches {
		spans[i] = q.span(false)
		if q.belowZero() {
			spans[i].to = -1
		}
	}

	if err := db.searchSpans(ctx, conn, spans, unindexed, true); err != nil {
		return nil, err
	}

	var firsts []*span // searches for the first value that is set aside
	var into []**Row
	for i, q := range searches {
		s := q.Sequence
		r := &results[i]
		var err error
		if *r, err = db.splitAtGap(ctx, conn, q, spans[i], unindexed); err != nil {
			return nil, err
		}

		if q.belowZero() && r.Far == nil {
			q.From = 0 // No negative value is left.
			if r.Near == nil || sequence.Distance(r.Near.Value, 0) > s.step() {
				firsts = append(firsts, q.span(false))
				into = append(into, &r.Far)
			} else if rest, err := db.ReadRows(ctx, conn, []RowSearch{q}, unindexed); err != nil {
				return nil, err
			} else {
				r.Far = rest[0].Far
				r.Gap = rest[0].Gap
				r.Placeholder = rest[0].Placeholder
				if rest[0].Near != nil {
					r.Near = rest[0].Near
				}
			}
		}

		untrusted := searches[i].span(true)
		if r.Near != nil && r.Near.Value == q.To {
			continue
		} else if r.Near != nil {
			untrusted.from = s.forward(r.Near.Value, 1)
		}

		firsts = append(firsts, untrusted)
		into = append(into, &r.Untrusted)
	}

	err := db.searchSpans(ctx, conn, firsts, unindexed, false)
	for i, p := range firsts {
		*into[i] = p.found
	}

	return results, err
}

// belowZero reports whether q begins at a negative value and crosses zero.
func (q RowSearch) belowZero() bool { return q.From < 0 && q.To >= 0 && q.Sequence.Ascending() }

// span returns the range of q in either the trusted or the untrusted columns.
func (q RowSearch) span(untrusted bool) *span {
	columns := slices.DeleteFunc(slices.Clone(q.Sequence.Columns), func(c *Column) bool {
		return c.Untrusted != untrusted
	})
	return &span{sequence: q.Sequence, columns: columns, from: q.From, to: q.To}
}

// splitAtGap divides the values of a span, whose furthest value has been found, at the first large gap.
func (db *Database) splitAtGap(
	ctx context.Context, conn *pgclient.Conn, q RowSearch, all *span, unindexed int64,
) (Rows, error) {
	if all.found == nil {
		return Rows{}, nil
	}

	s := q.Sequence
	maxGap := q.MaxGap
	capacity, _ := s.Unfed().OwnCapacity()
	if s.Later(q.From, capacity) {
		capacity = s.Unfed().Ceiling()
	}

	half := sequence.Distance(q.From, s.earlier(capacity, all.to)) / 2
	if maxGap == s.MaxGap(DefaultMaxGap) { // If few values remain, even a small gap can lead to a placeholder.
		maxGap = min(maxGap, s.MaxGap(sequence.Distance(q.From, capacity)/2))
	}

	reach := maxGap
	if q.Leap && !s.Later(q.From, capacity) {
		reach = max(reach, half)
	}

	r, err := db.cutPlaceholders(ctx, conn, all, maxGap, unindexed)
	if r.Placeholder {
		r.Gap = max(r.Gap, q.MaxGap+1)
	}

	r.Near = all.found
	if err != nil || r.Near == nil || sequence.Distance(q.From, r.Near.Value) <= reach {
		return r, err
	}

	near := *all
	start := q.From
	if reach > maxGap {
		near.to = s.forward(q.From, reach)
		if err := db.searchSpans(ctx, conn, []*span{&near}, unindexed, true); err != nil {
			return Rows{}, err
		} else if near.found != nil {
			start = near.found.Value
		}
	}

	var seqd bool
	if err := conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_settings WHERE name = 'seqd.max_staleness')").
		Scan(&seqd); err != nil {
		return Rows{}, err
	}

	gap, err := db.readGap(ctx, conn, gapSearch{
		Sequence:  all.dense(),
		From:      start,
		MaxGap:    maxGap,
		Unindexed: unindexed,
		Scan:      seqd,
	})
	if err != nil {
		return Rows{}, err
	}

	near.to = gap.Before
	err = db.searchSpans(ctx, conn, []*span{&near}, unindexed, true)
	r.Near = near.found

	if gap.Column != nil {
		r.Far = &Row{gap.After, gap.Column}
		r.Gap = max(sequence.Distance(gap.Before, gap.After), q.MaxGap+1)
		r.Placeholder = false
	}

	return r, err
}

// span is a range of sequence values in some of the sequence's columns. It includes both ends.
type span struct {
	sequence *Sequence
	columns  []*Column
	from, to int64
	found    *Row // the result of the last search; nil if the range is empty
	complete bool // whether the last search could read all rows
}

// dense returns a sequence that has yet to return every value of the span.
func (p *span) dense() *Sequence {
	s := *p.sequence
	s.Columns = p.columns
	s.Note = nil
	s.Last = p.from
	s.Called = false
	s.Read = true

	if s.Ascending() {
		s.Increment = 1
		s.Min = p.from
		s.Max = p.to
	} else {
		s.Increment = -1
		s.Min = p.to
		s.Max = p.from
	}

	return &s
}

// searchSpans finds the first value of each span, or the last one if "last" is set.
func (db *Database) searchSpans(
	ctx context.Context, conn *pgclient.Conn, spans []*span, unindexed int64, last bool,
) error {
	view := Database{SearchNonUnique: db.SearchNonUnique}
	spanOf := map[*Sequence]*span{}
	for _, p := range spans {
		p.found = nil
		p.complete = !p.sequence.Cycle
		if !p.sequence.Later(p.from, p.to) {
			s := p.dense()
			view.Sequences = append(view.Sequences, s)
			spanOf[s] = p
		}
	}

	checks := view.planChecks(unindexed)
	var searches []*search
	for _, c := range checks {
		searches = append(searches, c.searches(c.Sequence.Last, false, last)...)
	}

	err := runSearches(ctx, conn, searches, func(s *search, value int64) {
		p := spanOf[s.check.Sequence]
		if p.found == nil || (value != p.found.Value && p.sequence.Later(value, p.found.Value) == last) {
			p.found = &Row{value, s.check.Column}
		}
	})

	for _, c := range checks {
		if c.unread != "" {
			spanOf[c.Sequence].complete = false
		}
	}

	db.recordUnread(checks)
	return err
}

// recordUnread adds the columns that the checks could not read to db.Unread, unless they are already there.
func (db *Database) recordUnread(checks []*check) {
	known := map[Unread]bool{}
	for _, u := range db.Unread {
		known[u] = true
	}

	for _, c := range checks {
		if u := (Unread{What: c.Column.String(), Why: c.unread}); c.unread != "" && !known[u] {
			db.Unread = append(db.Unread, u)
			known[u] = true
		}
	}
}
