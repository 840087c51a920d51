package invoices

import (
	"fmt"
	"slices"
	"testing"
)

// invoice is a row of the table documents. Number is 0 if the invoice has no number.
type invoice struct {
	ID     int64
	Tenant string
	Number int64
}

// check verifies that the invoices of each tenant are numbered 1 to n, that seqd's counter for the tenant is at n,
// and that the workers received only the stored number for each invoice.
func check(invoices []invoice, received map[int64][]int64, counters map[string]int64) (problems []string) {
	numbers := map[string][]int64{}
	for _, i := range invoices {
		numbers[i.Tenant] = append(numbers[i.Tenant], i.Number)
		if got := received[i.ID]; len(got) == 0 || slices.Min(got) != i.Number || slices.Max(got) != i.Number {
			problems = append(problems, fmt.Sprintf("invoice %d has the number %d, but the workers received %d", i.ID, i.Number, got))
		}
	}
	for tenant, all := range numbers {
		slices.Sort(all)
		for i, n := range all {
			if n != int64(i+1) {
				problems = append(problems, fmt.Sprintf("%s has the number %d in place of %d", tenant, n, i+1))
				break
			}
		}
		if counters[tenant] != int64(len(all)) {
			problems = append(problems, fmt.Sprintf("%s has %d invoices, but its counter is at %d", tenant, len(all), counters[tenant]))
		}
	}
	return problems
}

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		stored   int64
		received []int64
		counter  int64
		problems int
	}{
		"gapless":           {2, []int64{2, 2}, 2, 0},
		"gap":               {3, []int64{3}, 2, 1},
		"duplicate":         {1, []int64{1}, 2, 1},
		"no number":         {0, nil, 2, 2},
		"two answers":       {2, []int64{2, 3}, 2, 1},
		"gap after the end": {2, []int64{2}, 3, 1},
	} {
		invoices := []invoice{{1, "a", 1}, {2, "b", 1}, {3, "a", c.stored}}
		got := check(invoices, map[int64][]int64{1: {1}, 2: {1}, 3: c.received}, map[string]int64{"a": c.counter, "b": 1})
		if len(got) != c.problems {
			t.Errorf("%s: got %q, want %d problems", name, got, c.problems)
		}
	}
}
