package session

import (
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/notify"
)

// LISTEN and NOTIFY take effect at commit. Notifications are written to the Raft log together with their
// transaction's changes. Each node that applies the entry delivers them to its own sessions through
// Directory.Notifications.

// listening holds a session's LISTEN subscriptions.
type listening struct {
	listener *notify.Listener // Created by the session's first LISTEN.
	channels []string         // Channel names, in subscription order.
}

// pendingAsync holds a transaction's uncommitted NOTIFY, LISTEN and UNLISTEN commands.
type pendingAsync struct {
	sent  []engine.Notification
	known map[engine.Notification]struct{} // Set of the notifications above, for deduplication; nil if it must be rebuilt.
	size  int                              // Total size of the notifications in bytes, limited to maxNotified.
	// actions lists the LISTEN and UNLISTEN commands in order.
	actions []listenAction
	begun   []string // Channels that beginListening subscribed to before the commit.
}

type listenAction struct {
	channel string // Empty for UNLISTEN *.
	end     bool   // True for UNLISTEN.
}

const (
	maxChannel = 63   // Maximum length of a channel name in bytes, as for any identifier.
	maxPayload = 7999 // Maximum length of a payload in bytes.
	// maxNotified limits the total size of a transaction's notifications, in bytes. They all go into one Raft log
	// entry, and a large entry delays the commits of other sessions.
	maxNotified = 4 << 20
	// notifiedExtra is the number of bytes added to each notification's size when checking the maxNotified limit.
	notifiedExtra = 32
)

// notify implements NOTIFY and pg_notify. Identical notifications within a transaction are sent only once.
func (s *state) notify(channel, payload string) error {
	reject := func(what string) error { return sqlstate.New(sqlstate.InvalidParameterValue, what) }
	switch {
	case channel == "":
		return reject("channel name cannot be empty")
	case len(channel) > maxChannel:
		return reject("channel name too long")
	case len(payload) > maxPayload:
		return reject("payload string too long")
	}
	a := &s.tx.async
	if a.known == nil {
		a.known = make(map[engine.Notification]struct{}, len(a.sent)+1)
		for _, n := range a.sent {
			a.known[n] = struct{}{}
		}
	}
	n := engine.Notification{Channel: channel, Payload: payload}
	if _, ok := a.known[n]; ok {
		return nil
	}
	if len(a.sent) == 0 {
		if err := s.backend.MayNotify(); err != nil {
			return err
		}
	}
	if a.size += len(channel) + len(payload) + notifiedExtra; a.size > maxNotified {
		return sqlstate.New(sqlstate.ProgramLimitExceeded, "too many notifications in one transaction").
			WithDetail("A transaction can send at most %d MiB of notifications.", maxNotified>>20)
	}
	a.known[n] = struct{}{}
	a.sent = append(a.sent, n)
	return nil
}

// maxChannels limits the number of channels per session, because each one uses memory.
const maxChannels = 100_000

// listen executes LISTEN, or UNLISTEN if the second argument is true.
func (s *Session) listen(channel string, end bool) error {
	known := len(s.listening.channels) + len(s.tx.async.actions)
	if known == 0 && end {
		return nil
	}
	if known >= maxChannels && !end {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a session cannot listen on more than %d channels", maxChannels)
	}
	s.tx.async.actions = append(s.tx.async.actions, listenAction{channel, end})
	return nil
}

// rollbackTo discards the commands issued after a savepoint.
func (a *pendingAsync) rollbackTo(p asyncSavepoint) {
	for _, n := range a.sent[p.sent:] {
		a.size -= len(n.Channel) + len(n.Payload) + notifiedExtra
	}
	if len(a.sent) > p.sent {
		a.known = nil
	}
	a.sent, a.actions = slices.Clip(a.sent[:p.sent]), slices.Clip(a.actions[:p.actions])
}

// asyncSavepoint records the lengths of a pendingAsync's lists at a savepoint.
type asyncSavepoint struct{ sent, actions int }

func (a *pendingAsync) savepoint() asyncSavepoint {
	return asyncSavepoint{len(a.sent), len(a.actions)}
}

// channelsAfterCommit returns the channels that the session will listen on if the transaction commits.
func (s *Session) channelsAfterCommit() []string {
	channels := slices.Clone(s.listening.channels)
	for _, a := range s.tx.async.actions {
		switch {
		case a.channel == "":
			channels = nil
		case a.end:
			channels = slices.DeleteFunc(channels, func(c string) bool { return c == a.channel })
		case !slices.Contains(channels, a.channel):
			channels = append(channels, a.channel)
		}
	}
	return channels
}

// beginListening subscribes to the transaction's new channels. It runs before the commit, so that the session
// receives the transaction's own notifications. Before subscribing, it waits for this node to catch up with the
// leader. Otherwise the session could receive notifications that were committed before the LISTEN.
func (s *Session) beginListening() error {
	var added []string
	for _, a := range s.tx.async.actions {
		if !a.end && !slices.Contains(s.listening.channels, a.channel) {
			added = append(added, a.channel)
		}
	}
	if len(added) == 0 {
		return nil
	}
	s.yieldCPU()
	if err := s.backend.CatchUp(s.interrupt); err != nil {
		return s.clientError(err)
	}
	if s.listening.listener == nil {
		s.listening.listener = s.directory.Notifications.Listener(s.database, s.conn.Wake, s.Terminate)
	}
	s.tx.async.begun = added
	s.listening.listener.Listen(added)
	return nil
}

// endListening updates the session's channel list after a commit, and applies the transaction's UNLISTEN commands.
func (s *Session) endListening() {
	a := &s.tx.async
	if len(a.actions) == 0 {
		return
	}
	before := s.listening.channels
	s.listening.channels = s.channelsAfterCommit()
	if s.listening.listener == nil || !slices.ContainsFunc(a.actions, func(a listenAction) bool { return a.end }) {
		return
	}
	s.listening.listener.Unlisten(slices.DeleteFunc(slices.Concat(before, a.begun), func(c string) bool {
		return slices.Contains(s.listening.channels, c)
	}))
}

// undoListening reverts beginListening when the transaction aborts.
func (s *Session) undoListening() {
	if len(s.tx.async.begun) > 0 {
		s.listening.listener.Unlisten(s.tx.async.begun)
	}
}

// sendNotifications sends the pending notifications to the client. It must not be called inside a transaction.
func (s *Session) sendNotifications() {
	if s.listening.listener == nil {
		return
	}
	for s.conn.Err() == nil {
		n, sender, ok := s.listening.listener.Next()
		if !ok {
			return
		}
		pid := uint32(sender)
		if pid == s.pid && sender != s.directory.Notifications.Sender(s.pid) {
			// The sender is on another node but happens to have this session's PID. Report PID 0 instead, because
			// clients may ignore notifications that appear to come from themselves.
			pid = 0
		}
		s.conn.Send(&pgproto3.NotificationResponse{PID: pid, Channel: s.toClientEncoding(n.Channel), Payload: s.toClientEncoding(n.Payload)})
	}
}

// hasNotifications reports whether notifications may be pending for the client.
func (s *Session) hasNotifications() bool {
	return s.listening.listener != nil && s.listening.listener.Waiting()
}
