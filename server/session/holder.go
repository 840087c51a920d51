package session

import (
	"time"

	"seqd/engine"
)

// closedRetention is how long the identity of a closed session is kept. The leader may ask which client last
// allocated values from a sequence. That question can arrive a few seconds after the allocation, when the session
// has already closed.
const closedRetention = 10 * time.Second

// closedSessions keeps the identities of recently closed sessions that allocated sequence values.
type closedSessions struct {
	who   map[uint32]engine.Holder
	order []closedSession // Oldest first.
}

type closedSession struct {
	pid uint32
	at  time.Time
}

func (e *closedSessions) add(s *Session) {
	if s.counters.values == 0 {
		return
	}
	now := time.Now()
	for len(e.order) > 0 && now.Sub(e.order[0].at) > closedRetention {
		delete(e.who, e.order[0].pid)
		e.order = e.order[1:]
	}
	if e.who == nil {
		e.who = map[uint32]engine.Holder{}
	}
	e.who[s.pid] = s.holder()
	e.order = append(e.order, closedSession{s.pid, now})
}

// holder returns the session's role, application name and client address, for display. It can be called from any
// goroutine.
func (s *Session) holder() engine.Holder {
	return engine.Holder{Role: s.user.Name, Application: s.activity.show().Application, Address: s.address}
}

// Holder returns the identity of the open or recently closed session with the given process ID.
func (d *Directory) Holder(session uint32) engine.Holder {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.sessions[int32(session)]; s != nil {
		return s.holder()
	}
	return d.closed.who[session]
}
