package report

import (
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
)

// decision is the choice of a CACHE for one target and one family of workloads.
type decision struct {
	decide.Result
	target int
	points []int // indexes in Run.Points, in increasing order of CACHE
	main   bool  // whether the family decides the target's recommendation
}

// fastest returns the index of the size with the largest estimated gain, other than the smallest size. It prefers sizes
// that have a confidence interval.
func (d decision) fastest() int {
	best := 1
	for i, g := range d.Gains {
		if i > 0 && g.Bounded() && (!d.Gains[best].Bounded() || g.Ratio > d.Gains[best].Ratio) {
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
				list = append(list, decision{decide.Cache(v.Rates(target, points)), target, points, i == main})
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
		return d.target == c.target && d.Choice != decide.Inconclusive && d.points[d.Choice] == c.point
	})
}
