package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// program is the test program of a package.
type program struct {
	pkg  string // The package's directory, relative to the repository, as in raftfsm/node.
	dir  string // The same as an absolute path.
	path string
}

// slowest are the packages that take longest. They start first, so that no core is idle at the end.
var slowest = []string{
	"raftfsm/node", "cmd/e2e", "raftfsm/simcluster", "cmd/e2e/compat", "cmd/e2e/options", "cmd/seqd/daemon",
	"raftfsm/archive", "raftfsm/forward", "server/session",
}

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

	began := time.Now()
	r.out.describe(func() string {
		return fmt.Sprintf("compiling; %d of %d test programs are ready", writtenSince(programs, began), len(programs))
	})

	for n, batch := range batches {
		output := []string{"-o", filepath.Join(top, fmt.Sprint(n)) + "/"}
		cmd := goCommand(ctx, slices.Concat([]string{"test", "-c"}, buildFlags(), output, flags, batch)...)
		cmd.Stdout = r.out

		// There are enough packages for all cores, and a compiler with several threads needs a tenth more CPU time.
		if len(batch) > 2*cores {
			cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
		}
		if slices.Contains(flags, "-race") {
			cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
		}

		if err := cmd.Run(); err != nil {
			return fmt.Errorf("cannot compile the tests: %w", err)
		}
	}

	return nil
}

// unoptimized lists the packages that are compiled without optimization, which halves the compiler's time. Their tests
// mostly wait for other programs. They must not be part of bin/seqd, whose code is always tested as it is released.
//
// The patterns are relative, because the go command needs over a second to match each pattern of import paths.
var unoptimized = []string{"./cmd/benchsuite/...", "./cmd/e2e/...", "./cmd/packaging/..."}

// buildFlags returns the flags with which go test compiles the programs. They leave out the symbol table and the debug
// information, which take most of the time of linking, and which a stack trace does not need.
func buildFlags() []string {
	flags := []string{"-p", fmt.Sprint(cores), "-vet=off", "-ldflags=-s -w"}
	for _, pattern := range unoptimized {
		flags = append(flags, "-gcflags="+pattern+"=-N -l -dwarf=false")
	}

	return flags
}

// writtenSince counts the programs that go test has linked since the given time, or has touched because they were up
// to date.
func writtenSince(programs []program, began time.Time) int {
	n := 0
	for _, p := range programs {
		if info, err := os.Stat(p.path); err == nil && info.ModTime().After(began) {
			n++
		}
	}

	return n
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
	cmd.Env = append(os.Environ(), fewerCollections)
	cmd.Stderr = os.Stderr
	return cmd
}
