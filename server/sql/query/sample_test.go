package query

import (
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// sample returns every nth case in the quick tier, and all cases otherwise.
func sample[T any](t *testing.T, n int, cases []T) (some []T) {
	t.Helper()
	for i, step := 0, testskip.Size(t, n, 1); i < len(cases); i += step {
		some = append(some, cases[i])
	}
	return some
}
