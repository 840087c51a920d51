// Package mock imitates a disk and a network that take about a millisecond, for `make bench`. Each mock is a child
// process that runs this binary, so that the load generator cannot delay it. The package needs Linux.
package mock

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"seqd/cmd/seqd/tools/proc"
)

const (
	// env is the environment variable that makes this binary run as a mock. Its value is the kind of mock.
	env                 = "SEQD_BENCH_MOCK"
	diskKind, relayKind = "disk", "relay"

	// readyPrefix starts the line that a mock prints when it is ready. Its address follows.
	readyPrefix = "ready: "
	timeout     = time.Minute
)

// RunIfAsked makes this process a mock if it was started as one. It must be called at the start of main.
func RunIfAsked() {
	serve := map[string]func(string, time.Duration) error{diskKind: serveDisk, relayKind: serveRelay}[os.Getenv(env)]
	if serve == nil || len(os.Args) != 3 {
		return
	}

	delay, err := time.ParseDuration(os.Args[2])
	if err == nil {
		err = serve(os.Args[1], delay)
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}

	os.Exit(0)
}

// start starts a mock, and returns its address. The mock receives SIGTERM if this process exits first.
func start(kind, target string, delay time.Duration) (*proc.Process, string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, "", err
	}

	cmd := exec.Command(self, target, delay.String())
	cmd.Env = append(os.Environ(), env+"="+kind)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // After Ctrl-C, the servers need the mocks to shut down.
	ready := make(chan string, 1)

	p, err := proc.Start(cmd, syscall.SIGTERM, func(line string) {
		if addr, ok := strings.CutPrefix(line, readyPrefix); ok {
			ready <- addr
		}
	})
	if err != nil {
		return nil, "", err
	}

	select {
	case addr := <-ready:
		return p, addr, nil
	case <-p.Done():
	case <-time.After(timeout):
		_ = p.Stop(syscall.SIGKILL, timeout)
	}

	return nil, "", fmt.Errorf("the mock %s did not start: %s", kind, p.Tail())
}
