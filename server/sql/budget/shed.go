package budget

import (
	"errors"
	"time"

	"seqd/protocol/sqlstate"
)

// This file decides which session must give up memory when the sessions of a node need more than the limit allows:
//
//  1. A small session always proceeds at once.
//  2. Sessions drop their caches, and unreachable large values are collected.
//  3. The victim is the largest session of the role that uses the most memory, so a role gains nothing by spreading
//     its memory over many sessions. If the victim is the requester, the request fails. Otherwise the victim is
//     canceled or terminated, and the requester proceeds when the memory has been released.
//  4. A superuser's session is spared while the large sessions of superusers use at most a quarter of the limit. An
//     operator can therefore list and terminate thousands of small sessions that have filled the limit.

// Bounds in bytes for the size up to which a session counts as small. See Node.small.
const (
	leastSmall = 16 << 10
	mostSmall  = 1 << 20
)

const (
	// grace is how long a canceled statement has to release its memory before its session is terminated.
	grace = 2 * time.Second
	// maxWait is how long a request waits for victims to release their memory before it fails.
	maxWait = 5 * time.Second
	// maxPause is the longest interval at which a waiting request checks for room.
	maxPause = 16 * time.Millisecond
)

// Shortage explains why a session loses its memory.
type Shortage struct {
	Session, Role int64 // Bytes used by the session, and by all sessions of its role.
	Limit         int64 // Effective limit for all sessions, in bytes.
	HeapFull      bool  // The limit is below --query-memory because the heap is nearly full.
}

// ErrShortage is the cause of the errors that Shortage.Error returns. Unlike other out-of-memory errors, they depend
// on what else the sessions hold, so the same statement can succeed later.
var ErrShortage = errors.New("the sessions are short of memory")

// Error returns the error to report to the client.
func (s Shortage) Error() *sqlstate.Error {
	e := sqlstate.New(sqlstate.OutOfMemory, "out of memory")
	e.Cause = ErrShortage
	const usage = "This session uses %s of query memory, and all sessions of its role use %s."
	const advice = "Process fewer rows at a time, commit more often, close unused cursors and prepared statements, or retry later. "
	if s.HeapFull {
		return e.WithDetail("The server's memory is nearly full. "+usage, Size(s.Session), Size(s.Role)).
			WithHint(advice + "If the error persists, give the server more memory.")
	}

	return e.WithDetail("The sessions have reached the server's total query memory limit of %s. "+usage,
		Size(s.Limit), Size(s.Session), Size(s.Role)).
		WithHint(advice + "The server's --query-memory option sets this limit.")
}

// small returns the size in bytes up to which a session is never rejected, delayed or shed. The size shrinks as the
// number of sessions grows, so that the small sessions together use at most half of the limit.
func (n *Node) small() int64 {
	return min(max(n.limit.Load()/2/max(n.consumers.Load(), 1), leastSmall), mostSmall)
}

// fits reports whether the sessions are within the limit.
func (n *Node) fits() bool { return n.used.Load() <= n.limit.Load() }

// excess returns the number of bytes that victims must release. Busy sessions drop their caches only after their
// current message, so caches are tolerated up to half of the limit.
func (n *Node) excess() int64 {
	limit := n.limit.Load()
	return n.used.Load() - min(n.cached.Load(), limit/2) - limit
}

// slack returns the number of bytes by which the sessions may exceed the limit when no request is waiting. Without
// it, any small statement would terminate a session that has stopped just below the limit.
func (n *Node) slack() int64 { return n.limit.Load() / 8 }

// admit is called after the session has been charged for a request. It returns an error if the request must be
// undone. The argument is the number of requested bytes that have not been allocated yet.
func (s *SessionAccount) admit(unallocated int64) error {
	n := s.node
	if n.fits() {
		return nil
	}
	if s.used.Load() <= n.small() {
		n.relieveLater()
		return nil
	}

	n.unallocated.Add(unallocated)
	defer n.unallocated.Add(-unallocated)
	return n.relieve(s, 0)
}

// relieveLater makes room in the background, if that is necessary and possible.
func (n *Node) relieveLater() {
	if n.fits() || (n.cached.Load() < n.slack() && n.excess() <= n.slack()) || n.relieving.Swap(true) {
		return
	}

	go func() {
		defer n.relieving.Store(false)
		_ = n.relieve(nil, n.slack()) // Without a requester there is no error.
		time.Sleep(maxPause)          // Limits the rate of scans if nothing could be released.
	}()
}

