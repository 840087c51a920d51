package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/seqd/tools/proc"
)

// hangTimeout is how long a test process may print nothing before it is killed. It is longer than the timeouts of
// the tests themselves, whose messages say more.
const hangTimeout = 150 * time.Second

// runProcess runs a test process and passes each line of its output to onLine. The exit status is ignored, because
// the output shows which tests failed.
func (w *workspace) runProcess(ctx context.Context, dir string, args []string, onLine func(string)) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = w.env
	proc.DiesWithParent(cmd, syscall.SIGKILL)

	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}

	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}

	// The log gets the output in one piece, because several processes may be running.
	var all bytes.Buffer
	defer func() { _, _ = all.WriteTo(w.log) }()

	watchdog := time.AfterFunc(hangTimeout, func() { _ = cmd.Process.Kill() })
	for reader := bufio.NewReader(out); ; {
		line, err := reader.ReadString('\n')
		if line != "" {
			all.WriteString(line)
			onLine(line)
		}
		if err != nil {
			break
		}

		watchdog.Reset(hangTimeout)
	}

	if !watchdog.Stop() {
		onLine(fmt.Sprintf("the test was killed after %v without output\n", hangTimeout))
	}

	_ = cmd.Wait()
	return ctx.Err()
}

// output runs a program in dir and returns its standard output. An error includes everything that it printed.
func output(ctx context.Context, dir string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	var stderr bytes.Buffer
	cmd.Dir = dir
	cmd.Stderr = &stderr
	cmd.Env = testenv.Caller() // The commands download and build the suites.

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}

	return out, nil
}
