package conninfo

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Connect tries the hosts in turn. It returns the host that has answered, or else the one to which the error belongs.
// The connection's configuration names only that host. The function adjust can change each configuration before use.
func (p *Params) Connect(ctx context.Context, adjust func(*pgx.ConnConfig)) (*pgx.Conn, Host, error) {
	hosts := slices.Clone(p.Hosts)
	if p.values["load_balance_hosts"] == "random" {
		rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	}

	if p.TargetSessionAttrs() == "prefer-standby" && len(hosts) > 1 {
		conn, h, err := p.connectToFirst(ctx, hosts, func(c *pgx.ConnConfig) {
			adjust(c)
			c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsStandby
		})
		if err == nil {
			return conn, h, nil
		}
	}

	return p.connectToFirst(ctx, hosts, adjust)
}

func (p *Params) connectToFirst(
	ctx context.Context, hosts []Host, adjust func(*pgx.ConnConfig),
) (_ *pgx.Conn, failed Host, failure error) {
	for _, h := range hosts {
		config, err := p.Config(h)
		if err != nil {
			return nil, h, err
		}

		adjust(config)

		conn, err := pgx.ConnectConfig(ctx, config)
		if err != nil && reachesMySQL(ctx, &config.Config, err) {
			err = ErrMySQLServer
		}
		if err == nil || isFinal(err) || ctx.Err() != nil {
			return conn, h, p.ExplainLogin(h, err)
		}

		// A server's own message says more than a later host that is down.
		if !errors.As(failure, new(*pgconn.PgError)) {
			failed = h
			failure = p.ExplainLogin(h, err)
		}
	}

	return nil, failed, failure
}

// isFinal reports whether a server has rejected the login or the database. Such an error is the user's to fix, so
// the other hosts are not tried.
func isFinal(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains([]string{"28000", "28P01", "3D000", "42501"}, e.Code)
}

// IsOtherProtocol reports whether the message of a failed connection shows that the server does not speak the
// PostgreSQL protocol. The driver has no error value for that.
func IsOtherProtocol(message string) bool {
	return strings.Contains(message, "invalid body length") || strings.Contains(message, "received unexpected message")
}
