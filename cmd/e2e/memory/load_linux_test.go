package memory

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/memorylimit"
	"seqd/cmd/e2e/harness/memoryload"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestLoginsCannotExhaustMemory(t *testing.T) {
	testskip.FullRun(t)
	testskip.Slow(t, testskip.TakesLong)

	limit := int64(384 << 20)
	if scale, _ := testskip.Scale(t); scale > 1 {
		limit = 1 << 30
	}

	const shortest = 5 * time.Second
	opts := memoryload.Options{
		Connections:  50,
		MinShortages: 20,
		Duration:     max(shortest, testskip.Scaled(t, shortest)),
		Seed:         testskip.Seed(t),
	}

	t.Logf("seed %d", opts.Seed)
	log, err := os.Create(filepath.Join(t.TempDir(), "server.log"))
	must.OK(t, err)
	defer log.Close()

	server, err := memorylimit.Start(limit, seqdserver.Options{
		Log:  log,
		Args: []string{"--table-memory", fmt.Sprint(limit / 16)},
	})
	must.OK(t, err)
	defer server.Close()

	if server.NoCgroup != nil {
		fmt.Fprintf(os.Stderr, "\n*** NOTE: %s uses a watchdog instead of a cgroup: %v ***\n\n",
			t.Name(), server.NoCgroup)
	}

	opts.Addr = server.Addr()
	r, err := memoryload.Run(t.Context(), opts)
	must.OK(t, err)
	t.Logf("peak %d of %d MiB; %d rejected, %d terminated; %d nextval calls, p99 %v, max %v",
		server.Peak()>>20, limit>>20, r.Rejected, r.Terminated, r.Calls, r.P99, r.Max)

	for _, kind := range slices.Sorted(maps.Keys(r.Steps)) {
		t.Logf("%s: %v", kind, r.Steps[kind])
	}

	must.OK(t, server.CheckRunning())
	if r.BystanderErr != nil {
		t.Errorf("the bystander session failed: %v\n%s", r.BystanderErr, server.Tail())
	}
	if r.RecoveryErr != nil {
		t.Errorf("the memory has not returned after the load: %v\n%s", r.RecoveryErr, server.Tail())
	}

	for _, e := range r.Unexpected {
		t.Error(e)
	}

	text, err := os.ReadFile(log.Name())
	must.OK(t, err)
	t.Logf("%d sessions shed, %d of them because the heap was full",
		bytes.Count(text, []byte("to free memory")), bytes.Count(text, []byte("heap_full=true")))

	if _, after, found := bytes.Cut(text, []byte("panic in a")); found {
		t.Errorf("panic in a%.2000s", after)
	}
}
