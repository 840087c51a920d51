package registry

import (
	"strings"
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

func (c *closedSessions) add(e *Entry) {
	pid := uint32(e.pid)
	now := time.Now()
	for len(c.order) > 0 && now.Sub(c.order[0].at) > closedRetention {
		delete(c.who, c.order[0].pid)
		c.order = c.order[1:]
	}

	if c.who == nil {
		c.who = map[uint32]engine.Holder{}
	}

	c.who[pid] = e.holder()
	c.order = append(c.order, closedSession{pid, now})
}

// holder returns the session's role, application name and client address, for display. It can be called from any
// goroutine.
func (e *Entry) holder() engine.Holder {
	const maxApplication = 63 // As in PostgreSQL. The name is ASCII, and outlives the session in closedSessions.
	e.mu.Lock()
	application := e.application
	e.mu.Unlock()

	if len(application) > maxApplication {
		application = strings.Clone(application[:maxApplication])
	}

	return engine.Holder{Role: e.login.Name, Application: application, Address: e.Client()}
}

// Holder returns the identity of the open or recently closed session with the given process ID.
func (r *Registry) Holder(session uint32) engine.Holder {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.sessions[int32(session)]; e != nil {
		return e.holder()
	}
	return r.closed.who[session]
}
