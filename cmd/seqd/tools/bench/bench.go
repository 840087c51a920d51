// Package bench implements the measurement loop of seqd bench. Its packages share these terms:
//   - A target is a server under test. It is "spawned" if the benchmark started it.
//   - An axis is a benchmark parameter, such as CACHE or the number of clients.
//   - A point is a workload: one value for each parameter.
//   - A family is a set of workloads that differ only in CACHE. The main family decides the recommendation.
//   - A round measures the workloads of a family once on every target.
//   - A sample is one measurement: one target, one workload, one round.
//
// If a target fails or the run is interrupted, the measurements taken so far are still returned.
package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/bench/grid"
	"seqd/cmd/seqd/tools/bench/result"
	"seqd/cmd/seqd/tools/bench/target"
)

// Config specifies a benchmark run.
type Config struct {
	Targets []*target.Target // servers to measure; Run opens them
	Points  []result.Point
	Plan    grid.Plan
	// Progress is called before each measurement starts. Notify is called with messages that the user should see
	// immediately.
	Progress func(done, total int, what string)
	Notify   func(text string)
}

// cleanupTimeout limits the time spent dropping the benchmark's objects and stopping its servers.
const cleanupTimeout = 15 * time.Second

// runner holds the state of a run in progress.
type runner struct {
	Config
	run     *result.Run
	dead    []bool
	related bool // whether two of the targets may point to the same server
	count   int  // number of sequences created so far
	// kept holds the sequences that later rounds use again, by target and point.
	kept map[[2]int]keptSequence
}

// Run connects to the servers under test and measures them. It stores all results, including each server's errors,
// in the last argument. It always cleans up afterward, even if ctx is canceled. The returned error reports only
// cleanup failures.
func Run(ctx context.Context, c Config, run *result.Run) error {
	r := &runner{Config: c, run: run, dead: make([]bool, len(c.Targets)), kept: map[[2]int]keptSequence{}}
	run.Points = c.Points
	r.open(ctx)
	r.measure(ctx)

	run.Interrupted = ctx.Err() != nil
	for i, t := range c.Targets {
		if !r.dead[i] && !run.Interrupted {
			t.ReadRole(ctx)
		}
	}

	err := r.close(ctx)
	run.Targets = nil
	for _, t := range c.Targets {
		run.Targets = append(run.Targets, t.Info)
	}

	return err
}

// measure runs rounds until the schedule is complete or the time is up. Within a round, the CACHE sizes are measured
// in random order, so that a gradual or periodic change in the machine's speed favors none of them.
func (r *runner) measure(ctx context.Context) {
	s := newSchedule(r.Points, len(r.Targets), r.Plan.Rounds)
	failed := func(target int) bool { return r.Targets[target].Info.Problem != "" }
	began := time.Now()
	done := 0
	for ctx.Err() == nil && slices.Contains(r.dead, false) {
		family, round, ok := s.next()
		if !ok || (r.Plan.TimeLimit > 0 && time.Since(began) >= r.Plan.TimeLimit) {
			return
		}

		r.run.Settings.Rounds = max(r.run.Settings.Rounds, round)

		for _, i := range rand.Perm(len(s.families[family])) {
			point := s.families[family][i]
			if r.Plan.Rounds == 0 { // The progress is in seconds, because the number of measurements is unknown.
				total := max(int(r.Plan.TimeLimit.Seconds()), 1)
				r.Progress(min(int(time.Since(began).Seconds()), total-1), total, r.where(round, point))
			} else {
				r.Progress(done, r.Plan.Rounds*len(r.Points), r.where(round, point))
			}

			done++
			for _, group := range r.groups() {
				r.sample(ctx, round, point, slices.DeleteFunc(group, func(target int) bool {
					return !s.needed(target, point)
				}))
			}
		}

		s.completed(family, r.run, failed)
	}
}

// where describes a measurement for progress and error messages.
func (r *runner) where(round, point int) string {
	if r.Plan.Rounds == 0 {
		return fmt.Sprintf("round %d, %s", round, r.Points[point])
	}
	return fmt.Sprintf("round %d of %d, %s", round, r.Plan.Rounds, r.Points[point])
}

// open connects to all servers under test. Each target gets its own schema, because two targets may point to the
// same server. If one target cannot be opened, the others are still measured.
func (r *runner) open(ctx context.Context) {
	for i, t := range r.Targets {
		err := r.openTarget(ctx, t)
		if ctx.Err() != nil {
			return
		}

		t.Info.Name = unusedName(t.Info.Name, func(name string) bool { // Open may have renamed it.
			return slices.ContainsFunc(r.Targets, func(other *target.Target) bool {
				return other != t && other.Info.Name == name
			})
		})

		if err != nil {
			r.markDead(i, "setup failed: "+err.Error())
			continue
		}
		if choice := t.Choice(); choice != "" {
			r.Notify(t.Info.Name + ": " + choice)
		}

		for j, earlier := range r.Targets[:i] {
			r.related = r.related || (!r.dead[j] && t.Related(ctx, earlier))
		}
	}
}

// openTarget opens a target with a new schema, and checks that it supports the points to be measured.
func (r *runner) openTarget(ctx context.Context, t *target.Target) error {
	schema := fmt.Sprintf("seqd_bench_%016x", rand.Uint64())
	if err := t.Open(ctx, schema); err != nil {
		return err
	}

	if slices.ContainsFunc(r.Points, func(p result.Point) bool { return p.Insert }) {
		if err := t.CheckUnpublished(ctx); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(r.Points, prepares) {
		return t.CheckPreparedStatements(ctx)
	}

	return nil
}

// prepares reports whether the clients of a workload use a named prepared statement.
func prepares(p result.Point) bool {
	return p.Protocol == result.Prepared || p.Protocol == result.Pipelined
}

func (r *runner) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()

	var errs []error
	for _, t := range r.Targets {
		if err := t.Close(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", t.Info.Name, err))
		}
	}

	return errors.Join(errs...)
}

func (r *runner) markDead(i int, problem string) {
	r.dead[i] = true
	r.problem(i, problem)
}

// problem records and reports the first error of the server under test with index i. Later errors are ignored,
// because they usually result from the first.
func (r *runner) problem(i int, problem string) {
	t := r.Targets[i]
	if t.Info.Problem == "" {
		t.Info.Problem = problem
		r.Notify(t.Info.Name + ": " + problem)
	}
}
