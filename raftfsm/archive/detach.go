package archive

import (
	"cmp"
	"context"
	"errors"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/peer"
)

// Detach ends the cluster's dependence on the archive, and tries to close the archive. It needs a leader, but not one
// that serves. It can be repeated.
func (a *Archiver) Detach(ctx context.Context) (_ peer.DetachReply, err error) {
	w := a.writer.Load()
	if w == nil || a.MayServe() == ErrUndecided { // The cluster may be about to be fenced.
		return peer.DetachReply{}, allocator.ErrNotServing
	}
	s := a.FSM.Archive()
	if s.Phase == attachment.None {
		return peer.DetachReply{}, problem("the cluster is not attached to an archive").WithHint("To keep it so, start its nodes without --archive.")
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
	if s.Target != a.target() {
		reply.NotClosed = "the leader's --archive does not name it"
	} else if reply.Reattaches, err = a.close(ctx); err != nil {
		reply.NotClosed = sqlstate.From(err).Message
	}
	return reply, nil
}

// close appends the record that forbids restores, if the store holds the open archive of this detached cluster. It
// reports whether the store was unused instead, in which case the cluster attaches again.
func (a *Archiver) close(ctx context.Context) (unused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for {
		tip, _, err := readTip(ctx, a.Store)
		s := a.FSM.Archive()
		if err == nil && (tip.Number == 0 || s.Phase != attachment.Detached) {
			return true, nil
		}
		if err := cmp.Or(err, a.checkDetached(s, tip)); err != nil || tip.archive != s.ID || tip.stage == closed {
			return false, err
		}
		c, r := chain{Options: a.Options, tip: tip}, record{header: tip}
		r.stage, r.mark = closed, "" // No history has this mark, so a data directory from before the detach is fenced.
		if err := c.append(ctx, r); !errors.Is(err, ErrConflict) {
			return false, err
		}
	}
}

// stayDetached handles a store that still holds the archive which the cluster has left. The parameter "named" is false
// if the operator has changed the URL since, and so expects the cluster to attach.
func (w *writer) stayDetached(named bool) error {
	w.update(func(p *progress) { p.verified = true })
	if _, err := w.a.close(w.ctx); err != nil {
		return err
	}
	if named {
		return pending{errors.New("its table is left from before the detach"), leftOverAdvice}
	}
	return errLeftOver(w.target())
}

// checkDetached returns an error if the cluster is detached, and the tip proves that it lacks data. Such a cluster stops,
// but is not fenced, because it may by now have returned more values than the archive covers.
func (a *Archiver) checkDetached(s attachment.State, tip header) error {
	var lacks bool
	switch {
	case s.Phase != attachment.Detached:
	case tip.archive != s.ID:
		lacks = tip.cluster == a.Cluster && !precedes(tip, s)
	case tip.stage == closed:
		lacks = tip.index > s.Current.End
	default:
		lacks = !s.Contains(tip.mark, tip.index)
	}
	if lacks {
		return errSuperseded(a.target(), tip)
	}
	return nil
}

// precedes reports whether another archive of the same cluster ended before the cluster's last attachment.
func precedes(tip header, s attachment.State) bool {
	return tip.index <= cmp.Or(s.Since, s.Current.End)
}
