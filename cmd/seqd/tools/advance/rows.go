package advance

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// rowParams describes a counter in a row as a sequence. Any number is ahead of a row that does not exist.
var rowParams = sequence.Params{Start: math.MinInt64, Increment: 1, Min: math.MinInt64, Max: math.MaxInt64}

// rowsJob covers the counters in one column of a table in seqd.
type rowsJob struct {
	*Result
	run      *run
	entry    rowEntry
	target   *target
	evidence *evidence
	changes  changes
	pools    changes // for passPool

	// input is a FROM item named u, which turns the parameters of arguments into the columns k0, k1 and so on, v, and
	// the index i. The condition matches compares these keys with those of the table, which is named t.
	input, matches pgsql.Text
	keys           []pgsql.Text // the keys of u, cast to the types of the table's columns
}

func newRowsJob(r *run, e rowEntry) *rowsJob {
	return &rowsJob{
		Result:  r.newResult(e.objectName, e.column, "row"),
		run:     r,
		entry:   e,
		changes: changes{spool: &r.spool},
		pools:   changes{spool: &r.spool},
	}
}

func (j *rowsJob) validate(ctx context.Context) (err error) {
	e := j.entry
	if j.target, err = j.run.target(ctx, e.database); err != nil {
		return err
	}

	types, err := j.columnTypes(ctx)
	if err != nil {
		return err
	}
	if len(types) == 0 {
		return missing("seqd has no such table. Create it, or correct the file")
	}

	for _, column := range append(slices.Clone(e.key), e.column) {
		if types[column] == "" {
			return missing("the table has no column %s. Add it, or correct the file", pgsql.Identifier(column))
		}
	}

	j.prepareSQL(types)
	if j.ledger, err = j.target.tableLedger(ctx, e.objectName); err != nil {
		return err
	}

	want := shape{useless: []string{"min"}}
	for _, column := range e.key {
		want.columns = append(want.columns, "key "+pgsql.Identifier(column).String())
	}
	want.columns = append(want.columns, "number")

	j.evidence, err = j.run.describe(ctx, j.Result, e.queries, want)
	return err
}

// columnTypes returns the type of each column of the table. The map is empty if seqd has no such table.
func (j *rowsJob) columnTypes(ctx context.Context) (map[string]pgsql.Text, error) {
	const sql = "SELECT attname, nspname, typname FROM pg_attribute " +
		"JOIN pg_type t ON t.oid = atttypid JOIN pg_namespace n ON n.oid = typnamespace\n" +
		"WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped"
	table := pgsql.Name(j.entry.schema, j.entry.name).String()

	types := map[string]pgsql.Text{}
	var column, schema, name string
	addType := func() { types[column] = pgsql.Name(schema, name) }

	err := j.target.ask(ctx, func(ctx context.Context) error {
		return j.target.conn.Each(ctx, sql, []any{&column, &schema, &name}, addType, table)
	})
	return types, err
}

// prepareSQL sets j.input, j.matches and j.keys, given the types of the table's columns.
func (j *rowsJob) prepareSQL(types map[string]pgsql.Text) {
	var arrays, names []pgsql.Text
	j.matches = "true"
	for i, column := range j.entry.key {
		arrays = append(arrays, pgsql.Format("$%d::text[]", i+1))
		names = append(names, pgsql.Format("k%d", i))
		j.keys = append(j.keys, pgsql.Format("u.k%d::%s", i, types[column]))
		j.matches += pgsql.Format(" AND t.%s = %s", pgsql.Identifier(column), j.keys[i])
	}

	arrays = append(arrays, pgsql.Format("$%d::int8[]", len(j.entry.key)+1))
	names = append(names, "v", "i")
	j.input = pgsql.Format("unnest(%s) WITH ORDINALITY u (%s)", pgsql.Join(arrays, ", "), pgsql.Join(names, ", "))
}

