// Command suites runs the unmodified test suites of PostgreSQL clients against both PostgreSQL 15 and seqd, and
// compares the results. Run it from the root of the repository, with make suites.
//
// The file testdata/NAME.txt lists the expected differences of a suite and the tests that are left out; see
// parseList. The command fails if a test differs and is not listed, if a listed test no longer differs or fails
// with another error, or if a test fails on PostgreSQL.
//
// Each suite gets a new server in its own network namespace, which has only a loopback interface. A suite can
// therefore use a fixed port, and cannot reach any other server by TCP.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/cmd/e2e/harness/seqdserver"
)

const (
	testdata = "cmd/e2e/suites/testdata"
	cacheDir = ".cache/suites"
)

var (
	names = flag.String("suites", "", "the suites to run, separated by commas (default: all)")
	only  = flag.String("run", "",
		"run only the tests whose names match this regular expression, and print their failures")
	reuse = flag.Bool("reuse", false,
		"reuse PostgreSQL's results from an earlier run of the same release, suite and harness")
	rewrite = flag.Bool("rewrite", false, "write the counts to "+pagePath)
)

func main() {
	flag.Parse()
	ramdisk.UseForPrograms()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if path := os.Getenv(jobVariable); path != "" {
		err = runJob(ctx, path)
	} else {
		err = runSuites(ctx)
	}

	stop()
	seqdserver.CleanUp()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func runSuites(ctx context.Context) error {
	selected, err := selectSuites(*names)
	if err != nil {
		return err
	}
	if _, err := regexp.Compile(*only); err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	if *rewrite && *only != "" {
		return errors.New("-rewrite needs the results of all tests, so it cannot be used with -run")
	}
	if _, _, err := pgserver.Find(); err != nil {
		return err
	}

	seqd, err := seqdserver.Binary()
	if err != nil {
		return err
	}

	var reports []*report
	for _, s := range selected {
		r, err := runSuite(ctx, s, seqd)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		r.printDetails(os.Stdout)
		reports = append(reports, r)
	}

	printTable(os.Stdout, reports)
	if slices.ContainsFunc(reports, func(r *report) bool { return len(r.problems) > 0 }) {
		err = fmt.Errorf("the results do not match the lists in %s; the output of the tests is in %s",
			testdata, cacheDir)
	}
	if *only == "" && (err == nil || *rewrite) {
		err = errors.Join(err, checkPage(reports, *rewrite))
	}

	return err
}

func selectSuites(names string) ([]*suite, error) {
	if names == "" {
		return suites, nil
	}

	var selected []*suite
	for name := range strings.SplitSeq(names, ",") {
		s := findSuite(name)
		if s == nil {
			var known []string
			for _, s := range suites {
				known = append(known, s.name)
			}
			return nil, fmt.Errorf("unknown suite %q; the suites are %s", name, strings.Join(known, ", "))
		}

		selected = append(selected, s)
	}

	return selected, nil
}

// runSuite runs a suite on both servers at the same time, because the tests spend much of their time waiting.
func runSuite(ctx context.Context, s *suite, seqd string) (*report, error) {
	list, err := readList(s)
	if err != nil {
		return nil, err
	}

	dir, err := filepath.Abs(filepath.Join(cacheDir, s.name))
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}

	fmt.Printf("%s: preparing\n", s.name)
	program, err := s.framework.prepare(ctx, dir)
	if err != nil {
		return nil, err
	}

	fmt.Printf("%s: running the tests of version %s\n", s.name, program.Version)
	var onPostgres, onSeqd results
	var postgresErr, seqdErr error
	var wg sync.WaitGroup

	wg.Go(func() {
		onPostgres, postgresErr = postgresResults(ctx, &job{Suite: s.name, Dir: dir, Program: program, Run: *only})
	})

	wg.Go(func() {
		onSeqd, seqdErr = (&job{Suite: s.name, Dir: dir, Program: program, Run: *only, Seqd: seqd}).start(ctx)
	})

	wg.Wait()
	if err := errors.Join(postgresErr, seqdErr); err != nil {
		return nil, err
	}

	r := compare(list, onPostgres, onSeqd)
	r.suite = s
	r.version = program.Version
	return r, nil
}

// postgresResults runs a job on PostgreSQL. With -reuse, it returns the results of an earlier complete run that had
// the same inputs and no failure.
func postgresResults(ctx context.Context, j *job) (found results, err error) {
	if !*reuse {
		return j.start(ctx)
	}

	_, key, err := pgserver.Find()
	if err != nil {
		return nil, err
	}

	sources, err := seqdserver.ReadSources("cmd/e2e/suites/*.go", "cmd/e2e/harness/pgserver/*.go",
		filepath.Join(testdata, j.Suite+".txt"))
	if err != nil {
		return nil, err
	}

	notReusable := errors.New("the results are incomplete, or a test failed")
	dir, err := seqdserver.Cached("suite-"+j.Suite, key+j.Program.Version+sources, func(dir string) (err error) {
		if found, err = j.start(ctx); err != nil {
			return err
		}
		if j.Run != "" || slices.ContainsFunc(slices.Collect(maps.Values(found)),
			func(r *result) bool { return r.Status == failed }) {
			return notReusable
		}
		return writeJSON(filepath.Join(dir, "results.json"), found)
	})
	if err == notReusable {
		return found, nil
	} else if err == nil {
		err = readJSON(filepath.Join(dir, "results.json"), &found)
	}

	return found, err
}
