package session

import (
	"net"
	"time"
)

// keepAliveSettings holds the TCP settings that determine how quickly a dead client is detected. A zero field means
// the connection's default.
type keepAliveSettings struct {
	probes      net.KeepAliveConfig // tcp_keepalives_idle, tcp_keepalives_interval and tcp_keepalives_count
	userTimeout time.Duration       // tcp_user_timeout
}

func (s *state) readKeepAlive() keepAliveSettings {
	number := func(name string, unit time.Duration) time.Duration {
		if _, changed := s.settings.Override(name); !changed {
			return 0
		}
		return time.Duration(s.settings.Number(name)) * unit
	}

	return keepAliveSettings{
		probes: net.KeepAliveConfig{
			Idle:     number("tcp_keepalives_idle", time.Second),
			Interval: number("tcp_keepalives_interval", time.Second),
			Count:    int(number("tcp_keepalives_count", 1)),
		},
		userTimeout: number("tcp_user_timeout", time.Millisecond),
	}
}

// setKeepAlive implements sessionHooks. It applies the TCP keepalive settings to the client's connection.
func (s *Session) setKeepAlive(v keepAliveSettings) { s.conn.SetKeepAlive(v.probes, v.userTimeout) }
