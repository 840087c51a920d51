package advance

import (
	"context"
	"errors"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// A query cannot see the IDs of an open transaction. Such a transaction counts if it has changed a table that the query
// locks. The plan of the query would not do, because it hides the tables of a function. MySQL does not show the tables
// of a transaction, so all of them count there.

// pollInterval is the pause between two queries that wait for a database.
const pollInterval = 50 * time.Millisecond

// footprint is what the queries of a job read in one database.
type footprint struct {
	tables  map[uint32]bool
	unknown bool // whether any table can belong to it
	// remote is a query that reads a foreign table, or no table at all, as with dblink. It is nil if there is none.
	remote *query
	// stale is a query that reads a materialized view about which warnAboutColumn has not warned, or nil.
	stale *query
}

func (f *footprint) includes(w writer) bool { return f.unknown || f.tables[w.oid] }

// footprint returns the footprint of the job's queries in a database. The first call can run them.
func (e *evidence) footprint(ctx context.Context, s *source) *footprint {
	if e.footprints[s.name] == nil {
		e.footprints[s.name] = s.footprint(ctx, e)
	}
	return e.footprints[s.name]
}

// eachSource visits the databases of the job's queries.
func (e *evidence) eachSource(ctx context.Context, visit func(*source)) {
	visited := map[string]bool{}
	for _, q := range e.queries {
		s, err := e.run.source(ctx, q.database) // The job's own queries report a failed connection.
		if err == nil && !visited[q.database] {
			visited[q.database] = true
			visit(s)
		}
	}
}

// awaitWriters waits for the transactions that are changing the job's tables. It warns about one that stays open, and
// returns it, or nil. Later transactions do not count, so a busy table causes no delay.
func (e *evidence) awaitWriters(ctx context.Context) *openWriter {
	return e.awaitWritersSince(ctx, e.run.phaseBegan)
}

// awaitWritersSince is like awaitWriters, but can miss only a transaction that has begun after the given time.
func (e *evidence) awaitWritersSince(ctx context.Context, since time.Time) (open *openWriter) {
	e.eachSource(ctx, func(s *source) {
		left, err := s.writers(ctx, since)
		if len(left) > 0 { // Otherwise the footprint is not needed.
			left, err = s.awaitWriters(ctx, e.footprint(ctx, s), left)
		}

		if err != nil && ctx.Err() == nil {
			e.doubt("cannot look for open transactions in database %s, whose IDs the queries would miss: %s",
				pgsql.Printable(s.name), explain(err))
		}

		if len(left) > 0 {
			open = &openWriter{left[0], s.name}
			e.doubt("%s is still open, and the queries cannot see its IDs. If they came from an old cluster or another generator, seqd can return them again. "+
				"In that case, run the command again when it has ended, before the applications start", open)
		}
	})

	return open
}

// warnAboutHiddenNumbers warns if a document could have an assigned number that neither the queries nor the locks show.
func (e *evidence) warnAboutHiddenNumbers(ctx context.Context) {
	e.eachSource(ctx, func(s *source) {
		f := e.footprint(ctx, s)
		if q := f.stale; q != nil {
			e.doubt("the query on line %d reads a materialized view, which may lack a document that has an assigned number. "+
				"Read its tables instead, and run the command again before the applications start", q.line)
		}

		if q := f.remote; q != nil {
			e.doubt("the query on line %d seems to read another database, where an open transaction could be storing an assigned number. "+
				"Query that database directly, or check that it has no open transactions, before the applications start", q.line)
		}
	})
}

// writer is a transaction that has changed a table.
type writer struct {
	id       string
	oid      uint32 // of the table, in PostgreSQL
	name     string // such as "the transaction of process 7 on orders"
	howToEnd string // a sentence without its period
}

// openWriter is a writer that has outlasted the wait for it.
type openWriter struct {
	writer
	database string // as the file names it
}

func (w *openWriter) String() string { return pgsql.Printable(w.name + " in database " + w.database) }

// awaitWriters waits up to Waits.Commit for those of the given writers that are changing a footprint. It returns those
// that it has not seen end, even after an error. It does not wait for the same transaction twice.
func (s *source) awaitWriters(ctx context.Context, f *footprint, left []writer) ([]writer, error) {
	left = slices.DeleteFunc(left, func(w writer) bool { return !f.includes(w) })
	awaited := map[string]bool{}
	for _, w := range left {
		awaited[w.id] = true
	}

	deadline := time.Now().Add(s.run.Waits.Commit)
	isNew := func(w writer) bool { return !s.openWriters[w.id] }
	isUnrelated := func(w writer) bool { return !awaited[w.id] || !f.includes(w) }

	for slices.ContainsFunc(left, isNew) && time.Now().Before(deadline) {
		if err := sleep(ctx, pollInterval); err != nil {
			return nil, err
		}

		now, err := s.writers(ctx, time.Now())
		if err != nil {
			return left, err
		}

		left = slices.DeleteFunc(now, isUnrelated)
	}

	for _, w := range left {
		s.openWriters[w.id] = true
	}

	return left, nil
}

// replay is the progress of a standby.
type replay struct {
	received, replayed int64
	paused             bool
}

// awaitReplay waits until a standby shows all that it has received so far, for as long as it makes progress.
func (r *run) awaitReplay(ctx context.Context, read func(context.Context) (replay, error)) error {
	var goal, previous int64
	progressed := time.Now()
	for {
		now, err := read(ctx)
		if err != nil {
			return err
		}

		if goal == 0 {
			goal = now.received
		}

		switch {
		case now.replayed >= goal:
			return nil
		case now.replayed > previous:
			previous = now.replayed
			progressed = time.Now()
		case now.paused || time.Since(progressed) > r.Waits.Timeout:
			return errors.New("the server is a standby that has not replayed all that it has received, so it may hide IDs. Connect to the primary")
		}

		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}
