package sequence

import "math"

// AddSaturated returns the sum of two numbers of values, or math.MaxUint64 if it overflows.
func AddSaturated(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }
