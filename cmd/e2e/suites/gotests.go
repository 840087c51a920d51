package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// goTests is the framework for the tests and examples of a Go module that testdata/modules pins. A test is named
// like TestConnect in the module's root package, and like pgconn.TestConnect in the others.
type goTests struct {
	module   string
	packages []string // the packages that have tests which use a server, relative to the module
}

// binary returns the path of a package's test binary.
func (g goTests) binary(dir, pkg string) string {
	name := path.Base(strings.TrimSuffix(path.Join(g.module, pkg), "/v5"))
	return filepath.Join(dir, name+".test")
}

// goPrefix returns the prefix of the names of a package's tests.
func goPrefix(pkg string) string {
	if pkg == "." {
		return ""
	}
	return path.Base(pkg) + "."
}

func (g goTests) prepare(ctx context.Context, dir string) (*program, error) {
	modules := filepath.Join(testdata, "modules")

	// Compiling without optimization saves much more time than the tests lose. The compiler and the linker are also
	// faster if they rarely collect garbage.
	build := []string{"env", "GOGC=400", "go", "test", "-c", "-vet=off", "-gcflags=-N -l -dwarf=false",
		"-ldflags=-s -w", "-o", dir + "/"}
	for _, pkg := range g.packages {
		build = append(build, path.Join(g.module, pkg))
	}

	if _, err := output(ctx, modules, build...); err != nil {
		return nil, err
	}

	out, err := output(ctx, modules, "go", "list", "-m", "-json", g.module)
	if err != nil {
		return nil, err
	}

	var module struct{ Version, Dir string }
	if err := json.Unmarshal(out, &module); err != nil {
		return nil, err
	}

	return &program{Version: strings.TrimPrefix(module.Version, "v"), Source: module.Dir}, nil
}

func (g goTests) list(ctx context.Context, w *workspace) ([]string, error) {
	var tests []string
	for _, pkg := range g.packages {
		before := len(tests)
		err := w.runProcess(ctx, w.source, []string{
			g.binary(w.cache, pkg), "-test.list=^(Test|Example)",
		}, func(line string) {
			tests = append(tests, goPrefix(pkg)+strings.TrimSpace(line))
		})
		if err != nil {
			return nil, err
		}
		if len(tests) == before {
			return nil, fmt.Errorf("the package %s has no tests", pkg)
		}
	}

	// A name appears twice if both a package and its external tests define it.
	slices.Sort(tests)
	return slices.Compact(tests), nil
}

func (g goTests) run(ctx context.Context, w *workspace, tests []string, parallel bool) (results, error) {
	limit := "-test.parallel=1"
	if parallel {
		limit = "-test.parallel=4"
	}

	logs := make([]goLog, len(g.packages))
	errs := make([]error, len(g.packages))
	var wg sync.WaitGroup
	for i, pkg := range g.packages {
		var names []string
		for _, test := range tests {
			if name, ok := strings.CutPrefix(test, goPrefix(pkg)); ok && !strings.Contains(name, ".") {
				names = append(names, name)
			}
		}

		if len(names) == 0 {
			continue
		}

		args := []string{
			g.binary(w.cache, pkg), "-test.v=test2json", limit, "-test.run=^(" + strings.Join(names, "|") + ")$",
		}
		wg.Go(func() { errs[i] = w.runProcess(ctx, filepath.Join(w.source, pkg), args, logs[i].add) })
		if !parallel {
			wg.Wait()
		}
	}

	wg.Wait()
	found := results{}
	for i, pkg := range g.packages {
		for name, r := range logs[i].results() {
			found[goPrefix(pkg)+name] = r
		}
	}

	return found, errors.Join(errs...)
}

// goLog collects the output of a test binary that runs with -test.v=test2json.
type goLog struct {
	tests   map[string]*goTest // includes subtests
	current *goTest            // the test that the next line of output belongs to
}

type goTest struct {
	status status // empty until the test finishes
	paused bool   // whether the test is waiting for its turn to run in parallel
	output strings.Builder
}

var (
	goEvent    = regexp.MustCompile(`\x16(?:=== (RUN|PAUSE|CONT|NAME)|\s*--- (PASS|FAIL|SKIP):) +(\S*)`)
	goStatuses = map[string]status{"PASS": passed, "FAIL": failed, "SKIP": skipped}
)

func (l *goLog) add(line string) {
	event := goEvent.FindStringSubmatch(line)
	if event == nil {
		if l.current != nil {
			l.current.output.WriteString(line)
		}
		return
	}

	action := event[1]
	outcome := event[2]
	name := event[3]
	if name == "" {
		return
	}
	if l.tests == nil {
		l.tests = map[string]*goTest{}
	}
	if l.tests[name] == nil {
		l.tests[name] = &goTest{}
	}

	l.current = l.tests[name]
	l.current.paused = action == "PAUSE"
	if outcome != "" {
		l.current.status = goStatuses[outcome]
	}
}

// results returns the results of the top-level tests. A test that was running when the process exited has failed.
// A test that was still waiting has no result.
func (l *goLog) results() results {
	found := results{}
	names := slices.Sorted(maps.Keys(l.tests))
	for _, name := range names {
		t := l.tests[name]
		top, _, isSubtest := strings.Cut(name, "/")
		if !isSubtest && !t.paused {
			found[name] = &result{Status: cmp.Or(t.status, failed), interrupted: t.status == ""}
		}

		hasFailedSubtest := func(other string) bool {
			return strings.HasPrefix(other, name+"/") && l.tests[other].failed()
		}
		if r := found[top]; r != nil && t.failed() && !slices.ContainsFunc(names, hasFailedSubtest) {
			r.Failures = append(r.Failures, name+"\n"+t.output.String())
		}
	}

	return found
}

func (t *goTest) failed() bool { return t.status == failed || (t.status == "" && !t.paused) }
