package lease

import "fmt"

// This file models the leader lease protocol, for exhaustive checking in small configurations. There are two nodes
// that can become the leader (a third would only vote), time is discrete, and every step can be delayed
// arbitrarily, which models pauses.
//
// Raft is reduced to its guarantees: there is one leader per term, and committed entries are permanent. Any prefix
// of a deposed leader's proposals may survive, and the rest may reappear in a later term of the same node. A
// deposed leader is not notified.
//
// In the model, values always increase, even across a setval, which starts a new generation. The sequence is
// therefore linearizable if there are no duplicates, and no value is less than one that was returned before it was
// requested.
//
// The type mistakes lists bugs that can be injected. Each must cause a violation, or the model would prove nothing.

const (
	nodes    = 2
	slots    = 2 // Maximum number of concurrent requests.
	logLimit = 4 // Maximum number of entries that some node has not applied.
	queueMax = 2 // Maximum number of uncommitted proposals per node.
	block    = 2 // Number of values in a reservation.
)

// Kinds of log entry.
const (
	reserveEntry int8 = 1 + iota // A reservation, which also renews the lease.
	setvalEntry
	releaseEntry
	leaseEntry
)

type modelEntry struct {
	kind, node, asked int8
	term              int8 // Term in which the entry was proposed.
	void              bool // The entry was logged in a different term, so term fencing rejects it.
	shorter           int8 // Number of ticks by which the lease is shorter than model.duration.
	covers            int8 // Bit set of the requests that were waiting when the entry was proposed.
}

// Phases of a node's leadership.
const (
	following int8 = iota
	elected        // Must first apply all earlier entries.
	waiting        // Waits for another node's lease to expire.
	serving
	released // Has stopped serving and released the lease.
)

type modelSession struct {
	term, phase, wait, until int8
	gen, next, last          int8 // Generation and range of the values in memory; empty if next > last.
}

// Phases of a request.
const (
	free    int8 = iota
	asked        // Has arrived at a node.
	covered      // Waits for an entry that was proposed after it arrived.
	done         // Has its result, but may be paused before returning it.
)

type request struct {
	phase, node int8
	set         bool
	atLeast     int8 // Greatest value returned before this request was made.
	value       int8
}

// modelRecord is the state of a node's state machine.
type modelRecord struct {
	holder    int8 // The lease holder's node number + 1.
	shorter   int8 // See modelEntry.
	released  bool
	gen, last int8
}

type state struct {
	now, term, leader int8 // leader is -1 before the first election.
	base              modelRecord
	log               [logLimit]modelEntry
	logged            int8
	applied           [nodes]int8
	seen              [nodes]int8 // For each node, the expiry time of the applied leases minus model.duration.
	queue             [nodes][queueMax]modelEntry
	queued            [nodes]int8
	sessions          [nodes]modelSession
	requests          [slots]request

	requested, sets, releases, crashes int8
	renewals, greatest                 int8
	returned                           uint64 // Bit set of the values returned so far.
}

type mistakes struct {
	noLease, noWait, shortWait, ungatedSetval, askedAtApply, earlyAcquire bool
	releaseWhileServing, prefetch, keepRange, noTermCheck, lateWaiters    bool
	lastLeaseOnly, trustSnapshot                                          bool
}

type model struct {
	tracer
	mistakes
	duration, ticks, terms, requests, sets, releases, crashes int8
	// Maximum number of renewals with a shorter duration.
	renewals int8
	out      []step
}

type step = modelStep[state]

func (m *model) add(s state, what string, args ...any) {
	m.normalize(&s)
	m.out = append(m.out, step{state: s, what: m.describe(what, args...)})
}

// apply is the state machine's transition function.
func (r modelRecord) apply(e modelEntry) modelRecord {
	if e.void {
		return r
	}

	switch e.kind {
	case reserveEntry:
		r.last += block
		r.holder = e.node + 1
		r.released = false
		r.shorter = e.shorter
	case leaseEntry:
		r.holder = e.node + 1
		r.released = false
		r.shorter = e.shorter
	case setvalEntry:
		r.gen++
		r.last = 0
	case releaseEntry:
		r.released = true
	}

	return r
}

func (s *state) record(n int8) modelRecord {
	r := s.base
	for _, e := range s.log[:s.applied[n]] {
		r = r.apply(e)
	}
	return r
}

// normalize clears details that no longer matter, so that more states compare equal.
func (m *model) normalize(s *state) {
	for s.logged > 0 && s.applied[0] > 0 && s.applied[1] > 0 {
		s.base = s.base.apply(s.log[0])
		copy(s.log[:], s.log[1:])
		s.log[logLimit-1] = modelEntry{}
		s.logged--
		s.applied[0]--
		s.applied[1]--
	}

	for n := range s.sessions {
		x := &s.sessions[n]
		if x.until <= s.now {
			x.until = 0
		}
		if x.next > x.last {
			x.gen = 0
			x.next = 1
			x.last = 0
		}
		if x.phase != waiting {
			x.wait = 0
		}
		if s.seen[n]+m.duration <= s.now {
			s.seen[n] = -m.duration
		}

		for i := range s.log[:s.applied[n]] {
			if e := &s.log[i]; e.node == int8(n) {
				e.covers = 0
			}
		}
	}
}

