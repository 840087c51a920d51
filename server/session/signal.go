package session

// host is the query.Host of one session. It notices if a statement cancels or terminates its own session, so that
// the statement can fail.
type host struct {
	*Directory
	caller *Session
}

// Cancel implements query.Host.
func (h host) Cancel(pid int32) bool {
	h.noteTarget(pid)
	return h.Directory.Cancel(pid)
}

// Terminate implements query.Host.
func (h host) Terminate(pid int32) bool {
	h.noteTarget(pid)
	return h.Directory.Terminate(pid)
}

func (h host) noteTarget(pid int32) {
	if uint32(pid) == h.caller.pid {
		h.caller.signaledSelf = true
	}
}

// ownSignal returns the error for a statement that has canceled or terminated its own session, and nil for any
// other statement. Such a statement must fail even if it has no work left.
//
// A signal from another session is not checked here. It may arrive after a change that cannot be rolled back, such
// as setval, and the client must then be told that the statement succeeded.
func (s *Session) ownSignal() error {
	if !s.signaledSelf {
		return nil
	}
	return s.interrupted()
}
