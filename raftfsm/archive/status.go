package archive

import (
	"cmp"
	"context"
	"errors"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/peer"
)

const (
	// probeEvery is the interval at which a follower checks that it could take over the archive. An outdated password
	// is thus reported before a failover needs it.
	probeEvery = 30 * time.Second
	// probeSoon is that interval while something is wrong.
	probeSoon = 2 * time.Second
	// reachesAfter is the number of successful probes after which a leader must have noticed the end of an outage too.
	reachesAfter = 5
	// attachWithin is the time after which a cluster that waits to attach is no longer in a rolling restart.
	attachWithin = 10 * time.Minute
)

// probe is the result of reading the store.
type probe struct {
	tip       header
	err       error
	successes int  // Consecutive successes while no leader was known to reach the store.
	tentative bool // The error may only mean that this node has not applied a detach yet.
}

func (p *probe) failed() bool { return p.err != nil && !p.tentative }

// CaughtUp ends the pause before the next probe. It must be called when Config.Followed has become true.
func (a *Archiver) CaughtUp() { signal(a.recheck) }

// probe checks at intervals that this node could take over the archive, until ctx is done.
func (a *Archiver) probe(ctx context.Context) {
	var last time.Time
	var phase attachment.Phase
	for wait := time.Duration(0); pause(ctx, wait, a.recheck); wait = probeSoon {
		h := a.history()
		before := a.probed.Load()
		a.warnOfUnusedOptions(h.State)

		checked := a.settings.last.Load() != nil
		if a.skipsProbe(h, checked) {
			a.probed.CompareAndSwap(before, &probe{tip: before.tip})
			continue
		}

		suspect, _ := a.silence.state()
		noKnownWriter := h.Phase == attachment.Attached && (h.Heartbeat.Unavailable || !h.followed)
		lastWasRoutine := checked && before.err == nil && before.successes == 0
		calm := !noKnownWriter && lastWasRoutine && h.Phase == phase
		if calm && !suspect && time.Since(last) < probeEvery {
			continue
		}

		p := a.probeOnce(ctx, h, !calm)
		if a.writer.Load() == nil || h.Phase == attachment.Fenced || ctx.Err() != nil {
			a.Store.Disconnect()
		}

		if p.err == nil && noKnownWriter {
			p.successes = before.successes + 1
		}

		newlyFailed := p.failed() && !before.failed()
		if newlyFailed && ctx.Err() == nil && a.checkState(h.State) == nil {
			a.Logger.Warn("cannot read the archive", logArgs(a.target(), p.err)...)
		}

		a.probed.Store(&p)
		last = time.Now()
		phase = h.Phase
	}
}

// skipsProbe reports whether the node has no reason to probe the store. The parameter "checked" is true if the node's
// settings have been checked before.
func (a *Archiver) skipsProbe(h history, checked bool) bool {
	if a.NonVoter() {
		return true
	}
	if a.writer.Load() != nil && h.Phase != attachment.Fenced { // The writer reads the store itself.
		return true
	}

	return h.Detached() && h.named && checked
}

// probeOnce reads the store, and returns whether this node could use it as leader. It also records the silent hosts and
// the check of the node's settings. The caller must obtain h before the call, so that an up-to-date copy has every
// entry that h reports as archived.
func (a *Archiver) probeOnce(ctx context.Context, h history, hurried bool) probe {
	v, err := survey(ctx, a.Store, patience(hurried), a.Wall)
	var c candidate
	if err == nil {
		a.noteSilence(v)
		c, err = h.choose(v)
	}

	// The follower's log may lack the mark of a read-only copy, so choose can return one although another is writable.
	choseReadOnly := err == nil && h.owns(c) && !c.writable()
	if choseReadOnly && h.Phase == attachment.Attached {
		if !v.has(func(c candidate) bool { return h.owns(c) && c.writable() }) {
			err = v.unwritable([]candidate{c})
		}
	}

	now := a.FSM.Archive()
	err = h.objection(a.target(), c, err)

	// Only a serving leader logs heartbeats, so they say nothing to a process that has never followed one.
	leaderWrites := h.Phase == attachment.Attached && h.followed && !now.Heartbeat.Unavailable
	outdatedCopy := !h.named && c.index < h.Archived
	if err == nil && leaderWrites && outdatedCopy {
		err = errOtherCopy(c)
	}

	if now.ID != h.ID {
		return probe{err: err, tentative: true}
	}
	if ctx.Err() == nil {
		a.recordCheck(h, c, err)
	}

	return probe{tip: c.header, err: err, tentative: !h.followed && c.Server != ""}
}