// arguments returns the parameters of j.input.
func (j *rowsJob) arguments(batch []record) (args []any) {
	columns := make([][]string, len(j.entry.key))
	for _, r := range batch {
		for i, part := range strings.Split(r.Key, "\x00")[:len(columns)] {
			columns[i] = append(columns[i], part)
		}
	}

	for _, column := range columns {
		args = append(args, column)
	}

	_, _, numbers := columnsOf(batch)
	return append(args, numbers)
}

func (j *rowsJob) queries() keyedQueries {
	return keyedQueries{queries: j.entry.queries, params: rowParams, keyColumns: len(j.entry.key)}
}

func (j *rowsJob) read(ctx context.Context) (err error) {
	if err := j.evidence.checkKeys(ctx, j.queries()); err != nil {
		return err
	}

	c := &comparison{Findings: &j.Findings, params: rowParams}
	if j.run.Check {
		return j.compare(ctx, c)
	}

	j.evidence.awaitWriters(ctx)
	c.load = j.changes.add
	c.loadPool = j.pools.add

	c.generated, err = j.evidence.lastGenerated(ctx, j.queries())
	if err != nil {
		return err
	}
	if err := j.compare(ctx, c); err != nil {
		return err
	}

	j.noteAge(c)
	for _, doubt := range c.doubts {
		j.evidence.doubt("%s", doubt)
	}
	if j.ledger.blocked {
		if err := j.doubtUnreturned(ctx, c); err != nil {
			return err
		}
	}

	j.evidence.warnAboutRelatives(ctx, rowParams, after(0))
	return errors.Join(j.changes.flush(), j.pools.flush())
}

// doubtUnreturned looks for restored counters that a finished comparison has not seen.
func (j *rowsJob) doubtUnreturned(ctx context.Context, c *comparison) error {
	if c.Count == 0 {
		j.run.markEstimated(j.Result)
		return nil
	}

	e := j.entry
	sql := pgsql.Format("SELECT count(%s) FROM %s", pgsql.Identifier(e.column), pgsql.Name(e.schema, e.name))

	var rows int64
	err := j.readTable(ctx, func(ctx context.Context, tx pgclient.Tx) error { return tx.QueryRow(ctx, sql).Scan(&rows) })
	if err == nil && rows > c.matched {
		j.evidence.doubt("the queries do not return %s of the table's %s, which may therefore repeat numbers. "+
			"Check that they return each key exactly as the table has it",
			humanize.Comma(rows-c.matched), phrase.GroupedCount(rows, "row"))
	}

	return err
}

func (j *rowsJob) verify(ctx context.Context) error {
	j.evidence.awaitWriters(ctx)

	c := &comparison{Findings: &Findings{}, params: rowParams}
	if err := j.compare(ctx, c); err != nil || c.Status == OK {
		return err
	}

	return j.run.stillWritten(c.Detail)
}

// compare passes all records to a comparison. A check waits for a row that is behind, because its transaction may
// commit after the number was stored.
func (j *rowsJob) compare(ctx context.Context, c *comparison) error {
	defer c.finish("row")

	err := j.run.eachBatch(ctx, j.queries(), func(batch []record) error {
		mayWait := c.load == nil && c.Ahead == 0
		last, err := j.awaitCounters(ctx, batch, mayWait)
		if err != nil {
			return err
		}

		j.run.progress(": " + phrase.GroupedCount(c.Count, "row"))
		return c.addBatch(batch, last, nil)
	})
	if err != nil {
		return err
	}

	return c.endKey(true)
}

// awaitCounters is like lookUp. If mayWait is set, it polls for up to Waits.Commit while a counter is behind.
func (j *rowsJob) awaitCounters(ctx context.Context, batch []record, mayWait bool) (map[string]int64, error) {
	last, err := j.lookUp(ctx, batch)
	if err != nil || !mayWait {
		return last, err
	}

	isPending := func(r record) bool {
		value, exists := last[r.Key]
		return !exists || value < r.Number
	}

	deadline := time.Now().Add(j.run.Waits.Commit)
	for slices.ContainsFunc(batch, isPending) && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
		if last, err = j.lookUp(ctx, batch); err != nil {
			return last, err
		}
	}

	return last, nil
}

