package e2e

import (
	"fmt"
	"slices"
	"testing"
)

// BenchmarkFaults measures the pause after the leader is killed and after each planned fault, such as a leadership
// transfer. Each fault runs SEQD_SCALE times (default: 50).
func BenchmarkFaults(b *testing.B) {
	x := newFaultTest(b)
	fmt.Printf("\ntimes without service on the other nodes, eight clients drawing all the time\n\n")
	x.play(b, measuredRounds(b, 50), slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.name != "kill -9 leader" && !f.planned
	}))
}
