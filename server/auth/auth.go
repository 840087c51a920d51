// Package auth authenticates clients. It finds the pg_hba.conf rule that matches a connection, checks a password or
// certificate as the rule requires, and reports failures with PostgreSQL's messages. Without that file, it applies the
// default rules in defaults.go.
//
// A client cannot learn why its password was rejected. An unknown user, a user without a password and an expired
// password all produce the same messages as a wrong password, and take the same amount of work. The real reason
// goes to the audit log.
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

	lru "github.com/hashicorp/golang-lru/v2"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
	"seqd/server"
	"seqd/server/audit"
	"seqd/server/hba"
)

// Role holds the attributes of a role that affect authentication.
type Role struct {
	CanLogin  bool
	Superuser bool
	Verifier  string // SCRAM verifier; empty if the role has no password
	// Expired is true if the password's VALID UNTIL time has passed.
	Expired         bool
	ConnectionLimit int // -1 means no limit
}

// Roles looks up roles. Implementations must be safe for concurrent use.
type Roles interface {
	// Role returns the named role and reports whether it exists. The time argument is used to check whether the
	// role's password has expired.
	Role(name string, now time.Time) (Role, bool)
	// Member reports whether the given user is the given role, or is a direct or indirect member of it. Superusers
	// are not implicitly members of every role.
	Member(user, role string) bool
	// AnyPassword reports whether at least one role has a password.
	AnyPassword() bool
}

// Config configures an Authenticator.
type Config struct {
	Roles Roles
	// HBAFile and IdentFile are the paths of pg_hba.conf and pg_ident.conf. If HBAFile is empty, the default rules in
	// defaults.go apply. If IdentFile is empty, there are no user name maps.
	HBAFile, IdentFile string
	// AllowUnauthenticated replaces the default rules, and lets clients log in as any role without a password.
	AllowUnauthenticated bool
	// RequirePassword makes every TCP client give a password, even under a "trust" rule. It overrules
	// AllowUnauthenticated.
	RequirePassword bool
	// OnNetwork is true if the server listens on an address other than loopback.
	OnNetwork bool
	// TemporaryPassword, unless empty, is valid for every role when a local client needs a password under the default rules.
	TemporaryPassword string
	// Hint tells a local client that the default rules have refused how to log in. The result must not depend on
	// whether the client's role exists.
	Hint func(context.Context, *server.Client) string
	// TLS is true if the server offers TLS. ClientCA is true if it verifies client certificates.
	TLS, ClientCA bool
	// MockSecret returns the secret used to derive SCRAM salts for nonexistent users. To prevent user enumeration,
	// it must be private, identical on all nodes and stable across restarts.
	MockSecret func() []byte
	Audit      audit.Sink
	Logger     *slog.Logger
}

// Authenticator implements server.Authenticator by applying the rules in pg_hba.conf and pg_ident.conf.
type Authenticator struct {
	cfg       Config
	log       *slog.Logger
	rules     atomic.Pointer[rules]
	throttle  *throttle
	system    system
	abandoned *lru.Cache[abandonedLogin, struct{}]
	// This semaphore limits concurrent checks of plaintext passwords. Each check takes milliseconds of CPU time, so
	// without a limit they could starve queries.
	computing chan struct{}
}

