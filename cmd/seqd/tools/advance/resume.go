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

		d.resumed, result.Resumed = true, true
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
	margin := j.margin(at)
	if err != nil || margin == 0 {
		return err
	}

	sql := pgsql.Format("SELECT seqd.advance(%s, (%d)::int8)", d.regclass(), sequence.Skip(d.Params, at, margin).LastValue)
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

// listSuspended reports the sequences that are still suspended, or in a dry run those that would be. It returns the file's
// own database.
func (r *run) listSuspended(ctx context.Context) (*target, error) {
	home, err := r.target(ctx, r.file.database)
	if err != nil {
		return nil, err
	}

	return home, r.eachDatabase(ctx, home, func(t *target) error {
		return t.eachSuspended(ctx, func(name objectName, s suspension) {
			isListed := slices.ContainsFunc(r.file.sequences, func(e sequenceEntry) bool { return e.objectName == name })
			if !r.DryRun || !isListed {
				r.report.HoldRemains = r.report.HoldRemains || s.cause == "held"
				r.report.Suspended = append(r.report.Suspended, r.file.label(name))
			}
		})
	})
}

// errHoldNeedsSuperuser is the result of a run that could do everything but end the hold.
var errHoldNeedsSuperuser = errors.New("only a superuser can end the hold. Connect as one, or have one run SELECT seqd.end_hold()")

func (r *run) previewEndOfHold(ctx context.Context) error {
	home, err := r.listSuspended(ctx)
	if err != nil || r.report.HoldRemains || !slices.ContainsFunc(r.report.Results, (*Result).wasHeld) {
		return err
	}

	var superuser bool
	err = home.conn.QueryRow(ctx, "SELECT current_setting('is_superuser')::bool").Scan(&superuser)
	if err == nil && !superuser {
		return errHoldNeedsSuperuser
	}

	return err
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
	err = home.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error { return tx.QueryRow(ctx, "SELECT seqd.end_hold()").Scan(&ended) })
	switch denied := pgclient.HasCode(err, "42501"); { // insufficient_privilege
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
	var names []string
	var name string
	err := home.conn.Each(ctx, "SELECT datname FROM pg_database WHERE datallowconn ORDER BY datname <> current_database(), datname",
		[]any{&name}, func() { names = append(names, name) })
	for i := 0; i < len(names) && err == nil; i++ {
		_, inUse := r.targets[names[i]]
		t, failure := r.target(ctx, names[i])
		if failure != nil {
			r.report.warn("cannot list the sequences of database %s: %s", pgsql.Identifier(names[i]), explain(failure))
			err = ctx.Err()
		} else {
			err = visit(t)
		}

		if !inUse && t.conn != nil { // A server can have more databases than connections.
			t.conn.Close()
			delete(r.targets, names[i])
		}
	}

	return err
}
