package auth

import (
	"context"
	"net/netip"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server"
	"seqd/server/hba"
)

// CheckPassword checks a password that arrived outside the PostgreSQL protocol, such as from a browser over TLS. It
// applies the rules and rate limits for a TLS client at the given address. The password must be correct even if the
// matching rule is "trust".
func (a *Authenticator) CheckPassword(ctx context.Context, from netip.Addr, user, password, database string) error {
	c := &conversation{
		Authenticator: a,
		addr:          from,
		client: &server.Client{Startup: &wire.Startup{
			User:     user,
			Database: database,
		}},
	}
	err := c.checkPassword(ctx, password)
	if err != nil {
		c.record(err)
	}

	return err
}

// byPassword lists the authentication methods under which CheckPassword accepts a correct password.
var byPassword = []hba.Method{hba.SCRAM, hba.MD5, hba.Password, hba.Trust}

func (c *conversation) checkPassword(ctx context.Context, password string) error {
	user := c.client.Startup.User
	database := c.client.Startup.Database
	rule := &hba.Rule{Method: hba.Trust}
	if r := c.rules.Load(); r.hba != nil {
		rule = r.hba.Match(hba.Conn{
			Addr:       c.addr,
			TLS:        true,
			User:       user,
			Database:   database,
			Member:     c.member,
			Interfaces: interfaces,
		})
	}

	if rule == nil || rule.ClientCert != hba.CertOff || !slices.Contains(byPassword, rule.Method) {
		c.rule = rule
		return sqlstate.Fatalf(sqlstate.InvalidAuthorization,
			`the authentication rules do not allow password login for host "%s", user "%s", database "%s"`,
			c.host(), user, database)
	}

	c.rule = &hba.Rule{File: rule.File, Line: rule.Line, Method: hba.Password}
	verifier := c.verifier()
	if role, _ := c.role(user); !role.CanLogin && c.reason == "" {
		c.reason = `Role "` + user + `" is not permitted to log in.`
	}

	return c.checkCleartext(ctx, verifier, password)
}
