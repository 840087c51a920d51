// Command testrun runs the tests for the Makefile. Run it from the root of the repository:
//
//	go run ./cmd/testrun MODE [flags] [packages]
//
// The modes are:
//
//	quick     run the quick tests, show their progress, and list what they leave to make check
//	deferred  run in full what the last quick run left out
//	race      run the quick tests under the race detector
//	fuzz      run every fuzzer
//	stress    repeat the quick tests in random order, and report how often each one fails
//
// It knows no test by name: a test declares in package testskip which runs leave it out. Unlike go test, it compiles
// every package before the first test starts, so that the compiler does not starve the tests, and it keeps the test
// programs, so that only outdated ones are linked again.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
	"time"

	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/cmd/e2e/harness/testskip"
)

// runner holds the options of a run.
type runner struct {
	out      *progress
	programs string   // directory of the test programs
	patterns []string // packages, as for go test
	only     string
	busy     bool

	duration time.Duration // for stress
	count    int           // for stress
	fuzzTime string
	guided   bool
}

var modes = map[string]func(*runner, context.Context) error{
	"quick":    (*runner).quick,
	"deferred": (*runner).deferred,
	"race":     (*runner).race,
	"fuzz":     (*runner).fuzz,
	"stress":   (*runner).stress,
}

// cores is the number of cores that this process may use.
var cores = runtime.GOMAXPROCS(0)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	runMode := func() error { return run(ctx, os.Stdout, os.Args[1:]) }

	ramdisk.UseForPrograms()

	// Files in memory would stay until a reboot. Elsewhere, a longer path could be too long for a Unix socket.
	var err error
	if os.TempDir() == ramdisk.Dir {
		err = withOwnTempDir(ctx, ramdisk.Dir, runMode)
	} else {
		err = runMode()
	}

	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}

	if !errors.Is(err, errTestsFailed) {
		fmt.Fprintln(os.Stderr, "testrun:", err)
	}
	os.Exit(1)
}

func run(ctx context.Context, out io.Writer, args []string) error {
	if len(args) == 0 || modes[args[0]] == nil {
		return errors.New("the first argument must be quick, deferred, race, fuzz or stress")
	}

	r := &runner{out: newProgress(out), programs: cmp.Or(os.Getenv("TEST_PROGRAMS"), "bin/tests")}
	if err := r.parse(args[0], args[1:]); err != nil {
		return err
	}
	if err := testskip.Check(); err != nil {
		return err
	}

	if r.busy {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		for range cores {
			go spin(ctx)
		}
	}

	return modes[args[0]](r, ctx)
}

// parse reads the flags and packages, which can come in any order.
func (r *runner) parse(mode string, args []string) error {
	flags := flag.NewFlagSet("testrun "+mode, flag.ContinueOnError)
	flags.StringVar(&r.only, "run", "", "run only the tests that match this regular `expression`")
	flags.BoolVar(&r.busy, "busy", false, "keep every core busy meanwhile")

	switch mode {
	case "stress":
		flags.DurationVar(&r.duration, "time", 0,
			"start no more runs after this time (if 0: 10m, or no limit with -count)")
		flags.IntVar(&r.count, "count", 0, "run each package this many times")
	case "fuzz":
		// The default is a number of inputs, because Go's fuzzer sometimes fails when its time runs out.
		flags.StringVar(&r.fuzzTime, "time", "30000x", "for each fuzzer, a number of inputs (500x) or a time (10m)")
		flags.BoolVar(&r.guided, "guided", true,
			"guide the fuzzers by coverage, which requires compiling every package again")
	}

	for len(args) > 0 {
		if err := flags.Parse(args); err != nil {
			return err
		}
		args = flags.Args()
		if len(args) > 0 {
			r.patterns = append(r.patterns, args[0])
			args = args[1:]
		}
	}

	if r.count < 0 || r.duration < 0 {
		return errors.New("-count and -time must not be negative")
	}
	if _, err := regexp.Compile(r.only); err != nil {
		return fmt.Errorf("-run: %w", err)
	}

	return nil
}

// spin keeps a core busy until ctx ends.
func spin(ctx context.Context) {
	for ctx.Err() == nil {
	}
}
