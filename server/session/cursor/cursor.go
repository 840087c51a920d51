// Package cursor implements the position and the stored rows of an SQL cursor. A [Cursor] reads a query's rows on
// demand, and executes FETCH and MOVE like PostgreSQL's PortalRunFetch.
//
// A scrollable cursor stores the rows that it has read, so that scrolling back returns the same values. (PostgreSQL may
// recompute them.) If the rows exceed a limit, the cursor discards them and stops being scrollable.
//
// The caller handles the rest: the names of cursors, and their lifetime within transactions.
package cursor

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Source is a running query.
type Source interface {
	// Next returns the next row, or nil after the last row. The slice may be reused by the next call.
	Next() ([]pgtypes.Value, error)
	Close()
}

// Cursor is a position in the rows of a query. It is itself a Source, which returns the rows after that position.
type Cursor struct {
	name   string // For error messages.
	scroll bool   // The cursor can move backward.
	failed bool   // The query failed, so the cursor can no longer be used.

	kept    budget.Account // Memory charged for the stored rows.
	fetched budget.Share   // Memory charged for the result of the last FETCH.

	source Source            // Unread rows; nil once all have been read.
	rows   [][]pgtypes.Value // Stored rows.
	passed int               // Number of rows before rows[0] that were read but not stored.

	// The number of the current row, starting at 1. It is 0 before the first row.
	at    int
	atEnd bool // The cursor has moved past the last row. The row number stays at that of the last row.
}

// maxKept limits the number of values (rows × columns) that a cursor stores, and that one FETCH returns.
const maxKept = 2_000_000

// New returns a cursor that is positioned before the first row. The caller must call Release.
func New(name string, source Source, scroll bool, memory *budget.SessionAccount) *Cursor {
	c := &Cursor{name: name, source: source, scroll: scroll}
	c.kept.Reset(memory)
	return c
}

// After returns a forward-only cursor for a query that has already returned the given number of rows. The source is
// nil if the query has ended.
func After(name string, source Source, rows int, memory *budget.SessionAccount) *Cursor {
	c := New(name, source, false, memory)
	c.at = rows
	c.passed = rows
	c.atEnd = source == nil
	return c
}

// Release closes the query, and ends the charge for the cursor's memory.
func (c *Cursor) Release() {
	c.Close()
	c.kept.Close()
}

// Scrollable reports whether the cursor can move backward.
func (c *Cursor) Scrollable() bool { return c.scroll }

// Check returns an error if an earlier call has failed. The cursor must not be moved in that case.
func (c *Cursor) Check() error {
	if c.failed {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", c.name)
	}
	return nil
}

// Next moves the cursor forward by one row and returns that row, or nil after the last row.
func (c *Cursor) Next() ([]pgtypes.Value, error) {
	row, err := c.step(true)
	c.failed = c.failed || err != nil
	return row, err
}

// Fetch executes FETCH or MOVE. It returns the number of rows, and for FETCH also the rows, which stay charged until
// the next call.
func (c *Cursor) Fetch(f *parser.FetchStmt) (rows [][]pgtypes.Value, count int64, err error) {
	c.fetched.Free()
	c.fetched = c.kept.Share()
	out := &fetchResult{move: f.Move, share: &c.fetched}
	if err := c.seek(f.Direction, f.Count, out); err != nil {
		c.failed = true
		return nil, 0, err
	}

	return out.rows, out.count, nil
}

// fetchResult accumulates the rows and the row count of a FETCH or MOVE while it runs.
type fetchResult struct {
	move  bool              // The statement is MOVE, so rows are only counted.
	rows  [][]pgtypes.Value // Rows returned by FETCH.
	count int64             // Number of rows fetched or moved over.
	share *budget.Share     // Memory charged for rows.
}

func (o *fetchResult) add(row []pgtypes.Value) error {
	o.count++
	if o.move {
		return nil
	}
	if len(o.rows)*max(1, len(row)) >= maxKept {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "too many rows in one FETCH (%d)", len(o.rows)).
			WithHint("Fetch the rows in smaller batches.")
	}

	o.rows = append(o.rows, row)
	return o.share.Row(row)
}

// seek moves the cursor by the direction and count of a FETCH or MOVE, and adds the resulting rows to out.
func (c *Cursor) seek(d parser.FetchDirection, n int64, out *fetchResult) error {
	switch d {
	case parser.FetchAbsolute:
		return c.fetchAbsolute(n, out)
	case parser.FetchRelative:
		switch {
		case n > 0:
			return c.skipThenFetch(true, n-1, true, out)
		case n < 0:
			return c.skipThenFetch(false, -n-1, false, out)
		}
		d = parser.FetchForward
	}

	forward := d == parser.FetchForward
	if n < 0 {
		forward = !forward
		n = -n
	}
	if n == 0 {
		return c.fetchCurrent(out)
	}

	if !forward && n == parser.FetchAll && out.move {
		out.count = int64(c.at)
		if c.at > 0 && !c.atEnd {
			out.count--
		}
		return c.rewind()
	}

	return c.run(forward, n, out)
}

