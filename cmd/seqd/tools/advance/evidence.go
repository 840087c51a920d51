package advance

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// The queries show only the IDs that are committed, in the rows that remain, in the tables that the file lists. This is
// what PostgreSQL and seqd can show about other IDs, and what a run does about it. It fails only where it would
// otherwise return a duplicate, or take a step that may cause one. Most of these warnings are doubts
// (see doubts.go).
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
//	A source is a standby.                                 Warn.                 source.go
//	Row security could hide rows.                          Fail.                 pgclient
//	A table is a materialized view or a logical replica.   Warn.                 warnAboutColumn
//	A query takes max() of text, or has a bare LIMIT.      Warn.                 warnAboutColumn, add
//	A sibling partition or a namesake table has IDs.       Warn.                 warnAboutRelatives
//	Rows were deleted, and no sequence shows their IDs.    Warn.                 warnAboutUnknownGenerator
//	A query hides its column.                              Warn.                 warnAboutUnknownGenerator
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
	// widest is the widest type that the queries return.
	widest pginspect.Type
	// capacities holds the ranges of the columns that store the IDs.
	capacities []capacity
	// untraced is set if the IDs of a query come from no known column.
	untraced bool
	// opaque is a query whose plan hides the origin of its IDs, or nil.
	opaque *query
	// positions holds the first position that the job has read for each sequence of the columns.
	positions map[*pginspect.Sequence]int64
}

// column is a column from which a query takes IDs.
type column struct {
	columnName
	query            query
	oid              uint32 // of the table
	isText, isNumber bool
	lowest, highest  int64 // the numbers that its type can store
	deleted          int64 // number of rows that were deleted from the table since its statistics were reset
}

func (c *column) tableSQL() pgsql.Text { return pgsql.Name(c.schema, c.table) }

func (c *column) String() string {
	name := c.tableSQL().String() + "." + pgsql.Identifier(c.column).String()
	return pgsql.Printable(name) + " in database " + pgsql.Printable(c.query.database)
}

func (e *evidence) warn(format string, args ...any) {
	e.run.report.warnAbout(e.result.label, format, args...)
}

// look calls f with a source. The evidence is optional, so an error causes only a doubt. A missing privilege causes only
// a warning, because the role may be limited to the queried columns on purpose.
func (e *evidence) look(ctx context.Context, database string, f func(*source) error) {
	_, err := e.run.source(ctx, database)
	s := e.run.sources[database]
	if err != nil || s.isSeqd || s.unexamined { // The job's own queries report a failed connection.
		return
	}

	err = s.withLayout(ctx, f)
	if err == nil || ctx.Err() != nil {
		return
	}

	e.warnOfFailedLook(database, explain(err))
	if !pgclient.HasCode(err, "42501") { // insufficient_privilege
		e.run.markDoubted(e.result)
		s.doubted = s.doubted || s.unexamined
	}
}

func (e *evidence) warnOfFailedLook(database, reason string) {
	e.warn("cannot look for IDs that the queries miss in database %s: %s", pgsql.Printable(database), reason)
}

// withLayout calls f once the layout has been read. If it cannot be read, the source is marked as unexamined.
func (s *source) withLayout(ctx context.Context, f func(*source) error) (err error) {
	if s.layout == nil {
		s.layout, err = pginspect.ReadLayout(ctx, s.conn)
		if err != nil {
			s.unexamined = true
			return err
		}
	}

	return f(s)
}

var (
	limitClause = regexp.MustCompile(`(?i)\blimit\s+\d+\s*$`)
	orderClause = regexp.MustCompile(`(?i)\border\s+by\b`)
)

var integerTypes = map[string]pginspect.Type{"int2": pginspect.SmallInt, "int4": pginspect.Integer}

// add finds the columns from which a query takes its IDs.
func (e *evidence) add(ctx context.Context, q query, result []pgclient.Column) {
	kind, isNarrow := integerTypes[result[len(result)-1].Type]
	if !isNarrow {
		kind = pginspect.BigInt
	}

	e.widest = max(e.widest, kind)

	if limitClause.MatchString(q.sql.String()) && !orderClause.MatchString(q.sql.String()) {
		e.doubt("the query on line %d has LIMIT but no ORDER BY, so it may omit the latest IDs", q.line)
	}

	known := len(e.columns)
	e.look(ctx, q.database, func(s *source) error {
		t, err := traceQuery(ctx, s.conn, q.sql, len(result))
		if err != nil {
			return nil // The query itself will fail, with a better message.
		}

		if t.lost {
			e.opaque = &q
		}
		return e.addColumns(ctx, s, q, t.found)
	})

	e.untraced = e.untraced || len(e.columns) == known
	e.addCapacities(q, e.columns[known:], kind)
}

