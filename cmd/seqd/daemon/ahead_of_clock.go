package daemon

import (
	"cmp"
	"math"
	"slices"

	"seqd/engine"
	"seqd/raftfsm/archive/attachment"
)

// maxAhead is the number of seconds by which a time-ordered sequence can be ahead of the clock without a warning.
const maxAhead = 5

// tooFarAhead reports whether a sequence is further ahead of the clock than a restore from the archive explains. Such a
// restore precedes the start of this process, and advances a sequence by attachment.Window and the margin.
func (f *exhaustionMonitor) tooFarAhead(l *fillLevel) bool {
	if l.Ahead <= maxAhead {
		return false
	}

	margin, restored := f.restored()
	layout, _ := l.seq.TimeOrder()
	marginMillis := float64(margin) * float64(l.seq.Params.Increment) / float64(int64(1)<<layout.Shift)
	beyond := layout.Time(l.state.LastValue) - f.started.Add(attachment.Window).UnixMilli()

	return !restored || float64(beyond) > marginMillis+1000*maxAhead
}

// furthestAhead returns the time-ordered sequences in the list, starting with the one that is furthest ahead of the
// clock.
func furthestAhead(levels []fillLevel) []*fillLevel {
	timed := selectLevels(levels, func(l *fillLevel) bool { return l.seq.Values() == engine.TimeValues })
	slices.SortStableFunc(timed, func(a, b *fillLevel) int { return cmp.Compare(b.Ahead, a.Ahead) })
	return timed
}

// warnAhead logs a warning when a time-ordered sequence is ahead of the clock. It repeats the warning only if the
// clock has caught up in between. Beyond maxWarnings sequences, the warnings are deferred to the next check.
func (f *exhaustionMonitor) warnAhead() {
	ahead := map[engine.SequenceID]bool{}
	logged := 0
	for _, l := range furthestAhead(f.leaderSurvey().levels) {
		switch {
		case !f.tooFarAhead(l):
		case f.ahead[l.id]:
			ahead[l.id] = true
		case logged < maxWarnings:
			ahead[l.id] = true
			logged++
			f.log.Warn("time-ordered sequence is ahead of the clock", "database", l.database, "sequence", l.title(),
				"ahead_seconds", math.Round(l.Ahead),
				"remedy", "values remain unique, but encode a future time; check the clocks of all nodes, and whether setval moved the sequence forward")
		}
	}

	f.ahead = ahead
}
