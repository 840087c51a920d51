package archive

import (
	"cmp"
	"slices"

	"seqd/raftfsm/archive/attachment"
)

// history is what a node knows about its cluster when it chooses among the copies of the archive. Its methods are pure.
type history struct {
	attachment.State
	cluster string
	wrote   int64 // When the cluster last wrote to State.Origin, in milliseconds since 1970; 0 if that is unknown.
	// paused is the last period in which the cluster wrote nothing, if this process has ended it.
	paused period
	// settled is true if a survey has found the cluster's own records at State.Origin.
	settled bool

	followed bool // See Config.Followed.
	recent   bool // The last append began less than Timeout ago.
	named    bool // The node's --archive is the one with which the cluster last wrote.
}

// period is a time span, in milliseconds since 1970.
type period struct{ from, until int64 }

func (p period) contains(millis int64) bool { return p.from <= millis && millis < p.until }

// owns reports whether a copy belongs to the cluster's current or last attachment.
func (h history) owns(c candidate) bool { return c.Number != 0 && c.archive == h.ID }

// related reports whether a copy belongs to any attachment of the cluster.
func (h history) related(c candidate) bool { return h.owns(c) || c.cluster == h.cluster }

// ahead reports whether a copy has records that the cluster lacks.
func (h history) ahead(c candidate) bool {
	switch {
	case c.Number == 0:
		return false
	case !h.owns(c):
		return c.cluster != h.cluster || !precedes(c.header, h.State)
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
	return tip.index <= cmp.Or(s.Since, s.Current.End)
}

// rival reports whether a copy that is ahead is on another branch, and so proves nothing. That is so if it belongs to the
// cluster that this one has replaced, or if this one went on writing to its own copy after the branch had begun, as in a
// drill.
func (h history) rival(c candidate) bool {
	// Two standbys can be promoted to the same timeline, so an equal origin need not be the same copy.
	elsewhere := cmp.Or(c.origin, c.Origin).Differs(h.Origin) || h.settled && c.cluster != h.cluster
	return h.ahead(c) && elsewhere && (c.cluster == h.Replaced || h.wrote > c.began() && !h.paused.contains(c.began()))
}

// continues reports whether the cluster could go on with a copy.
func (h history) continues(c candidate) bool { return !h.ahead(c) && (h.owns(c) || !h.Attached()) }

// abandoned reports whether the cluster has moved from a copy to another one, as from an old primary after a failover.
func (h history) abandoned(c candidate) bool {
	return h.Attached() && c.native() && c.Origin.Differs(h.Origin) && !c.Origin.After(h.Origin) && c.index <= h.Archived
}

// mayReturn reports whether the cluster may use an abandoned copy again, as it must after a drill. The copy that it has
// lost could have shown that its disks were reverted, or that a restore has replaced it. A running leader rules out the
// first, and a recent append the second. If the operator has removed the server from --archive, no restore uses it.
func (h history) mayReturn(v view) bool {
	return h.followed && h.recent || len(v.silent) == 0 && (h.followed || !h.named)
}

// choose returns the copy that decides whether the cluster may serve, and to which it then writes. A copy with evidence
// against the cluster comes first.
func (h history) choose(v view) (candidate, error) {
	h = h.completedBy(v)
	if evidence := v.where(func(c candidate) bool { return h.ahead(c) && !h.rival(c) }); len(evidence) > 0 {
		return slices.MaxFunc(evidence, compareRecency), nil
	}
	mayReturn := h.mayReturn(v)
	writable := v.where(func(c candidate) bool { return h.continues(c) && (c.writable() || c.primary() && !h.Attached()) })
	if usable := slices.DeleteFunc(slices.Clone(writable), func(c candidate) bool { return h.abandoned(c) && !mayReturn }); len(usable) > 0 {
		return slices.MaxFunc(usable, h.compare), nil
	}
	if len(writable) > 0 {
		return candidate{}, errAbandoned(writable[0], h.Origin, v)
	}
	if readOnly := v.where(h.continues); len(readOnly) > 0 {
		return candidate{}, v.unwritable(readOnly)
	}
	if rivals := v.where(func(c candidate) bool { return h.related(c) && h.rival(c) }); len(rivals) > 0 {
		return candidate{}, errOnlyRival(rivals[0], v)
	}
	return slices.MaxFunc(v.where(candidate.primary), compareRecency), nil // It is empty, or another archive.
}

// completedBy sets h.settled, and fills in where and when the cluster last wrote if its log does not say so yet.
func (h history) completedBy(v view) history {
	own := v.where(func(c candidate) bool { return h.owns(c) && c.cluster == h.cluster && !h.ahead(c) && c.native() })
	if len(own) > 0 && (h.wrote == 0 || h.Origin == attachment.Origin{}) {
		last := slices.MaxFunc(own, compareProgress)
		h.Origin, h.wrote = last.Origin, last.written
	}
	h.settled = slices.ContainsFunc(own, func(c candidate) bool { return !c.Origin.Differs(h.Origin) })
	return h
}

// compare orders the copies that the cluster could write to. A later timeline is best if the cluster has written there
// before, or if it has the same records as a server that has been down since. Otherwise it may be a drill, and is used only
// once the cluster's own server is gone.
func (h history) compare(a, b candidate) int {
	timeline := func(c candidate) uint64 {
		tookOver := a.Link == b.Link && (a.native() && a.Restarted || b.native() && b.Restarted)
		if !h.Copying() || tookOver || c.origin == c.Origin && c.Origin.After(h.Origin) {
			return c.Origin.Timeline
		}
		return 0
	}
	return cmp.Or(compareBools(a.writable(), b.writable()),
		compareBools(a.Number == 0 && h.Detached(), b.Number == 0 && h.Detached()), // The table was dropped to attach again.
		cmp.Compare(timeline(a), timeline(b)), compareProgress(a, b))
}
