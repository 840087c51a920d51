package logsink

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestCrashEndsTheProcess(t *testing.T) {
	const variable, status, survived = "SEQD_TEST_CRASH", 7, 8
	fill := func() { fmt.Fprintln(Stderr, strings.Repeat("x", 4<<20)) }
	cases := map[string]struct {
		run  func()
		want int
	}{
		"panic":        {func() { fill(); go panic("crash") }, status},
		"fatal error":  {func() { fill(); new(sync.RWMutex).RUnlock() }, status},
		"long message": {func() { go panic(strings.Repeat("x", 4<<20)) }, status},
		"no crash":     {func() { fill(); runtime.GC(); time.Sleep(time.Second); os.Exit(survived) }, survived},
	}

	if c, ok := cases[os.Getenv(variable)]; ok {
		ExitIfCrashBlocks(100*time.Millisecond, status)
		c.run()
		time.Sleep(time.Hour)
	}

	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unread, stderr, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer unread.Close()
			defer stderr.Close()

			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestCrashEndsTheProcess$")
			child.Env, child.Stderr = append(os.Environ(), variable+"="+name), stderr
			if err := child.Run(); child.ProcessState.ExitCode() != c.want {
				t.Errorf("got %v, want exit status %d", err, c.want)
			}
		})
	}
}
