package lease

import (
	"math"
	"time"
)

// This file is an exhaustive model of offline leases; offline_model_cases_test.go has its configurations. The model
// drives the real OfflineLeases table.
//
// There is one sequence, whose period is unset, short or long. The leaders are A, then B, then A again. A deposed
// leader either exits or never notices. The member F holds the lease. One holder is enough, because the table
// treats members independently, and a deposed leader is a holder like any other. Every step can be delayed
// arbitrarily, and every message can be lost. The wait of a change is optional, so it may also be abandoned.
//
// The model assumes the guarantee of the leader lease: only the current leader can confirm its leadership. It assumes
// nothing about the cache lease, which protects its own holders (see cache_lease_model_test.go).
//
// Time passes in ticks. The state holds ages instead of times, so a run can be arbitrarily long. F's clock is 10%
// slow and the leaders' clocks are 10% fast, which is the worst case.
//
// The model reports two violations:
//   - F can return a value although it has not applied an acknowledged setval.
//   - A change waits for longer than 1.25 times its period.

// modelPeriod is the option "offline" of the sequence.
type modelPeriod int8

const (
	unset modelPeriod = iota
	shortPeriod
	longPeriod
)

const (
	modelTick = time.Second
	// oldAge is the age in ticks at which every lease has expired. Ages stop growing there.
	oldAge = 3
	// modelNow is the reading of a leader's clock in every step.
	modelNow = time.Hour
)

// duration returns the length of the period. F's slow clock reaches it just after a tick, so that the leaders need
// almost all of their margin.
func (p modelPeriod) duration() time.Duration {
	return [...]time.Duration{0, 901 * time.Millisecond, 1801 * time.Millisecond}[p]
}

// offlineEntry is an entry of the Raft log.
type offlineEntry string

const (
	doSetval offlineEntry = "setval"
	doUnset  offlineEntry = "the option is removed"
	doShort  offlineEntry = "the period becomes short"
	doLong   offlineEntry = "the period becomes long"
	doRemove offlineEntry = "F is removed"
	doJoin   offlineEntry = "G joins with the ID of F"
)

const maxEntries = 4

// replicated is the part of the replicated state that depends only on the log index.
type replicated struct {
	period  modelPeriod
	change  int8 // Index of the sequence's last invalidation.
	setval  int8 // Index of the last setval.
	removal int8 // Index of F's removal.
	member  bool
}

// modelRequest is a request for a lease, or a release.
type modelRequest struct {
	phase   int8 // One of the constants below.
	to      int8
	age     int8 // Ticks since the request was sent.
	applied int8 // The sender's log index; in a reply, the leader's Latest if the sender must wait for it.
	ticket  int8 // 1 + the leader whose last ticket this is; 0 for any other ticket.
	term    int8 // The leader's term before it registered the lease.
}

const (
	noRequest int8 = iota
	requestSent
	releaseSent
	registered
	replyGranted
	replyRefused
)

// modelProcess is a process of the node F.
type modelProcess struct {
	applied, ticket int8
	age             int8 // Ticks since the process asked for its lease.
	request         modelRequest
}

// modelLeader is A or B, with the contents of its table.
type modelLeader struct {
	term, applied int8
	age, reported int8 // Ticks since the latest possible start of F's lease, and F's report.
	granted       bool
}

type offlineState struct {
	term, committed int8
	// records holds the period of the record that each log entry has left.
	records [maxEntries + 1]modelPeriod
	// confirmed has a bit for each index whose record is confirmed.
	confirmed uint8
	leaders   [2]modelLeader
	processes [2]modelProcess // F, and the node G that replaces it.
	orphan    modelRequest    // A message whose sender has given up or exited.
	acked     int8            // Highest acknowledged setval.
	finished  int8            // Highest acknowledged entry; used only for sequential changes.
	waited    int8            // Ticks since the current leader applied an entry or began to serve.
}

// offlineMistakes selects bugs to inject.
type offlineMistakes struct {
	shortInherited  bool // A new leader assumes that inherited leases last only one tick, like cache leases.
	newPeriod       bool // A reduction waits for the new period.
	ignoreRemoved   bool // A removed member is not a possible holder.
	noRecords       bool // A change waits only for the period before it.
	noTicket        bool // A report counts without a ticket.
	grantNoTicket   bool // A request without a ticket erases the report, but is granted.
	belowLatest     bool // A node that has not applied Latest is admitted.
	anyTerm         bool // The leader may confirm a lease in a later term.
	grantUnchecked  bool // The leader grants a lease without confirming its leadership.
	waitUnchecked   bool // The leader acknowledges a change without confirming its leadership.
	waitUnapplied   bool // The leader ends a wait before it has applied the change.
	ownRecord       bool // A wait ends when no record has its index.
	sharedID        bool // The table hears from a node with the ID of a removed member.
	removalNotLast  bool // A removal does not advance Latest.
	fromReply       bool // The node counts its lease from the reply.
	excessiveDrift  bool // The leaders' clocks are 13% fast.
	serveAfterLeave bool // The node uses its lease after releasing it.
}

