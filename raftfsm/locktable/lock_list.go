package locktable

import (
	"time"

	"seqd/engine"
)

// ListLocked returns the locks that sessions hold in the table, and all requests in the wait-for graph, in no
// particular order. Config.Mutex must be held.
func (l *Table) ListLocked() []engine.LockState {
	var list []engine.LockState
	for tag, k := range l.tagged {
		if tag.RowLevel() {
			continue
		}
		for owner, h := range k.holders {
			for _, mode := range h.modes().Each {
				list = append(list, engine.LockState{Owner: owner, Tag: tag, Mode: mode.String(), Granted: true})
			}
		}
	}

	now := l.config.Now()
	for _, w := range l.waits {
		list = append(list, w.State(now))
	}

	return list
}

// State returns the request's entry in the list of locks.
func (w *tagWaiter) State(now time.Duration) engine.LockState {
	state := engine.LockState{
		Owner:  w.owner,
		Tag:    w.lock.tag,
		Mode:   w.modes.String(),
		Waited: (now - w.at).Microseconds(),
	}
	if state.Tag.RowLevel() {
		for _, b := range w.holders() {
			state.Blockers = append(state.Blockers, b.Owner)
		}
	}

	return state
}