func (a *Archiver) warnOfUnusedOptions(s attachment.State) {
	if s.Phase != attachment.Attached || !a.Followed() {
		return
	}

	if a.marginOr(s.Margin) != s.Margin {
		a.warnOnce("", "--archive-margin has no effect, because the margin is fixed when a cluster attaches",
			"margin", s.Margin,
			"remedy", "run seqd cluster detach, and drop the table seqd_archive, so that the cluster attaches again")
	}
}

// Status returns this node's view of the archive, or nil if neither the node nor the cluster has one. It does no I/O.
func (a *Archiver) Status() *peer.ArchiveStatus {
	s := a.FSM.Archive()
	probed := a.probed.Load()
	if a.Store == nil && !s.Attached() {
		return nil
	}

	unfit := cmp.Or(a.checkState(s), a.Unrelated())
	if a.NonVoter() && s.Phase != attachment.Fenced {
		unfit = nil
		probed = &probe{}
	}

	status := &peer.ArchiveStatus{
		State:   peer.ArchiveAttaching,
		Target:  s.Target,
		Option:  a.target(),
		Margin:  s.Margin,
		CanLead: unfit == nil && a.Followed(),
		Reaches: unfit == nil && probed.successes >= reachesAfter,
		CutOff:  s.Attached() && (unfit != nil || probed.failed()),
	}

	switch {
	case s.Phase == attachment.Fenced:
		status.State = peer.ArchiveFenced
	case s.Attached():
		status.Age = a.age()
		status.Unavailable = s.Heartbeat.Unavailable
		if a.Archived() >= s.Since {
			status.State = peer.ArchiveAttached
		}
	case s.Target != a.target():
		status.Target = a.target()
		status.Margin = a.marginOr(DefaultMargin)
	case s.Detached():
		status.State = peer.ArchiveDetached
	}

	err := probed.err
	if w := a.writer.Load(); w != nil {
		err = w.describe(status, s)
	} else if err == nil && status.State == peer.ArchiveAttaching && !s.Copying() {
		err = a.checkAttachDue()
	}
	if err == nil && status.Unavailable {
		err = problem("the leader cannot write to the archive at %s", s.Target)
	}
	if err == nil && s.Phase == attachment.Attached && !a.NonVoter() {
		// In an earlier phase, this problem would keep the cluster from attaching.
		_, err = a.silence.state()
	}

	if e := sqlstate.From(cmp.Or(unfit, err)); e != nil {
		status.Problem = e.Message
		status.Remedy = e.Hint
	}

	return status
}

// checkAttachDue returns an error if a follower has waited too long for its cluster to begin attaching. A leader that
// has no --archive would never report that.
func (a *Archiver) checkAttachDue() error {
	if a.NonVoter() || !a.Followed() || a.Now()-a.settings.since < attachWithin {
		return nil
	}
	return problem("the cluster has not begun to attach to the archive").WithHint(votersAdvice)
}

// describe adds what only the leader knows to a status, and returns the leader's problem.
func (w *writer) describe(status *peer.ArchiveStatus, s attachment.State) error {
	p := w.progress.Load()
	status.Unavailable = s.Phase == attachment.Attached && p.overdue

	if err := w.a.MayServe(); err != nil && err != ErrUndecided {
		return err
	}

	var waiting pending
	switch {
	case errors.As(p.err, &waiting):
		status.Pending = p.err.Error()
		if time.Now().Before(p.pendingUntil) {
			return nil
		}
		return problem("the cluster cannot attach to the archive: %s", status.Pending).WithHint("%s", waiting.remedy)
	case p.overdue || !s.Attached():
		return p.err
	}

	return cmp.Or(p.second, p.reconnect, p.upkeep)
}
