package result

import (
	"math"
	"testing"
)

func TestValuesPerSession(t *testing.T) {
	for every := 1; every < 60; every++ {
		for _, depth := range []int{1, 2, 7, 50, 500} {
			var sum int
			for statements := 1; statements < 2*every; statements++ {
				sum += (statements + depth - 1) / depth * depth * 3
			}

			got := Point{Every: every, Depth: depth, Batch: 3}.ValuesPerSession()
			if want := float64(sum) / float64(2*every-1); math.Abs(got-want) > 1e-9 {
				t.Errorf("every %d, depth %d: got %g, want %g", every, depth, got, want)
			}
		}
	}
}
