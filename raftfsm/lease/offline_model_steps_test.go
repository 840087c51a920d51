package lease

import "math"

// This file holds the transitions of the model in offline_model_test.go.

func (m *offlineModel) next(s offlineState) []modelStep[offlineState] {
	m.out = m.out[:0]
	m.tick(s)
	m.commit(s)
	m.confirm(s)

	for l := range int8(2) {
		if s.leaders[l].term != 0 {
			m.lead(s, l)
		}
	}

	if s.term <= m.failovers {
		t := s
		if !m.zombies {
			t.leaders[t.current()] = modelLeader{age: oldAge}
		}

		t.term++
		l := &t.leaders[t.current()]
		m.load(*l).Open(uint64(t.term), modelNow)
		m.store(&t, t.current())
		l.term = t.term
		l.applied = t.committed
		t.waited = 0
		m.add(t, "%c becomes the leader", "AB"[t.current()])
	}

	m.process(s, 0)
	if r := m.at[s.leaders[s.current()].applied]; r.removal != 0 && r.member {
		m.process(s, 1)
	}

	if s.orphan.phase != noRequest {
		t := s
		t.orphan = modelRequest{}
		m.handle(&t, s.orphan)
		m.add(t, "the abandoned message arrives")
	}

	return m.out
}

func (m *offlineModel) tick(s offlineState) {
	grow := func(age *int8) { *age = min(*age+1, oldAge) }
	for i := range 2 {
		grow(&s.leaders[i].age)
		grow(&s.processes[i].age)
		if r := &s.processes[i].request; r.phase != noRequest && r.phase != replyRefused {
			grow(&r.age)
		}
	}

	if m.timed {
		grow(&s.waited)
	}

	m.add(s, "a tick passes")
}

// commit appends the next entry to the Raft log, and computes its record as the state machine does.
func (m *offlineModel) commit(s offlineState) {
	if int(s.committed) == len(m.log) || (m.sequential && s.finished < s.committed) {
		return
	}

	before := m.at[s.committed]
	s.committed++
	switch after := m.at[s.committed]; {
	case after.removal == s.committed:
		s.records[s.committed] = max(before.period, s.record(before.change))
	case after.change != s.committed:
	case m.newPeriod:
		s.records[s.committed] = max(after.period, s.record(before.change))
	case m.noRecords:
		s.records[s.committed] = before.period
	default:
		s.records[s.committed] = max(before.period, s.record(before.change))
	}

	m.add(s, "entry %d is committed: %s", s.committed, m.log[s.committed-1])
}

// confirm deletes records. Only the current leader can commit a confirmation.
func (m *offlineModel) confirm(s offlineState) {
	l := s.current()
	r := m.at[s.leaders[l].applied]
	if p := s.record(r.change); p != unset && !m.lags(&s, l, uint64(r.change), p) {
		t := s
		t.confirmed |= 1 << r.change
		m.add(t, "record %d is confirmed", r.change)
	}

	if p := s.record(r.removal); p != unset && !m.lags(&s, l, math.MaxUint64, p) {
		s.confirmed |= 1 << r.removal
		m.add(s, "the removal is confirmed")
	}
}

// lead adds the steps in which a leader applies or acknowledges an entry.
func (m *offlineModel) lead(s offlineState, l int8) {
	applied := s.leaders[l].applied
	if applied < s.committed {
		t := s
		t.leaders[l].applied++
		if l == s.current() {
			t.waited = 0
		}
		m.add(t, "%c applies entry %d", "AB"[l], applied+1)
	}

	if l != s.current() && !m.waitUnchecked {
		return
	}

	change := m.at[applied].change
	for i := s.finished + 1; i <= s.committed && (i <= applied || m.waitUnapplied); i++ {
		recorded := s.record(change) != unset && (!m.ownRecord || change == i)
		if m.at[i].change == i && recorded && m.lags(&s, l, uint64(i), s.records[i]) {
			continue
		}

		t := s
		if m.at[i].setval == i {
			t.acked = max(t.acked, i)
		}
		if m.sequential {
			t.finished = i
		}
		if t != s {
			m.add(t, "%c acknowledges entry %d", "AB"[l], i)
		}
	}
}

