package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var crashes = map[string]func(){
	"panic":       func() { go panic("crash") },
	"fatal error": func() { new(sync.RWMutex).RUnlock() },
	"signal":      func() { _ = syscall.Kill(os.Getpid(), syscall.SIGQUIT) },
}

// The systemd unit restarts a process that a signal has killed, but not one that exits with exitUsage.
func TestCrashIsNotUsageError(t *testing.T) {
	const variable, timeout = "SEQD_TEST_CRASH", time.Minute
	if crash := crashes[os.Getenv(variable)]; crash != nil {
		abortOnCrash()
		var core syscall.Rlimit
		err := syscall.Getrlimit(syscall.RLIMIT_CORE, &core)
		filter, _ := os.ReadFile("/proc/self/coredump_filter") // Missing if the kernel cannot write dumps.
		fmt.Printf("limit %d %v, filter %q\n", core.Max, err, strings.Trim(string(filter), "0\n"))
		crash()
		time.Sleep(timeout)
	}

	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	for name := range crashes {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		cmd := exec.CommandContext(ctx, self, "-test.run=^"+t.Name()+"$")
		cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), variable+"="+name, "GOTRACEBACK=")
		out, err := cmd.CombinedOutput()
		cancel()

		if cmd.ProcessState == nil {
			t.Fatal(err)
		}
		if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGABRT ||
			!strings.Contains(string(out), `limit 0 <nil>, filter ""`) || !strings.Contains(string(out), "goroutine ") {
			t.Errorf("%s: got %v, want SIGABRT, stack traces and no core dump:\n%.2000s", name, err, out)
		}
	}
}
