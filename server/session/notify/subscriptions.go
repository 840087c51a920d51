package notify

import (
	"cmp"
	"maps"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Subscriptions holds the channels that a session listens on. LISTEN and UNLISTEN take effect at commit, in two steps:
// Prepare runs before the commit, and either Commit or Abort after it. The zero value has no subscriptions.
type Subscriptions struct {
	listener *Listener // Created by the session's first LISTEN.
}

// Channels returns the committed subscriptions, oldest first.
func (s *Subscriptions) Channels() []string {
	serials := s.committed()
	return slices.SortedFunc(maps.Keys(serials), func(a, b string) int { return cmp.Compare(serials[a], serials[b]) })
}

// Len returns the number of committed subscriptions.
func (s *Subscriptions) Len() int { return len(s.committed()) }

func (s *Subscriptions) has(channel string) bool { return s.committed()[channel] != 0 }

func (s *Subscriptions) committed() map[string]uint64 {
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

// Listen executes LISTEN, or UNLISTEN if the last argument is true. It records only commands that have an effect.
func (s *Subscriptions) Listen(p *Pending, channel string, end bool) error {
	total := s.lenAfterCommit(p)
	switch {
	case channel == "" && total > 0:
		total = 0
	case s.hasAfterCommit(p, channel) != end:
		return nil
	case end:
		total--
	case total < maxChannels:
		total++
	default:
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"a session cannot listen on more than %d channels", maxChannels)
	}

	p.addAction(listenAction{channel: channel, end: end, total: total})
	return nil
}

// lenAfterCommit returns the number of subscriptions that the session will have if the transaction commits.
func (s *Subscriptions) lenAfterCommit(p *Pending) int {
	if len(p.actions) == 0 {
		return s.Len()
	}
	return p.actions[len(p.actions)-1].total
}

// hasAfterCommit reports whether the session will listen on a channel if the transaction commits.
func (s *Subscriptions) hasAfterCommit(p *Pending, channel string) bool {
	latest := max(p.latest[channel], p.latest[""])
	if latest == 0 {
		return s.has(channel)
	}
	return !p.actions[latest-1].end
}

// Adds reports whether the transaction listens on a new channel.
func (s *Subscriptions) Adds(p *Pending) bool { return len(s.added(p)) > 0 }

// added omits the channels that the transaction has left again, because maxChannels does not limit their number.
func (s *Subscriptions) added(p *Pending) (channels []string) {
	for _, a := range p.actions {
		if !s.has(a.channel) && s.hasAfterCommit(p, a.channel) {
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

	l := s.listener
	var ended []string
	for _, a := range p.actions {
		switch {
		case a.channel == "":
			ended = slices.AppendSeq(ended, maps.Keys(l.committed))
			l.committed = nil
		case a.end:
			ended = append(ended, a.channel)
			delete(l.committed, a.channel)
		case !s.has(a.channel):
			if l.committed == nil {
				l.committed = map[string]uint64{}
			}
			l.serial++
			l.committed[a.channel] = l.serial
		}
	}

	if len(l.committed) == 0 {
		l.committed = nil // A map does not shrink.
	}
	if len(ended) > 0 {
		l.Unlisten(slices.DeleteFunc(ended, s.has)) // A later LISTEN cancels an UNLISTEN.
	}
}

// Abort reverts Prepare when the transaction aborts.
func (s *Subscriptions) Abort(p *Pending) {
	if len(p.begun) > 0 {
		s.listener.Unlisten(p.begun)
	}
}
