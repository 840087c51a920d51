package archive

import (
	"cmp"
	"slices"

	"seqd/raftfsm/archive/attachment"
)

// This file chooses the copy of the archive that a cluster uses. There are three rules:
//
//  1. A copy with records that the cluster lacks stops the cluster, unless it is a rival.
//  2. Otherwise the leader writes to a writable primary that continues the archive, unless the cluster has abandoned
//     it.
//  3. If there are two, it stays where it has written last, and reports the other (servers.go).
//
// Each exception states the counterexample that makes it necessary, and names the mistake in TestModelFindsMistakes, or
// the test, that shows it. In these examples, A is the first primary, and B is its standby. A drill is a
// rehearsal in which the operator promotes B although A is intact.

// history is what a node knows about its cluster when it chooses among the copies of the archive. Its methods are pure.
type history struct {
	attachment.State
	cluster string
	wrote   int64  // When the cluster last wrote to State.Origin, in milliseconds since 1970; 0 if that is unknown.
	paused  period // The last interruption of the cluster's appends that this process has ended.

	fromNothing bool // See Config.FromNothing.
	onHold      bool
	followed    bool // See Config.Followed.
	writing     bool // The node has followed or served, is the leader, and the last append began less than Timeout ago.
	named       bool // The node's --archive is the one with which the cluster last wrote.
}

// period is a time span, in milliseconds since 1970.
type period struct{ from, until int64 }

func (p period) contains(millis int64) bool { return p.from <= millis && millis < p.until }

// choose returns the copy that decides whether the cluster may serve. That copy need not be usable: it can be ahead,
// empty, or another archive, so the caller must judge it before writing. It is an error if the cluster has copies, but
// none is eligible, if it may not return to an abandoned one, or if it finds only a rival.
func (h history) choose(v view) (candidate, error) {
	evidence := v.where(func(c candidate) bool { return h.ahead(c) && !h.rival(c, v) })
	if len(evidence) > 0 {
		return slices.MaxFunc(evidence, compareRecency), nil
	}

	eligible := v.where(h.eligible)
	if len(eligible) == 0 {
		return h.withoutWritable(v)
	}

	c := slices.MaxFunc(eligible, h.compare)
	if h.abandoned(c) && !h.mayReturn(v) {
		return candidate{}, errAbandoned(c, h.Origin, v)
	}

	return c, nil
}

// eligible reports whether a copy continues the archive on a writable primary. A cluster that is not attached needs
// only an answer in order to serve, so a read-only primary will do for it.
func (h history) eligible(c candidate) bool {
	if !h.continues(c) {
		return false
	}
	return c.writable() || (c.primary() && !h.Attached())
}

// withoutWritable is the result of choose if the cluster cannot write to any copy.
func (h history) withoutWritable(v view) (candidate, error) {
	if readOnly := v.where(h.continues); len(readOnly) > 0 {
		return candidate{}, v.unwritable(readOnly)
	}

	rivals := v.where(func(c candidate) bool { return h.related(c) && h.rival(c, v) })
	if len(rivals) > 0 {
		return candidate{}, errOnlyRival(rivals[0], v)
	}

	return slices.MaxFunc(v.where(candidate.primary), compareRecency), nil // It is empty, or another archive.
}

// compare orders the copies that the cluster could write to. The greatest is the best. The copy that the cluster has
// written last has the most of the log, unless that copy is still catching up with an abandoned one. Timelines cannot
// decide, because a drill has a later one too.
func (h history) compare(a, b candidate) int {
	return cmp.Or(
		compareBools(a.writable(), b.writable()),
		compareBools(h.judge(a) == usable, h.judge(b) == usable), // For a detached cluster, that is an empty copy.
		compareBools(!h.abandoned(a), !h.abandoned(b)),
		compareProgress(a, b),
	)
}

// owns reports whether a copy belongs to the cluster's current or last attachment.
func (h history) owns(c candidate) bool { return !c.empty() && c.archive == h.ID }

// related reports whether a copy belongs to any attachment of the cluster.
func (h history) related(c candidate) bool { return h.owns(c) || c.cluster == h.cluster }

// continues reports whether the cluster could go on with a copy.
func (h history) continues(c candidate) bool { return !h.ahead(c) && (h.owns(c) || !h.Attached()) }

