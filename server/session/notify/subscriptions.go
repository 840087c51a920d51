package notify

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Subscriptions holds the channels that a session listens on. LISTEN and UNLISTEN take effect at commit, in two steps:
// Prepare runs before the commit, and either Commit or Abort after it. The zero value has no subscriptions.
type Subscriptions struct {
	listener *Listener // Created by the session's first LISTEN.
}

// Channels returns the committed subscriptions, oldest first. The caller must not modify the result.
func (s *Subscriptions) Channels() []string {
	if s.listener == nil {
		return nil
	}
	return s.listener.committed
}

// Waiting reports whether there may be notifications to read.
func (s *Subscriptions) Waiting() bool { return s.listener != nil && s.listener.Waiting() }

// Next returns the next notification, as Listener.Next does. Waiting must have returned true.
func (s *Subscriptions) Next() (n engine.Notification, sender uint64, ok bool) {
	return s.listener.Next()
}

// Close ends all subscriptions permanently.
func (s *Subscriptions) Close() {
	if s.listener != nil {
		s.listener.Close()
	}
}

// maxChannels limits the number of channels per session, because each one uses memory.
const maxChannels = 100_000

// Listen executes LISTEN, or UNLISTEN if the last argument is true.
func (s *Subscriptions) Listen(p *Pending, channel string, end bool) error {
	known := len(s.Channels()) + len(p.actions)
	if known == 0 && end {
		return nil
	}
	if known >= maxChannels && !end {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"a session cannot listen on more than %d channels", maxChannels)
	}

	p.actions = append(p.actions, listenAction{channel, end})
	return nil
}

// channelsAfterCommit returns the channels that the session will listen on if the transaction commits.
func (s *Subscriptions) channelsAfterCommit(p *Pending) []string {
	channels := slices.Clone(s.Channels())
	for _, a := range p.actions {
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

// Adds reports whether the transaction listens on a new channel.
func (s *Subscriptions) Adds(p *Pending) bool { return len(s.added(p)) > 0 }

func (s *Subscriptions) added(p *Pending) (channels []string) {
	for _, a := range p.actions {
		if !a.end && !slices.Contains(s.Channels(), a.channel) {
			channels = append(channels, a.channel)
		}
	}
	return channels
}

// Prepare subscribes to the transaction's new channels. It runs before the commit, so that the session receives the
// transaction's own notifications. The first call creates the session's Listener with newListener.
func (s *Subscriptions) Prepare(p *Pending, newListener func() *Listener) {
	if s.listener == nil {
		s.listener = newListener()
	}
	p.begun = s.added(p)
	s.listener.Listen(p.begun)
}

// Commit updates the session's channel list after a commit, and applies the transaction's UNLISTEN commands.
func (s *Subscriptions) Commit(p *Pending) {
	if len(p.actions) == 0 || s.listener == nil {
		return
	}

	before := s.Channels()
	s.listener.committed = s.channelsAfterCommit(p)
	if !slices.ContainsFunc(p.actions, func(a listenAction) bool { return a.end }) {
		return
	}

	s.listener.Unlisten(slices.DeleteFunc(slices.Concat(before, p.begun), func(c string) bool {
		return slices.Contains(s.Channels(), c)
	}))
}

// Abort reverts Prepare when the transaction aborts.
func (s *Subscriptions) Abort(p *Pending) {
	if len(p.begun) > 0 {
		s.listener.Unlisten(p.begun)
	}
}
