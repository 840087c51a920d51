package report

import (
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
)

// certainty says how much the measurements show about the right CACHE.
type certainty int

const (
	noEvidence certainty = iota // There are too few rounds for a confidence interval.
	noisy                       // No larger size is clearly faster, so the smallest size stays for now.
	narrowed                    // The smallest size is too small, but the choice among the others is open.
	decided                     // The rule has chosen a size.
)

// verdict is a report's answer for one target and workload. The headline, the text below it and the plots all derive
// from it. Only the headline tells the reader which size to use; the text gives the evidence and the costs.
type verdict struct {
	certainty   certainty
	size, limit int // indexes of the smallest and the largest recommended size; equal unless narrowed
}

func verdictOf(r decide.Result) verdict {
	switch {
	case r.Choice != decide.Inconclusive:
		return verdict{decided, r.Choice, r.Choice}
	case r.AtLeast > 0:
		return verdict{narrowed, r.AtLeast, r.AtMost}
	case slices.ContainsFunc(r.Gains[1:], decide.Interval.Bounded):
		return verdict{certainty: noisy}
	}

	return verdict{certainty: noEvidence}
}

// chose reports whether the rule has chosen the i-th size.
func (v verdict) chose(i int) bool { return v.certainty == decided && i == v.size }

// includes reports whether the i-th size agrees with the headline.
func (v verdict) includes(i int) bool { return v.size <= i && i <= v.limit }

// headline states a decision's verdict.
func (v *page) headline(d decision) string {
	size := v.cache(d, d.size)
	switch {
	case d.certainty == noEvidence:
		return "Inconclusive"
	case d.certainty == noisy:
		return "Inconclusive; keep " + size + " for now"
	case d.certainty == decided:
		return "Use " + size
	case d.limit == len(d.points)-1:
		return "Use at least " + size
	}

	return "Use " + size + " to " + cacheAxis.label(v.Points[d.points[d.limit]])
}
