// Package inprocess runs the scenarios of a package inside that package's test process.
package inprocess

import (
	"errors"
	"log/slog"
	"runtime"
	"testing"

	"seqd/cmd/e2e/harness/scenario"
	"seqd/server/session/sessiontest"
)

// RunScenarios runs the scenario files of the packages that match a pattern, which is relative to the caller's
// directory. It runs each case on a new in-process server, and compares the output with what was recorded from
// PostgreSQL. It omits cases that wait for a lock or stop the server; TestScenarios in cmd/e2e runs those on a seqd
// process.
//
// It also checks that the memory of each case returns. The calling test must therefore not be parallel.
func RunScenarios(t *testing.T, packages string) {
	paths, err := scenario.Find(".", packages)
	if err != nil {
		t.Fatal(err)
	}

	leaks := new(sessiontest.Leaks)
	before := liveHeap()
	t.Cleanup(func() { // Runs after the parallel subtests.
		if err := leaks.Await(); err != nil {
			t.Error(err)
		}
		if grown := liveHeap() - before; grown > maxHeapGrowth {
			t.Errorf("the live heap has grown by %d bytes", grown)
		} else {
			t.Logf("the live heap has grown by %d bytes", grown)
		}
	})

	for _, path := range paths {
		t.Run(scenario.Name(path), func(t *testing.T) {
			t.Parallel()

			file, err := scenario.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}

			for _, c := range file.Cases {
				if !c.InProcess() {
					t.Logf("case %s needs a seqd process and runs in cmd/e2e", c.ID)
					continue
				}
				t.Run(c.ID, func(t *testing.T) { runCase(t, leaks, file, c) })
			}
		})
	}
}

// maxHeapGrowth is the size in bytes that the tables and caches of the process may take after all cases. Most of them
// are built on first use.
const maxHeapGrowth = 40 << 20

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // The contents of a sync.Pool survive one collection.
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func runCase(t *testing.T, leaks *sessiontest.Leaks, file *scenario.File, c *scenario.Case) {
	server, err := leaks.Start(t.Name(),
		slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})))
	if err != nil {
		t.Fatal(err)
	}

	outputs, err := scenario.Run(c, env{server}, scenario.Mode{Seqd: true})
	if report := scenario.Compare(c, outputs, true, err); report != "" {
		t.Errorf("seqd differs from %s:%d, case %s\n%s", file.Path, c.Line, c.Title, report)
	}
	if err := server.Close(); err != nil {
		t.Error(err)
	}
}

// env implements scenario.Env. An in-process case never stops its server.
type env struct{ *sessiontest.Server }

func (env) Crash() error   { return errors.ErrUnsupported }
func (env) Restart() error { return errors.ErrUnsupported }
