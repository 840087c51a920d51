package archive

import (
	"cmp"

	"seqd/raftfsm/archive/attachment"
)

// evidence is the part of a writer's progress on which the decision to serve depends. Every change of it wakes the
// node.
type evidence struct {
	decided  bool // The first attempt has made the cluster restorable, has ended, or has taken too long.
	verified bool // The store has shown that the cluster's data is not outdated.

	polled   bool   // The voters have been asked whether their disks were reverted.
	reverted string // Name of a voter whose disk was reverted, or "".

	unreadable bool // The last attempt failed to read the tip.
	foreign    bool // The tip belongs to another archive.
	superseded bool // The tip shows that this detached cluster is outdated.
}

// grounds holds everything that determines whether the archive lets a node serve.
type grounds struct {
	evidence
	phase     attachment.Phase
	leads     bool // The node has a writer.
	hasStore  bool // The node has the option --archive.
	named     bool // That option is the one with which the cluster last wrote.
	unrelated bool // See Archiver.Unrelated.
	followed  bool // See Config.Followed.
}

// verdict is the archive's answer to a leader. Each one but "permitted" has an error in Archiver.MayServe.
type verdict uint8

const (
	permitted verdict = iota
	undecided
	fenced
	missingOption
	superseded
	unrelated
	revertedVoter
	unverified
)

// verdict decides whether the node may serve. The first matching case applies. "Evidence and verdicts" in the package
// comment gives the reasons.
func (g grounds) verdict() verdict {
	attached := g.phase == attachment.Attached
	detachedFromUnreadable := g.phase == attachment.Detached && g.named && g.unreadable

	switch {
	case g.phase == attachment.Fenced:
		return fenced
	case !g.leads:
		return undecided // The node may not have applied a detach yet.
	case g.phase == attachment.Superseded:
		return superseded
	case attached && !g.hasStore:
		return missingOption
	case !g.hasStore:
		return permitted
	case !g.decided || (!g.verified && !g.polled):
		return undecided
	case g.superseded:
		return superseded
	case g.verified:
		return permitted
	case g.unrelated:
		return unrelated
	case attached && g.reverted != "":
		return revertedVoter
	case g.followed:
		return permitted
	case detachedFromUnreadable && !g.foreign:
		return permitted // The operator has given up this archive, perhaps because it is lost.
	}

	return unverified
}

// MayServe returns nil if the archive permits this leader to serve, and otherwise ErrUndecided or the reason.
func (a *Archiver) MayServe() error {
	s := a.FSM.Archive()
	w := a.writer.Load()
	p := &progress{}
	if w != nil {
		p = w.progress.Load()
	}

	other := a.Unrelated()
	g := grounds{
		evidence:  p.evidence,
		phase:     s.Phase,
		leads:     w != nil,
		hasStore:  a.Store != nil,
		named:     s.Target == a.target(),
		unrelated: other != nil,
		followed:  a.Followed(),
	}

	switch g.verdict() {
	case permitted:
		return nil
	case undecided:
		return ErrUndecided
	case fenced, missingOption:
		return a.checkState(s)
	case superseded:
		return errSuperseded(s.Target)
	case unrelated:
		return errUnverified(other, s)
	case revertedVoter:
		return errReverted(p.reverted, cmp.Or(p.err, ErrUndecided))
	}

	return errUnverified(cmp.Or(p.err, ErrUndecided), s)
}
