package health

import "time"

// These durations are multiples of the election timeout.
const (
	// UnavailableAfter is how long a node may be unable to serve before it is reported as unavailable. It is longer
	// than a failover takes.
	UnavailableAfter = 4
	// followerHungAfter is how long a write may block on a follower that otherwise works. Such a node still forwards
	// requests, so a slow disk is no reason to send its clients away.
	followerHungAfter = 8
	// diskRecoveredAfter is how long a follower's hung disk must be free of slow writes to count as working again.
	diskRecoveredAfter = 2
)

// Evidence is what a node remembers from one Sample to the next. It is not safe for concurrent use.
//
// It keeps the time of the latest evidence that the node can serve. A leader's evidence is a response from a quorum
// while it is serving. A follower needs both a heartbeat and the leader's answer to a probe. The node is unavailable
// once the evidence is too old, so the delay counts from the fault, however late Raft notices it.
type Evidence struct {
	election time.Duration
	able     time.Time // Time of the latest evidence that the node can serve.

	term, commit uint64    // The term and the commit index when the node was last seen leading.
	moved        time.Time // Last time at which the leader made progress or had nothing to commit.

	slow time.Time // Last time at which a disk operation had been running for an election timeout.
	hung bool      // See Disk.Hung.
}

// NewEvidence returns the evidence of a node that starts at the given time, with the given election timeout.
func NewEvidence(election time.Duration, now time.Time) *Evidence {
	return &Evidence{election: election, able: now, moved: now}
}

// Limit returns the age at which evidence is too old.
func (e *Evidence) Limit() time.Duration { return UnavailableAfter * e.election }

// Age returns the age of the latest evidence.
func (e *Evidence) Age(now time.Time) time.Duration { return now.Sub(e.able) }

// Paused records that the process has not run for the given time. The evidence is older only because the node could not
// collect any.
func (e *Evidence) Paused(d time.Duration) {
	e.able = e.able.Add(d)
	e.moved = e.moved.Add(d)
}

// Deposed records that the leader of the given term has been replaced by a node that cannot reach it. If that was this
// node, its evidence expires at once, because it need not wait for the new leader.
func (e *Evidence) Deposed(now time.Time, term uint64) {
	if term == e.term {
		e.able = now.Add(-e.Limit())
	}
}

// Disk returns Disk.Blocked and Disk.Hung, given how long a write has been blocked. The limits are raised to usual,
// which is how long a write may take on a disk that is merely slow.
func (e *Evidence) Disk(now time.Time, blocked, usual time.Duration) (tooLong time.Duration, hung bool) {
	if blocked >= e.election {
		e.slow = now
	}

	recovering := e.hung && now.Sub(e.slow) < diskRecoveredAfter*e.election
	e.hung = recovering || blocked >= max(followerHungAfter*e.election, usual)

	if blocked < max(e.Limit(), usual) {
		return 0, e.hung
	}

	return blocked, e.hung
}

// Progress describes a leader's log and quorum at one time.
type Progress struct {
	Term, Commit uint64
	// Waiting is true if entries wait for their commit, and no large request is still being sent.
	Waiting bool
	// Heard is the latest time at which a quorum is known to have followed the leader. It is zero unless
	// that is serving.
	Heard     time.Time
	DiskDelay time.Duration // The time that slow disks add to each commit.
}

// Leader returns Leader.Uncommitted and Sample.Lapse for a node that is Raft's leader.
func (e *Evidence) Leader(now time.Time, p Progress) (uncommitted, lapse time.Duration) {
	if p.Term != e.term || p.Commit != e.commit || !p.Waiting {
		e.term = p.Term
		e.commit = p.Commit
		e.moved = now
	}

	// The responses of a quorum are no evidence while nothing is committed.
	if stands := now.Sub(e.moved); stands > e.Limit()+2*p.DiskDelay {
		return stands, 0
	}

	return 0, e.note(now, p.Heard)
}

// Follower returns Sample.Lapse for any other node. The arguments are the last times at which a leader has answered
// that it can serve, and at which a heartbeat has arrived. Call Disk first.
func (e *Evidence) Follower(now, answered, heartbeat time.Time) (lapse time.Duration) {
	e.moved = now

	if e.slow.After(heartbeat) {
		heartbeat = e.slow // Raft handles no heartbeat during a write.
	}
	if heartbeat.Before(answered) {
		return e.note(now, heartbeat)
	}

	return e.note(now, answered)
}

// note records evidence that the node could serve at the time t, and returns Sample.Lapse.
func (e *Evidence) note(now, t time.Time) (lapse time.Duration) {
	if t.After(e.able) {
		e.able = t
	}

	if age := e.Age(now); age >= e.Limit() {
		return age
	}

	return 0
}
