package session

import (
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/server/session/notify"
)

// LISTEN and NOTIFY take effect at commit. Notifications are written to the Raft log together with their
// transaction's changes. Each node that applies the entry delivers them to its own sessions through
// a notify.Queue.

// beginListening subscribes to the transaction's new channels, before the commit. It first waits for this node to catch
// up with the leader. Otherwise the session could receive notifications that were committed before the LISTEN.
func (s *Session) beginListening() error {
	if !s.listening.Adds(&s.tx.async) {
		return nil
	}

	s.yieldCPU()
	if err := s.backend.CatchUp(s.interrupt); err != nil {
		return s.clientError(err)
	}

	s.listening.Prepare(&s.tx.async, func() *notify.Listener {
		return s.directory.Sessions.Notifications.Listener(s.database, s.backend, s.conn.Wake, s.Terminate)
	})

	return nil
}

// sendNotifications sends the pending notifications to the client. It must not be called inside a transaction.
func (s *Session) sendNotifications() {
	if !s.listening.Waiting() {
		return
	}

	for s.conn.Err() == nil {
		n, sender, ok := s.listening.Next()
		if !ok {
			return
		}

		pid := uint32(sender)
		if pid == s.pid && sender != s.directory.Sessions.Notifications.Sender(s.pid) {
			// The sender is on another node but happens to have this session's PID. Report PID 0 instead, because
			// clients may ignore notifications that appear to come from themselves.
			pid = 0
		}

		s.conn.Send(&pgproto3.NotificationResponse{
			PID:     pid,
			Channel: s.toClientEncoding(n.Channel),
			Payload: s.toClientEncoding(n.Payload),
		})
	}
}
