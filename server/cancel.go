package server

import (
	"context"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// Cluster connects a Server to the other nodes, so that a client can send its cancel request to any of them.
type Cluster interface {
	// PID returns a process ID that belongs to this node, and fits in a positive int4. Consecutive values of n give
	// different IDs.
	PID(n uint32) uint32
	// Cancel delivers a cancel request to the node that has the session, and reports whether the process ID and the key
	// are valid. The request has no effect after Cancel has returned. Cancel must limit the number and duration of its
	// waits.
	Cancel(ctx context.Context, pid uint32, key []byte) (bool, error)
}

// SetCluster makes the server a node of a cluster. It must be called before the first client connects.
func (s *Server) SetCluster(c Cluster) {
	s.cluster = c
	s.registry.pid = c.PID
}

// HasKey reports whether a session of this server has the given process ID and secret key.
func (s *Server) HasKey(pid uint32, key []byte) bool { return s.registry.authorize(pid, key) != nil }

// cancelRequest handles a CancelRequest. It returns only after the delivery, because drivers send their next statement
// as soon as the connection closes. The error is for the client, which is not authenticated and must not learn the
// details.
func (s *Server) cancelRequest(l *login, request *wire.CancelRequest) error {
	if client := s.registry.authorize(request.ProcessID, request.SecretKey); client != nil {
		client.cancel()
		return nil
	}

	if s.cluster != nil {
		l.conn.HandOff()
		s.pending.markBusy(l)

		valid, err := s.cluster.Cancel(s.ctx, request.ProcessID, request.SecretKey)
		if err != nil {
			return s.cancelFailed(l, request.ProcessID, err)
		}
		if valid {
			return nil
		}
	}

	s.log.Info("ignored a cancel request with an invalid process ID or key",
		"client", origin(l.conn), "pid", request.ProcessID)
	return nil
}

// cancelFailed logs why a cancel request did not reach another node, and returns the error for the client.
func (s *Server) cancelFailed(l *login, pid uint32, cause error) error {
	e := sqlstate.From(cause)
	if times := s.failedCancels.Due(struct{}{}, time.Now()); times > 0 {
		s.log.Warn("could not pass a cancel request to another node", "client", origin(l.conn), "pid", pid,
			"error", e.Message, "detail", e.Detail, "times", times)
	}

	return &refusal{sqlstate.Fatalf(e.Code, "could not pass the cancel request to the node that has the session").
		WithHint("The statement may still be running. Try again, or close the connection.")}
}
