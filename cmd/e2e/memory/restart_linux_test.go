package memory

import (
	"fmt"
	"os"
	"testing"

	"seqd/cmd/e2e/harness/memorylimit"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestFullNodeRestarts restarts a node whose rows use more than half of its memory. Replaying the Raft log creates much
// garbage, so the restart succeeds only if the garbage collector is configured before the node loads its data.
func TestFullNodeRestarts(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const limit, rows = 128 << 20, 1200
	opts := seqdserver.Options{DataDir: dirOnDisk(t), Args: []string{"--table-memory", "100MiB"}}

	// Fill the node without a memory limit, which is faster.
	first := seqdserver.ForTest(t, opts)
	insert := fmt.Sprintf("BEGIN; INSERT INTO t SELECT #, repeat('x', 64000) FROM generate_series(1, %d); COMMIT;",
		rows/40)
	update := "BEGIN; UPDATE t SET v = v WHERE part = #; COMMIT;"
	must.OK(t,
		query("CREATE TABLE t (part int, v text);"+numbered(insert, 40)+numbered(update, 10))(t, connect(t, first)))
	must.OK(t, first.Kill9())

	server, err := memorylimit.Start(limit, opts)
	if err != nil {
		t.Fatalf("restart: %v", err)
	}
	defer server.Close()

	if server.NoCgroup != nil {
		fmt.Fprintf(os.Stderr, "\n*** NOTE: %s cannot limit the memory during startup without a cgroup: %v ***\n\n",
			t.Name(), server.NoCgroup)
	}

	results, err := connect(t, server.Server).Exec(t.Context(), "SELECT count(*) FROM t").ReadAll()
	if err != nil {
		t.Fatalf("%v\n%s", err, server.Tail())
	}
	if got := string(results[0].Rows[0][0]); got != fmt.Sprint(rows) {
		t.Errorf("the table has %s rows, want %d", got, rows)
	}
}
