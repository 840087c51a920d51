package daemon

import (
	"errors"
	"log/slog"
	"net"
	"time"

	"seqd/protocol/logsink"
	"seqd/protocol/loopback"
	"seqd/server/audit"
)

// refusalAuditor writes audit log entries for refused requests. The admin port and the cluster port allow some requests
// only from the OS user who runs the server, and refuse them from other local users. At most one entry per minute is
// written for each user and port.
type refusalAuditor struct {
	audit    audit.Sink
	now      func() time.Time
	throttle logsink.Throttle[refusal]
}

// refusal is the key by which audit entries are rate limited.
type refusal struct{ port, who string }

// callbackFor returns a callback for the named port ("admin" or "cluster"). The port calls it on refusing a connection,
// to write an audit log entry.
func (r *refusalAuditor) callbackFor(port string) func(string, error) {
	return func(from string, why error) {
		address, _, _ := net.SplitHostPort(from)
		who := "unknown"
		if stranger := new(loopback.UntrustedError); errors.As(why, &stranger) {
			who = stranger.User.String()
		}

		if times := r.throttle.Due(refusal{port, who}, r.now()); times > 0 {
			r.audit.Record(audit.Event{
				Kind:    audit.AccessRefused,
				Address: address,
				Details: []slog.Attr{
					slog.String("port", port),
					slog.String("system_user", who),
					slog.Int("times", times),
					slog.String("error", why.Error()),
				},
			})
		}
	}
}