// lookUp returns the counter of each key in a batch that has one.
func (j *rowsJob) lookUp(ctx context.Context, batch []record) (map[string]int64, error) {
	e := j.entry
	sql := pgsql.Format("SELECT u.i, count(*), min(t.%s::int8) FROM %s JOIN %s t ON %s GROUP BY u.i",
		pgsql.Identifier(e.column), j.input, pgsql.Name(e.schema, e.name), j.matches)

	last := map[string]int64{}
	var index, rows int
	var value *int64
	var ambiguous error
	addCounter := func() {
		key := batch[index-1].Key
		if rows > 1 {
			ambiguous = refuse(`%d rows have the key %s. List all columns that identify a row under "key"`,
				rows, quoteKey(key))
		} else if value != nil {
			last[key] = *value
		}
	}

	err := j.readTable(ctx, func(ctx context.Context, tx pgclient.Tx) error {
		return tx.Each(ctx, sql, []any{&index, &rows, &value}, addCounter, j.arguments(batch)...)
	})

	return last, cmp.Or(err, ambiguous)
}

// readTable calls f in a transaction that can read the job's table.
func (j *rowsJob) readTable(ctx context.Context, f func(context.Context, pgclient.Tx) error) error {
	return refuseIfDenied(j.target.ask(ctx, func(ctx context.Context) error {
		return j.target.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
			tx.UseNamed(j.entry.schema, j.entry.name)
			return f(ctx, tx)
		})
	}))
}

func (j *rowsJob) advance(ctx context.Context) error { return j.load(ctx, &j.changes) }

func (j *rowsJob) passPool(ctx context.Context) error { return j.load(ctx, &j.pools) }

// load applies changes to seqd, with one transaction for each batch.
func (j *rowsJob) load(ctx context.Context, c *changes) error {
	insert, update := j.loadStatements()
	err := c.each(func(batch []record) error {
		return j.target.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
			tx.UseNamed(j.entry.schema, j.entry.name)

			// Insert first, so that a row that another session commits between the two statements is still updated.
			if err := tx.Exec(ctx, insert, j.arguments(batch)...); err != nil {
				return err
			}
			return tx.Exec(ctx, update, j.arguments(batch)...)
		})
	})
	if err != nil {
		return err
	}

	if j.Status == Ahead {
		j.Status = Advanced
		j.Detail = phrase.GroupedCount(j.Ahead, "row")
	}

	return nil
}

// loadStatements returns the statements that insert the missing rows of a batch, and update the rows that are behind.
func (j *rowsJob) loadStatements() (insert, update pgsql.Text) {
	e := j.entry
	table := pgsql.Name(e.schema, e.name)
	counter := pgsql.Identifier(e.column)

	var columns, names []pgsql.Text
	for i, column := range e.key {
		columns = append(columns, pgsql.Identifier(column))
		names = append(names, pgsql.Format("k%d", i))
	}
	columns = append(columns, counter)
	names = append(names, "v")

	// Several records can belong to one row, so combine them.
	selected := append(slices.Clone(j.keys), "max(v)")
	groups := append(slices.Clone(j.keys), "v IS NULL")
	wanted := pgsql.Format("(SELECT %s FROM %s GROUP BY %s) u (%s)",
		pgsql.Join(selected, ", "), j.input, pgsql.Join(groups, ", "), pgsql.Join(names, ", "))

	insert = pgsql.Format("INSERT INTO %s (%s) SELECT * FROM %s WHERE NOT EXISTS (SELECT FROM %[1]s t WHERE %[4]s)",
		table, pgsql.Join(columns, ", "), wanted, j.matches)
	update = pgsql.Format("UPDATE %s t SET %s = u.v FROM %s WHERE %s AND (t.%[2]s IS NULL OR t.%[2]s < u.v)",
		table, counter, wanted, j.matches)
	return insert, update
}
