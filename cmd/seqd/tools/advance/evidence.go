package advance

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// The queries show only the IDs that are committed, in the rows that remain, in the tables that the file lists. This is
// what the databases and seqd can show about other IDs, and what a run does about it. It fails only where it would
// otherwise return a duplicate, or take a step that may cause one. Most of these warnings are doubts (see doubts.go).
// MySQL shows no subscriptions, relatives or deletions, and an AUTO_INCREMENT counts as a sequence.
//
//	A column has or had a sequence.                        Continue after it.    generators.go
//	Inserts still use that sequence.                       Warn.                 generators.go
//	New IDs appear that seqd has not returned.             Fail.                 job.verify
//	A transaction is changing a table.                     Wait, and warn.       writers.go
//	It is, and an assigned gap is unconfirmed.             Fail.                 confirm.go
//	A gap has been stored since it was found.              Fail.                 confirm.go
//	seqd has passed a number that no document has.         Warn.                 passed_gaps.go
//	Gaps are filled, and a table is in another database.   Warn.                 writers.go
//	They are, and a query hides a materialized view.       Warn.                 writers.go
//	A standby has not replayed what it has received.       Wait, and fail.       writers.go
//	A source is a standby.                                 Warn.                 store.connect
//	Row security could hide rows.                          Fail.                 pgclient
//	A table is a materialized view or a logical replica.   Warn.                 warnAboutColumn
//	A query takes max() of text, or has a bare LIMIT.      Warn.                 warnAboutColumn, add
//	A sibling partition or a namesake table has IDs.       Warn.                 warnAboutRelatives
//	Rows were deleted, and no sequence shows their IDs.    Warn.                 warnAboutUnknownGenerator
//	A query hides its column.                              Warn.                 warnAboutUnknownGenerator
//	It does, and the file could name its table.            Warn.                 mysql_origins.go
//	A collation treats two keys as one.                    Fail.                 store.checkKeys
//	A query groups keys under such a collation.            Warn.                 store.checkKeys
//	seqd has used a sequence or keys that no query finds.  Warn.                 ordinary.go, keys.go
//	A table in seqd has rows that no query finds.          Warn.                 rows.go
//	No ID is read after a restore.                         Warn.                 estimates.go
//	The stored IDs are older than the restored data.       Warn.                 outdated.go
//	An entry has no keys, but the option retain.           Warn.                 warnAboutDefinition

// evidence holds the origins of the IDs of one job.
type evidence struct {
	run     *run
	result  *Result
	queries []query
	width   int // number of columns of each query
	columns []*column
	// footprints holds those that have been needed so far, by database.
	footprints map[string]*footprint
	// widest covers the types that the queries return.
	widest capacity
	// capacities holds the ranges of the columns that store the IDs.
	capacities []capacity
	// untraced is set if the IDs of a query come from no known column.
	untraced bool
	// opaque is a query whose plan hides the origin of its IDs, or nil.
	opaque *query
	// positions holds the first position that the job has read for each generator of the columns.
	positions map[string]int64
}

// column is a column from which a query takes IDs.
type column struct {
	columnName
	query            query
	dialect          *dialect
	oid              uint32 // of the table, in PostgreSQL
	isText, isNumber bool
	lowest, highest  int64 // the numbers that its type can store
	deleted          int64 // number of rows that were deleted from the table since its statistics were reset
}

func (c *column) tableSQL() pgsql.Text {
	return c.dialect.quote(c.schema) + "." + c.dialect.quote(c.table)
}

// selectAll returns a query for all values of the column.
func (c *column) selectAll() pgsql.Text {
	return pgsql.Format("SELECT %s FROM %s", c.dialect.quote(c.column), pgsql.Format(c.dialect.table, c.tableSQL()))
}

func (c *column) String() string {
	name := c.tableSQL().String() + "." + c.dialect.quote(c.column).String()
	return pgsql.Printable(name) + " in database " + pgsql.Printable(c.query.database)
}

func (e *evidence) warn(format string, args ...any) {
	e.run.report.warnAbout(e.result.label, format, args...)
}

// look calls f with the source of a query. The evidence is optional, so an error causes only a doubt, and look returns
// only a refusal. A missing privilege in PostgreSQL causes only a warning, because the role may be limited to the
// queried columns on purpose.
func (e *evidence) look(ctx context.Context, q query, f func(*source) error) error {
	s, err := e.run.source(ctx, q.database)
	if err != nil {
		return nil // The job's own queries report a failed connection.
	}

	switch err = f(s); {
	case err == nil || ctx.Err() != nil:
		return nil
	case isRefusal(err):
		return q.wrap(err)
	}

	e.warnOfFailedLook(q.database, explain(err))
	if !isDenied(err) {
		e.run.markDoubted(e.result)
	}

	return nil
}

func (e *evidence) warnOfFailedLook(database, reason string) {
	e.warn("cannot look for IDs that the queries miss in database %s: %s", pgsql.Printable(database), reason)
}

var (
	limitClause = regexp.MustCompile(`(?i)\blimit\s+\d+\s*$`)
	orderClause = regexp.MustCompile(`(?i)\border\s+by\b`)
)

