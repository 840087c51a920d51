package auth

import (
	"context"
	"log/slog"

	lru "github.com/hashicorp/golang-lru/v2"
)

// A client that has no password disconnects when it is asked for one, so it never sees the hint of a refusal. The
// server log shows the hint instead. Health checks, and psql before it prompts, disconnect in the same way, so each
// kind of client is logged only once.

// abandonedLogin is a kind of client that has disconnected when it was asked for a password.
type abandonedLogin struct{ role, reason string }

// abandonedMax is the number of kinds that the server remembers.
const abandonedMax = 1024

func newAbandonedLogins() *lru.Cache[abandonedLogin, struct{}] {
	c, _ := lru.New[abandonedLogin, struct{}](abandonedMax) // It fails only for a size below 1.
	return c
}

// logAbandoned logs a local client that has disconnected. The last argument says why it needed a password.
func (c *conversation) logAbandoned(ctx context.Context, why error) {
	login := abandonedLogin{c.client.Startup.User, why.Error()}
	if known, _ := c.abandoned.ContainsOrAdd(login, struct{}{}); known {
		return
	}

	level := slog.LevelInfo
	if c.cfg.TemporaryPassword != "" { // seqd run shows only warnings, and only if its command fails.
		level = slog.LevelWarn
	}

	c.log.Log(ctx, level, "a local client disconnected when it was asked for a password",
		"role", login.role, "reason", login.reason, "hint", c.hint(ctx))
}