func (s *state) leads(n int8) bool { return s.leader == n && s.term == s.sessions[n].term }

func (s *state) propose(n int8, e modelEntry) {
	e.node = n
	e.term = s.sessions[n].term
	e.asked = s.now
	s.queue[n][s.queued[n]] = e
	s.queued[n]++
}

func (s *state) takeProposal(n int8) modelEntry {
	e := s.queue[n][0]
	s.queue[n] = [queueMax]modelEntry{s.queue[n][1]}
	s.queued[n]--
	return e
}

// commit appends an entry to the log in the given term.
func (m *model) commit(s *state, e modelEntry, term int8) {
	e.void = e.term != term && !m.noTermCheck
	s.log[s.logged] = e
	s.logged++
}

// next returns all possible successors of s.
func (m *model) next(s state) []step {
	m.out = m.out[:0]
	if s.now < m.ticks {
		t := s
		t.now++
		m.add(t, "the clock goes to %d", t.now)
	}

	m.elections(s)
	for n := range int8(nodes) {
		m.logSteps(s, n)
		m.sessionSteps(s, n)
	}

	for i := range s.requests {
		m.requestSteps(s, i)
	}

	return m.out
}

func (m *model) elections(s state) {
	if s.term == m.terms {
		return
	}

	for n := range int8(nodes) {
		if s.leader < 0 && n > 0 {
			break // The nodes are symmetric before the first election.
		}

		survive := int8(0)
		if s.leader >= 0 {
			survive = s.queued[s.leader]
		}

		for k := int8(0); k <= survive && s.logged+k <= logLimit; k++ {
			t := s
			for range k {
				m.commit(&t, t.takeProposal(s.leader), s.term)
			}
			t.term++
			t.leader = n
			t.sessions[n] = modelSession{term: t.term, phase: elected, next: 1}
			m.add(t, "%d is elected in term %d, %d proposals of its predecessor survive", n, t.term, k)
		}
	}
}

// logSteps adds the possible Raft events at node n.
func (m *model) logSteps(s state, n int8) {
	x := s.sessions[n]
	if s.leader == n && s.queued[n] > 0 && s.logged < logLimit {
		t := s
		m.commit(&t, t.takeProposal(n), s.term)
		m.add(t, "%d commits %+v", n, t.log[t.logged-1])
	}

	if s.queued[n] > 0 && s.queue[n][0].term != x.term {
		t := s
		e := t.takeProposal(n)
		m.add(t, "the proposal %+v is lost", e)
	}

	if s.applied[n] < s.logged {
		m.applyAt(s, n)
	}

	if x.phase != following && x.term != s.term {
		t := s
		t.sessions[n] = modelSession{next: 1}
		m.add(t, "%d notices that it was deposed", n)
	}

	if s.crashes < m.crashes && (m.renewals == 0 || (s.leader != n && s.renewals > 0)) { // Limits the number of states.
		t := s
		t.crashes++
		t.sessions[n] = modelSession{next: 1}
		t.queue[n] = [queueMax]modelEntry{}
		t.queued[n] = 0
		t.applied[n], t.seen[n] = t.logged, t.now // The node restores a snapshot, and assumes the longest lease.

		if m.trustSnapshot {
			t.seen[n] -= t.record(n).shorter
		}

		for i := range t.requests {
			if r := &t.requests[i]; r.phase != free && r.node == n {
				*r = request{}
			}
		}

		m.add(t, "%d crashes and starts again", n)
	}
}

// applyAt applies the next entry at node n.
func (m *model) applyAt(s state, n int8) {
	t := s
	before := t.record(n)
	e := t.log[t.applied[n]]
	t.applied[n]++
	after := t.record(n)
	x := &t.sessions[n]

	if e.void {
		m.add(t, "%d refuses %+v", n, e)
		return
	}

	mine := e.node == n && x.phase == serving && (x.term == e.term || m.noTermCheck)
	if e.kind == reserveEntry || e.kind == leaseEntry {
		t.seen[n] = e.asked - e.shorter // Assume the earliest possible time of receipt, which is the worst case.
		if before.holder == after.holder && !before.released && !m.lastLeaseOnly {
			t.seen[n] = max(t.seen[n], s.seen[n])
		}

		from := e.asked
		if m.askedAtApply {
			from = t.now
		}
		if mine {
			x.until = max(x.until, from+m.duration-e.shorter)
		}
	}

	if e.kind == reserveEntry && mine {
		x.gen, x.next, x.last = after.gen, before.last+1, after.last // Any remaining values are discarded.
	}
	if e.kind == setvalEntry && !m.keepRange {
		x.next = 1
		x.last = 0
	}

	for i := range t.requests {
		r := &t.requests[i]
		late := m.lateWaiters && e.kind == reserveEntry && r.phase == asked && !r.set
		if r.node != n || !(late || (r.phase == covered && e.covers&(1<<i) != 0)) {
			continue
		}

		switch {
		case e.kind == setvalEntry && e.node == n:
			r.phase, r.value = done, value(after.gen, 0)
		case e.kind == reserveEntry && mine && x.next <= x.last:
			r.phase, r.value = done, value(x.gen, x.next)
			x.next++
		}
	}

	m.add(t, "%d applies %+v", n, e)
}