// add finds the columns from which a query takes its IDs.
func (e *evidence) add(ctx context.Context, q query, result []resultColumn) error {
	number := result[len(result)-1]
	e.widest.lowest = min(e.widest.lowest, number.lowest)
	e.widest.highest = max(e.widest.highest, number.highest)

	if limitClause.MatchString(q.sql.String()) && !orderClause.MatchString(q.sql.String()) {
		e.doubt("the query on line %d has LIMIT but no ORDER BY, so it may omit the latest IDs", q.line)
	}

	known := len(e.columns)
	err := e.look(ctx, q, func(s *source) error { return s.trace(ctx, e, q, result) })

	e.untraced = e.untraced || len(e.columns) == known
	e.addCapacities(q, e.columns[known:], number)
	return err
}

// bareAggregate matches an aggregate of a column without a cast.
var bareAggregate = regexp.MustCompile(`(?i)\b(?:max|min)\s*\(\s*(?:[\w"]+\.)*"?(\w+)"?\s*\)`)

func (e *evidence) warnAboutColumn(c *column, isView, isReplica bool) {
	calls := bareAggregate.FindAllStringSubmatch(c.query.sql.String(), -1)
	isAggregated := slices.ContainsFunc(calls, func(call []string) bool {
		return strings.EqualFold(call[1], c.column)
	})

	switch {
	case c.isText && isAggregated:
		e.doubt("%s has text, and %s", c, c.dialect.textAdvice())
	case isView:
		e.doubt("%s is in a materialized view, which may lack the latest IDs. Read its tables instead", c)
	case isReplica && !e.run.Check:
		e.doubt("%s is filled by a subscription, and may lack the latest IDs. "+
			"Read the publisher instead, unless the table also has IDs of its own", c)
	}
}

// warnAboutUnknownGenerator warns if the latest IDs of an old generator may have left no trace. Call it only in a first
// migration that has found no generator.
func (e *evidence) warnAboutUnknownGenerator() {
	if q := e.opaque; q != nil {
		e.doubt("PostgreSQL does not show which column the query on line %d reads, so seqd cannot continue after its sequence. "+
			"If it has one, add a query that selects the column directly, and run the command again", q.line)
	}

	// A table without deletions may be that of a counter, which makes the others irrelevant.
	hasNoDeletions := func(c *column) bool { return c.deleted == 0 }
	if len(e.columns) > 0 && !e.untraced && !slices.ContainsFunc(e.columns, hasNoDeletions) {
		e.doubt("%s has lost rows, and has no sequence that shows their IDs. If they had later IDs, seqd will return them again. "+
			"Make the column own its old sequence with OWNED BY, or add a query for the last ID of the old generator, and run the command again",
			e.columns[0])
	}
}

// warnAboutRelatives warns if a table that no query reads has IDs after a value, and resembles one that a query does
// read.
func (e *evidence) warnAboutRelatives(ctx context.Context, p sequence.Params, from sequence.State) {
	deadline := time.Now().Add(e.run.Waits.Timeout) // A database can have thousands of schemas.
	tried := map[string]bool{}
	var warned bool // One warning is enough.

	for _, c := range e.columns {
		_ = e.look(ctx, c.query, func(s *source) error { // There is no refusal here.
			for _, other := range s.relatives(c) {
				if warned || tried[other.String()] {
					continue
				}
				if time.Now().After(deadline) {
					warned = true
					return fmt.Errorf("there was no time to read all tables that resemble %s", c.tableSQL())
				}

				tried[other.String()] = true

				// Any other error means that the table has no such column, or that the role must not read it.
				id, err := s.findAfter(ctx, other, p, from, end(p))
				if !s.isConnected() || pgclient.HasCode(err, "55P03", "57014") { // lock_not_available, query_canceled
					warned = true
					return fmt.Errorf("%s: %s", other.tableSQL(), explain(err))
				}
				if err == nil && id != nil {
					warned = true
					e.doubt("%s has the ID %d, but no query reads it. If its IDs belong to this sequence, add it, and run the command again",
						other, *id)
				}
			}

			return nil
		})
	}
}

// findAfter returns any ID of a column that a counter would reach from a position, up to a value. The result is nil if
// there is none.
func (s *source) findAfter(
	ctx context.Context, c *column, p sequence.Params, from sequence.State, to int64,
) (*int64, error) {
	if !isAhead(p, from, to) {
		return nil, nil
	}

	first := sequence.Skip(p, from, 1).LastValue
	return s.findBetween(ctx, c, min(first, to), max(first, to))
}

// minRetainDays is the shortest period for request IDs that no outage of a retry job is likely to exceed.
const minRetainDays = 30

// warnAboutDefinition warns if a sequence does not suit its entry, or the role could not advance it.
func (e *evidence) warnAboutDefinition(entry sequenceEntry) {
	d := e.result.sequence
	days, _ := strconv.Atoi(strings.TrimSuffix(d.retain, "d")) // It is 0 for the smaller units.

	switch {
	case entry.keys == gaplessKeys && d.retain != "forever" && days < minRetainDays:
		e.warn("seqd forgets the sequence's request IDs, so a late retry leaves a gap. Run: ALTER SEQUENCE %s SET (retain = 'forever');",
			pgsql.Name(d.schema, d.name))
	case entry.keys == noKeys && d.retain != "":
		e.doubt(`the file says "keys: none", but the sequence has the option retain, which applies only to keys. `+
			`If the application passes a key, write "keys: counters" or "keys: gapless". Otherwise run: ALTER SEQUENCE %s RESET (retain);`,
			pgsql.Name(d.schema, d.name))
	}

	if e.run.DryRun && !d.updatable {
		e.warn("this role cannot change the sequence. For the real run, connect to seqd as its owner")
	}
}