func (c *Cursor) fetchAbsolute(n int64, out *fetchResult) error {
	switch {
	case n == 0:
		return c.rewind()
	case n < 0:
		if err := c.run(true, parser.FetchAll, nil); err != nil {
			return err
		}
		return c.skipThenFetch(false, -n-1, false, out)
	case n-1 <= int64(c.at)/2:
		// The target is closer to the start than to the current row, so rewind. As in PostgreSQL, this fails if the
		// cursor is not scrollable.
		if err := c.rewind(); err != nil {
			return err
		}
		return c.skipThenFetch(true, n-1, true, out)
	}

	at := int64(c.at)
	if c.atEnd {
		at++
	}
	if n <= at {
		return c.skipThenFetch(false, at-n+1, true, out)
	}

	return c.skipThenFetch(true, n-at-1, true, out)
}

// skipThenFetch skips the given number of rows, then moves by one more row and adds that row to out.
func (c *Cursor) skipThenFetch(skipForward bool, skip int64, forward bool, out *fetchResult) error {
	if skip > 0 {
		if err := c.run(skipForward, skip, nil); err != nil {
			return err
		}
	}
	return c.run(forward, 1, out)
}

// fetchCurrent executes FETCH 0, which returns the current row again.
func (c *Cursor) fetchCurrent(out *fetchResult) error {
	if c.at == 0 || c.atEnd {
		return nil
	}
	if out.move {
		out.count = 1
		return nil
	}

	return c.skipThenFetch(false, 1, true, out)
}

// rewind positions the cursor before the first row.
func (c *Cursor) rewind() error {
	if c.at == 0 && !c.atEnd {
		return nil
	}
	if !c.scroll {
		return errForwardOnly()
	}

	c.at = 0
	c.atEnd = false
	return nil
}

func errForwardOnly() error {
	return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "cursor can only scan forward").
		WithHint("Declare it with SCROLL option to enable backward scan.")
}

// run moves the cursor by n rows and adds them to out, unless out is nil. It corresponds to PostgreSQL's
// PortalRunSelect.
func (c *Cursor) run(forward bool, n int64, out *fetchResult) error {
	if !forward && !c.scroll {
		return errForwardOnly()
	}

	for ; n > 0; n-- {
		row, err := c.step(forward)
		if err != nil {
			return err
		}
		if row == nil {
			break
		}

		if out != nil {
			if err := out.add(row); err != nil {
				return err
			}
		}
	}

	return nil
}

// step moves the cursor by one row and returns that row, or nil if there are no more rows in that direction.
func (c *Cursor) step(forward bool) ([]pgtypes.Value, error) {
	if !forward {
		switch {
		case c.atEnd && c.at > 0:
			c.atEnd = false
		case c.at <= 1:
			c.at = 0
			c.atEnd = false
			return nil, nil
		default:
			c.at--
		}

		return c.rows[c.at-1-c.passed], nil
	}

	if c.atEnd {
		return nil, nil
	}

	if c.at-c.passed == len(c.rows) {
		row, err := c.read()
		if err != nil {
			return nil, err
		}
		if row == nil {
			c.atEnd = true
			return nil, nil
		}

		if !c.scroll && !c.hasStoredRows() {
			c.at++
			c.passed++
			return row, nil
		}
	}

	c.at++
	return c.rows[c.at-1-c.passed], nil
}

// hasStoredRows reports whether the cursor has stored rows. A cursor that is not scrollable stores rows only in
// Persist.
func (c *Cursor) hasStoredRows() bool { return len(c.rows) > 0 }

// read returns the query's next row, and stores it if the cursor is scrollable.
func (c *Cursor) read() ([]pgtypes.Value, error) {
	if c.source == nil {
		return nil, nil
	}

	row, err := c.source.Next()
	if err != nil {
		return nil, err
	}
	if row == nil {
		c.Close()
		return nil, nil
	}

	row = slices.Clone(row)
	if row == nil {
		// Use an empty slice for a row without columns, because nil signals the end of the rows.
		row = []pgtypes.Value{}
	}

	if c.scroll {
		if len(c.rows)*max(1, len(row)) >= maxKept || c.kept.Take(budget.RowBytes(row)) != nil {
			// No more rows can be stored, so the cursor stops being scrollable.
			c.scroll = false
			c.passed += len(c.rows)
			c.rows = nil
			c.kept.Close()
			return row, nil
		}
		c.rows = append(c.rows, row)
	}

	return row, nil
}

// Close closes the query. The stored rows remain available.
func (c *Cursor) Close() {
	if c.source != nil {
		c.source.Close()
		c.source = nil
	}
}

// Persist reads and stores all remaining rows, because the query cannot continue after its transaction ends.
func (c *Cursor) Persist() error {
	for c.source != nil {
		row, err := c.read()
		if err != nil {
			return err
		}
		if row == nil {
			break
		}

		if !c.scroll {
			if err := c.kept.Take(budget.RowBytes(row)); err != nil {
				return err
			}
			c.rows = append(c.rows, row)
		}

		if len(c.rows)*max(1, len(row)) >= maxKept {
			return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"cursor \"%s\" has too many rows (%d) to remain open after the transaction", c.name, len(c.rows))
		}
	}

	return c.kept.KeepResult(c.rows)
}
