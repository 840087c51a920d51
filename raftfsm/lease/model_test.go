package lease

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// This file explores the state space of the model in protocol_test.go.

// explore returns the shortest trace that leads to a violation, if any.
func (m *model) explore(t *testing.T, limit int) []string {
	begin := state{leader: -1}
	for n := range begin.sessions {
		begin.sessions[n].next = 1
		begin.seen[n] = -m.duration
	}
	m.normalize(&begin)
	return exploreStates(t, begin, m, limit)
}

// wantNoViolation fails the test if a model has found a trace.
func wantNoViolation(t *testing.T, trace []string) {
	t.Helper()
	if trace != nil {
		t.Error("\n" + strings.Join(trace, "\n"))
	}
}

// wantViolation fails the test if a model with a mistake has found no trace.
func wantViolation(t *testing.T, trace []string) {
	t.Helper()
	if trace == nil {
		t.Fatal("no violation found")
	}
	t.Log("\n" + strings.Join(trace, "\n"))
}

func TestProtocolIsLinearizable(t *testing.T) {
	testskip.Sequential(t)

	for name, m := range map[string]*model{
		"nextvals":            {duration: 2, ticks: 3, terms: 2, requests: 3},
		"setval":              {duration: 2, ticks: 2, terms: 2, requests: 3, sets: 1},
		"release":             {duration: 2, ticks: 2, terms: 2, requests: 2, sets: 1, releases: 1},
		"three terms":         {duration: 1, ticks: 1, terms: 3, requests: 3},
		"three terms, setval": {duration: 1, ticks: 1, terms: 3, requests: 2, sets: 1},
		"crash":               {duration: 2, ticks: 2, terms: 2, requests: 3, crashes: 1},
		"shorter lease":       {duration: 2, ticks: 1, terms: 2, requests: 3, crashes: 1, renewals: 1},
	} {
		t.Run(name, func(t *testing.T) {
			deferUnless(t, name, "nextvals", "three terms, setval")
			wantNoViolation(t, m.explore(t, 3_000_000))
		})
	}
}

func TestMistakesAreFound(t *testing.T) {
	testskip.Sequential(t)

	for name, m := range map[string]*model{
		"no lease":                       {terms: 2, requests: 3, mistakes: mistakes{noLease: true}},
		"no wait for the old lease":      {terms: 2, requests: 3, mistakes: mistakes{noWait: true}},
		"the wait is too short":          {ticks: 1, terms: 2, requests: 3, mistakes: mistakes{shortWait: true}},
		"setval during the wait":         {terms: 2, requests: 3, sets: 1, mistakes: mistakes{ungatedSetval: true}},
		"counted from apply":             {ticks: 2, terms: 2, requests: 3, mistakes: mistakes{askedAtApply: true}},
		"lease proposed during the wait": {terms: 3, requests: 3, mistakes: mistakes{earlyAcquire: true}},
		"released while serving": {terms: 2, requests: 3, releases: 1,
			mistakes: mistakes{releaseWhileServing: true}},
		"prefetch":                     {terms: 1, requests: 3, mistakes: mistakes{prefetch: true}},
		"range kept over setval":       {terms: 1, requests: 3, sets: 1, mistakes: mistakes{keepRange: true}},
		"no check of the term":         {terms: 3, requests: 3, sets: 1, mistakes: mistakes{noTermCheck: true}},
		"late waiters served at apply": {ticks: 2, terms: 2, requests: 3, mistakes: mistakes{lateWaiters: true}},
		"only the last lease counts": {ticks: 1, terms: 2, requests: 3, renewals: 1,
			mistakes: mistakes{lastLeaseOnly: true}},
		"short lease of a snapshot": {ticks: 1, terms: 2, requests: 3, crashes: 1,
			renewals: 1, mistakes: mistakes{trustSnapshot: true}},
	} {
		t.Run(name, func(t *testing.T) {
			deferUnless(t, name, "no lease", "no wait for the old lease", "the wait is too short",
				"setval during the wait", "prefetch", "range kept over setval")
			m.duration = 2
			wantViolation(t, m.explore(t, 4_000_000))
		})
	}
}
