package e2e

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// table formats one row for each of the faults that has run.
func (x *faultTest) table(faults []fault) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FAULT\tROUNDS\tVALUES\tNO SERVICE median\tmax\tLOST max (CACHE 1)\tBUDGET\tDUPLICATES\tORDER\tERRORS ON SURVIVORS\tTARGET")

	for _, f := range faults {
		s := x.sums[f.name]
		if s == nil {
			continue
		}

		var codes []string
		for code, n := range s.errors {
			codes = append(codes, fmt.Sprintf("%d × %s", n, code))
		}

		slices.Sort(codes)
		if codes == nil {
			codes = []string{"none"}
		}

		median, longest := medianAndMax(s.pauses)
		target := "-"
		if f.target > 0 && x.local {
			target = pauseVerdict(median, f.target)
		}

		fmt.Fprintf(w, "%s\t%d\t%d\t%v\t%v\t%d\t%d\t%d\t%d\t%s\t%s\n", f.name, s.rounds, s.values, median, longest,
			s.lost, s.budget, s.duplicates, s.violations, strings.Join(codes, ", "), target)
	}

	_ = w.Flush()
	return b.String()
}

// pauseVerdict compares a median pause with its target. A missed target is reported, but does not fail a test.
func pauseVerdict(median, target time.Duration) string {
	if median > target {
		return fmt.Sprintf("median at most %v: missed", target)
	}
	return fmt.Sprintf("median at most %v: met", target)
}

// medianAndMax returns the median and the maximum.
func medianAndMax(times []time.Duration) (median, longest time.Duration) {
	sorted := slices.Sorted(slices.Values(times))
	return sorted[len(sorted)/2].Round(time.Millisecond), sorted[len(sorted)-1].Round(time.Millisecond)
}
