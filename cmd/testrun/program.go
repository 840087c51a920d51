package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"seqd/cmd/seqd/tools/proc"
)

// program is the test program of a package.
type program struct {
	pkg  string // The package's directory, relative to the repository, as in raftfsm/node.
	dir  string // The same as an absolute path.
	path string
}

// slowest are the packages that take longest. They start first, so that no core is idle at the end.
var slowest = []string{"cmd/e2e", "raftfsm/node", "raftfsm/simcluster", "cmd/e2e/compat", "cmd/e2e/options", "cmd/seqd/daemon"}

// list returns the packages that have tests, in the order in which they should start. Without patterns, it lists all.
func list(ctx context.Context, patterns ...string) ([]program, error) {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}

	const format = "{{if or .TestGoFiles .XTestGoFiles}}{{.Module.Dir}}\t{{.Dir}}{{end}}"
	out, err := goCommand(ctx, append([]string{"list", "-f", format}, patterns...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the packages %s: %w", strings.Join(patterns, " "), err)
	}

	var found []program
	for line := range strings.Lines(string(out)) {
		root, dir, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		pkg, err := filepath.Rel(root, dir)
		if err != nil {
			return nil, err
		}
		found = append(found, program{pkg: filepath.ToSlash(pkg), dir: dir})
	}

	if len(found) == 0 {
		return nil, fmt.Errorf("%s has no tests", strings.Join(patterns, " "))
	}

	rank := func(p program) uint { return uint(slices.Index(slowest, p.pkg)) } // The others come last.
	slices.SortStableFunc(found, func(a, b program) int { return cmp.Compare(rank(a), rank(b)) })
	return found, nil
}

// build compiles the programs, and sets their paths. Each variant of the build flags has its own directory.
func (r *runner) build(ctx context.Context, programs []program, variant string, flags ...string) error {
	top, err := filepath.Abs(filepath.Join(r.programs, variant))
	if err != nil {
		return err
	}

	// go test names a program after the last part of its package's path, so equal names need separate directories.
	var batches [][]string
	seen := map[string]int{}
	for i, p := range programs {
		name := path.Base(p.pkg)
		n := seen[name]
		seen[name]++
		if n == len(batches) {
			batches = append(batches, nil)
		}
		batches[n] = append(batches[n], "./"+p.pkg)
		programs[i].path = filepath.Join(top, fmt.Sprint(n), name+".test")
	}

	for n, batch := range batches {
		// Debug information takes most of the time of linking.
		args := []string{"test", "-c", "-vet=off", "-ldflags=-w", "-o", filepath.Join(top, fmt.Sprint(n)) + "/"}
		cmd := goCommand(ctx, slices.Concat(args, flags, batch)...)
		cmd.Stdout = r.out

		if slices.Contains(flags, "-race") {
			cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
		}
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("cannot compile the tests: %w", err)
		}
	}

	return nil
}

// prepare lists and builds the selected packages.
func (r *runner) prepare(ctx context.Context, variant string, flags ...string) ([]program, error) {
	programs, err := list(ctx, r.patterns...)
	if err != nil {
		return nil, err
	}
	return programs, r.build(ctx, programs, variant, flags...)
}

// fewerCollections saves CPU time in the linker and the tests.
const fewerCollections = "GOGC=300"

func goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), fewerCollections), os.Stderr
	return cmd
}

// job is one run of a program.
type job struct {
	program
	timeout time.Duration // 0 means none.
	args    []string
	env     []string
	fuzzer  string // The fuzzer that args select, if any.
}

// result is the outcome of a job.
type result struct {
	output string
	took   time.Duration
	err    error
}

// run runs the program as go test would.
func (j job) run(ctx context.Context) result {
	if j.timeout > 0 {
		// The program enforces the timeout itself, because it then prints the tests that hang. This is a backstop.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, j.timeout+time.Minute)
		defer cancel()
	}

	cmd := exec.CommandContext(ctx, j.path, append([]string{"-test.paniconexit0", "-test.timeout=" + j.timeout.String()}, j.args...)...)
	var output bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = j.dir, &output, &output
	cmd.Env = slices.Concat(cmd.Environ(), []string{fewerCollections, "GORACE=atexit_sleep_ms=0"}, j.env)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	proc.DiesWithParent(cmd, syscall.SIGKILL)
	began := time.Now()

	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = errors.New("a process that the tests started is still running")
	}

	return result{output.String(), time.Since(began), err}
}

// noTests is what a program prints if -test.run matches none of its tests.
const noTests = "testing: warning: no tests to run"

func (r *runner) errNoMatch() error { return fmt.Errorf("no test matches -run %q", r.only) }