// relieve makes room until the excess is at most the given number of bytes. The requester is nil in the background.
func (n *Node) relieve(requester *SessionAccount, tolerated int64) error {
	n.forget()
	if n.fits() {
		return nil
	}
	if err := requester.pause(); err != nil {
		return err
	}

	n.dropCaches(requester)
	enough := func() bool { return n.excess() <= tolerated }
	deadline := time.Now().Add(maxWait)
	collected := false
	collections := n.begun.Load()
	for pause := time.Millisecond; !enough(); pause = min(2*pause, maxPause) {
		if err := requester.pause(); err != nil {
			return err
		}

		n.shedding.Lock()
		victim, why, releasing := n.choose(requester)
		waits := n.excess()-releasing <= tolerated
		if !waits && victim != nil && !collected && n.mayCollect(tolerated) {
			n.shedding.Unlock()

			if n.resting() && n.begun.Load() == collections {
				time.Sleep(pause)
				continue
			}

			if n.begun.Load() == collections {
				n.collect(enough)
			} else { // Another request has started a collection in the meantime, so wait for that one.
				n.awaitCollection()
			}

			collected = true
			continue
		}

		if !waits && victim != nil && victim != requester {
			n.shed(victim, why)
			n.shedding.Unlock()
			continue
		}

		spared := requester != nil && requester.superuser && n.sparesSuperusers()
		n.shedding.Unlock()

		if waits && time.Now().Before(deadline) {
			time.Sleep(pause)
			collected = false
			collections = n.begun.Load()
			continue
		}

		if requester == nil || spared || requester.used.Load() <= n.small() {
			return nil
		}

		n.rejected.Add(1)
		return n.shortage(requester).Error()
	}

	return nil
}

func (n *Node) awaitCollection() {
	n.collecting.Lock()
	defer n.collecting.Unlock()
	n.forget()
}

func (s *SessionAccount) pause() error {
	if s == nil || s.owner == nil {
		return nil
	}
	return s.owner.Pause()
}

// mayCollect reports whether a garbage collection could avoid shedding, or change the choice of the victim.
func (n *Node) mayCollect(tolerated int64) bool {
	long := n.longAll.Load()
	return long >= min(n.excess()-tolerated, n.slack()) || n.limit.Load() < n.all
}

// dropCaches makes all sessions discard what they can rebuild. Idle sessions and the requester do so at once, and the
// others after their current message. Small sessions are included, because thousands of them can fill the limit.
func (n *Node) dropCaches(requester *SessionAccount) {
	var holders []*SessionAccount
	n.shedding.Lock()
	for s := range n.sessions {
		if s.cached.Load() >= Granularity {
			holders = append(holders, s)
		}
	}
	n.shedding.Unlock()

	for _, s := range holders {
		s.owner.DropCaches(s == requester)
		if s.cached.Load() >= Granularity {
			s.mustDrop.Store(true)
		}
	}
}

// sparesSuperusers reports whether the sessions of superusers that are not small use at most a quarter of the limit.
// The caller must hold n.shedding.
func (n *Node) sparesSuperusers() bool {
	total := int64(0)
	small := n.small()
	for s := range n.sessions {
		if used := s.used.Load(); s.superuser && used > small {
			total += used
		}
	}

	return total <= n.limit.Load()/4
}

// choose returns the next victim, or nil if all sessions are small. It also returns the number of bytes that earlier
// victims are about to release. The caller must hold n.shedding.
func (n *Node) choose(requester *SessionAccount) (victim *SessionAccount, why Shortage, releasing int64) {
	type role struct {
		used, most int64
		largest    *SessionAccount
	}

	roles := map[uint32]role{}
	small := n.small()
	now := time.Now()
	spares := n.sparesSuperusers()
	consider := func(s *SessionAccount) {
		used := s.used.Load()
		if s != requester && (s.terminated || now.Sub(s.shedAt) < grace) {
			releasing += used
			return
		}

		r := roles[s.role]

		// Caches alone never make a session a victim, because it drops them after its current message.
		r.used += used
		if used-s.cached.Load() > small && !(spares && s.superuser) &&
			(used > r.most || (used == r.most && s == requester)) {
			r.most = used
			r.largest = s
		}

		roles[s.role] = r
	}

	for s := range n.sessions {
		consider(s)
	}

	if requester != nil && requester.owner == nil {
		consider(requester)
	}

	limit := n.limit.Load()
	for _, r := range roles {
		if r.largest != nil && r.used > why.Role {
			victim = r.largest
			why = Shortage{r.most, r.used, limit, limit < n.all}
		}
	}

	return victim, why, releasing
}

// shortage describes the memory use of a session and its role.
func (n *Node) shortage(of *SessionAccount) Shortage {
	limit := n.limit.Load()
	why := Shortage{Session: of.used.Load(), Limit: limit, HeapFull: limit < n.all}
	why.Role = why.Session

	n.shedding.Lock()
	defer n.shedding.Unlock()

	for s := range n.sessions {
		if s != of && s.role == of.role {
			why.Role += s.used.Load()
		}
	}

	return why
}

// shed interrupts a victim. The caller must hold n.shedding.
func (n *Node) shed(s *SessionAccount, why Shortage) {
	again := s.victim.Swap(true)
	s.shedAt = time.Now()
	s.shedSize = why.Session
	outcome := s.owner.Shed(why, again)
	s.terminated = outcome == Terminated
	n.count(outcome)
}

func (n *Node) count(outcome Outcome) {
	switch outcome {
	case Canceled:
		n.canceled.Add(1)
	case Terminated:
		n.terminated.Add(1)
	}
}
