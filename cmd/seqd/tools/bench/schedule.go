package bench

import (
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/grid"
	"seqd/cmd/seqd/tools/bench/result"
)

// schedule decides what to measure next. Its unit is one round of one family, which is a set of workloads that
// differ only in CACHE (see result.Families). It does not read the clock; the caller enforces the time limit.
//
// If the plan has a fixed number of rounds, all families take turns. Otherwise:
//  1. Every family gets grid.SurveyRounds rounds, so that the report has figures for it.
//  2. The main family gets rounds until every target has a recommendation. Only the measurements that can still
//     change a recommendation are repeated.
//  3. The other families take turns until they have decide.FirstCheckpoint rounds.
type schedule struct {
	fixed    int // number of rounds for every family; 0 if the results decide
	families [][]int
	main     int
	rounds   []int           // completed rounds of each family
	finished []bool          // for each target, whether the main family needs no more rounds
	skipped  map[[2]int]bool // targets and points that need no more rounds
}

func newSchedule(points []result.Point, targets, fixed int) *schedule {
	s := &schedule{fixed: fixed, finished: make([]bool, targets), skipped: map[[2]int]bool{}}
	s.families, s.main = result.Families(points)
	s.rounds = make([]int, len(s.families))
	return s
}

// next returns the family to measure next and the number of its round, or false if the run is complete.
func (s *schedule) next() (family, round int, ok bool) {
	if len(s.families) == 0 {
		return 0, 0, false
	}

	fewest := slices.Min(s.rounds)
	family = slices.Index(s.rounds, fewest)
	switch {
	case s.fixed > 0:
		return family, fewest + 1, fewest < s.fixed
	case s.main >= 0 && slices.Contains(s.finished, false) &&
		(s.rounds[s.main] == fewest || fewest >= grid.SurveyRounds):
		return s.main, s.rounds[s.main] + 1, true
	}

	return family, fewest + 1, fewest < decide.FirstCheckpoint
}

// needed reports whether the next round must measure a workload on a target.
func (s *schedule) needed(target, point int) bool { return !s.skipped[[2]int{target, point}] }

// completed records that a round of a family has ended. At a checkpoint, it examines the measurements in run. A
// target for which failed returns true gets no rounds beyond the checkpoint.
func (s *schedule) completed(family int, run *result.Run, failed func(target int) bool) {
	s.rounds[family]++
	if s.fixed > 0 || family != s.main || !decide.IsCheckpoint(s.rounds[family]) {
		return
	}

	for target := range s.finished {
		if s.finished[target] {
			continue
		}

		r := decide.Cache(run.Rates(target, s.families[family]))
		s.finished[target] = r.Choice != decide.Inconclusive || failed(target) ||
			s.rounds[family] == decide.LastCheckpoint

		for i, point := range s.families[family] {
			// The smallest size stays, because the report states the gain over it.
			if s.finished[target] || (i > 0 && r.TooSmall[i]) {
				s.skipped[[2]int{target, point}] = true
			}
		}
	}
}
