package memoryload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync/atomic"
	"time"
)

// The bystander runs in a process of its own. In the process of the load generator, its latencies would include the
// generator's run queues and garbage collections.

const (
	// bystanderVariable is the environment variable that turns a program that imports this package into the
	// bystander. Its value is the address of the server.
	bystanderVariable = "MEMORYLOAD_BYSTANDER"
	// callInterval is the bystander's pause between two calls.
	callInterval = time.Millisecond
	// callsPerLogin is the number of calls after which the bystander logs in again.
	callsPerLogin = 200
	// pollInterval is how often runBystander checks whether the run is over.
	pollInterval = 50 * time.Millisecond
)

// report is the output of the bystander's process.
type report struct {
	Latencies []time.Duration
	Err       string // The error that stopped the bystander; empty if there was none.
}

func init() {
	addr := os.Getenv(bystanderVariable)
	if addr == "" {
		return
	}

	var over atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // The parent closes the pipe when the run is over, or when it exits.
		over.Store(true)
	}()

	latencies, err := callNextval(addr, &over)
	r := report{Latencies: latencies}
	if err != nil {
		r.Err = err.Error()
	}
	if json.NewEncoder(os.Stdout).Encode(r) != nil {
		os.Exit(1)
	}

	os.Exit(0)
}

// callNextval calls nextval until over is set or an error occurs, and returns the latency of each call.
func callNextval(addr string, over *atomic.Bool) (latencies []time.Duration, err error) {
	for len(latencies) == 0 || !over.Load() {
		c, err := connect(context.Background(), addr, "bystander")
		if err != nil {
			return latencies, fmt.Errorf("log in: %w", err)
		}

		for i := 0; i < callsPerLogin && err == nil; i++ {
			start := time.Now()
			err = c.query("SELECT nextval('bystander_ids')")
			latencies = append(latencies, time.Since(start))
			time.Sleep(callInterval)
		}

		c.close()
		if err != nil {
			return latencies, fmt.Errorf("nextval: %w", err)
		}
	}

	return latencies, nil
}

// runBystander runs the bystander until over returns true or an error occurs, and returns its latencies.
func runBystander(ctx context.Context, addr string, over func() bool) ([]time.Duration, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}

	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, program)
	cmd.Env = append(os.Environ(), bystanderVariable+"="+addr)
	cmd.Stdout = &output
	cmd.Stderr = os.Stderr

	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the bystander: %w", err)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() {
		for ctx.Err() == nil && !over() {
			time.Sleep(pollInterval)
		}
		_ = input.Close() // Fails only if the process has already exited.
	}()

	if err := cmd.Wait(); err != nil {
		return nil, errors.Join(fmt.Errorf("run the bystander: %w", err), ctx.Err())
	}

	var r report
	if err := json.Unmarshal(output.Bytes(), &r); err != nil {
		return nil, fmt.Errorf("read the bystander's report: %w", err)
	}
	if r.Err != "" {
		return r.Latencies, errors.New(r.Err)
	}

	return r.Latencies, nil
}
