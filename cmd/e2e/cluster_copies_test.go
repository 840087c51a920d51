package e2e

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestClusterCopiesShareTheLimit copies a template on all nodes at once. Only one copy fits, and it must be admitted.
func TestClusterCopiesShareTheLimit(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c, err := seqdserver.StartCluster(seqdserver.ClusterOptions{
		Nodes: clusterNodes,
		Args:  []string{"--catalog-memory=1MiB"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })

	conns := connectAll(t, c)
	conns[0].Exec("DO $$ BEGIN FOR i IN 1..300 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$")

	for round := range 10 {
		var copies sync.WaitGroup
		var admitted atomic.Int64
		for i, conn := range conns {
			copies.Go(func() {
				switch err := conn.TryExec(fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE postgres", i)); {
				case err == nil:
					admitted.Add(1)
				case !strings.Contains(err.Error(), "53200"):
					t.Error(err)
				}
			})
		}
		copies.Wait()

		if n := admitted.Load(); n != 1 {
			t.Fatalf("round %d: %d copies were admitted", round, n)
		}
		for i := range conns {
			conns[0].Exec(fmt.Sprint("DROP DATABASE IF EXISTS copy", i))
		}
	}
}
