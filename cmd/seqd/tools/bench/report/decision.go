package report

import (
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
)

// decision is the choice of a CACHE for one target and one family of workloads.
type decision struct {
	decide.Result
	verdict
	target int
	points []int // indexes in Run.Points, in increasing order of CACHE
	main   bool  // whether the family decides the target's recommendation
}

// fastest returns the index of the size with the largest estimated gain, other than the smallest size. It prefers sizes
// that have a confidence interval. Like Headroom, it ignores sizes that are too small.
func (d decision) fastest() int {
	best := len(d.Gains) - 1
	for i := best - 1; i > 0; i-- {
		eligible := d.Gains[i].Bounded() && !d.TooSmall[i]
		better := !d.Gains[best].Bounded() || d.Gains[i].Ratio >= d.Gains[best].Ratio
		if eligible && better {
			best = i
		}
	}

	return best
}

// decideAll returns the decisions for all targets and all families that compare CACHE sizes.
func (v *page) decideAll() (list []decision) {
	families, main := result.Families(v.Points)
	for i, points := range families {
		for target := range v.Targets {
			if len(points) > 1 {
				r := decide.Cache(v.Rates(target, points))
				list = append(list, decision{r, verdictOf(r), target, points, i == main})
			}
		}
	}

	return list
}

// mainDecisions returns one decision per target, or none if the run does not compare CACHE sizes.
func (v *page) mainDecisions() []decision {
	return slices.DeleteFunc(slices.Clone(v.decisions), func(d decision) bool { return !d.main })
}

// recommended reports whether c has the recommended CACHE of its target and family.
func (v *page) recommended(c *cell) bool {
	return slices.ContainsFunc(v.decisions, func(d decision) bool {
		return d.target == c.target && d.chose(slices.Index(d.points, c.point))
	})
}
