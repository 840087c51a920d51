package e2e

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
)

// benching reports whether SEQD_BENCH is 1. It also returns a function that reads a positive integer from an
// environment variable, with a default.
func benching() (number func(env string, otherwise int) int, yes bool) {
	return func(env string, otherwise int) int {
		if n, err := strconv.Atoi(os.Getenv(env)); err == nil && n > 0 {
			return n
		}
		return otherwise
	}, os.Getenv("SEQD_BENCH") == "1"
}

// TestBenchFaults measures the pause after the leader is killed and after each planned fault, such as a leadership
// transfer. Each fault runs $CLUSTER_ROUNDS times (default: 50).
func TestBenchFaults(t *testing.T) {
	if _, yes := benching(); !yes {
		return
	}
	x := newFaultTest(t)
	fmt.Printf("\ntimes without service on the other nodes, eight clients drawing all the time\n\n")
	x.play(t, clusterRounds(50), slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.name != "kill -9 leader" && !f.planned
	}))
}
