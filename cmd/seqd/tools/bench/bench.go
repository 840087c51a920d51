// Package bench implements the measurement loop of seqd bench. It measures each target server at every point of a
// parameter grid, over several rounds. If a target fails or the run is interrupted, the samples taken so far are
// still returned.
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
	// Progress is called before each point of a round. Notify is called with messages that the user should see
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
	related bool // whether some targets may be the same server
	count   int  // number of sequences created so far
}

// Run opens the targets, measures them, and cleans up, even if ctx is canceled. It stores the samples, the points
// and each target's problems in run. The returned error reports only cleanup failures.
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

// open opens all targets. Each gets its own schema, because two targets may be the same server. A target that fails
// to open does not prevent the others from being measured.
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

// problem records and reports a target's first problem. Later problems are ignored, because they usually result
// from the first.
func (r *runner) problem(i int, problem string) {
	t := r.Targets[i]
	if t.Info.Problem == "" {
		t.Info.Problem = problem
		r.Notify(t.Info.Name + ": " + problem)
	}
}
