package e2e

import (
	"fmt"
	"testing"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestOrderNode checks that a sequence with order=node returns unique values across all nodes. A statement that
// invalidates cached values must invalidate them on every node before it returns.
func TestOrderNode(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	conns := connectAll(t, c)
	next := func(node int) int64 { return sqltest.Value[int64](conns[node], "SELECT nextval('s')") }

	conns[1].Exec("CREATE SEQUENCE s")
	conns[1].Exec("SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node'")
	far := false
	for round := range int64(20) {
		base := (round + 1) * 1_000_000
		for range 40 { // Fill the caches of all nodes.
			for node := range conns {
				next(node)
			}
		}

		changes := []string{
			fmt.Sprintf("SELECT setval('s', %d)", base),
			fmt.Sprintf("ALTER SEQUENCE s RESTART %d", base+1),
			fmt.Sprintf("DROP SEQUENCE s; CREATE SEQUENCE s START %d; SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node'", base+1),
		}
		conns[int(round)%3].Exec(changes[int(round/3)%3])

		seen := map[int64]bool{}
		last := make([]int64, len(conns))
		for range 100 {
			for node := range conns {
				v := next(node)
				if seen[v] || v <= last[node] || v <= base || v > base+100_000 {
					t.Fatalf("round %d: node%d returned %d after %d, want increasing, unique values just above %d (duplicate: %v)",
						round, node+1, v, last[node], base, seen[v])
				}
				seen[v] = true
				last[node] = v
				far = far || v > base+300
			}
		}
	}

	if !far {
		t.Error("all values were in order, so no node returned values from its node cache")
	}

	conns[2].Exec("SECURITY LABEL FOR seqd ON SEQUENCE s IS NULL")
	last := int64(0)
	for i := range 100 {
		v := next(i % 3)
		if v <= last || (i > 0 && v != last+1) {
			t.Fatalf("after strict ordering was restored, node%d returned %d after %d, want consecutive values",
				i%3+1, v, last)
		}
		last = v
	}
}
