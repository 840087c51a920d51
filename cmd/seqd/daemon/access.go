package daemon

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"log/slog"
	"os"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/protocol/wire"
	"seqd/server"
	"seqd/server/audit"
	"seqd/server/auth"
	"seqd/server/certs"
)

// access decides who may log in, by the rules, roles and certificates of this node.
type access struct {
	*auth.Authenticator
	audit        audit.Sink
	certificates *certs.Store // nil: no TLS
	member       *member      // serveOnce sets it before it lets the first client in
}

// openAccess reads the files, before a port or the data folder is touched.
func openAccess(cfg *config.Serve, logger *slog.Logger) (*access, error) {
	a := &access{audit: audit.Log{Logger: logger}}
	var err error
	if cfg.TLSCert != "" {
		files := certs.Files{Cert: cfg.TLSCert, Key: cfg.TLSKey, ClientCA: cfg.TLSClientCA}
		if a.certificates, err = certs.NewStore(files, wire.ALPN, logger); err != nil {
			return nil, err
		}
	}
	a.Authenticator, err = auth.New(auth.Config{
		Roles: a, HBAFile: cfg.HBAFile, IdentFile: cfg.IdentFile,
		TLS: cfg.TLSCert != "", ClientCA: cfg.TLSClientCA != "",
		MockSecret: a.mockSecret, Audit: a.audit, Logger: logger,
	})
	return a, err
}

// tls returns the certificates in the form that wire.Config takes; nil without TLS.
func (a *access) tls() func() *tls.Config {
	if a.certificates == nil {
		return nil
	}
	return a.certificates.Config
}

// Reload reads the rules and certificates again. SIGHUP and pg_reload_conf() call it.
func (a *access) Reload() bool {
	ok := a.Authenticator.Reload()
	if a.certificates != nil {
		ok = a.certificates.Reload() && ok
	}
	return ok
}

// reloadOnSignal calls Reload for each signal, until stop is called.
func (a *access) reloadOnSignal(signals <-chan os.Signal) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-signals:
				a.Reload()
			case <-done:
				return
			}
		}
	}()
	return func() { close(done) }
}

// mockSecret returns what package auth makes up salts of unknown users from. It must be the same
// on all nodes of a cluster, and unknown to clients: it is made of the random name of the
// cluster, which no statement shows.
func (a *access) mockSecret() []byte {
	mac := hmac.New(sha256.New, []byte(a.member.node.Status().ClusterID))
	mac.Write([]byte("mock authentication"))
	return mac.Sum(nil)
}

// Authenticate implements server.Authenticator. A member that has just started knows the
// roles and passwords of its last snapshot: what came after it the leader has to say again.
// So nobody gets in before that.
func (a *access) Authenticate(ctx context.Context, client *server.Client) error {
	if err := a.member.forward.Arrive(ctx); err != nil {
		return err
	}
	if _, ok := client.Conn.NetConn().(*inside); ok {
		return nil
	}
	a.member.forward.TryCurrent(ctx) // A node that is cut off uses the roles that it knows.
	return a.Authenticator.Authenticate(ctx, client)
}

// Role implements auth.Roles with this node's catalog. The leader is not asked: it
// would take longer for unknown users.
func (a *access) Role(name string, now time.Time) (auth.Role, bool) {
	r, ok := a.member.backend.Catalog().Role(name)
	if !ok {
		return auth.Role{}, false
	}
	return auth.Role{
		CanLogin: r.CanLogin, Superuser: r.Superuser, Verifier: r.Password,
		Expired: r.ValidUntil.Set && r.ValidUntil.Micros < postgresTime(now), ConnectionLimit: int(r.ConnectionLimit),
	}, true
}

// Member implements auth.Roles.
func (a *access) Member(user, role string) bool {
	catalog := a.member.backend.Catalog()
	u, ok := catalog.Role(user)
	r, ok2 := catalog.Role(role)
	return ok && ok2 && engine.Access{Catalog: catalog}.IsMemberNotSuper(u.OID, r.OID)
}

// postgresTime counts microseconds from 2000-01-01, as engine.Time does.
func postgresTime(t time.Time) int64 {
	return t.UnixMicro() - time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
}

// warnIfLocked tells the administrator who has no way in: new servers have no passwords, and the
// pg_hba.conf of a PostgreSQL may want one everywhere.
func (a *access) warnIfLocked(logger *slog.Logger) {
	for role := range a.member.backend.Catalog().Roles {
		if role.Superuser && a.CanLogIn(role.Name) {
			return
		}
	}
	logger.Warn("no superuser can log in by the rules of --hba-file",
		"hint", `start once without --hba-file, and set a password: ALTER ROLE postgres PASSWORD '…'`)
}
