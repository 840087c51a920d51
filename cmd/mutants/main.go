// Command mutants tests the tests. It plants faults in the source, one at a time, and checks that the tests of the
// faulty package fail within a minute, with a message rather than a hang. Run it from the root of the repository:
//
//	go run ./cmd/mutants [flags] [REGEXP]
//
// REGEXP selects mutants by their path. A mutant is a file PACKAGE/testdata/mutants/NAME.patch. It begins with a
// description of the fault and its harm, which is followed by the output of git diff for source files of that package.
// A line such as
//
//	Also: raftfsm/simcluster TestSim
//
// in the description names a test of another package that must catch the fault too.
//
// If the fault shows only with another program, such as PostgreSQL, the line "Test: NAME" selects a test of the package
// to run instead of its quick tests.
//
// The source tree is never modified. The tests of this command check that every mutant still applies.
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"

	"seqd/cmd/e2e/harness/ramdisk"
)

var (
	control = flag.Bool("control", true, "first check that each package's tests pass without a fault")
	also    = flag.Bool("also", true, "run the tests that the Also lines name")
	only    = flag.String("run", "", "run only these tests of the faulty package (a regular expression)")
	limit   = flag.Duration("timeout", time.Minute,
		"the time within which a package's own tests must fail, unless they take over half of it without a fault")
)

// controlTimeout limits the run of a package's tests without a fault.
const controlTimeout = 20 * time.Minute

// repository is the tree that the command works on.
var repository = os.DirFS(".")

func main() {
	flag.Parse()
	ramdisk.UseForPrograms()

	if err := run(flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(pattern string) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}

	mutants, err := findMutants(repository)
	if err != nil {
		return err
	}

	mutants = slices.DeleteFunc(mutants, func(m *mutant) bool { return !selected.MatchString(m.path) })
	if len(mutants) == 0 {
		return fmt.Errorf("no mutant below the current directory matches %q", pattern)
	}

	survivors := 0
	timeout := *limit
	for i, m := range mutants {
		// A package whose tests fail anyway would seem to catch every fault.
		if *control && (i == 0 || mutants[i-1].own() != m.own()) {
			r := m.own().run(nil, *only, controlTimeout)
			if r.verdict != missed {
				return fmt.Errorf("the tests of %s fail without a fault: %s", m.pkg, r.detail)
			}
			timeout = max(*limit, 2*r.took) // A slow machine must not look like a hang.
		}

		if !try(m, timeout) {
			survivors++
		}
	}

	fmt.Printf("%d of %d faults caught\n", len(mutants)-survivors, len(mutants))
	if survivors > 0 {
		return fmt.Errorf("%d faults were not caught", survivors)
	}

	return nil
}

// try runs the suites of a mutant and prints their results. It reports whether all of them caught the fault.
func try(m *mutant, timeout time.Duration) bool {
	files, err := m.apply(repository)
	if err != nil {
		report(m.path, result{verdict: broken, detail: err.Error()})
		return false
	}

	ok := report(m.path, m.own().run(files, *only, timeout))
	if *also {
		for _, s := range m.also {
			ok = report("  also by "+s.pkg+" "+s.test, s.run(files, "", timeout)) && ok
		}
	}

	return ok
}

// report prints a result, and reports whether the fault was caught.
func report(title string, r result) bool {
	fmt.Printf("%-6s %5.1fs  %s\n", r.verdict, r.took.Seconds(), title)
	if r.verdict == caught {
		fmt.Printf("%17s%.160s\n", "", r.detail)
	} else if r.detail != "" {
		fmt.Printf("%17s%s\n", "", r.detail)
	}

	return r.verdict == caught
}