// offlineModel is one configuration of the model.
type offlineModel struct {
	tracer
	offlineMistakes
	period     modelPeriod // The initial period.
	log        []offlineEntry
	failovers  int8
	zombies    bool // A deposed leader keeps running.
	restarts   bool // Processes restart, with or without a release, and abandoned requests can still arrive.
	sequential bool // An entry is committed only after the previous one has been acknowledged.
	replyIndex bool // A node adopts a lease only after it has applied the leader's Latest.
	timed      bool // Check the length of waits.

	at    []replicated
	table *OfflineLeases
	out   []modelStep[offlineState]
}

// begin prepares the model, and returns its initial state.
func (m *offlineModel) begin() (s offlineState) {
	m.table = NewOfflineLeases(func() time.Duration { return modelNow })
	m.at = []replicated{{period: m.period, member: true}}
	for i, e := range m.log {
		r := m.at[i]
		index := int8(i + 1)
		switch e {
		case doUnset:
			r.period = unset
		case doShort:
			r.period = shortPeriod
		case doLong:
			r.period = longPeriod
		case doSetval:
			r.setval = index
		case doJoin:
			r.member = true
		case doRemove:
			r.member = false
			r.removal = index
		}

		if e == doSetval || r.period < m.at[i].period {
			r.change = index
		}

		m.at = append(m.at, r)
	}

	s.term = 1
	s.leaders = [2]modelLeader{{term: 1, age: oldAge}, {age: oldAge}}
	s.processes[0].age = oldAge
	s.processes[1].age = oldAge
	return s
}

// latest returns OfflineState.Latest at a log index.
func (m *offlineModel) latest(s *offlineState, index int8) int8 {
	for ; index > 0; index-- {
		removal := m.at[index].removal == index
		if (removal && !m.removalNotLast) || (!removal && s.records[index] != unset) {
			break
		}
	}
	return index
}

// record returns the period of the unconfirmed record with the given index, or unset if there is none.
func (s *offlineState) record(index int8) modelPeriod {
	if s.confirmed&(1<<index) != 0 {
		return unset
	}
	return s.records[index]
}

func (s *offlineState) current() int8 { return (s.term - 1) % 2 }

// leaderTick returns the length of a tick on a leader's clock.
func (m *offlineModel) leaderTick() time.Duration {
	if m.excessiveDrift {
		return modelTick * 113 / 100
	}
	return modelTick * 110 / 100
}

// The real table sees these tickets. The model tracks only whether a ticket is a leader's last one.
const (
	staleTicket = 1
	lastTicket  = 2
)

var onlyF = []string{"F"}

// load puts a leader's state into the real table.
func (m *offlineModel) load(l modelLeader) *OfflineLeases {
	h := offlineHolder{ticket: lastTicket, granted: l.granted, applied: uint64(l.reported)}
	if l.reported == math.MaxInt8 {
		h.applied = math.MaxUint64
	}

	m.table.ticket, m.table.ended = lastTicket, modelNow-time.Duration(l.age)*m.leaderTick()
	m.table.nodes["F"] = h
	return m.table
}

// store copies the real table to the state of a leader. If the table has replaced its ticket, all copies of the
// ticket become stale.
func (m *offlineModel) store(s *offlineState, leader int8) {
	h := m.table.nodes["F"]
	l := &s.leaders[leader]
	l.age = int8((modelNow - max(h.start, m.table.ended)) / m.leaderTick())
	l.reported = int8(min(h.applied, math.MaxInt8))
	l.granted = h.granted

	if h.ticket == lastTicket {
		return
	}

	f := &s.processes[0]
	g := &s.processes[1]
	for _, ticket := range [...]*int8{&f.ticket, &f.request.ticket, &g.ticket, &g.request.ticket, &s.orphan.ticket} {
		if *ticket == leader+1 {
			*ticket = 0
		}
	}
}

// lags reports whether a leader must still wait for F.
func (m *offlineModel) lags(s *offlineState, leader int8, index uint64, period modelPeriod) bool {
	l := s.leaders[leader]
	if r := m.at[l.applied]; !r.member && (m.ignoreRemoved || s.record(r.removal) == unset) {
		return false
	}
	if m.shortInherited && l.term > 1 && !l.granted && l.age > 0 {
		return false
	}

	lagging, _, _ := m.load(l).Lagging(onlyF, index, period.duration())
	return len(lagging) > 0
}

// add appends a step, and checks the state that it leads to.
func (m *offlineModel) add(s offlineState, what string, args ...any) {
	x := modelStep[offlineState]{state: s, what: m.describe(what, args...)}
	for _, p := range s.processes {
		if p.applied < s.acked && time.Duration(p.age)*modelTick*9/10 < m.at[p.applied].period.duration() {
			x.violation = "a stale value is returned"
		}
	}

	if m.timed {
		change := m.at[s.leaders[s.current()].applied].change
		period := s.record(change)
		if time.Duration(s.waited)*m.leaderTick() >= period.duration()*5/4 &&
			m.lags(&s, s.current(), uint64(change), period) {
			x.violation = "the wait is prolonged"
		}
	}

	m.out = append(m.out, x)
}
