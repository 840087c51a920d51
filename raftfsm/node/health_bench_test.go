package node

import (
	"testing"
	"time"
)

// BenchmarkAvailable measures what a session asks the leader once for each batch of statements.
func BenchmarkAvailable(b *testing.B) {
	n := open(b, Config{Ephemeral: true})
	time.Sleep(defaultTiming.Election) // Let the first check finish.

	for b.Loop() {
		if !n.Serving() || !n.Available() {
			b.Fatal(n.Health())
		}
	}
}
