package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// jobVariable is the environment variable that makes this program run the job in the named file.
const jobVariable = "SUITES_JOB"

// retries is how often a failed test is repeated. Many tests have short timeouts, which expire on a busy machine.
const retries = 4

// job is the run of one suite on one server. It takes place in a child process, in a new network namespace.
type job struct {
	Suite   string
	Dir     string // the suite's directory in the cache
	Program *program
	Run     string // a regular expression that selects tests
	Seqd    string // the path of the binary; empty for PostgreSQL
}

type status string

const (
	passed  status = "passed"
	failed  status = "failed"
	skipped status = "skipped"
	notRun  status = "not run" // left out, or not selected by -run
)

// result is the outcome of a test.
type result struct {
	Status status
	// Failures has the output of each failed subtest, or that of the test itself.
	Failures []string `json:",omitempty"`
	// Retried reports whether the test failed before it passed.
	Retried bool `json:",omitempty"`
	// interrupted reports whether the process exited during the test, possibly because of another test.
	interrupted bool
}

// results maps the names of tests to their outcomes.
type results map[string]*result

// workspace is the environment in which a job runs its tests.
type workspace struct {
	cache  string // see job.Dir
	temp   string // a directory that is removed after the job
	source string // a copy of the suite's source code
	env    []string
	log    io.Writer // receives all output of the tests
}

// file returns the path of one of the job's files in the cache.
func (j *job) file(suffix string) string {
	if j.Seqd == "" {
		return filepath.Join(j.Dir, "postgres"+suffix)
	}
	return filepath.Join(j.Dir, "seqd"+suffix)
}

// start runs the job in a child process and returns its results.
func (j *job) start(ctx context.Context) (results, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := writeJSON(j.file(".job"), j); err != nil {
		return nil, err
	}

	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), jobVariable+"="+j.file(".job"))
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute

	if err := startInNamespace(cmd); err != nil {
		return nil, err
	}
	if err := cmd.Wait(); err != nil {
		return nil, fmt.Errorf("%w; see %s", err, j.file(".log"))
	}

	var found results
	err = readJSON(j.file(".json"), &found)
	return found, err
}

// runJob is the main function of the child process.
func runJob(ctx context.Context, path string) error {
	var j job
	if err := readJSON(path, &j); err != nil {
		return err
	}

	s := findSuite(j.Suite)
	if err := setUpNamespace(); err != nil {
		return fmt.Errorf("cannot enable the loopback interface: %w", err)
	}

	log, err := os.Create(j.file(".log"))
	if err != nil {
		return err
	}
	defer log.Close()

	temp, err := os.MkdirTemp("", "seqd-suite-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	// The tests get a copy of the source code because some of them change its files.
	w := &workspace{cache: j.Dir, temp: temp, source: filepath.Join(temp, "source"), log: log}
	if err := os.CopyFS(w.source, os.DirFS(j.Program.Source)); err != nil {
		return err
	}
	if err := s.decodeFiles(w.source); err != nil {
		return err
	}

	srv, err := startServer(s, w, j.Seqd)
	if err != nil {
		return err
	}
	defer srv.stop()

	w.env = environment(s, w, srv)
	setup, err := runSetup(ctx, s, w, srv)
	if err != nil {
		return err
	}

	found, err := j.runSelected(ctx, s, w)
	if err != nil {
		return err
	}
	if err := srv.checkRunning(); err != nil {
		return err
	}

	found[setupName] = setup
	return writeJSON(j.file(".json"), found)
}

// environment returns the variables of the tests. They inherit only PATH, so that no setting or file of the user
// can direct them to another server.
func environment(s *suite, w *workspace, srv *server) []string {
	env := []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + w.temp, "TMPDIR=" + w.temp, "LC_ALL=C.UTF-8", "TZ=UTC",
	}

	expand := strings.NewReplacer("$SOCKET_DIR", srv.socketDir, "$SOURCE", w.source)
	for _, variable := range s.env {
		env = append(env, expand.Replace(variable))
	}

	return env
}

// runSelected runs the tests that are selected and not left out, and returns a result for every test of the suite.
func (j *job) runSelected(ctx context.Context, s *suite, w *workspace) (results, error) {
	list, err := readList(s)
	if err != nil {
		return nil, err
	}

	tests, err := s.framework.list(ctx, w)
	if err != nil {
		return nil, err
	}

	all := results{}
	run := regexp.MustCompile(j.Run)
	var selected []string
	for _, name := range tests {
		all[name] = &result{Status: notRun}
		if !list.leftOut[name] && run.MatchString(name) {
			selected = append(selected, name)
		}
	}

	if len(selected) == 0 {
		return nil, fmt.Errorf("no test of %s matches %q", s.name, j.Run)
	}

	found, err := runWithRetries(ctx, s.framework, w, selected, func(name string, r *result) bool {
		return j.Seqd != "" && list.explains(name, r)
	})

	maps.Copy(all, found)
	return all, err
}

// runWithRetries runs the tests in parallel, and then repeats those that failed unexpectedly, one at a time. A test
// that failed only because another one crashed the process therefore passes in the end.
func runWithRetries(
	ctx context.Context, f framework, w *workspace, tests []string, expected func(string, *result) bool,
) (results, error) {
	all, err := runAll(ctx, f, w, tests, true)
	if err != nil {
		return nil, err
	}

	for range retries {
		tests = slices.DeleteFunc(tests, func(name string) bool {
			return all[name].Status != failed || expected(name, all[name])
		})
		repeated, err := runAll(ctx, f, w, tests, false)
		if err != nil {
			return nil, err
		}

		for name, r := range repeated {
			// The first failure is kept, because later ones may be caused by objects that it left behind.
			if first := all[name]; r.Status != failed || first.interrupted || expected(name, r) {
				r.Retried = r.Status == passed && !first.interrupted
				all[name] = r
			}
		}
	}

	return all, nil
}

// runAll runs each test once. After a crash or a hang, it continues with the tests that have not started.
func runAll(ctx context.Context, f framework, w *workspace, tests []string, parallel bool) (results, error) {
	all := results{}
	for remaining := slices.Clone(tests); len(remaining) > 0; {
		found, err := f.run(ctx, w, remaining, parallel)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("the test %s does not start", remaining[0])
		}

		maps.Copy(all, found)
		remaining = slices.DeleteFunc(remaining, func(name string) bool { return found[name] != nil })
	}

	return all, nil
}

func readJSON(path string, v any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

func writeJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