// traceQuery asks PostgreSQL for the plan of a query.
func traceQuery(ctx context.Context, conn *pgclient.Conn, sql pgsql.Text, width int) (*tracer, error) {
	sql = pgsql.Format("EXPLAIN (VERBOSE, COSTS OFF, FORMAT JSON) SELECT * FROM (%s) "+wrapperAlias, sql)
	stream, err := conn.Stream(ctx, sql)
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	var plan []byte
	for {
		values, err := stream.Next()
		if err != nil {
			return nil, err
		}
		if values == nil {
			return tracePlan(plan, width)
		}
		plan = append(plan, values[0]...)
	}
}

// columnsSQL describes the columns whose schemas, tables and names are in three parallel arrays.
const columnsSQL = "SELECT nspname, relname, attname, c.oid, typcategory = 'S', typcategory = 'N', " +
	"pg_stat_get_tuples_deleted(c.oid), relkind = 'm',\n" +
	"  EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid IN (c.oid, pg_partition_root(c.oid))) " +
	"AND EXISTS (SELECT FROM pg_subscription JOIN pg_database d ON d.oid = subdbid " +
	"WHERE subenabled AND datname = current_database()),\n" +
	"  atttypid, atttypmod\n" +
	"FROM unnest($1::text[]::name[], $2::text[]::name[], $3::text[]::name[]) u (s, t, a) " +
	"JOIN pg_namespace n ON nspname = u.s\n" +
	"JOIN pg_class c ON relnamespace = n.oid AND relname = u.t " +
	"JOIN pg_attribute ON attrelid = c.oid AND attname = u.a " +
	"JOIN pg_type y ON y.oid = atttypid"

// addColumns looks up the named columns in the catalog, and records them as origins of the query's IDs.
func (e *evidence) addColumns(ctx context.Context, s *source, q query, names []columnName) error {
	var schemas, tables, columns []string
	for _, name := range names {
		schemas = append(schemas, name.schema)
		tables = append(tables, name.table)
		columns = append(columns, name.column)
	}

	var c column
	var isView, isReplica bool
	var typeOID uint32
	var modifier int32
	into := []any{
		&c.schema, &c.table, &c.column, &c.oid, &c.isText, &c.isNumber, &c.deleted,
		&isView, &isReplica, &typeOID, &modifier,
	}

	addColumn := func() {
		found := c
		found.query = q
		found.lowest, found.highest = s.layout.Bounds(typeOID, modifier, c.isText)

		e.columns = append(e.columns, &found)
		s.tables[c.oid] = true
		e.warnAboutColumn(&found, isView, isReplica)
	}
	return s.conn.Each(ctx, columnsSQL, into, addColumn, schemas, tables, columns)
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
		e.doubt("%s has text, and %s", c, textAdvice)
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
		e.look(ctx, c.query.database, func(s *source) error {
			table := s.layout.Table(c.schema, c.table)
			if table == nil {
				return nil
			}

			for _, t := range s.layout.Relatives(table) {
				other := &column{columnName: columnName{t.Schema, t.Name, c.column}, query: c.query, oid: t.OID}
				if warned || s.tables[t.OID] || tried[other.String()] {
					continue
				}
				if time.Now().After(deadline) {
					warned = true
					return fmt.Errorf("there was no time to read all tables that resemble %s", c.tableSQL())
				}

				tried[other.String()] = true

				// Any other error means that the table has no such column, or that the role must not read it.
				id, err := other.findBetween(ctx, s.conn, p, from, end(p))
				if s.conn.IsClosed() || pgclient.HasCode(err, "55P03", "57014") { // lock_not_available, query_canceled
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

// findBetween returns any ID that a counter would reach from a position, up to a value. The result is nil if there is
// none.
func (c *column) findBetween(
	ctx context.Context, conn *pgclient.Conn, p sequence.Params, from sequence.State, to int64,
) (id *int64, err error) {
	if !isAhead(p, from, to) {
		return nil, nil
	}

	first := sequence.Skip(p, from, 1).LastValue

	query := pgclient.Query{
		SQL: pgsql.Format("SELECT %s::int8 FROM ONLY %s WHERE %[1]s BETWEEN (%[3]d) AND (%[4]d) LIMIT 1",
			pgsql.Identifier(c.column), c.tableSQL(), min(first, to), max(first, to)),
		Reads: &pgclient.Relation{OID: c.oid, Schema: c.schema, Name: c.table, Columns: []string{c.column}},
	}

	err = conn.Batch(ctx, time.Second, []pgclient.Query{query}, func(_ int, row pgclient.Row) error {
		return row.Scan(&id)
	})
	if errors.Is(err, pgclient.ErrNoRows) {
		return nil, nil
	}

	return id, err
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
