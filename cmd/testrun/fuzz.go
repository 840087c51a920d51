package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	fuzzer     = regexp.MustCompile(`(?m)^func (Fuzz\w*)\(\w+ \*testing\.F\)`)
	inputCount = regexp.MustCompile(`^[1-9]\d*x$`)
	fuzzStatus = regexp.MustCompile(`^fuzz: elapsed|not built with coverage|^PASS\n`)
)

// fuzz runs one fuzzer at a time, because each uses all cores. New inputs go to the cache that go test -fuzz uses.
func (r *runner) fuzz(ctx context.Context) error {
	if _, err := time.ParseDuration(r.fuzzTime); err != nil && !inputCount.MatchString(r.fuzzTime) {
		return fmt.Errorf("-time is %q, but must be a number of inputs such as 500x, or a time such as 10m", r.fuzzTime)
	}

	programs, err := list(ctx, r.patterns...)
	if err != nil {
		return err
	}

	cache, err := goCommand(ctx, "env", "GOCACHE").Output()
	if err != nil {
		return err
	}

	only := regexp.MustCompile(r.only)
	var jobs []job
	for _, p := range programs {
		names, err := fuzzersIn(p.dir)
		if err != nil {
			return err
		}

		names = slices.DeleteFunc(names, func(name string) bool { return !only.MatchString(name) })
		if len(names) == 0 {
			continue
		}

		// go test accepts -fuzz for only one package.
		built, variant, flags := []program{p}, "fuzz", []string{"-fuzz=."}
		if !r.guided {
			variant = "unguided"
			flags = nil
		}
		if err := r.build(ctx, built, filepath.Join(variant, p.pkg), flags...); err != nil {
			return err
		}

		inputs := filepath.Join(strings.TrimSpace(string(cache)), "fuzz", "seqd", p.pkg)
		for _, name := range names {
			args := []string{"-test.run=^$", "-test.fuzz=^" + name + "$", "-test.fuzztime=" + r.fuzzTime,
				"-test.fuzzminimizetime=10x", "-test.fuzzcachedir=" + inputs}
			jobs = append(jobs, job{program: built[0], args: args, fuzzer: name})
		}
	}

	if len(jobs) == 0 {
		return errors.New("no fuzzer is selected; check the packages and -run")
	}

	_, err = r.runAll(ctx, jobs, 1, without(fuzzStatus))
	return err
}

// fuzzersIn returns the names of a package's fuzzers.
func fuzzersIn(dir string) ([]string, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), "_test.go") {
			continue
		}

		source, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}

		for _, m := range fuzzer.FindAllSubmatch(source, -1) {
			names = append(names, string(m[1]))
		}
	}

	return names, nil
}
