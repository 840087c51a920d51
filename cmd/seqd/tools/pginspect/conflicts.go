package pginspect

import (
	"context"
	"fmt"
	"math"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// Conflict describes values that a column already contains although its sequence has not reached them. All values
// are sequence values: the column's Formula has been inverted.
//
// With an INCREMENT other than 1 or -1, the sequence skips values, and a column can contain those for two reasons:
//   - Interleaved sites use the same INCREMENT with different offsets, and hold each other's rows. The skipped values
//     belong to the other sites and never collide.
//   - A pooled allocator, such as Hibernate's, turns each value v into a pool of IDs. With INCREMENT 50, the pool is
//     either v-49..v or v..v+49, and the database does not record which. Every skipped value is used.
type Conflict struct {
	Sequence *Sequence
	Column   *Column

	// First and Last are the first and the last future value of the sequence that will collide. A value collides if
	// the column contains it. If Pooled is set, a value also collides if the column contains any ID of its pool.
	// Calling setval with Last ends the conflict and keeps the sequence's offset. Both fields are 0 unless Collides
	// is set.
	First, Last int64
	// Furthest is the furthest value in the column within the sequence's bounds, even if the sequence would skip it.
	Furthest int64
	// Nearest is the first value in the column that the sequence or a pooled allocator may still generate.
	Nearest int64
	// Pooled reports whether the column seems to use the values that the sequence skips, as a pooled allocator or
	// an import does. It is false if the values seem to come from interleaved sites. See LooksPooled for the rule.
	Pooled bool
	// Collides reports whether the sequence will produce a value that the column contains. See ReadValuesAhead.
	Collides bool
}

// PastFurthest returns the sequence's first value that is at or past Furthest. If the sequence ends earlier, it
// returns the sequence's last value. After setval with the result, the column contains no future ID, even if the
// application uses a pooled allocator.
func (c Conflict) PastFurthest() int64 { return c.Sequence.roundUp(c.Furthest) }

// ReadValuesAhead finds the columns that contain values that their sequence has not reached. For each sequence in
// db.Sequences, it checks the columns that hold the sequence's values. A caller may first shorten db.Sequences or
// replace its elements with modified copies. If a sequence seems to have a conflict, its position is read again.
//
// If the sequence will skip all the values found in a column, Collides is false, and one of the following holds:
//   - Pooled is false. The values may belong to interleaved sites, or to a pooled allocator with small pools.
//   - Pooled is true, and Furthest is less than one INCREMENT before the sequence's next value v. With INCREMENT
//     50, that is harmless if the application uses the IDs v..v+49. It causes duplicates if the application uses
//     v-49..v.
//
// The argument unindexed is the maximum number of bytes to scan in a table that has no usable index. Larger tables
// are recorded in db.Unread. Foreign tables are not checked, because their rows are on another server.
func (db *Database) ReadValuesAhead(ctx context.Context, conn *pgclient.Conn, unindexed int64) ([]Conflict, error) {
	checks := db.planChecks(unindexed)
	all := slices.Clone(checks)

	checks, err := findFurthest(ctx, conn, checks)
	if err != nil {
		return nil, err
	}
	if err := examineSkipped(ctx, conn, checks); err != nil {
		return nil, err
	}
	if checks, err = db.confirm(ctx, conn, checks); err != nil {
		return nil, err
	}
	if err := findFirst(ctx, conn, checks); err != nil {
		return nil, err
	}

	db.recordUnread(all)
	var found []Conflict
	for _, c := range checks {
		found = append(found, c.Conflict)
	}

	return found, nil
}

// check holds the progress of looking for conflicting values in one column.
type check struct {
	Conflict
	parts    []tablePart // the parts of the table that can contain values ahead of the sequence
	furthest tablePart   // the part that contains Furthest
	exact    *int64      // the furthest value in the column that the sequence will return itself; nil if there is none
	unread   string      // the first reason why some rows could not be read; "" if there is none
}

// planChecks returns a check for each column that can have a conflict.
func (db *Database) planChecks(unindexed int64) (checks []*check) {
	for _, s := range db.Sequences {
		if _, more := s.Next(); !s.Read || !more || s.Cycle {
			continue
		}

		for _, column := range s.Columns {
			if !column.HoldsValues() ||
				(!column.Formula.Plain() && !column.Table.Unique(column.Number) && !db.SearchNonUnique) {
				continue // A non-unique column can contain values that look like results of its default but are not.
			}
			c := &check{Sequence: s, Column: column}
			c.parts, c.unread = column.parts(unindexed)
			checks = append(checks, c)
		}
	}

	return checks
}

// skips reports whether the sequence's increment skips values and the column stores the sequence's values
// unchanged. An ORM such as Hibernate may then fill the column with the skipped values.
func (c *check) skips() bool { return c.Column.Formula.Plain() && c.Sequence.step() > 1 }

// searchStart returns the first value that can be a conflict. Usually that is the sequence's next value v. With a
// larger increment, a pooled allocator may use the values just before v, so the result is v-increment+1.
func (c *check) searchStart() int64 {
	s := c.Sequence
	next, _ := s.Next()
	switch {
	case !c.skips():
		return next
	case s.Ascending():
		return max(next, math.MinInt64+s.Increment-1) - (s.Increment - 1)
	}

	return min(next, math.MaxInt64+(s.Increment+1)) - (s.Increment + 1)
}

// findFurthest sets Furthest, and returns the checks whose columns contain values ahead of their sequence.
func findFurthest(ctx context.Context, conn *pgclient.Conn, checks []*check) ([]*check, error) {
	var searches []*search
	for _, c := range checks {
		searches = append(searches, c.searches(c.searchStart(), !c.skips(), true)...)
		c.parts = nil
	}

	err := runSearches(ctx, conn, searches, func(s *search, value int64) {
		c := s.check
		if len(c.parts) == 0 || c.Sequence.Later(value, c.Furthest) {
			c.Furthest = value
			c.furthest = s.part
		}
		c.parts = append(c.parts, s.part)
	})

	return slices.DeleteFunc(checks, func(c *check) bool { return len(c.parts) == 0 }), err
}

// examineSkipped determines whether each column contains values that its sequence will return, or only values that
// the increment skips. It stores the results in check.exact and check.Pooled. It needs no query if the increment is
// 1 or -1.
func examineSkipped(ctx context.Context, conn *pgclient.Conn, checks []*check) error {
	var searches []*search
	var samples []*sample
	for _, c := range checks {
		if !c.skips() {
			c.exact = &c.Furthest
			continue
		}
		if next, _ := c.Sequence.Next(); !c.Sequence.Later(next, c.Furthest) {
			searches = append(searches, c.searches(next, true, true)...)
		}
		if c.Sequence.step() >= minPool {
			samples = append(samples, c.sample())
		}
	}

	if err := runSearches(ctx, conn, searches, func(s *search, value int64) {
		if c := s.check; c.exact == nil || c.Sequence.Later(value, *c.exact) {
			c.exact = &value
		}
	}); err != nil {
		return err
	}

	tasks := make([]*task, len(samples))
	for i, s := range samples {
		tasks[i] = &s.task
	}

	err := runTasks(ctx, conn, tasks)
	for _, s := range samples {
		if c := s.check; c.succeeded(c.furthest, s.err) {
			c.Pooled = LooksPooled(c.Sequence.step(), s.values, s.offsets, c.exact != nil)
		}
	}

	return err
}

const (
	// minPool is the smallest INCREMENT that suggests a pooled allocator, such as Hibernate's. A smaller INCREMENT
	// usually means that several sites interleave their values.
	minPool = 20
	// maxSites is the largest number of interleaved sites that is considered plausible.
	maxSites = 32
	// sampleSize is the number of values that LooksPooled examines. They are the furthest values in the column.
	sampleSize = 1000
)

// LooksPooled guesses from a sample whether a pooled allocator, such as Hibernate's, fills a column. A value's
// offset is its remainder when divided by step. The arguments values and offsets count the distinct values and the
// distinct offsets in the sample.
//
// A pooled allocator uses all offsets. Interleaved sites use only one offset each. A small sample in which all
// offsets differ could be either. It counts as pooled only if the column has a collision anyway.
func LooksPooled(step uint64, values, offsets int64, collides bool) bool {
	return step >= minPool && (uint64(offsets) > min(step/2, maxSites) || (collides && values > 1 && offsets == values))
}

// confirm removes false conflicts, and sets Collides and Last in the remaining checks. A row that was inserted
// after its sequence was read appears to be ahead of the sequence. confirm therefore reads the sequences again, and
// keeps only the checks whose values are still ahead.
func (db *Database) confirm(ctx context.Context, conn *pgclient.Conn, checks []*check) ([]*check, error) {
	var sequences []*Sequence
	for i, c := range checks {
		if i == 0 || checks[i-1].Sequence != c.Sequence { // the checks of a sequence are adjacent
			sequences = append(sequences, c.Sequence)
		}
	}

	if _, err := db.readPositions(ctx, conn, sequences); err != nil {
		return nil, err
	}

	return slices.DeleteFunc(checks, func(c *check) bool { return !c.decide() }), nil
}

// decide sets Collides, First and Last from the sequence's current position. It reports whether the column still
// contains a value ahead of the sequence.
func (c *check) decide() bool {
	s := c.Sequence
	next, more := s.Next()
	switch {
	case !s.Read || !more || s.Later(c.searchStart(), c.Furthest):
		return false
	case c.Pooled && !s.Later(next, c.Furthest):
		c.Collides, c.Last = true, c.PastFurthest()
	case c.exact != nil && !s.Later(next, *c.exact):
		c.Collides = true
		c.Last = *c.exact
	}

	c.First, c.Nearest = c.Last, c.Furthest // until findFirst finds earlier ones
	return true
}

// findFirst sets Nearest, and First in the checks that collide.
func findFirst(ctx context.Context, conn *pgclient.Conn, checks []*check) error {
	var colliding, skipped []*search
	for _, c := range checks {
		if next, _ := c.Sequence.Next(); c.Collides {
			colliding = append(colliding, c.searches(next, !c.Pooled, false)...)
		}
		if c.skips() {
			skipped = append(skipped, c.searches(c.searchStart(), false, false)...)
		}
	}

	nearer := func(s *search, value int64) { s.check.Nearest = s.check.Sequence.earlier(s.check.Nearest, value) }
	if err := runSearches(ctx, conn, skipped, nearer); err != nil {
		return err
	}

	return runSearches(ctx, conn, colliding, func(s *search, value int64) {
		nearer(s, value)
		s.check.First = s.check.Sequence.earlier(s.check.First, s.check.Sequence.roundUp(value))
	})
}

// succeeded reports whether err, the result of a query on p, is nil. If not, it records the error in c.unread,
// unless p was dropped.
func (c *check) succeeded(p tablePart, err error) bool {
	if err != nil && err != errDropped && c.unread == "" {
		c.unread = explain("the table", err)
		if p.relation != c.Column.Table.relation {
			c.unread = fmt.Sprintf("partition %s: %s", pgsql.Name(p.schema, p.name), c.unread)
		}
	}

	return err == nil
}

// step returns the absolute value of the sequence's INCREMENT.
func (s *Sequence) step() uint64 {
	if s.Ascending() {
		return uint64(s.Increment)
	}
	return -uint64(s.Increment)
}

// roundUp returns the first value at or past value that the sequence has yet to return. If there is none, it returns
// the sequence's last value.
func (s *Sequence) roundUp(value int64) int64 {
	next, more := s.Next()
	if !more {
		return s.Last
	}
	if !s.Later(value, next) {
		return next
	}

	steps := min((sequence.Distance(value, next)-1)/s.step()+1, s.Left(s.Limit(nil))-1)
	return next + int64(steps)*s.Increment // overflows cancel out, because the result is within the bounds
}
