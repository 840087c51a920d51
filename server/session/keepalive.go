package session

import (
	"net"
	"time"
)

// keepAliveSettings holds the TCP settings that determine how quickly a dead client is detected. A zero field means
// the connection's default.
type vanishing struct {
	silent net.KeepAliveConfig // tcp_keepalives_idle, tcp_keepalives_interval and tcp_keepalives_count
	answer time.Duration       // tcp_user_timeout
}

func (s *view) vanishing() vanishing {
	number := func(name string, unit time.Duration) time.Duration {
		if _, changed := s.settings.Override(name); !changed {
			return 0
		}
		return time.Duration(s.settings.Number(name)) * unit
	}
	return vanishing{
		silent: net.KeepAliveConfig{
			Idle:     number("tcp_keepalives_idle", time.Second),
			Interval: number("tcp_keepalives_interval", time.Second),
			Count:    int(number("tcp_keepalives_count", 1)),
		},
		answer: number("tcp_user_timeout", time.Millisecond),
	}
}

// setKeepAlive implements sessionHooks.
func (s *Session) watch(v vanishing) { s.conn.SetKeepAlive(v.silent, v.answer) }
