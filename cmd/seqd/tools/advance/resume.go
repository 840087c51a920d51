package advance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// marginShare limits a margin to this fraction of the values that a sequence has left.
const marginShare = 100

// resume resumes the file's suspended sequences, lists those that remain in any database, and ends the hold. A dry run
// only lists them.
func (r *run) resume(ctx context.Context) error {
	if r.DryRun {
		return r.previewEndOfHold(ctx)
	}

	r.step = "resuming"
	r.progress("")

	for _, j := range r.jobs {
		if ordinary, ok := j.(*ordinaryJob); ok && ordinary.isSuspended() {
			if err := ordinary.skipMargin(ctx); err != nil {
				return fmt.Errorf("cannot add a margin to %s: %s", ordinary.label, explain(err))
			}
		}
	}

	for _, result := range r.report.Results {
		d := result.sequence
		if !d.isSuspended() {
			continue
		}

		if !d.resumed { // A sequence can have two jobs, and skipMargin resumes a shuffled one.
			if err := d.target.change(ctx, "SELECT seqd.resume("+d.regclass()+")"); err != nil {
				return fmt.Errorf("cannot resume %s: %s", result.label, explain(err))
			}
		}

		d.resumed = true
		result.Resumed = true
	}

	return r.endHold(ctx)
}

// margin returns the number of values that the counter skips when the run resumes it at a position.
func (j *ordinaryJob) margin(at sequence.State) uint64 {
	d := j.sequence
	if !j.run.Resume || !d.isSuspended() || d.Cycle {
		return 0
	}
	return min(j.run.Margin, d.ValuesLeft(at)/marginShare)
}

// skipMargin skips values that may have been allocated but never stored. It does not pass the margin to seqd.resume,
// which would also give the sequence a key offset. Shuffled sequences are the exception, because they cannot have keys,
// and do not support seqd.advance.
func (j *ordinaryJob) skipMargin(ctx context.Context) error {
	d := j.sequence
	at, err := d.position(ctx)
	if err != nil {
		return err
	}

	margin := j.margin(at)
	if margin == 0 {
		return nil
	}

	goal := sequence.Skip(d.Params, at, margin).LastValue
	sql := pgsql.Format("SELECT seqd.advance(%s, (%d)::int8)", d.regclass(), goal)
	if d.values == "shuffled" {
		sql = pgsql.Format("SELECT seqd.resume(%s, %d)", d.regclass(), margin)
	}
	if err := d.target.change(ctx, sql); err != nil {
		return err
	}

	d.resumed = d.values == "shuffled"
	j.Resumed = d.resumed
	return j.describeMove(ctx)
}

// listSuspended reports the sequences that are still suspended, or in a dry run those that would be. It returns the
// file's own database.
func (r *run) listSuspended(ctx context.Context) (*target, error) {
	home, err := r.target(ctx, r.file.database)
	if err != nil {
		return nil, err
	}

	note := func(name objectName, s suspension) {
		isListed := slices.ContainsFunc(r.file.sequences, func(e sequenceEntry) bool { return e.objectName == name })
		if r.DryRun && isListed {
			return // A real run would have resumed it.
		}

		r.report.HoldRemains = r.report.HoldRemains || s.cause == "held"
		r.report.Suspended = append(r.report.Suspended, r.file.label(name))
	}

	err = r.eachDatabase(ctx, home, func(t *target) error { return t.eachSuspended(ctx, note) })
	return home, err
}

// errHoldNeedsSuperuser is the result of a run that could do everything but end the hold.
var errHoldNeedsSuperuser = errors.New(
	"only a superuser can end the hold. Connect as one, or have one run SELECT seqd.end_hold()")

// previewEndOfHold is the dry run of endHold.
func (r *run) previewEndOfHold(ctx context.Context) error {
	home, err := r.listSuspended(ctx)
	if err != nil || r.report.HoldRemains || !slices.ContainsFunc(r.report.Results, (*Result).wasHeld) {
		return err
	}

	var superuser bool
	err = home.conn.QueryRow(ctx, "SELECT current_setting('is_superuser')::bool").Scan(&superuser)
	if err != nil {
		return err
	}
	if !superuser {
		return errHoldNeedsSuperuser
	}

	return nil
}

// endHold lists the sequences that are still suspended, and ends the hold unless one of them is held.
func (r *run) endHold(ctx context.Context) error {
	home, err := r.listSuspended(ctx)
	if err != nil || r.report.HoldRemains {
		return err
	}

	var restored string
	err = home.conn.QueryRow(ctx, "SELECT current_setting('seqd.restored')").Scan(&restored)
	if err != nil || restored != "on" {
		return err
	}

	var ended bool
	err = home.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
		return tx.QueryRow(ctx, "SELECT seqd.end_hold()").Scan(&ended)
	})

	denied := pgclient.HasCode(err, "42501") // insufficient_privilege
	switch {
	case denied && slices.ContainsFunc(r.report.Results, (*Result).wasHeld):
		return fmt.Errorf("the sequences are resumed, but %w", errHoldNeedsSuperuser)
	case denied: // The setting is also on after a restore without a hold.
		r.report.warn("if the cluster is on hold, a superuser must run SELECT seqd.end_hold()")
	case err != nil:
		return fmt.Errorf("the sequences are resumed, but the hold did not end: %s", explain(err))
	}

	r.report.HoldEnded = ended
	return nil
}

// eachDatabase visits the databases of the server. It warns about those that the role cannot open.
func (r *run) eachDatabase(ctx context.Context, home *target, visit func(*target) error) error {
	const sql = "SELECT datname FROM pg_database WHERE datallowconn ORDER BY datname <> current_database(), datname"

	var names []string
	var name string
	if err := home.conn.Each(ctx, sql, []any{&name}, func() { names = append(names, name) }); err != nil {
		return err
	}

	for _, name := range names {
		if err := r.visitDatabase(ctx, name, visit); err != nil {
			return err
		}
	}

	return nil
}

// visitDatabase visits one database. It closes any connection that it has opened, because a server can have more
// databases than connections.
func (r *run) visitDatabase(ctx context.Context, name string, visit func(*target) error) error {
	_, inUse := r.targets[name]
	t, err := r.target(ctx, name)
	if !inUse && t.conn != nil {
		defer func() {
			t.conn.Close()
			delete(r.targets, name)
		}()
	}

	if err != nil {
		r.report.warn("cannot list the sequences of database %s: %s", pgsql.Identifier(name), explain(err))
		return ctx.Err()
	}

	return visit(t)
}
