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

// resume resumes the file's suspended sequences about which there is no doubt, and lists the suspended sequences that
// the file omits, in any database. It then ends the hold, unless one of those or a doubt keeps it. A dry run changes
// nothing.
func (r *run) resume(ctx context.Context) error {
	if !r.DryRun {
		r.step = "resuming"
		r.progress("")

		for _, j := range r.jobs {
			if err := resumeJob(ctx, j); err != nil {
				return fmt.Errorf("cannot resume %s: %s", j.result().label, explain(err))
			}
		}
	}

	home, err := r.listUnlisted(ctx)
	switch {
	case err != nil || !r.onHold || r.report.HoldRemains || slices.ContainsFunc(r.report.Results, (*Result).keepsHold):
		return err
	case r.DryRun:
		return r.previewEndOfHold(ctx, home)
	}

	return r.endHold(ctx, home)
}

// resumeJob resumes the suspended sequence of a job, unless there is a doubt. If the sequence has two jobs, the
// ordinary one must come first, because only it knows the margin.
func resumeJob(ctx context.Context, j job) error {
	result := j.result()
	d := result.sequence
	if !d.isSuspended() || result.isDoubted() {
		return nil
	}

	var margin uint64
	if ordinary, ok := j.(*ordinaryJob); ok {
		at, err := d.position(ctx)
		if err != nil {
			return err
		}

		margin = ordinary.margin(at)
		ordinary.describeMoveTo(sequence.Skip(d.Params, at, margin))
	}

	if !d.resumed {
		sql := pgsql.Format("SELECT seqd.resume(%s, skip => %d, key_skip => 0)", d.regclass(), margin)
		if err := d.target.change(ctx, sql); err != nil {
			return err
		}
	}

	d.resumed = true
	result.Resumed = true
	return nil
}

// keepsHold reports whether a doubt about the job keeps the hold from ending.
func (r *Result) keepsHold() bool { return r.holdsRows() || (r.isDoubted() && r.wasHeld()) }

// holdsRows reports whether there is a doubt about the job's counters in rows.
func (r *Result) holdsRows() bool { return r.isDoubted() && r.sequence == nil }

// listDoubted reports the doubted sequences, and the statements that resume them.
func (r *run) listDoubted() {
	all := r.resumptions()
	for _, x := range all {
		r.report.Suspended = append(r.report.Suspended, r.file.label(x.objectName))
	}

	for _, result := range r.report.Results {
		result.InDoubt = result.isDoubted() || result.servesInDoubt
		if result.servesInDoubt {
			r.report.serving = append(r.report.serving, result.label)
		}
		r.report.HoldRemains = r.report.HoldRemains || result.keepsHold()
	}

	if !r.DryRun {
		r.report.Statements = statements(all)
	}
}

// listUnlisted reports the suspended sequences and the doubted tables that are not in the file. It returns the file's
// own database.
func (r *run) listUnlisted(ctx context.Context) (*target, error) {
	home, err := r.target(ctx, r.file.database)
	if err != nil {
		return nil, err
	}

	listed := map[objectName]bool{}
	for _, e := range r.file.sequences {
		listed[e.objectName] = true
	}
	for _, e := range r.file.rows {
		listed[e.objectName] = true
	}

	addTable := func(name objectName) {
		if !listed[name] {
			r.report.HoldRemains = true
			r.report.unlistedTables = append(r.report.unlistedTables, r.file.label(name))
		}
	}
	add := func(name objectName, s suspension) {
		if !listed[name] {
			r.report.HoldRemains = r.report.HoldRemains || s.cause == "held"
			r.report.unlisted = append(r.report.unlisted, r.file.label(name))
			r.report.Suspended = append(r.report.Suspended, r.file.label(name))
		}
	}

	err = r.eachDatabase(ctx, home, func(t *target) error {
		if err := t.eachSuspended(ctx, add); err != nil || !r.onHold {
			return err
		}
		return t.eachDoubtedTable(ctx, addTable)
	})

	return home, err
}

// errHoldNeedsSuperuser is the result of a run that could do everything but end the hold.
var errHoldNeedsSuperuser = errors.New(
	"only a superuser can end the hold. Connect as one, or have one run SELECT seqd.end_hold()")

// previewEndOfHold is the dry run of endHold.
func (r *run) previewEndOfHold(ctx context.Context, home *target) error {
	var superuser bool
	if err := home.conn.QueryRow(ctx, "SELECT current_setting('is_superuser')::bool").Scan(&superuser); err != nil {
		return err
	}
	if !superuser {
		return errHoldNeedsSuperuser
	}

	r.report.wouldEndHold = true
	return nil
}

// endHold ends the hold.
func (r *run) endHold(ctx context.Context, home *target) error {
	var ended bool
	err := home.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
		return tx.QueryRow(ctx, "SELECT seqd.end_hold()").Scan(&ended)
	})

	switch {
	case pgclient.HasCode(err, "42501"): // insufficient_privilege
		return fmt.Errorf("the sequences are resumed, but %w", errHoldNeedsSuperuser)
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
