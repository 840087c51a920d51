// Package memoryload tries to exhaust the memory of a server from ordinary logins, while a bystander calls nextval.
//
// Some sessions run random SQL with large arguments. Each of the others accumulates one kind of object until the
// server rejects it, and then keeps what it has. A session that the server terminates logs in again.
package memoryload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/server/sql/randomsql"
)

// Options configures a run.
type Options struct {
	Addr        string // Address of an empty server that requires no password.
	Connections int    // Number of sessions that generate load.
	Duration    time.Duration
	// MinShortages extends the run, to at most ten times Duration, until the load has received this many
	// out-of-memory errors. A slow machine then still reaches the server's limits.
	MinShortages int
	Seed         uint64
}

// Result describes a run.
type Result struct {
	// Calls is the number of nextval calls of the bystander. P99 and Max describe their latency.
	Calls    int
	P99, Max time.Duration
	// BystanderErr is the first error from one of the bystander's calls or logins. It must be nil.
	BystanderErr error

	// RecoveryErr is the error of a large statement that a new session runs after the load. It must be nil.
	RecoveryErr error

	// Steps counts the requests of each kind of load by SQLSTATE, which is 00000 for a success. For random SQL, it
	// counts only successes and 53200.
	Steps map[string]map[string]int
	// Rejected and Terminated count the errors and the FATAL errors with the code 53200 (out_of_memory).
	Rejected, Terminated int
	// Unexpected lists internal errors, failed logins and unknown outcomes. It must be empty.
	Unexpected []string
}

const (
	// largestArgument is the size in bytes of the largest arguments in random SQL.
	largestArgument = 4 << 20
	// backoff is how long a session pauses after an error.
	backoff = 50 * time.Millisecond
	// recoveryTimeout is how long the server may take to free the memory of the load.
	recoveryTimeout = 30 * time.Second
)

// run is the state that the sessions of a run share.
type run struct {
	Options
	mu     sync.Mutex
	result Result
}

// Run runs the load. It returns an error only if the load could not be set up.
func Run(parent context.Context, opts Options) (Result, error) {
	// A busy machine needs longer for MinShortages.
	ctx, cancel := context.WithTimeout(parent, opts.Duration+3*time.Minute)
	defer cancel()

	admin, err := connect(ctx, opts.Addr, "postgres")
	if err != nil {
		return Result{}, err
	}
	defer admin.close()

	if err := admin.query(setup); err != nil {
		return Result{}, fmt.Errorf("set up the load: %w", err)
	}

	r := &run{Options: opts, result: Result{Steps: map[string]map[string]int{}}}
	var sessions sync.WaitGroup
	for id := range opts.Connections {
		sessions.Go(func() { r.work(ctx, id) })
	}

	began := time.Now()
	latencies, err := runBystander(ctx, r.Addr, func() bool {
		return time.Since(began) >= r.Duration && r.shortages() >= r.MinShortages
	})

	cancel()
	sessions.Wait()
	r.result.RecoveryErr = awaitRecovery(parent, r.Addr)
	r.result.BystanderErr = err
	r.result.Calls = len(latencies)
	slices.Sort(latencies)

	if len(latencies) > 0 {
		r.result.P99 = latencies[len(latencies)*99/100]
		r.result.Max = latencies[len(latencies)-1]
	}

	return r.result, nil
}

// awaitRecovery waits until the memory of the closed sessions is available to a new session.
func awaitRecovery(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()

	c, err := connect(ctx, addr, "bystander")
	if err != nil {
		return err
	}
	defer c.close()

	for {
		err := c.query("SELECT length(repeat('x', 12 << 20))")
		if e, ok := errors.AsType[*serverError](err); !ok || e.code != "53200" {
			return err
		}

		select {
		case <-ctx.Done():
			return err
		case <-time.After(backoff):
		}
	}
}

func (r *run) shortages() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.result.Rejected + r.result.Terminated
}

// worker is a session that generates load.
type worker struct {
	*client
	id     int
	random *randomsql.Maker
}

// work runs one kind of load until ctx is done.
func (r *run) work(ctx context.Context, id int) {
	k := kinds[id%len(kinds)]
	w := &worker{id: id, random: randomsql.New(r.Seed<<16+uint64(id), nil)}
	w.random.Large = largestArgument

	for n := 0; ctx.Err() == nil; n++ {
		var err error
		if w.client == nil {
			if w.client, err = connect(ctx, r.Addr, fmt.Sprintf("load_%d", id/len(kinds)%2)); err != nil {
				if ctx.Err() == nil {
					r.unexpected(k.name, fmt.Errorf("log in: %w", err))
				}
				return
			}
		}

		if k.begin != "" && w.status != 'T' {
			err = w.query("ROLLBACK; " + k.begin)
		}
		if err == nil {
			err = k.step(w, n)
		}
		if open := r.count(k.name, err); !open {
			w.close()
			w.client = nil
		}
		if err != nil && k.name != randomSQL {
			time.Sleep(backoff)
		}
	}
}

// count records the result of a step, and reports whether the session is still open.
func (r *run) count(kind string, err error) (open bool) {
	e, answered := errors.AsType[*serverError](err)
	// Random statements are exempt. PostgreSQL itself answers some of them with XX000, and their timeout can
	// interrupt a commit.
	if answered && kind != randomSQL && (e.code == "XX000" || e.code == "40003") {
		r.unexpected(kind, err)
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.result.Steps[kind] == nil {
		r.result.Steps[kind] = map[string]int{}
	}

	if err == nil {
		r.result.Steps[kind]["00000"]++
	} else if answered && (kind != randomSQL || e.code == "53200") {
		r.result.Steps[kind][e.code]++
	}

	switch {
	case answered && e.code == "53200" && e.severity == "FATAL":
		r.result.Terminated++
	case answered && e.code == "53200":
		r.result.Rejected++
	}

	return err == nil || (answered && e.severity != "FATAL")
}

func (r *run) unexpected(kind string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Unexpected = append(r.result.Unexpected, kind+": "+err.Error())
}
