package e2e

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
)

// envNumber returns the positive integer in an environment variable, or a default.
func envNumber(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return otherwise
}

// BenchmarkFaults measures the pause after the leader is killed and after each planned fault, such as a leadership
// transfer. Each fault runs $CLUSTER_ROUNDS times (default: 50).
func BenchmarkFaults(b *testing.B) {
	x := newFaultTest(b)
	fmt.Printf("\ntimes without service on the other nodes, eight clients drawing all the time\n\n")
	x.play(b, clusterRounds(50), slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.name != "kill -9 leader" && !f.planned
	}))
}
