package auth

import (
	"context"
	"log/slog"

	lru "github.com/hashicorp/golang-lru/v2"

	"seqd/protocol/connstring"
)

// A client that has no password disconnects when it is asked for one, so it never sees the hint of a refusal. The
// server log has a hint instead. Health checks, and psql before it prompts, disconnect in the same way, so each
// kind of client is logged only once.

// abandonedLogin is a kind of client that has disconnected when it was asked for a password.
type abandonedLogin struct{ role, database, application, reason string }

// abandonedMax is the number of kinds that the server remembers.
const abandonedMax = 1024

func newAbandonedLogins() *lru.Cache[abandonedLogin, struct{}] {
	c, _ := lru.New[abandonedLogin, struct{}](abandonedMax) // It fails only for a size below 1.
	return c
}

// logAbandoned logs a local client that has disconnected. The last argument says why it needed a password.
func (c *conversation) logAbandoned(ctx context.Context, why error) {
	// A misconfigured client may send its connection string as a name.
	startup := c.client.Startup
	login := abandonedLogin{
		role:     connstring.HideInName(startup.User),
		database: connstring.HideInName(startup.Database),
		reason:   why.Error(),
	}
	for _, p := range startup.Parameters {
		if p.Name == "application_name" {
			login.application = connstring.HideInName(p.Value)
		}
	}

	if known, _ := c.abandoned.ContainsOrAdd(login, struct{}{}); known {
		return
	}

	// Config.Hint needs the client's OS user, which a closed TCP connection no longer shows.
	level, hint := slog.LevelInfo, "give the client its role's password, which root can set on the Unix socket with \\password"
	if c.cfg.TemporaryPassword != "" { // seqd run shows only warnings, and only if its command fails.
		level, hint = slog.LevelWarn, c.hint(ctx)
	}

	c.log.Log(ctx, level, "a local client disconnected when it was asked for a password",
		"role", login.role, "database", login.database, "application", login.application, "reason", login.reason, "hint", hint)
}
