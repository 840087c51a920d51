// Package auth decides who may log in. It finds the rule of pg_hba.conf for a connection, asks for
// a password or checks a certificate, and refuses with PostgreSQL's messages.
//
// A refused client can't find out why its password was not accepted. An unknown user, a user
// without a password and one whose password has expired cause the same messages, after the same
// work, as a wrong password. The audit log has the reason.
package auth

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server"
	"seqd/server/audit"
	"seqd/server/hba"
)

// Role has what this package needs to know about a role.
type Role struct {
	CanLogin  bool
	Superuser bool
	Verifier  string // SCRAM-SHA-256$…; "": the role has no password
	// Expired tells whether the password's VALID UNTIL has passed.
	Expired         bool
	ConnectionLimit int // -1: no limit
}

// Roles looks up roles. Its methods are called from many goroutines.
type Roles interface {
	// Role returns the role with a name. Whether its password has expired depends on now.
	Role(name string, now time.Time) (Role, bool)
	// Member tells whether user is role itself, or directly or indirectly a member of it.
	// Superusers are no exception: they are not members of everything.
	Member(user, role string) bool
}

// Config has the parts and settings of an Authenticator.
type Config struct {
	Roles Roles
	// HBAFile and IdentFile name pg_hba.conf and pg_ident.conf. Without HBAFile everybody may log
	// in as anybody. Without IdentFile there are no maps.
	HBAFile, IdentFile string
	// TLS tells whether the server offers TLS, ClientCA whether it verifies the certificates of
	// clients.
	TLS, ClientCA bool
	// MockSecret returns the secret from which salts for unknown users are computed. Salts must not
	// reveal which users exist. So the secret must be the same on all nodes and after every
	// restart, and nobody else may know it.
	MockSecret func() []byte
	Audit      audit.Sink
	Logger     *slog.Logger
}

// Authenticator implements server.Authenticator.
type Authenticator struct {
	cfg      Config
	log      *slog.Logger
	rules    atomic.Pointer[rules]
	throttle *throttle
	// computing bounds how many passwords are checked at a time, by its capacity. A check takes
	// milliseconds of processor time, in which no values are handed out.
	computing chan struct{}
}

