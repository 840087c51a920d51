package daemon

import (
	"errors"
	"log/slog"
	"net"
	"time"

	"seqd/protocol/logthrottle"
	"seqd/protocol/loopback"
	"seqd/server/audit"
)

// refusals writes into the audit log which users of the machine have tried what only the server's
// own user may. A user who tries all the time gets one line a minute.
type refusals struct {
	audit audit.Sink
	now   func() time.Time
	told  logthrottle.Repeats[refusal]
}

// refusal is who was refused, and where: each gets lines of its own.
type refusal struct{ port, who string }

// at returns a function for the server of a port to call when it has refused somebody.
func (r *refusals) at(port string) func(string, error) {
	return func(from string, why error) {
		address, _, _ := net.SplitHostPort(from)
		who := "unknown"
		if stranger := new(loopback.Stranger); errors.As(why, &stranger) {
			who = stranger.User.String()
		}
		if times := r.told.Due(refusal{port, who}, r.now()); times > 0 {
			r.audit.Record(audit.Event{Kind: audit.AccessRefused, Actor: audit.Actor{Address: address}, Details: []slog.Attr{
				slog.String("port", port), slog.String("system_user", who), slog.Int("times", times), slog.String("error", why.Error()),
			}})
		}
	}
}