func value(gen, n int8) int8 { return gen*8 + n }

// sessionSteps adds the steps by which a leader starts and stops serving.
func (m *model) sessionSteps(s state, n int8) {
	x := s.sessions[n]
	room := s.leads(n) && s.queued[n] < queueMax
	switch x.phase {
	case elected:
		if s.leads(n) && s.applied[n] == s.logged {
			t := s
			r := t.record(n)
			wait := int8(0)
			if r.holder != 0 && r.holder != n+1 && !r.released && !m.noWait && !m.noLease {
				wait = t.seen[n] + m.duration
				if m.shortWait {
					wait--
				}
			}

			t.sessions[n].phase = waiting
			t.sessions[n].wait = wait
			m.add(t, "%d has applied everything and waits until %d", n, wait)
		}

	case waiting:
		// Check the record again, because applying one of its own leases ends a node's wait.
		if s.now >= x.wait || s.record(n).holder == n+1 {
			t := s
			t.sessions[n].phase = serving
			m.add(t, "%d serves", n)
		}

		if m.earlyAcquire && room {
			t := s
			t.propose(n, modelEntry{kind: leaseEntry})
			m.add(t, "%d proposes a lease while it waits", n)
		}

	case serving:
		if room && s.renewals < m.renewals && x.term < m.terms { // The last leader's lease does not matter.
			t := s
			t.renewals++
			t.propose(n, modelEntry{kind: leaseEntry, shorter: 1})
			m.add(t, "%d proposes a shorter lease", n)
		}

		if room && s.releases < m.releases {
			t := s
			t.releases++
			if !m.releaseWhileServing {
				t.sessions[n] = modelSession{term: x.term, phase: released, next: 1}
			}
			t.propose(n, modelEntry{kind: releaseEntry})
			m.add(t, "%d proposes to give the lease back", n)
		}
	}
}

// requestSteps adds the possible next steps of one request.
func (m *model) requestSteps(s state, i int) {
	r := s.requests[i]
	switch r.phase {
	case free:
		if s.requested == m.requests || (i > 0 && s.requests[0].phase == free) {
			return
		}

		for n := range int8(nodes) {
			t := s
			t.requested++
			t.requests[i] = request{phase: asked, node: n, atLeast: s.greatest}
			m.add(t, "request %d at %d", i, n)

			if s.sets < m.sets {
				t.sets++
				t.requests[i].set = true
				m.add(t, "setval %d at %d", i, n)
			}
		}

	case asked:
		m.serve(s, i)

	case done:
		t := s
		t.greatest = max(t.greatest, r.value)
		t.returned |= 1 << r.value
		t.requests[i] = request{}
		m.add(t, "request %d returns %d", i, r.value)

		last := &m.out[len(m.out)-1]
		switch {
		case r.value <= r.atLeast:
			last.violation = fmt.Sprintf("%d was returned before request %d, which returns %d", r.atLeast, i, r.value)
		case s.returned&(1<<r.value) != 0:
			last.violation = fmt.Sprintf("value %d comes twice", r.value)
		}

		if m.prefetch && !r.set && s.requested < m.requests {
			t := s // Injected bug: a follower keeps the value for a request that arrives only now.
			t.requested++
			t.requests[i].atLeast = s.greatest
			m.add(t, "value %d is kept for a later request", r.value)
		}
	}
}

// serve answers a request from memory, or proposes an entry for it.
func (m *model) serve(s state, i int) {
	r := s.requests[i]
	n := r.node
	x := s.sessions[n]
	room := s.leads(n) && s.queued[n] < queueMax
	if r.set {
		if room && (x.phase == serving || (m.ungatedSetval && (x.phase == waiting || x.phase == elected))) {
			t := s
			t.requests[i].phase = covered
			t.propose(n, modelEntry{kind: setvalEntry, covers: 1 << i})
			m.add(t, "%d proposes setval %d", n, i)
		}
		return
	}

	if x.phase != serving {
		return
	}

	// The clock is read and the value is allocated under one mutex, so they are one step. A pause can come before
	// this step or before the reply.
	if x.next <= x.last && (s.now < x.until || m.noLease) {
		t := s
		t.requests[i].phase = done
		t.requests[i].value = value(x.gen, x.next)
		t.sessions[n].next++
		m.add(t, "%d takes %d from memory for request %d", n, t.requests[i].value, i)
	}

	if room {
		t := s
		t.requests[i].phase = covered
		t.propose(n, modelEntry{kind: reserveEntry, covers: 1 << i})
		m.add(t, "%d proposes a reservation for request %d", n, i)
	}
}
