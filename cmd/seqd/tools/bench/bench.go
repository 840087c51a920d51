// Package bench implements the measurement loop of seqd bench. Its packages share these terms:
//   - A target is a server under test. It is "spawned" if the benchmark started it.
//   - An axis is a benchmark parameter, such as CACHE or the number of clients.
//   - A point is a workload: one value for each parameter.
//   - A round measures every workload once on every target.
//   - A sample is one measurement: one target, one workload, one round.
//
// If a target fails or the run is interrupted, the measurements taken so far are still returned.
package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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
}

// Run connects to the servers under test and measures them. It stores all results, including each server's errors,
// in the last argument. It always cleans up afterward, even if ctx is canceled. The returned error reports only
// cleanup failures.
func Run(ctx context.Context, c Config, run *result.Run) error {
	r := &runner{Config: c, run: run, dead: make([]bool, len(c.Targets))}
	run.Points = c.Points
	r.open(ctx)
	for round := 1; round <= c.Plan.Rounds; round++ {
		for point := range c.Points {
			for _, together := range r.groups() {
				r.sample(ctx, round, point, together)
			}
		}
	}
	run.Interrupted = ctx.Err() != nil
	err := r.close(ctx)
	run.Targets = nil
	for _, t := range c.Targets {
		run.Targets = append(run.Targets, t.Info)
	}
	return err
}

// open connects to all servers under test. Each target gets its own schema, because two targets may point to the
// same server. If one target cannot be opened, the others are still measured.
func (r *runner) open(ctx context.Context) {
	for i, t := range r.Targets {
		schema := fmt.Sprintf("seqd_bench_%016x", rand.Uint64())
		if err := t.Open(ctx, schema); err != nil && ctx.Err() == nil {
			r.markDead(i, "setup failed: "+err.Error())
			continue
		}
		for j, earlier := range r.Targets[:i] {
			r.related = r.related || (!r.dead[j] && t.Related(ctx, earlier))
		}
	}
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
