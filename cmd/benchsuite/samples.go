package main

import (
	"math"
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
)

// confidence is the confidence level of all intervals.
const confidence = 0.95

// samples holds the measurements of one benchmark, by server name and unit.
type samples map[string]map[string]series

// series holds the measurements of one server in one unit.
type series struct {
	rounds  []float64 // Result of each round.
	overall float64   // Result of all rounds together if that is known, and otherwise the median of the rounds.
}

// add adds the result of a round.
func (m samples) add(server, unit string, v float64) {
	rounds := append(m[server][unit].rounds, v)
	m.put(server, unit, series{rounds, median(rounds)})
}

// setOverall sets the result of all rounds together.
func (m samples) setOverall(server, unit string, v float64) {
	m.put(server, unit, series{m[server][unit].rounds, v})
}

func (m samples) put(server, unit string, x series) {
	if m[server] == nil {
		m[server] = map[string]series{}
	}
	m[server][unit] = x
}

// has reports whether a server was measured in a unit.
func (m samples) has(server, unit string) bool {
	_, ok := m[server][unit]
	return ok
}

// of returns a server's overall result in a unit, or 0 if there is none.
func (m samples) of(server, unit string) float64 { return m[server][unit].overall }

// ratio divides the results of one server by those of another, round by round, as `seqd bench` does. The ratio has no
// interval if there are fewer than six rounds, or if a result is 0.
func (m samples) ratio(server, reference, unit string) decide.Interval {
	above := m[server][unit]
	below := m[reference][unit]
	v := decide.Paired(above.rounds, below.rounds, 1-confidence)
	if !v.Bounded() || v.Rounds < len(above.rounds) {
		return quotient(above.overall, below.overall)
	}
	return v
}

// quotient returns a ratio without an interval.
func quotient(a, b float64) decide.Interval { return decide.Interval{Ratio: a / b, High: math.Inf(1)} }

func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(v))
	return (sorted[(len(v)-1)/2] + sorted[len(v)/2]) / 2
}