// ahead reports whether a copy has records that the cluster lacks.
func (h history) ahead(c candidate) bool {
	switch {
	case c.empty():
		return false
	case !h.related(c): // It is the archive of another cluster.
		return true
	case !h.owns(c): // It belongs to another attachment of this cluster.
		return !precedes(c.header, h.State)
	case c.stage == closed && h.Detached(): // The closing record has no mark.
		return c.index > h.Current.End
	}

	return !h.Contains(c.mark, c.index)
}

// superseded reports whether a copy proves that a detached cluster lacks data. Such a cluster stops, but is not fenced,
// because it may by now have returned more values than the archive covers.
func (h history) superseded(c candidate) bool { return h.Detached() && h.related(c) && h.ahead(c) }

// precedes reports whether another archive of the same cluster ended before the cluster's last attachment.
func precedes(tip header, s attachment.State) bool {
	attachedAt := s.Since
	if attachedAt == 0 { // The last attachment has not reached the phase Attached.
		attachedAt = s.Current.End
	}
	return tip.index <= attachedAt
}

// rival reports whether a copy that is ahead proves nothing, because it is another branch of the archive, and this
// cluster has outlived the start of that branch. A rival is reported, and never used.
//
// It is not enough that the cluster's own copy accepts an append. If a site with A and the cluster is lost, and returns
// after a restore on B, then A accepts everything ("any append is proof").
func (h history) rival(c candidate, v view) bool {
	if !h.ahead(c) {
		return false
	}

	// A copy with another origin is another branch. Two standbys can be promoted to the same timeline, so another
	// cluster's copy with an equal origin is one too, if the survey has also found this cluster's own copy
	// (TestDrillWithTheSameTimelineFencesNothing).
	own := v.where(h.current)
	otherOrigin := c.writtenTo().Differs(h.Origin)
	besideOwnCopy := len(own) > 0 && c.cluster != h.cluster
	if !otherOrigin && !besideOwnCopy {
		return false
	}

	// This cluster was restored on A. While it is stopped, the old cluster wakes up, reaches only B, and writes there
	// (TestReplacedClusterFencesNothing).
	if c.cluster == h.Replaced {
		return true
	}

	// The lost site reaches A before B, and appends. That must not change the verdict (TestLostSiteIsFencedLater).
	if h.paused.contains(c.began()) {
		return false
	}

	// A drill restores the archive on B between two appends to A ("clocks judge a writing leader"). Clocks alone never
	// fence a cluster: its appends must have been interrupted.
	if h.writing {
		return true
	}

	// The cluster restarts after that drill, and only the times tell it from the site that returns
	// ("no clock is read").
	wrote := h.wrote
	if wrote == 0 && len(own) > 0 { // The log has no heartbeat yet.
		wrote = own[0].written
	}

	return wrote > c.began()
}

// current reports whether a copy is the one to which the cluster has written last, and has no record that the cluster
// lacks.
func (h history) current(c candidate) bool {
	ownRecordsOnly := h.owns(c) && c.cluster == h.cluster && !h.ahead(c)
	sameOrigin := c.native() && !c.Origin.Differs(h.Origin)
	return ownRecordsOnly && sameOrigin
}

// abandoned reports whether the cluster has moved from a copy to another one. After a failover to B, only B can show
// that the cluster's disks were reverted. If B is down and A boots, the outdated disks must not pass by an append to A
// ("any primary will do").
func (h history) abandoned(c candidate) bool {
	if !h.Attached() || !c.native() {
		return false
	}

	otherOrigin := c.Origin.Differs(h.Origin)
	mayBeNewer := c.Origin.After(h.Origin) || c.index > h.Archived
	return otherOrigin && !mayBeNewer
}

// mayReturn reports whether the cluster may use an abandoned copy again. That is necessary if the cluster has moved to
// B during a drill, and B is then discarded (TestWayBackFromDrill).
//
// The copy to which the cluster had moved is then missing. It could have shown that the disks were reverted, or that a
// restore has replaced the cluster. A running leader rules out the first, and a recent append the second. If the
// operator has removed the missing copy's server from --archive, no restore uses that copy.
func (h history) mayReturn(v view) bool {
	switch {
	case h.writing: // The leader is running, and has appended recently.
		return true
	case len(v.silent) > 0: // The missing copy may be on a server that is still listed.
		return false
	}

	// Every listed server has answered. Either the node has served or followed, or the operator has changed --archive.
	return h.followed || !h.named
}
