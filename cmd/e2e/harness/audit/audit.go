// Package audit checks the values that clients received from a sequence. The values must be unique, within the
// sequence's bounds, consistent with its increment, and in order. The package also counts skipped values. It knows
// nothing about the server, only what clients received and when.
package audit

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Sequence describes the guarantees that clients can rely on. The sequence must not cycle.
type Sequence struct {
	Name      string
	Start     int64
	Increment int64
	Cache     int64
	Min, Max  int64
	PerNode   bool // With order=node, values are ordered only among the sessions of one node.
}

// Draw records one value that a client received.
type Draw struct {
	Value   int64
	Session int           // Session number, unique across all connections.
	Node    int           // Node that the session is connected to.
	Life    int           // Number of the server run (from start to kill) that returned the value.
	Begin   time.Duration // Time before the request was sent, on a clock that all clients share.
	End     time.Duration // Time after the response arrived.
}

// step returns the number of increments from the sequence's start to a value.
func (s Sequence) step(v int64) int64 { return (v - s.Start) / s.Increment }

// Problem describes a violated guarantee.
type Problem string

// Judge checks the values that clients received from a sequence, and returns the problems and the number of duplicates.
// It reorders draws.
func Judge(s Sequence, draws []Draw) (problems []Problem, duplicates int) {
	problems = append(problems, outOfBounds(s, draws)...)
	dup, duplicates := repeated(s, draws)
	problems = append(problems, dup...)
	problems = append(problems, sessionOrder(s, draws)...)
	problems = append(problems, timeOrder(s, draws)...)
	return problems, duplicates
}

func outOfBounds(s Sequence, draws []Draw) (out []Problem) {
	for _, d := range draws {
		if d.Value < s.Min || d.Value > s.Max || (d.Value-s.Start)%s.Increment != 0 || s.step(d.Value) < 0 {
			out = append(out, Problem(fmt.Sprintf("%s: %d is no value of the sequence (life %d, session %d)", s.Name, d.Value, d.Life, d.Session)))
		}
	}
	return out
}

func repeated(s Sequence, draws []Draw) (out []Problem, n int) {
	slices.SortFunc(draws, func(a, b Draw) int { return cmp.Compare(a.Value, b.Value) })
	for i := 1; i < len(draws); i++ {
		if a, b := draws[i-1], draws[i]; a.Value == b.Value {
			n++
			out = append(out, Problem(fmt.Sprintf("%s: %d twice: life %d session %d, life %d session %d", s.Name, a.Value, a.Life, a.Session, b.Life, b.Session)))
		}
	}
	return out, n
}

// sessionOrder checks that each session's values strictly increase (or decrease). This holds for any CACHE.
func sessionOrder(s Sequence, draws []Draw) (out []Problem) {
	slices.SortFunc(draws, func(a, b Draw) int {
		return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Begin, b.Begin))
	})
	for i := 1; i < len(draws); i++ {
		if a, b := draws[i-1], draws[i]; a.Session == b.Session && s.step(b.Value) <= s.step(a.Value) {
			out = append(out, Problem(fmt.Sprintf("%s: session %d got %d after %d", s.Name, a.Session, b.Value, a.Value)))
		}
	}
	return out
}

// timeOrder checks the order across sessions. With CACHE 1, a request that starts after another one has finished must
// receive a later value. With a larger CACHE, this holds only for requests in different runs of the server, because no
// cache survives a restart.
func timeOrder(s Sequence, draws []Draw) (out []Problem) {
	if s.PerNode {
		return nodeOrder(s, draws)
	}
	if s.Cache == 1 {
		return append(out, strictOrder(s, draws)...)
	}
	last := map[int]int64{}  // Highest step in each run of the server.
	first := map[int]int64{} // Lowest step in each run of the server.
	for _, d := range draws {
		step := s.step(d.Value)
		if v, ok := last[d.Life]; !ok || step > v {
			last[d.Life] = step
		}
		if v, ok := first[d.Life]; !ok || step < v {
			first[d.Life] = step
		}
	}
	lives := make([]int, 0, len(last))
	for life := range last {
		lives = append(lives, life)
	}
	slices.Sort(lives)
	for i := 1; i < len(lives); i++ {
		if a, b := lives[i-1], lives[i]; first[b] <= last[a] {
			out = append(out, Problem(fmt.Sprintf("%s: life %d reaches back behind the values of life %d", s.Name, b, a)))
		}
	}
	return out
}

// nodeOrder checks the order across the sessions of each node, which is guaranteed only with CACHE 1. It does not
// compare runs of the server, because a node can keep its cached values while another node restarts.
func nodeOrder(s Sequence, draws []Draw) (out []Problem) {
	if s.Cache != 1 {
		return nil
	}
	byNode := map[int][]Draw{}
	for _, d := range draws {
		byNode[d.Node] = append(byNode[d.Node], d)
	}
	for _, list := range byNode {
		out = append(out, strictOrder(s, list)...)
	}
	return out
}

func strictOrder(s Sequence, draws []Draw) (out []Problem) {
	byEnd := slices.Clone(draws)
	slices.SortFunc(byEnd, func(a, b Draw) int { return cmp.Compare(a.End, b.End) })
	slices.SortFunc(draws, func(a, b Draw) int { return cmp.Compare(a.Begin, b.Begin) })
	done := 0
	var furthest *Draw // Furthest value among the draws that ended before d began.
	for i := range draws {
		d := &draws[i]
		for done < len(byEnd) && byEnd[done].End < d.Begin {
			if furthest == nil || s.step(byEnd[done].Value) > s.step(furthest.Value) {
				furthest = &byEnd[done]
			}
			done++
		}
		if furthest != nil && s.step(d.Value) <= s.step(furthest.Value) {
			out = append(out, Problem(fmt.Sprintf("%s: %d was asked for after %d was answered", s.Name, d.Value, furthest.Value)))
		}
	}
	return out
}

// Lost returns the number of values that one run of the server skipped. from is the next value of the sequence at the
// start of that run, and next is the next value at the start of the following run. A value in seen that is outside this
// range is a problem: a value at or after next would be returned again.
func Lost(s Sequence, from, next int64, seen []Draw) (lost int64, problems []Problem) {
	for _, d := range seen {
		if step := s.step(d.Value); step < s.step(from) || step >= s.step(next) {
			problems = append(problems, Problem(fmt.Sprintf("%s: %d was handed out, but the next life starts at %d (this one at %d)", s.Name, d.Value, next, from)))
		}
	}
	return s.step(next) - s.step(from) - int64(len(seen)), problems
}
