package server

import "seqd/protocol/sqlstate"

// Terminate stops accepting connections, and interrupts every session at once with an error from the function cause.
// Call Shutdown afterward to wait for the sessions to end.
func (s *Server) Terminate(cause func() *sqlstate.Error) {
	s.stopAccepting()
	for _, c := range s.registry.close() {
		c.terminate(cause())
	}
}