// New loads the configuration files and returns an Authenticator. It fails if either file contains an error.
func New(cfg Config) (*Authenticator, error) {
	a := &Authenticator{
		cfg:       cfg,
		log:       cfg.Logger,
		throttle:  newThrottle(),
		system:    thisSystem(),
		abandoned: newAbandonedLogins(),
		computing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
	r := a.load()
	if err := r.err(); err != nil {
		return nil, err
	}

	a.rules.Store(r)
	return a, nil
}

// conversation holds the state of one client's authentication.
type conversation struct {
	*Authenticator
	client *server.Client
	addr   netip.Addr // client address; the zero value for a Unix socket
	rule   *hba.Rule
	reason string // reason for refusing the client; logged but never sent to the client
}

// Authenticate implements server.Authenticator.
func (a *Authenticator) Authenticate(ctx context.Context, client *server.Client) error {
	c := &conversation{Authenticator: a, client: client, addr: server.Address(client.Conn.RemoteAddr())}
	var err error
	switch r := a.rules.Load(); {
	case r.hba != nil:
		err = c.run(ctx, r)
	case a.cfg.AllowUnauthenticated && !a.cfg.RequirePassword:
		err = c.unauthenticated(ctx)
	default:
		err = c.byDefault(ctx)
	}

	if err != nil {
		client.Conn.HandOff() // writing to the audit log may block
		c.record(err)
	}

	return err
}

// Admit implements server.Authenticator. Like PostgreSQL after authentication, it checks that the role exists, has
// the LOGIN attribute and is within its connection limit.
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

// Refused records in the audit log that a client was refused after it had authenticated successfully.
func (a *Authenticator) Refused(client *server.Client, err error) {
	client.Conn.HandOff()
	(&conversation{Authenticator: a, client: client, addr: server.Address(client.Conn.RemoteAddr())}).record(err)
}

// run authenticates the client according to the rules. It corresponds to ClientAuthentication in PostgreSQL's
// auth.c.
func (c *conversation) run(ctx context.Context, r *rules) error {
	startup, encrypted := c.client.Startup, c.client.Conn.TLS()
	c.rule = r.hba.Match(hba.Conn{
		Local:      !c.addr.IsValid(),
		Addr:       c.addr,
		TLS:        encrypted != nil,
		User:       startup.User,
		Database:   startup.Database,
		Member:     c.member,
		Interfaces: interfaces,
	})

	// The generated file of release 0.1.0 has no rule for the socket, which its administrator now needs.
	if r.hba.Generated && (!c.addr.IsValid() || (c.rule != nil && c.rule.Method == hba.Trust)) {
		return c.byDefault(ctx)
	}

	if c.rule == nil {
		return c.refuse(sqlstate.InvalidAuthorization,
			`no pg_hba.conf entry for host "%s", user "%s", database "%s", %s`,
			c.host(), startup.User, startup.Database, encryption(encrypted))
	}

	if c.cfg.RequirePassword && c.addr.IsValid() && c.rule.Method == hba.Trust {
		stricter := *c.rule
		stricter.Method = hba.SCRAM
		c.rule = &stricter
	}

	if c.rule.ClientCert != hba.CertOff {
		if !c.cfg.ClientCA {
			return c.refuse(sqlstate.ConfigFileError,
				"client certificates can only be checked if a root certificate store is available")
		}
		if len(encrypted.PeerCertificates) == 0 {
			return c.refuse(sqlstate.InvalidAuthorization, "connection requires a valid client certificate")
		}
	}

	switch c.rule.Method {
	case hba.Reject:
		return c.refuse(sqlstate.InvalidAuthorization,
			`pg_hba.conf rejects connection for host "%s", user "%s", database "%s", %s`,
			c.host(), startup.User, startup.Database, encryption(encrypted))
	case hba.SCRAM, hba.MD5, hba.Password:
		if err := c.rolePassword(ctx); err != nil {
			return err
		}
	case hba.Peer:
		c.client.Conn.HandOff()
		return c.systemUser(ctx, r.ident)
	}

	if c.rule.ClientCert == hba.VerifyFull {
		return c.certificate(r.ident, encrypted)
	}

	return nil
}

// identified records the identity that the rule's authentication method has verified.
func (c *conversation) identified(name string) {
	c.client.SystemUser = string(c.rule.Method) + ":" + name
}

// refuse returns a FATAL error whose message may be shown to the client.
func (c *conversation) refuse(code sqlstate.Code, format string, args ...any) error {
	return sqlstate.Fatalf(code, format, args...)
}

// failed returns the error for a failed authentication, like PostgreSQL's auth_failed. The error tells the client
// only which method failed. The given reason is saved for the audit log.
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

// record writes a refused login to the audit log. It ignores a client that disconnects when asked for a password,
// because psql routinely does that before it prompts the user.
func (c *conversation) record(err error) {
	if disconnected(err) || c.client.Displaced() {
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

	if c.rule != nil && c.rule.Line > 0 {
		details = append(details, slog.Int("hba_line", c.rule.Line))
		if c.rule.File != c.cfg.HBAFile {
			details = append(details, slog.String("hba_file", c.rule.File))
		}
	}

	c.cfg.Audit.Record(audit.Event{
		Kind:     audit.LoginRefused,
		Details:  details,
		Role:     c.client.Startup.User,
		Database: c.client.Startup.Database,
		Address:  c.host(),
	})
}

// disconnected reports whether an error means that the client has closed the connection.
func disconnected(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) }

// member reports whether the user who is logging in is a member of the given role.
func (c *conversation) member(role string) bool {
	return c.cfg.Roles != nil && c.cfg.Roles.Member(c.client.Startup.User, role)
}

// host returns the client's address for use in messages, or "[local]" for a Unix socket.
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

// interfaces returns the addresses of this machine's network interfaces, for the keywords samehost and samenet.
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