// New reads the files, and fails if one of them has an error.
func New(cfg Config) (*Authenticator, error) {
	a := &Authenticator{cfg: cfg, log: cfg.Logger, throttle: newThrottle(),
		computing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
	r := a.load()
	if err := r.err(); err != nil {
		return nil, err
	}
	a.rules.Store(r)
	return a, nil
}

// conversation is the authentication of one client.
type conversation struct {
	*Authenticator
	client *server.Client
	addr   netip.Addr // invalid for a Unix socket
	rule   *hba.Rule
	reason string // why the client is refused; only the log gets it
}

// Authenticate implements server.Authenticator.
func (a *Authenticator) Authenticate(ctx context.Context, client *server.Client) error {
	c := &conversation{Authenticator: a, client: client, addr: server.Address(client.Conn.RemoteAddr())}
	var err error
	if r := a.rules.Load(); r.hba == nil {
		err = c.neighbour(ctx)
	} else {
		err = c.run(ctx, r)
	}
	if err != nil {
		client.Conn.PassOn() // the audit log may have to wait
		c.record(err)
	}
	return err
}

// Admit implements server.Authenticator. It checks what PostgreSQL checks after authentication:
// whether the role exists, may log in, and has a connection left.
func (a *Authenticator) Admit(client *server.Client, sessions int) error {
	if a.cfg.Roles == nil {
		return nil
	}
	user := client.Startup.User
	role, ok := a.cfg.Roles.Role(user, time.Now())
	var err *sqlstate.Error
	switch {
	case !ok:
		err = sqlstate.Fatalf(sqlstate.InvalidAuthorization, `role "%s" does not exist`, user)
	case !role.CanLogin:
		err = sqlstate.Fatalf(sqlstate.InvalidAuthorization, `role "%s" is not permitted to log in`, user)
	case role.ConnectionLimit >= 0 && !role.Superuser && sessions > role.ConnectionLimit:
		err = sqlstate.Fatalf(sqlstate.TooManyConnections, `too many connections for role "%s"`, user)
	default:
		return nil
	}
	a.Refused(client, err)
	return err
}

// Refused records in the audit log that a client was refused after it had proved who it is.
func (a *Authenticator) Refused(client *server.Client, err error) {
	client.Conn.PassOn()
	(&conversation{Authenticator: a, client: client, addr: server.Address(client.Conn.RemoteAddr())}).record(err)
}

// run does what ClientAuthentication of PostgreSQL's auth.c does.
func (c *conversation) run(ctx context.Context, r *rules) error {
	startup, encrypted := c.client.Startup, c.client.Conn.TLS()
	c.rule = r.hba.Match(hba.Conn{
		Local: !c.addr.IsValid(), Addr: c.addr, TLS: encrypted != nil,
		User: startup.User, Database: startup.Database,
		Member:     func(role string) bool { return c.cfg.Roles != nil && c.cfg.Roles.Member(startup.User, role) },
		Interfaces: interfaces,
	})
	if c.rule == nil {
		return c.refuse(sqlstate.InvalidAuthorization, `no pg_hba.conf entry for host "%s", user "%s", database "%s", %s`,
			c.host(), startup.User, startup.Database, encryption(encrypted))
	}
	if c.rule.ClientCert != hba.CertOff {
		if !c.cfg.ClientCA {
			return c.refuse(sqlstate.ConfigFileError, "client certificates can only be checked if a root certificate store is available")
		}
		if len(encrypted.PeerCertificates) == 0 {
			return c.refuse(sqlstate.InvalidAuthorization, "connection requires a valid client certificate")
		}
	}
	switch c.rule.Method {
	case hba.Reject:
		return c.refuse(sqlstate.InvalidAuthorization, `pg_hba.conf rejects connection for host "%s", user "%s", database "%s", %s`,
			c.host(), startup.User, startup.Database, encryption(encrypted))
	case hba.SCRAM, hba.MD5, hba.Password:
		c.client.Conn.PassOn()
		if err := c.password(ctx); err != nil {
			return err
		}
	case hba.Peer:
		c.client.Conn.PassOn()
		return c.systemUser(ctx, r.ident)
	}
	if c.rule.ClientCert == hba.VerifyFull {
		return c.certificate(r.ident, encrypted)
	}
	return nil
}

// refuse returns the error for a refusal whose reason the client may know.
func (c *conversation) refuse(code sqlstate.Code, format string, args ...any) error {
	return sqlstate.Fatalf(code, format, args...)
}

// failed returns the error for a failed authentication, as auth_failed does. The client learns only
// the method, the log gets the reason.
func (c *conversation) failed(reason string) error {
	c.reason = reason
	user := c.client.Startup.User
	switch c.rule.Method {
	case hba.Password, hba.MD5, hba.SCRAM:
		return c.refuse(sqlstate.InvalidPassword, `password authentication failed for user "%s"`, user)
	case hba.Cert:
		return c.refuse(sqlstate.InvalidAuthorization, `certificate authentication failed for user "%s"`, user)
	case hba.Peer:
		return c.refuse(sqlstate.InvalidAuthorization, `Peer authentication failed for user "%s"`, user)
	}
	return c.refuse(sqlstate.InvalidAuthorization, `"trust" authentication failed for user "%s"`, user)
}

// record writes a refusal to the audit log. It leaves out a client that hangs up when it is asked
// for a password, since psql does so to ask its user for one.
func (c *conversation) record(err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || c.client.Displaced() {
		return
	}
	var e *sqlstate.Error
	var details []slog.Attr
	switch {
	case errors.As(err, &e):
		details = append(details, slog.String("error", e.Message), slog.String("sqlstate", string(e.Code)))
		if e.Detail != "" {
			details = append(details, slog.String("detail", e.Detail))
		}
	case wire.IsTimeout(err):
		details = append(details, slog.String("error", "canceling authentication due to timeout"))
	default:
		details = append(details, slog.String("error", err.Error()))
	}
	if c.reason != "" {
		details = append(details, slog.String("reason", c.reason))
	}
	if c.rule != nil {
		details = append(details, slog.Int("hba_line", c.rule.Line))
	}
	c.cfg.Audit.Record(audit.Event{
		Kind: audit.LoginRefused, Details: details,
		Actor: audit.Actor{Role: c.client.Startup.User, Database: c.client.Startup.Database, Address: c.host()},
	})
}

// host returns the client's address as messages show it.
func (c *conversation) host() string {
	if !c.addr.IsValid() {
		return "[local]"
	}
	return c.addr.String()
}

func encryption(t *wire.TLS) string {
	if t != nil {
		return "SSL encryption"
	}
	return "no encryption"
}

// interfaces returns this machine's addresses, for samehost and samenet.
func interfaces() []netip.Prefix {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var prefixes []netip.Prefix
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}
