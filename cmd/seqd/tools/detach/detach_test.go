package detach

import (
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestShards checks that shards never overlap, wherever each of them starts.
func TestShards(t *testing.T) {
	for _, increment := range []int64{1, 5, -1, -2} {
		owner := map[int64]int64{}
		for number := int64(1); number <= 3; number++ {
			s := Shard{Number: number, Of: 3}
			for _, after := range []int64{0, 100 * increment, 101 * increment, 107 * increment} {
				v := s.first(after, increment)
				if (v-after)/increment < 1 || (v-after)/increment > 3 {
					t.Errorf("shard %d begins with %d after %d", number, v, after)
				}

				for range 100 {
					if other, ok := owner[v]; ok && other != number {
						t.Fatalf("INCREMENT %d: %d belongs to %d and %d", increment, v, other, number)
					}
					owner[v] = number
					v += increment * s.Of
				}
			}
		}
	}
}
