package querytest

import (
	"fmt"
	"strings"
	"testing"
)

// Comparing citext values folds their case, which allocates. Allocations therefore count the comparisons.
func TestLongListsAreHashed(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, "CREATE EXTENSION citext")

	for _, test := range []string{
		"NOT IN (%s)",
		"IN (%s)",
		"<> ALL (ARRAY[%s]::citext[])",
		"= ANY (ARRAY(SELECT unnest(ARRAY[%s]::citext[])))",
	} {
		work := func(n int) float64 {
			list := make([]string, n)
			for i := range list {
				list[i] = fmt.Sprintf("'X%d'", i)
			}
			return allocationsOf(t, conn,
				fmt.Sprintf("SELECT count(*) FROM generate_series(1, %d) g WHERE ('X' || g)::citext "+test,
					n, strings.Join(list, ",")))
		}

		if a, b := work(200), work(800); b > 6*a {
			t.Errorf("%s: %.0f allocations for 200 values, but %.0f for 800", test, a, b)
		}
	}
}
