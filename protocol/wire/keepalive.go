package wire

import (
	"cmp"
	"net"
	"time"
)

// With these defaults, a client that disappears without closing its connection is detected after about two minutes.
// Linux's defaults would take two hours, or 15 minutes if a response is in flight. The client's transaction would
// hold its locks all that time.
var defaultKeepAlive = net.KeepAliveConfig{Idle: time.Minute, Interval: 10 * time.Second, Count: 6}

const defaultUserTimeout = 2 * time.Minute

// SetKeepAlive sets how quickly a dead client is detected. Zero values select the defaults.
//
// The argument k configures the TCP keepalive probes of an idle connection. While sent data is unacknowledged, the
// kernel sends no probes, and userTimeout (TCP_USER_TIMEOUT) applies. With the default userTimeout, a client that
// is alive but not reading is not treated as dead.
//
// The TCP options do not apply to Unix sockets. As in PostgreSQL, an option keeps its previous value if the kernel
// rejects the new one.
func (c *Conn) SetKeepAlive(k net.KeepAliveConfig, userTimeout time.Duration) {
	if c.loop != nil {
		peerTimeout := max(c.cfg.WriteTimeout, 0)
		if userTimeout > 0 {
			peerTimeout = 0
		}
		c.loop.SetPeerTimeout(peerTimeout)
	}

	if _, tcp := c.net.LocalAddr().(*net.TCPAddr); !tcp {
		return
	}

	// Errors are ignored. If the connection is already broken, the next read reports it.
	setKeepAlive(c.net, net.KeepAliveConfig{
		Enable:   true,
		Idle:     cmp.Or(k.Idle, defaultKeepAlive.Idle),
		Interval: cmp.Or(k.Interval, defaultKeepAlive.Interval),
		Count:    cmp.Or(k.Count, defaultKeepAlive.Count),
	}, cmp.Or(userTimeout, defaultUserTimeout))
}
