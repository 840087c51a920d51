package archive

import (
	"context"
	"errors"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/peer"
)

// Detach ends the cluster's dependence on the archive, and tries to close the archive. It needs a leader, but not one
// that serves. It can be repeated. If only the closing fails, the error is nil, and the reply's NotClosed says why.
// Detach fails if the cluster has never had an archive, or is fenced or superseded.
func (a *Archiver) Detach(ctx context.Context) (_ peer.DetachReply, err error) {
	w := a.writer.Load()
	if w == nil || a.MayServe() == ErrUndecided { // The cluster may be about to be fenced.
		return peer.DetachReply{}, allocator.ErrNotServing
	}

	s := a.FSM.Archive()
	if s.Phase == attachment.None {
		return peer.DetachReply{}, problem("the cluster is not attached to an archive").
			WithHint("To keep it so, start its nodes without --archive.")
	}
	if s.Phase == attachment.Superseded {
		return peer.DetachReply{}, a.MayServe()
	}

	if err := a.Commit(ctx, w.term, attachment.Note{Kind: attachment.NoteDetach}); err != nil {
		return peer.DetachReply{}, err
	}
	if now := a.FSM.Archive(); now.Phase == attachment.Fenced {
		return peer.DetachReply{}, a.checkState(now)
	}

	a.Logger.Warn("detached from the archive", "archive", s.Target, "effect", "the cluster depends on its disks alone")
	signal(w.retry)

	reply := peer.DetachReply{Target: s.Target}
	if a.Store == nil {
		reply.NotClosed = "the leader has no --archive"
	} else {
		reply.Reattaches, err = w.close(ctx)
		if err != nil {
			reply.NotClosed = sqlstate.From(err).Message
		}
	}

	return reply, nil
}

// close appends the record that forbids restores to every open and writable copy of this detached cluster's archive. It
// fails if the chosen copy is open but read-only. The result "unused" is true if the cluster attaches again, because
// the chosen copy is empty or a new attachment has already begun.
func (w *writer) close(ctx context.Context) (unused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	for {
		unused, err = w.closeOnce(ctx)
		if !errors.Is(err, ErrConflict) {
			return unused, err
		}
	}
}

// closeOnce is one attempt of close. It returns ErrConflict if a copy has changed since the survey.
func (w *writer) closeOnce(ctx context.Context) (unused bool, err error) {
	a := w.a
	v, err := survey(ctx, a.Store, briefly, a.Wall)
	if err != nil {
		return false, err
	}

	h := w.history()
	chosen, err := h.choose(v)
	switch {
	case !h.Detached():
		return true, nil
	case err != nil:
		return false, err
	case h.superseded(chosen):
		return false, errSuperseded(a.target())
	case !h.named && !h.owns(chosen):
		return false, errors.New("the leader's --archive does not lead to it")
	}

	for _, c := range v.copies {
		if !h.open(c) {
			continue
		}
		if !c.writable() && c.Server != chosen.Server { // For the chosen copy, the append reports what is wrong.
			continue
		}

		r := record{header: c.header}
		r.stage = closed
		r.mark = "" // No history has this mark, so a data directory from before the detach is fenced.
		closing := chain{Options: a.Options, at: c.Place, tip: c.header, stamp: c.stamp}
		if err := closing.append(ctx, r); err != nil {
			return false, err
		}
	}

	return chosen.empty(), nil
}

// stayDetached handles a store that still holds the archive which the cluster has left. It lets the leader serve, and
// closes the archive if that is open on a primary. It always returns an error: the failure to close, or the reason why
// the cluster does not attach again.
func (w *writer) stayDetached(h history, v view) error {
	w.update(func(p *progress) { p.verified = true })

	if v.has(func(c candidate) bool { return c.primary() && h.open(c) }) {
		if _, err := w.close(w.ctx); err != nil {
			return err
		}
	}

	if !h.named { // The operator has changed the URL since, and so expects the cluster to attach.
		return errLeftOver(w.target())
	}

	return pending{errors.New("its table is left from before the detach"), leftOverAdvice}
}

// open reports whether a copy of a detached cluster's archive could still be restored.
func (h history) open(c candidate) bool { return h.owns(c) && c.stage != closed && !h.ahead(c) }
