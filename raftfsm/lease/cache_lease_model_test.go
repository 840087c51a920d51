package lease

import (
	"fmt"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// This file model-checks the cache lease protocol by exploring all states of small configurations. There are three
// nodes: leader A, its successor B, and follower F. Sessions on F and A have cached values. Every step can be
// delayed arbitrarily. The guarantee of the leader lease is assumed from the other model: A holds it until time D,
// and B does not serve before then.
//
// A value belongs to the epoch (the number of setvals) that the session's node has applied when the value is
// allocated. It is a violation to return a value from an epoch that had been replaced by an acknowledged setval
// before the value was requested, because such a value may be a duplicate.
//
// The longer lease of sequences with the option "offline" is checked in offline_model_test.go.

const (
	grantD        = 2
	nodeF, nodeA  = 0, 1 // The nodes that have sessions.
	nodeB         = 2
	grantHolders  = 2
	leaderA       = 0
	leaderB       = 1
	grantsAtATime = 2
)

type grantAsk struct {
	phase            int8 // One of the constants below.
	node, to         int8
	asked, applied   int8
	index            int8
	indexBeforeNoted bool
}

const (
	askFree int8 = iota
	askSent
	askNoted
	askIndexed
	askAnswered
	askReceived
)

type grantSession struct {
	phase   int8 // 0: idle; 1: a value was requested; 2: the clock was checked.
	atLeast int8 // 1 + the acknowledged epoch at the time of the request.
}

type grantState struct {
	now                      int8
	deposed, noticed, serves bool // B is elected; A has noticed that; B is serving.
	unknown                  int8
	committed, acked         int8
	applied                  [3]int8
	until                    [grantHolders]int8
	noted                    [2][grantHolders]struct{ until, applied int8 } // Each leader's table of cache leases.
	asks                     [grantsAtATime]grantAsk
	sessions                 [grantHolders]grantSession
	// setval.by is the leader's number + 1, or 0 if there is no setval.
	setval                 struct{ by, phase, index int8 }
	waits                  [grantHolders]int8
	waitUnknown            int8
	asksMade, requestsMade int8
}

type grantMistakes struct {
	noWait, shortWait, noUnknown, fromReply, noIndex, earlyLook, leaseUnchecked, indexFirst, ownUnchecked bool
}

type grantModel struct {
	tracer
	grantMistakes
	ticks, sets, asks, requests int8
	onlyF                       bool // Only F has sessions.
	out                         []grantStep
}

type grantStep = modelStep[grantState]

func (m *grantModel) add(s grantState, what string, args ...any) {
	for n := range s.until {
		if s.until[n] <= s.now {
			s.until[n] = 0
		}
	}

	for l := range s.noted {
		for n := range s.noted[l] {
			if g := &s.noted[l][n]; g.until <= s.now {
				g.until = 0
				g.applied = 0
			}
		}
	}

	for n := range s.waits {
		if s.waits[n] <= s.now {
			s.waits[n] = 0
		}
	}

	m.out = append(m.out, grantStep{state: s, what: m.describe(what, args...)})
}

func (m *grantModel) next(s grantState) []grantStep {
	m.out = m.out[:0]
	if s.now < m.ticks {
		t := s
		t.now++
		m.add(t, "the clock goes to %d", t.now)
	}

	m.leaders(s)
	for n := range s.applied {
		if s.applied[n] < s.committed {
			t := s
			t.applied[n]++
			m.add(t, "%c applies setval %d", "FAB"[n], t.applied[n])
		}
	}

	m.setvals(s)
	for i := range s.asks {
		m.grants(s, i)
	}

	m.values(s, nodeF)
	if !m.onlyF {
		m.values(s, nodeA)
	}

	return m.out
}

func (m *grantModel) leaders(s grantState) {
	if !s.deposed {
		t := s
		t.deposed = true
		m.add(t, "B is elected")
	}

	if s.deposed && !s.noticed {
		t := s
		t.noticed = true
		m.add(t, "A notices")
	}

	if s.deposed && !s.serves && s.applied[nodeB] == s.committed && s.now >= grantD {
		t := s
		t.serves = true
		if !m.noUnknown {
			t.unknown = 2 * grantD
		}
		m.add(t, "B serves")
	}
}

func (m *grantModel) setvals(s grantState) {
	v := s.setval
	switch v.phase {
	case 0:
		for l := range int8(2) {
			if s.committed == m.sets || (l == leaderA && s.deposed) || (l == leaderB && !s.serves) {
				continue
			}
			t := s
			t.committed++
			t.applied[nodeA+l] = t.committed
			t.setval.by = l + 1
			t.setval.phase = 1
			t.setval.index = t.committed
			m.add(t, "setval %d is committed by %c", t.committed, "AB"[l])
		}

	case 1: // The leader checks its table of cache leases.
		t := s
		t.setval.phase = 2

		for n, x := range s.noted[v.by-1] {
			t.waits[n] = 0
			if x.applied < v.index && !m.noWait {
				t.waits[n] = x.until
				if m.shortWait {
					t.waits[n]--
				}
			}
		}

		t.waitUnknown = 0
		if v.by-1 == leaderB {
			t.waitUnknown = s.unknown
		}

		m.add(t, "setval %d waits until %v, %d", v.index, t.waits, t.waitUnknown)

	case 2:
		for n, until := range s.waits {
			if until > s.now && s.noted[v.by-1][n].applied < v.index {
				return
			}
		}

		if s.waitUnknown > s.now {
			return
		}

		t := s
		t.acked = v.index
		t.setval.by = 0
		t.setval.phase = 0
		t.setval.index = 0
		t.waits = [grantHolders]int8{}
		t.waitUnknown = 0
		m.add(t, "setval %d is acknowledged", v.index)
	}
}

// grants adds the possible next steps of one request for a cache lease.
func (m *grantModel) grants(s grantState, i int) {
	a := s.asks[i]
	t := s
	x := &t.asks[i]
	switch a.phase {
	case askFree:
		if s.asksMade == m.asks || (i > 0 && s.asks[i-1].phase == askFree) {
			return
		}

		for n := range int8(grantHolders) {
			for l := range int8(2) {
				if n == nodeA && (l == leaderA || m.onlyF) {
					continue
				}
				t := s
				t.asksMade++
				t.asks[i] = grantAsk{phase: askSent, node: n, to: l, asked: s.now, applied: s.applied[n]}
				m.add(t, "%c asks %c for a grant at %d", "FA"[n], "AB"[l], s.now)
			}
		}

	case askSent:
		if (a.to == leaderB && !s.serves) || (a.to == leaderA && s.noticed) {
			t.asks[i] = grantAsk{}
			m.add(t, "it is refused")
			return
		}

		if m.indexFirst && !a.indexBeforeNoted {
			x.index = s.applied[nodeA+a.to]
			x.indexBeforeNoted = true
			m.add(t, "the index is %d", x.index)
			return
		}

		g := &t.noted[a.to][a.node]
		g.until = max(g.until, s.now+grantD)
		g.applied = max(g.applied, a.applied)
		x.phase = askNoted
		m.add(t, "%c notes it", "AB"[a.to])

	case askNoted:
		if !a.indexBeforeNoted {
			x.index = s.applied[nodeA+a.to]
		}
		x.phase = askIndexed
		m.add(t, "the index is %d", x.index)

	case askIndexed:
		if a.to == leaderA && s.now >= grantD && !m.leaseUnchecked {
			t.asks[i] = grantAsk{}
			m.add(t, "A's lease is over")
			return
		}
		x.phase = askAnswered
		m.add(t, "%c answers", "AB"[a.to])

	case askAnswered:
		x.phase = askReceived
		if m.fromReply {
			x.asked = s.now
		}
		m.add(t, "%c has the answer", "FA"[a.node])

	case askReceived:
		if s.applied[a.node] >= a.index || m.noIndex {
			t.until[a.node] = max(t.until[a.node], a.asked+grantD)
			t.asks[i] = grantAsk{}
			m.add(t, "%c has a grant until %d", "FA"[a.node], t.until[a.node])
		}
	}
}

// values adds the possible next steps of a session's nextval.
func (m *grantModel) values(s grantState, n int8) {
	x := s.sessions[n]
	may := s.now < s.until[n]
	if n == nodeA && !s.noticed {
		may = may || s.now < grantD || m.ownUnchecked
	}

	t := s
	r := &t.sessions[n]
	look := x.phase == 1
	if m.earlyLook {
		look = x.phase == 0
	}
	if look && may {
		r.phase = 2
		m.add(t, "the session at %c looks at the clock", "FA"[n])
	}

	switch {
	case x.phase == 0 && s.requestsMade < m.requests && !m.earlyLook, x.phase == 2 && m.earlyLook && x.atLeast == 0:
		t := s
		t.requestsMade++
		t.sessions[n].atLeast = s.acked + 1
		t.sessions[n].phase = max(1, x.phase)
		m.add(t, "a value is asked for at %c", "FA"[n])
	}

	if x.phase == 2 && x.atLeast > 0 {
		t := s
		t.sessions[n] = grantSession{}
		m.add(t, "%c hands out a value of epoch %d", "FA"[n], s.applied[n])
		if s.applied[n] < x.atLeast-1 {
			m.out[len(m.out)-1].violation = fmt.Sprintf("setval %d was acknowledged before", x.atLeast-1)
		}
	}
}

func TestCacheLeasesPreventStaleValues(t *testing.T) {
	testskip.Sequential(t)

	for name, m := range map[string]*grantModel{
		"a change":       {ticks: 4, sets: 1, asks: 1, requests: 2},
		"several grants": {ticks: 3, sets: 1, asks: 2, requests: 1, onlyF: true},
		"two changes":    {ticks: 4, sets: 2, asks: 1, requests: 1, onlyF: true},
	} {
		t.Run(name, func(t *testing.T) {
			deferUnless(t, name, "two changes")
			wantNoViolation(t, exploreStates(t, grantState{}, m, 4_000_000))
		})
	}
}

func TestCacheLeaseMistakesAreFound(t *testing.T) {
	testskip.Sequential(t)

	for name, mistakes := range map[string]grantMistakes{
		"no wait":                             {noWait: true},
		"the wait is too short":               {shortWait: true},
		"grants of the predecessor forgotten": {noUnknown: true},
		"counted from the answer":             {fromReply: true},
		"used before the index is applied":    {noIndex: true},
		"looked before the request came":      {earlyLook: true},
		"granted without a lease":             {leaseUnchecked: true},
		"index read before it is noted":       {indexFirst: true},
		"own sessions without a lease":        {ownUnchecked: true},
	} {
		t.Run(name, func(t *testing.T) {
			deferUnless(t, name, "no wait", "looked before the request came")
			m := &grantModel{grantMistakes: mistakes, ticks: 4, sets: 1, asks: 1, requests: 1}
			wantViolation(t, exploreStates(t, grantState{}, m, 4_000_000))
		})
	}
}
