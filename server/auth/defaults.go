package auth

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"runtime"

	"seqd/protocol/loopback"
	"seqd/protocol/sqlstate"
	"seqd/server/hba"
)

// This file has the default rules, which apply unless the operator has written rules or allowed everyone in:
//
//   - On a Unix socket, root and the server's OS user need no password. They can read the data directory anyway.
//   - Over loopback TCP, the server's OS user needs none, unless Config.OnNetwork or Config.RequirePassword is set.
//     Root does need one, because a proxy or a port forwarder often runs as root, and connects for anyone.
//   - Everyone else needs the role's password. From another machine, that takes TLS or Config.RequirePassword.

// system identifies the OS users of this machine. Tests imitate other users and systems with it.
type system struct {
	self loopback.User // The server's OS user.
	peer func(context.Context, net.Conn) (loopback.User, error)
	// hidesOwners is true on macOS, where peer can fail for every TCP client. That build is only for development, so it
	// trusts those clients.
	hidesOwners bool
}

func thisSystem() system {
	return system{self: loopback.Self(), peer: loopback.Peer, hidesOwners: runtime.GOOS == "darwin"}
}

// UsesDefaults reports whether the default rules decide who can log in from the server's machine.
func (a *Authenticator) UsesDefaults() bool {
	if r := a.rules.Load(); r.hba != nil {
		return r.hba.Generated
	}
	return !a.cfg.AllowUnauthenticated || a.cfg.RequirePassword
}

// TrustsOwnerOverTCP reports whether the default rules let the server's OS user in over TCP without a password.
func (a *Authenticator) TrustsOwnerOverTCP() bool { return !a.cfg.OnNetwork && !a.cfg.RequirePassword }

// byDefault authenticates a client under the default rules.
func (c *conversation) byDefault(ctx context.Context) error {
	c.rule = &hba.Rule{Method: hba.SCRAM}
	if c.addr.IsValid() && !c.addr.IsLoopback() {
		return c.remote(ctx)
	}

	detail, why := c.exempt(ctx)
	switch {
	case why == nil:
		return nil
	case errors.Is(why, loopback.ErrClosed):
		return net.ErrClosed
	}

	c.client.Conn.HandOff()
	var err error
	switch {
	case c.cfg.TemporaryPassword != "":
		err = c.temporaryPassword(ctx)
	case c.cfg.Roles != nil && c.cfg.Roles.AnyPassword():
		err = c.rolePassword(ctx)
	default:
		// If we asked for a password, the client would only prompt for one, and never show the hint. This answer is
		// the same for every role, so it does not reveal which ones exist.
		c.reason = why.Error()
		err = sqlstate.Fatalf(sqlstate.InvalidAuthorization, "this connection requires a password, but no role has one")
	}

	if disconnected(err) && !c.client.Displaced() {
		c.logAbandoned(ctx, why)
	}

	e, ok := errors.AsType[*sqlstate.Error](err)
	if ok && (e.Code == sqlstate.InvalidPassword || e.Code == sqlstate.InvalidAuthorization) {
		return e.WithDetail("%s", detail).WithHint("%s", c.hint(ctx))
	}

	return err
}

func (c *conversation) hint(ctx context.Context) string {
	if c.cfg.Hint == nil {
		return ""
	}
	return c.cfg.Hint(ctx, c.client)
}

// exempt returns a nil error if a client on the server's machine needs no password. Otherwise it returns a sentence for
// the client, and the reason for the audit log.
func (c *conversation) exempt(ctx context.Context) (detail string, why error) {
	tcp := c.addr.IsValid()
	switch {
	case tcp && c.cfg.RequirePassword:
		return "The server was started with a password, so every TCP connection needs one.", errTCP
	case tcp && c.cfg.OnNetwork:
		return "The server has a network address, so every TCP connection needs a password.", errTCP
	}

	conn := c.client.Conn.NetConn()
	u, err := c.system.peer(ctx, conn)
	switch {
	case tcp && errors.Is(err, loopback.ErrHidden) && c.system.hidesOwners:
		return "", nil
	case err != nil:
		return "The server cannot identify your OS user.", err
	case tcp && u != c.system.self:
		return "Over TCP, only the server's OS user needs no password.", otherUser(u)
	case u != c.system.self && u != loopback.Root:
		return "On the Unix socket, only root and the server's OS user need no password.", otherUser(u)
	}

	// Root in another container is not this machine's root.
	if err := loopback.SameNetwork(conn); err != nil && !errors.Is(err, loopback.ErrUnknown) {
		return "A client in another container or network namespace needs a password.", err
	}

	return "", nil
}

var errTCP = errors.New("every TCP connection needs a password")

func otherUser(u loopback.User) error { return fmt.Errorf("the client's OS user has the UID %d", u) }

// remote authenticates a client from another machine.
func (c *conversation) remote(ctx context.Context) error {
	if c.client.Conn.TLS() == nil && !c.cfg.RequirePassword {
		return sqlstate.Fatalf(sqlstate.InvalidAuthorization, `connections from host "%s" require TLS`, c.host()).
			WithHint("Connect with sslmode=verify-full and a password.")
	}
	return c.rolePassword(ctx)
}

// temporaryPassword accepts Config.TemporaryPassword or the role's own password. It asks for clear text, because a SCRAM exchange
// can check only one password. The connection does not leave the machine.
func (c *conversation) temporaryPassword(ctx context.Context) error {
	password, err := c.askCleartext()
	if err != nil || subtle.ConstantTimeCompare([]byte(password), []byte(c.cfg.TemporaryPassword)) == 1 {
		return err
	}
	return c.checkCleartext(ctx, c.verifier(), password)
}
