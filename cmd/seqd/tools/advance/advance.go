// Package advance implements seqd advance, which moves sequences past the IDs that an application has stored.
//
// Each line of the report is a job. A run takes all jobs through one phase before it starts the next:
//  1. Validate the names, and the columns of the queries.
//  2. Read the stored IDs, and compare them with seqd. A check ends here.
//  3. Advance.
//  4. Resume, if that was requested.
//
// Invariant: a run changes nothing unless every job has passed the first two phases, and resumes nothing unless every job
// has passed the third.
//
// Invariant: a job reads a position in seqd after the snapshot of the stored IDs was taken. An ID is allocated before it is
// stored, so a healthy cluster is never behind, even while applications write.
//
// Invariant: every change is one that seqd ignores unless it moves a counter forward, so a run can be repeated.
package advance

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
)

// Options says what a run does besides reading.
type Options struct {
	Check  bool   // change nothing
	Resume bool   // resume the file's sequences, and end the hold
	Margin uint64 // number of values that an ordinary counter skips when it is resumed
	// RowWait is how long a check waits for a counter in a row, whose transaction may commit after its number was stored.
	RowWait time.Duration
	// Progress is called with the number of completed steps, the total, and a description of the current step.
	Progress func(done, total int, what string)
}

// job compares one set of stored IDs with seqd.
type job interface {
	result() *Result
	validate(context.Context) error
	read(context.Context) error
	advance(context.Context) error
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
	if r.steps = 2 * len(r.jobs); o.Check {
		r.steps = len(r.jobs)
	}
	ok := r.phase(ctx, "", job.validate)
	switch {
	case o.Check:
		r.phase(ctx, "checking ", r.check)
	case ok && r.phase(ctx, "reading ", job.read):
		r.report.changing = true
		if r.phase(ctx, "advancing ", job.advance) && o.Resume {
			if err := r.resume(ctx); err != nil {
				r.report.Error = explain(err)
			}
			r.collectWarnings()
		}
	}
	if ctx.Err() != nil {
		r.report.Error = "interrupted"
	}
	return r.report
}

func newRun(f *File, o Options) *run {
	return &run{Options: o, file: f, report: &Report{check: o.Check, resume: o.Resume}, sources: map[string]*source{}, targets: map[string]*target{}}
}

// phase calls step for each job that has not failed, and reports whether all jobs have succeeded. A phase without a verb is
// too short to show progress.
func (r *run) phase(ctx context.Context, verb string, step func(job, context.Context) error) bool {
	ok := true
	for _, j := range r.jobs {
		result := j.result()
		if verb != "" {
			r.step = verb + result.label
			r.progress("")
		}
		if !result.failed() && ctx.Err() == nil {
			if err := step(j, ctx); err != nil {
				result.fail(err)
			}
			r.collectWarnings()
		}
		if verb != "" {
			r.done++
		}
		ok = ok && !result.failed()
	}
	return ok && ctx.Err() == nil
}

// check reads a job. The definition of its sequence may be older than the stored IDs, so a job that does not pass
// is repeated if the definition has changed.
func (r *run) check(j job, ctx context.Context) error {
	err := j.read(ctx)
	if result := j.result(); (err != nil || result.Status == Ahead) && result.sequence != nil {
		if changed, _ := result.sequence.refresh(ctx); changed { // After an error, the first result stands.
			result.Findings = Findings{}
			if err = j.validate(ctx); err == nil {
				err = j.read(ctx)
			}
		}
	}
	return err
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
			r.report.Warnings = append(r.report.Warnings, slices.DeleteFunc(t.conn.Warnings(), asksForThisCommand)...)
		}
	}
}

// asksForThisCommand recognizes the warnings of seqd.resume about a sequence that nothing has changed since a restore.
// This command has compared the sequence with the stored IDs, and found no need for a change.
func asksForThisCommand(warning string) bool {
	return strings.Contains(warning, " since the restore") && strings.Contains(warning, "run seqd advance")
}

func (r *run) close() {
	for _, s := range r.sources {
		if s.conn != nil {
			s.conn.Close()
		}
	}
	for _, t := range r.targets {
		if t.conn != nil {
			t.conn.Close()
		}
	}
	r.spool.close()
}

// missingError means that seqd lacks an object that the file names, as an emptied or reverted cluster would.
type missingError string

func (e missingError) Error() string { return string(e) }

// aheadError means that a stored ID is ahead of seqd in a way that advancing cannot correct.
type aheadError string

func (e aheadError) Error() string { return string(e) }

// explain formats an error for the report.
func explain(err error) string {
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	return pgclient.Explain(err)
}
