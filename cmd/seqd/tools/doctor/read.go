package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/doctor/widen"
	"seqd/cmd/seqd/tools/pginspect"
)

// facts holds what was read in addition to the sequences and their columns.
type facts struct {
	collisions []collision
	pools      []pginspect.Conflict // Values that collide only if the application uses the IDs just before each result of nextval.
	denied     []pginspect.Denied
}

// examiner reads the facts about one database.
type examiner struct {
	conn *pginspect.Conn
	db   *pginspect.Database
	scan int64 // Size limit for full table scans, in bytes.
	facts
	fatal error // First error after which no further query can succeed.
}

// failed reports whether err is set. If so, it records that the object could not be checked.
func (e *examiner) failed(object string, err error) bool {
	switch {
	case err == nil:
		return false
	case e.fatal == nil && (e.conn.IsClosed() || errors.Is(err, context.Canceled)):
		e.fatal = err
	}
	e.db.Unread = append(e.db.Unread, pginspect.Unread{What: object, Why: pginspect.Reason(err)})
	return true
}

// maxLocks is the maximum number of tables and indexes that one query on a table's rows may lock.
const maxLocks = 300

// queryable reports whether one query can search the values of c. The query must need at most maxLocks locks. If c
// has no index, the table must also be within the size limit for scans.
func (e *examiner) queryable(ctx context.Context, c *pginspect.Column) bool {
	if !c.Formula.Plain() || !c.Table.HasOrderedIndex(c.Number) && c.Table.Bytes > e.scan {
		return false
	}
	var locks int64
	err := e.conn.QueryRow(ctx, fmt.Sprintf(`
WITH RECURSIVE family (oid) AS (SELECT %d::oid UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = family.oid)
SELECT (SELECT count(*) FROM family) + (SELECT count(*) FROM pg_index WHERE indrelid IN (SELECT oid FROM family))`, c.Table.OID)).Scan(&locks)
	return !e.failed(c.SQL(), err) && locks <= maxLocks
}

// readCollisions finds the column values that the sequences have yet to return. If such a collision will happen
// soon, it also reads the facts that decide whether the sequence can be moved safely.
func (e *examiner) readCollisions(ctx context.Context) error {
	conflicts, err := e.db.ReadValuesAhead(ctx, e.conn, e.scan)
	for _, conflict := range conflicts {
		if !conflict.Collides {
			if conflict.Pooled && conflict.Sequence.Note == nil {
				e.pools = append(e.pools, conflict)
			}
			continue
		}
		b := collision{Conflict: conflict, end: conflict.Last}
		if s := b.Sequence; s.Note == nil && b.calls() <= nearCalls {
			e.readRun(ctx, &b)
		}
		e.collisions = append(e.collisions, b)
	}
	return err
}

// readRun follows the column's values from b.First up to the first large gap, and stores the last one in b.end. It
// also checks whether the table receives rows through logical replication.
func (e *examiner) readRun(ctx context.Context, b *collision) {
	s, c := b.Sequence, b.Column
	err := e.conn.QueryRow(ctx, fmt.Sprintf(`
SELECT EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = %d OR srrelid IN (SELECT inhrelid FROM pg_inherits WHERE inhparent = %[1]d))`,
		c.Table.OID)).Scan(&b.subscribed)
	if e.failed(c.SQL(), err) {
		return
	}
	b.verified = distance(b.First, b.Last) <= maxGap(s)
	if b.verified || !e.queryable(ctx, c) {
		return
	}
	var end int64
	b.verified = !e.failed(c.SQL(), e.conn.QueryRow(ctx, runQuery(s, c, b.First)).Scan(&end))
	if end, ok := alignedAt(s, end); b.verified && ok && s.Later(b.Last, end) {
		b.end = end
	}
}

