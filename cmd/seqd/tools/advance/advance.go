// Package advance implements seqd advance, which moves sequences past the IDs that an application has stored.
//
// Each line of the report is a job. A run takes all jobs through one phase before it starts the next:
//  1. Validate the names, and the columns of the queries.
//  2. Read the stored IDs, and compare them with seqd. A check and a dry run end here.
//  3. Advance. The jobs that assign gapless numbers come last.
//  4. Read again, to notice IDs that are still being stored and do not come from seqd. Then pass any old pool of IDs.
//  5. Resume, if that was requested, except where there is a doubt (doubts.go).
//
// Invariant: a run changes nothing if a read has failed in the first two phases. A refusal stops only its own job, and
// those that have yet to assign numbers. A run resumes nothing unless every job has passed the first four phases.
//
// Invariant: a job reads a position in seqd after the snapshot of the stored IDs was taken. An ID is allocated before
// it is stored, so a healthy cluster is never behind, even while applications write.
//
// Invariant: every change is one that seqd ignores unless it moves a counter forward, so a run can be repeated.
//
// No change can be undone, so a job refuses to guess: see gapless.go, strays.go and room.go. The queries can also miss
// IDs. evidence.go lists what the command looks for besides their results. Phase 4 misses a writer that stores no ID
// between the two reads, which can be as little as Waits.Settle apart.
//
// The jobs reach the application's databases only through a store and its dialect (store.go).
//
// The position after a restore is an estimate, which can be too small (estimates.go) or too large (fit.go).
package advance

import (
	"context"
	"time"
)

// Options says what a run does besides reading.
type Options struct {
	Check  bool // change nothing, and report whether seqd is behind
	DryRun bool // change nothing, and report what a run would do
	Resume bool // resume the file's sequences, and end the hold

	Margin *uint64 // nil for the default; see margin.go
	// Command is the command line that repeats the run with --resume, or "" if the file cannot be read again.
	Command string

	// Dir is the directory in which the file's relative paths start.
	Dir string

	Gaps            Gaps    // "" lets the state of each sequence decide
	MaxGap          *uint64 // largest gap between IDs to advance over; nil for the rule in strays.go
	IgnoreKeyMemory bool

	Waits Waits
	// Progress is called with the number of completed steps, the total, and a description of the current step.
	Progress func(done, total int, what string)
}

// Waits holds the durations of a run. None of them limits the user's queries.
type Waits struct {
	Commit  time.Duration // for a transaction that may be about to commit an ID, or a counter in a row
	Settle  time.Duration // between the two reads, so that another generator can show itself
	Timeout time.Duration // for an answer of seqd to a read, and for any progress of a standby
}

// job compares one set of stored IDs with seqd.
type job interface {
	result() *Result
	validate(context.Context) error
	read(context.Context) error
	advance(context.Context) error
	// verify reads the IDs again, and returns an error if seqd is no longer past them.
	verify(context.Context) error
	// passPool skips the rest of an old generator's last pool. It follows verify, which would otherwise miss an
	// application that is still using that pool, and will take another.
	passPool(context.Context) error
}

// run is the state of one call of Run.
type run struct {
	Options
	file    *File
	report  *Report
	sources map[string]*source // by the file's name
	targets map[string]*target // by database name
	spool   spool
	jobs    []job

	onHold     bool  // whether the cluster was on hold at the start
	outdated   int64 // the largest ledger.outdated of the file's entries at the start
	readNewer  bool  // whether every unfinished entry had the note readNewer at the start
	readFailed bool  // whether a job has failed for another reason than a refusal
	silent     error // set once seqd has not answered
	keyGrowth  int64 // key memory that the jobs so far will use, in bytes

	phaseBegan time.Time

	steps, done int    // for Progress
	step        string // description of the current step
}

// Run does what the file and the options say. Failures are in the report.
func Run(ctx context.Context, f *File, o Options) *Report {
	r := newRun(f, o)
	defer r.close()

	for _, s := range f.sequences {
		if s.keys == noKeys || s.ordinary != nil {
			r.jobs = append(r.jobs, newOrdinaryJob(r, s))
		}
		if s.keys != noKeys {
			r.jobs = append(r.jobs, newKeysJob(r, s))
		}
	}

	for _, e := range f.rows {
		r.jobs = append(r.jobs, newRowsJob(r, e))
	}

	r.execute(ctx)
	if ctx.Err() != nil {
		r.report.Error = "interrupted"
	}

	r.report.warnAboutAssignments()

	return r.report
}

func newRun(f *File, o Options) *run {
	return &run{
		Options: o,
		file:    f,
		report:  &Report{DryRun: o.DryRun, check: o.Check, resume: o.Resume, command: o.Command},
		sources: map[string]*source{},
		targets: map[string]*target{},
	}
}

