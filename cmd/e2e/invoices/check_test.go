package invoices

import (
	"fmt"
	"path"
	"slices"
	"testing"
)

// invoice is a row of the table documents. Number is 0 if the invoice has no number.
type invoice struct {
	ID     string
	Key    string
	Number int64
}

// check verifies that the invoices of each key are numbered 1 to n, that seqd's counter for the key is at n,
// and that the workers printed only the stored number for each invoice.
func check(invoices []invoice, printed map[string][]string, counters map[string]int64) (problems []string) {
	numbers := map[string][]int64{}
	for _, i := range invoices {
		numbers[i.Key] = append(numbers[i.Key], i.Number)
		want := fmt.Sprintf("INV-%s-%06d", path.Base(i.Key), i.Number)
		if got := printed[i.ID]; slices.ContainsFunc(got, func(number string) bool { return number != want }) {
			problems = append(problems, fmt.Sprintf("%s has the number %s, but the workers printed %s",
				i.ID, want, got))
		}
	}

	for key, all := range numbers {
		slices.Sort(all)
		for i, n := range all {
			if n != int64(i+1) {
				problems = append(problems, fmt.Sprintf("%s has the number %d in place of %d", key, n, i+1))
				break
			}
		}

		if counters[key] != int64(len(all)) {
			problems = append(problems, fmt.Sprintf("%s has %d invoices, but its counter is at %d",
				key, len(all), counters[key]))
		}
	}

	return problems
}

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		stored   int64
		printed  []string
		counter  int64
		problems int
	}{
		"gapless":           {2, []string{"INV-a-000002", "INV-a-000002"}, 2, 0},
		"gap":               {3, nil, 2, 1},
		"duplicate":         {1, nil, 2, 1},
		"no number":         {0, nil, 2, 1},
		"two answers":       {2, []string{"INV-a-000002", "INV-a-000003"}, 2, 1},
		"gap after the end": {2, nil, 3, 1},
	} {
		invoices := []invoice{{"x", "a", 1}, {"y", "b", 1}, {"z", "a", c.stored}}
		got := check(invoices, map[string][]string{"z": c.printed}, map[string]int64{"a": c.counter, "b": 1})
		if len(got) != c.problems {
			t.Errorf("%s: got %q, want %d problems", name, got, c.problems)
		}
	}
}