// runQuery returns a query that follows the values of c from the given first value up to the first gap larger than
// maxGap. The query returns the last value before that gap. It also considers values that the sequence skips,
// because a pooled allocator may have used them.
func runQuery(s *pginspect.Sequence, c *pginspect.Column, first int64) string {
	name, table, limit := pginspect.Identifier(c.Name), c.Table.SQL(), s.Limit(c)
	further, within, sign, order, round := ">", "<=", "+", "", "ceil"
	nearer, furthest := "least", "max"
	if !s.Ascending() {
		further, within, sign, order, round = "<", ">=", "-", " DESC", "floor"
		nearer, furthest = "greatest", "min"
	}
	if c.Table.HasOrderedIndex(c.Number) { // Each step is one index lookup that advances by up to maxGap.
		return fmt.Sprintf(`
WITH RECURSIVE run (v) AS (SELECT (%d)::int8 UNION ALL
  SELECT (SELECT %s(%s(t.%s)::numeric)::int8 FROM %s t WHERE t.%[4]s %[6]s run.v AND t.%[4]s %[7]s %s(run.v::numeric %s %d, %d)::int8)
  FROM run WHERE v IS NOT NULL)
SELECT %[3]s(v) FROM run`, first, round, furthest, name, table, further, within, nearer, sign, maxGap(s), limit)
	}
	return fmt.Sprintf(`
SELECT coalesce((SELECT %s(v)::int8 FROM (
  SELECT t.%s::numeric AS v, lead(t.%[2]s) OVER (ORDER BY t.%[2]s%s) AS following FROM %s t WHERE t.%[2]s %[5]s= %d AND t.%[2]s %[7]s %d) pairs
WHERE following IS NULL OR abs(following - v) > %d ORDER BY v%[3]s LIMIT 1), %[6]d)`,
		round, name, order, table, further, first, within, limit, maxGap(s))
}

// addSteps sets f.Steps to a script that changes the sequence's columns to bigint while the application keeps
// running.
func (e *examiner) addSteps(ctx context.Context, f *Finding) {
	plan, err := widen.Read(ctx, e.conn, f.sequence)
	if !e.failed("the steps that change the columns of "+f.Sequence+" to bigint", err) {
		f.Steps, f.Obstacles = plan.Script(), slices.Concat(plan.Unsupported, plan.Obstacles)
	}
}

// Widen returns the lines of a psql script that changes the columns of one sequence to bigint online. The sequence
// is given as a pattern, which must match exactly one.
func Widen(ctx context.Context, dsn, sequence string) ([]string, error) {
	conn, err := pginspect.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	lines, err := widenScript(ctx, conn, sequence)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", pginspect.Where(conn), pginspect.Reason(err))
	}
	return lines, nil
}

func widenScript(ctx context.Context, conn *pginspect.Conn, sequence string) ([]string, error) {
	db, err := pginspect.Read(ctx, conn)
	if err != nil {
		return nil, err
	}
	matches := slices.DeleteFunc(db.Sequences, func(s *pginspect.Sequence) bool { return !(pginspect.Patterns{sequence}).Match(s) })
	if len(matches) != 1 {
		return nil, fmt.Errorf("--widen %s matches %s; name exactly one, as in public.orders_id_seq", sequence, count(len(matches), "sequence"))
	}
	s := matches[0]
	if s.Values != "" {
		return nil, fmt.Errorf("--widen does not support %s, because the sequence has the label option values=%s", s.SQL(), s.Values)
	}
	for _, u := range db.Unread { // A script that overlooks a column would leave that column narrow.
		if slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return c.SQL() == u.What }) {
			return nil, fmt.Errorf("cannot read %s", u)
		}
	}
	if len(widen.Columns(s)) == 0 {
		return nil, fmt.Errorf("there is no column to change to bigint: no smallint or integer column directly stores the values of %s", s.SQL())
	}
	plan, err := widen.Read(ctx, conn, s)
	if err != nil {
		return nil, err
	}
	if len(plan.Unsupported) > 0 {
		return nil, fmt.Errorf("cannot write a script that changes the columns of %s to bigint: %s", s.SQL(), strings.Join(plan.Unsupported, " "))
	}
	return plan.Script(), nil
}
