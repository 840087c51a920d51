package archive

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"seqd/raftfsm/archive/attachment"
)

// A node's settings are judged by what the node can do with them, never by their text or by an error code, which a
// pooler replaces. They are judged only until they have passed once. Whatever happens to PostgreSQL later would affect
// all nodes alike, so taking them out of service would only add an outage.

// settings holds what a process has learned about its --archive, as leader or as follower.
type settings struct {
	since     time.Duration         // When the process started, by Config.Now.
	last      atomic.Pointer[check] // Nil until a check has begun after the node had caught up.
	changed   atomic.Bool           // At the first such check, the URL was new to the cluster.
	accepted  atomic.Bool           // Unready has returned nil.
	related   atomic.Bool           // The store has had this cluster's archive, or was free for it.
	unrelated atomic.Pointer[error] // See Archiver.Unrelated.
}

// check is the result of reading the store.
type check struct {
	err error // Why the node could not use the archive as leader.
}

// objection returns the reason why a node could not use the result of history.choose as leader.
func (h history) objection(target string, c candidate, err error) error {
	if err != nil {
		return err
	}

	foreign := !c.empty() && !h.related(c)
	switch {
	case foreign || (h.Attached() && !h.owns(c)):
		return errNotOurs(target, c.header, h)
	case !h.Attached() && !c.writable():
		return view{}.unwritable([]candidate{c})
	}

	return nil
}

// recordCheck updates a.settings, on which Unrelated and Unready depend, with the result of reading the store. The
// candidate is zero if no copy was chosen. The objection is the reason why the node could not use the archive, or nil.
func (a *Archiver) recordCheck(h history, c candidate, objection error) {
	settings := &a.settings
	if c.Server != "" {
		free := c.empty() && !h.Attached()
		if h.related(c) || free {
			settings.related.Store(true)
		}

		var unrelated *error
		if !c.empty() && !settings.related.Load() {
			unrelated = &objection
		}

		wasUnrelated := settings.unrelated.Swap(unrelated) != nil
		isUnrelated := unrelated != nil
		if isUnrelated != wasUnrelated {
			a.Decided()
		}
	}

	if h.followed || a.writer.Load() != nil {
		previous := settings.last.Swap(&check{objection})
		if previous == nil {
			founded := h.Heartbeat.Time == 0 && h.Restored == 0
			settings.changed.Store(!h.named || founded)
		}
	}

	if h.followed {
		_ = a.Unready() // If the settings work now, this accepts them permanently, even if nobody asks.
	}
}

// Unrelated returns an error if this process has only ever found another cluster's archive. Its own cluster may then
// have been created by mistake in the place of that one, so the node must neither lead nor forward requests. A
// non-voter always gets nil.
func (a *Archiver) Unrelated() error {
	if err := a.settings.unrelated.Load(); err != nil && !a.NonVoter() {
		return *err
	}
	return nil
}

// Unreadable reports whether this node is the leader, and its last attempt has failed to read the archive.
func (a *Archiver) Unreadable() bool {
	w := a.writer.Load()
	return w != nil && w.progress.Load().unreadable
}

// errChecking is the result of Unready before the store has answered.
var errChecking = errors.New("the node is checking its --archive")

// Unready returns an error if the cluster would stop once all voters had this node's settings. A rolling restart then
// ends at the first node. The node must have caught up. A non-voter always gets nil. Once the result has been nil for a
// voter, it stays so.
func (a *Archiver) Unready() error {
	settings := &a.settings
	if settings.accepted.Load() || a.NonVoter() {
		return nil
	}

	s := a.FSM.Archive()
	last := settings.last.Load()

	// If the leader cannot write with the same URL either, the node's failure says nothing about its settings.
	outage := s.Target == a.target() && s.Heartbeat.Unavailable
	needed := s.Attached() && !outage

	var err error
	switch {
	case a.Store == nil && s.Phase == attachment.Attached:
		err = a.checkState(s)
	case a.Store == nil || s.Phase == attachment.Fenced: // The settings do not matter.
	case last == nil:
		if needed || (!outage && a.Now()-settings.since < Timeout) {
			err = errChecking
		}
	case needed:
		err = cmp.Or(a.Unrelated(), last.err)
	default:
		err = a.Unrelated()
	}

	if err == nil {
		settings.accepted.Store(true)
	}

	return err
}
