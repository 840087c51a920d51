package chaos

import (
	"fmt"
	"maps"
	"slices"
)

// checkGapless verifies that the invoices of each tenant have the numbers from 1 to the tenant's counter, once each.
func checkGapless(h history) (found []finding) {
	last := map[int]int{}
	numbers := map[int][]int{}
	for m := range h.markers {
		var n, tenant, id int
		if _, err := fmt.Sscanf(m, numberMarker, &n, &tenant, &id); err == nil {
			numbers[tenant] = append(numbers[tenant], n)
			last[tenant] += 0 // A tenant without a counter is checked too.
		} else if _, err := fmt.Sscanf(m, lastMarker, &n, &tenant); err == nil {
			last[tenant] = n
		}
	}

	for _, tenant := range slices.Sorted(maps.Keys(last)) {
		got := slices.Sorted(slices.Values(numbers[tenant]))
		gapless := len(got) == last[tenant]
		for i, n := range got {
			gapless = gapless && n == i+1
		}

		if !gapless {
			detail := fmt.Sprintf("the counter of tenant %d is %d, and its invoices have the numbers %v",
				tenant, last[tenant], got)
			found = append(found, finding{checkerGapless, "a gap or a duplicate in the invoice numbers", detail, nil})
		}
	}

	return found
}
