package chaos

import (
	"fmt"
	"testing"
)

func TestCheckGapless(t *testing.T) {
	for name, c := range map[string]struct {
		last    int
		numbers []int
		want    string
	}{
		"no invoices":         {0, nil, ""},
		"gapless":             {3, []int{2, 3, 1}, ""},
		"gap":                 {3, []int{1, 3}, checkerGapless},
		"gap at the end":      {3, []int{1, 2}, checkerGapless},
		"duplicate":           {3, []int{1, 1, 3}, checkerGapless},
		"lost counter update": {1, []int{1, 2}, checkerGapless},
	} {
		markers := set(fmt.Sprintf(lastMarker, c.last, 1), fmt.Sprintf(lastMarker, 1, 2),
			fmt.Sprintf(numberMarker, 1, 2, 99))
		for id, n := range c.numbers {
			markers[fmt.Sprintf(numberMarker, n, 1, id)] = true
		}
		expectCheckers(t, name, history{markers: markers}, c.want)
	}
}