// execute takes the jobs through the phases.
func (r *run) execute(ctx context.Context) {
	r.steps = len(r.jobs)
	if !r.Check && !r.DryRun {
		r.steps *= 3
	}

	r.phase(ctx, r.jobs, "", job.validate)
	r.recallOutdated()
	if r.Check {
		r.phase(ctx, r.jobs, "checking ", r.check)
		return
	}

	if !r.readFailed {
		r.phase(ctx, r.jobs, "reading ", job.read)
	}
	if r.readFailed || ctx.Err() != nil {
		return
	}

	r.report.read = true
	r.doubtSources()
	r.doubtIfOutdated()
	r.doubtPassedGaps()
	r.phase(ctx, r.jobs, "", r.checkMayAssign)
	if !r.DryRun {
		r.change(ctx)
	}

	hasSucceeded := ctx.Err() == nil && !r.report.hasFailedJob()
	for _, j := range r.jobs {
		if ordinary, ok := j.(*ordinaryJob); ok && !ordinary.failed() {
			ordinary.checkOutcome(ctx, r.Resume && hasSucceeded && !ordinary.isDoubted())
		}
	}

	if !hasSucceeded {
		return
	}

	if r.Resume {
		if err := r.resume(ctx); err != nil {
			r.report.Error = explain(err)
		}
		r.collectWarnings()
	}
	if r.report.Error == "" && ctx.Err() == nil {
		r.listDoubted()
	}
}

// change advances the jobs, and verifies them.
func (r *run) change(ctx context.Context) {
	settled := time.Now().Add(r.Waits.Settle)

	var assigning, others []job
	for _, j := range r.jobs {
		if j.result().Assigned > 0 {
			assigning = append(assigning, j)
		} else {
			others = append(others, j)
		}
	}

	r.steps += len(assigning)
	r.phase(ctx, r.jobs, "", noteBeginning)
	r.phase(ctx, others, "advancing ", r.advance)
	r.phase(ctx, assigning, "confirming ", func(j job, ctx context.Context) error {
		return j.(*keysJob).confirmGaps(ctx)
	})
	r.phase(ctx, assigning, "advancing ", r.advance)

	r.phase(ctx, r.jobs, "verifying ", func(j job, ctx context.Context) error {
		if result := j.result(); result.Status == OK && !result.isSuspended() {
			return nil // The first read was a check, which seqd has passed while it was serving.
		}

		if err := sleep(ctx, time.Until(settled)); err != nil {
			return err
		}
		return j.verify(ctx)
	})

	r.phase(ctx, r.jobs, "", job.passPool)

	r.doubtSources() // A connection can have been replaced.
	if !r.report.hasFailedJob() {
		r.phase(ctx, r.jobs, "", r.noteCompletion)
	}
}

// advance makes the changes of a job.
func (r *run) advance(j job, ctx context.Context) error {
	if err := r.checkMayAssign(j, ctx); err != nil {
		return err
	}

	r.report.changing = true
	return j.advance(ctx)
}

// checkMayAssign returns a refusal if a job would assign numbers although another one has failed. An assignment is a
// guess that no later run takes back, and the cause of the failure, such as deleted documents, is evidence against it.
// The job must not load its other changes either, because a key can never fill a number that it has passed.
func (r *run) checkMayAssign(j job, _ context.Context) error {
	if j.result().Assigned > 0 && r.report.hasFailedJob() {
		return refuse("no number is assigned and no key is loaded while another entry has an error, " +
			"because its cause may apply here too. Resolve that error first")
	}
	return nil
}

// phase calls step for each of the jobs that has not failed. A phase without a verb is too short to show progress.
func (r *run) phase(ctx context.Context, jobs []job, verb string, step func(job, context.Context) error) {
	r.phaseBegan = time.Now()
	for _, j := range jobs {
		result := j.result()
		if verb != "" {
			r.step = verb + result.label
			r.progress("")
		}

		if !result.failed() && ctx.Err() == nil {
			if err := step(j, ctx); err != nil {
				result.fail(err)
				r.readFailed = r.readFailed || !isRefusal(err)
			}
			r.collectWarnings()
		}

		if verb != "" {
			r.done++
		}
	}
}

// check reads a job. The definition of its sequence may be older than the stored IDs, so a job that does not pass
// is repeated if the definition has changed.
func (r *run) check(j job, ctx context.Context) error {
	err := j.read(ctx)
	result := j.result()
	if result.sequence == nil || (err == nil && result.Status != Ahead) {
		return err
	}

	if changed, _ := result.sequence.refresh(ctx); !changed { // After an error, the first result stands.
		return err
	}

	result.Findings = Findings{}
	if err := j.validate(ctx); err != nil {
		return err
	}

	return j.read(ctx)
}

// sleep waits for a duration, unless the context ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// progress reports the current step, followed by a detail.
func (r *run) progress(detail string) {
	if r.Progress != nil {
		r.Progress(r.done, r.steps, r.step+detail)
	}
}

func (r *run) collectWarnings() {
	for _, t := range r.targets {
		if t.conn != nil {
			r.report.Warnings = append(r.report.Warnings, t.conn.Warnings()...)
		}
	}
}

func (r *run) close() {
	for _, s := range r.sources {
		if s.isConnected() {
			s.close()
		}
	}

	for _, t := range r.targets {
		if t.conn != nil {
			t.conn.Close()
		}
	}

	r.spool.close()
}