// process adds the steps of a process of F (n = 0) or G (n = 1).
func (m *offlineModel) process(s offlineState, n int) {
	p := s.processes[n]
	name := "FG"[n]
	// Raft stops replicating to a member before the entry of its removal.
	if p.applied < s.committed && (n == 1 || m.at[p.applied+1].removal == 0) {
		t := s
		t.processes[n].applied++
		m.add(t, "%c applies entry %d", name, p.applied+1)
	}

	if m.restarts {
		t := s
		t.abandon(n)
		t.processes[n] = modelProcess{age: oldAge}
		m.add(t, "%c restarts", name)

		if p.ticket != 0 {
			t.orphan = (modelRequest{phase: releaseSent, to: p.ticket - 1, ticket: p.ticket})
			if m.serveAfterLeave {
				t.processes[n].age = p.age
			}
			m.add(t, "%c releases its lease and restarts", name)
		}
	}

	if p.request.phase != noRequest {
		m.advance(s, n)
		if m.restarts {
			s.abandon(n)
		}
		s.processes[n].request = modelRequest{}
		m.add(s, "the request of %c times out", name)
		return
	}

	for l := range int8(2) {
		if s.leaders[l].term != 0 {
			s.processes[n].request = modelRequest{phase: requestSent, to: l, applied: p.applied, ticket: p.ticket}
			m.add(s, "%c asks %c", name, "AB"[l])
		}
	}
}

// abandon leaves a process's request in the network.
func (s *offlineState) abandon(n int) {
	if r := s.processes[n].request; r.phase == requestSent {
		r.age = 0
		s.orphan = r
	}
}

// advance adds the next step of a process's request.
func (m *offlineModel) advance(s offlineState, n int) {
	p := &s.processes[n]
	name := "FG"[n]
	switch r := p.request; r.phase {
	case requestSent:
		reply := m.handle(&s, r)
		p.request = reply
		m.add(s, "%c handles the request of %c; granted: %t", "AB"[r.to], name, reply.phase == registered)

	case registered:
		if m.grantUnchecked || (r.to == s.current() && (r.term == s.term || m.anyTerm)) {
			p.request.phase = replyGranted
			p.request.term = 0
			m.add(s, "%c confirms its leadership and replies", "AB"[r.to])
		}

	case replyGranted, replyRefused:
		if p.applied < r.applied {
			return
		}
		if m.fromReply {
			r.age = 0
		}

		p.ticket = r.ticket
		p.request = (modelRequest{})
		if r.phase == replyGranted {
			p.age = min(p.age, r.age)
		}

		m.add(s, "%c receives the reply", name)
	}
}

// handle delivers a message to its leader, and returns the reply.
func (m *offlineModel) handle(s *offlineState, r modelRequest) modelRequest {
	l := s.leaders[r.to]
	at, latest := m.at[l.applied], m.latest(s, l.applied)
	if l.term == 0 || (s.record(at.removal) != unset && !m.sharedID) {
		return modelRequest{}
	}

	admit := func() bool { return at.member && (r.applied >= latest || m.belowLatest) }
	ticket := uint64(staleTicket)
	granted := false
	if r.ticket == r.to+1 || m.noTicket {
		ticket = lastTicket
	}

	switch table := m.load(l); {
	case r.phase == releaseSent:
		table.Release("F", ticket)
	case m.grantNoTicket && ticket == staleTicket:
		_, granted = table.Request("F", lastTicket, 0, admit)
	default:
		_, granted = table.Request("F", ticket, uint64(r.applied), admit)
	}

	m.store(s, r.to)
	if !granted {
		return modelRequest{phase: replyRefused, ticket: r.to + 1}
	}

	reply := modelRequest{phase: registered, to: r.to, age: r.age, ticket: r.to + 1, term: l.term}
	if m.replyIndex {
		reply.applied = latest
	}

	return reply
}
