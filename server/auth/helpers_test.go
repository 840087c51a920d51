package auth

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/scram"
	"seqd/protocol/wire"
	"seqd/server"
	"seqd/server/audit"
	"seqd/server/certs"
)

// roles is an in-memory implementation of Roles.
type roles map[string]Role

// validUntil is the time after which the password of a role with Expired is invalid.
var validUntil = time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)

func (r roles) Role(name string, now time.Time) (Role, bool) {
	role, ok := r[name]
	role.Expired = role.Expired && now.After(validUntil)
	return role, ok
}

func (r roles) Member(user, role string) bool {
	return user == role || (role == "staff" && user == "ann")
}

func (r roles) AnyPassword() bool {
	for _, role := range r {
		if role.Verifier != "" {
			return true
		}
	}
	return false
}

// theRoles returns the test roles. Their password is "secret".
func theRoles() roles {
	verifier := scram.NewVerifier("secret").String()
	login := func(change func(*Role)) Role {
		r := Role{CanLogin: true, Verifier: verifier, ConnectionLimit: -1}
		if change != nil {
			change(&r)
		}
		return r
	}

	return roles{
		"joe": login(nil), "ann": login(nil),
		"postgres": login(func(r *Role) {
			r.Superuser = true
			r.ConnectionLimit = 0
		}),
		"nologin":                          login(func(r *Role) { r.CanLogin = false }),
		"expired":                          login(func(r *Role) { r.Expired = true }),
		"empty":                            login(func(r *Role) { r.Verifier = "" }),
		"md5":                              login(func(r *Role) { r.Verifier = "md5" + strings.Repeat("0", 32) }),
		"one":                              login(func(r *Role) { r.ConnectionLimit = 1 }),
		"none":                             login(func(r *Role) { r.ConnectionLimit = 0 }),
		`a"b` + "\nlevel=ERROR msg=forged": login(nil),
	}
}

// running is a test server whose sessions execute no SQL.
type running struct {
	*server.Server
	*Authenticator
	t    *testing.T
	addr *net.TCPAddr
	set  *certs.Set
	file string // path of pg_hba.conf

	mu  sync.Mutex
	log bytes.Buffer
}

func (r *running) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(b)
}

// logged returns the log output since the previous call.
func (r *running) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := r.log.String()
	r.log.Reset()
	return text
}

type idle struct{}

func (idle) Begin(c *server.Client) (server.Session, error) {
	return idleSession{c}, nil
}

// idleSession answers every message with EmptyQueryResponse.
type idleSession struct{ *server.Client }

func (c idleSession) Run() (bool, error) { return false, c.answer() }

func (c idleSession) answer() error {
	c.Conn.Send(&pgproto3.BackendKeyData{ProcessID: c.PID, SecretKey: c.Secret})
	c.Conn.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})

	for {
		if err := c.Conn.Flush(); err != nil {
			return err
		}
		if _, err := c.Conn.Receive(); err != nil {
			return err
		}
		c.Conn.Send(&pgproto3.EmptyQueryResponse{})
		c.Conn.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	}
}

// start starts a server with the given rules and user name maps. An empty string means no file.
func start(t *testing.T, rules, maps string, change func(*server.Config)) *running {
	t.Helper()

	r := startInMemory(t, rules, maps, change)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	r.addr = ln.Addr().(*net.TCPAddr)
	go func() { _ = r.Serve(ln) }() // ends with Shutdown
	return r
}

// startInMemory is like start, but the server has no listener. The dial method then uses a pipe, so the test can run
// in virtual time.
func startInMemory(t *testing.T, rules, maps string, change func(*server.Config)) *running {
	t.Helper()

	r := &running{t: t}
	dir := t.TempDir()
	var err error

	r.set, err = certs.OpenSet(filepath.Join(dir, "tls"), 10)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.set.Server([]string{"localhost", "127.0.0.1"}); err != nil {
		t.Fatal(err)
	}

	logger := slog.New(slog.NewTextHandler(r, nil))
	store, err := certs.NewStore(certs.Files{
		Cert:     r.set.Path(certs.ServerCert),
		Key:      r.set.Path(certs.ServerKey),
		ClientCA: r.set.Path(certs.CACert),
	}, wire.ALPN, logger)
	if err != nil {
		t.Fatal(err)
	}

	cfg := Config{
		Roles:      theRoles(),
		TLS:        true,
		ClientCA:   true,
		MockSecret: func() []byte { return []byte("k") },
		Audit:      audit.Log{Logger: logger},
		Logger:     logger,
	}
	if rules != "" {
		r.file = filepath.Join(dir, "pg_hba.conf")
		r.write(rules)
		cfg.HBAFile = r.file
	}

	if maps != "" {
		cfg.IdentFile = filepath.Join(dir, "pg_ident.conf")
		if err := os.WriteFile(cfg.IdentFile, []byte(maps), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	r.Authenticator, err = New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	serverConfig := server.Config{
		Handler:       idle{},
		Authenticator: r.Authenticator,
		Logger:        logger,
		Wire:          wire.Config{TLS: store.Config},
	}
	if change != nil {
		change(&serverConfig)
	}

	r.Server = server.New(serverConfig)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := r.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})

	return r
}

func (r *running) write(rules string) {
	r.t.Helper()
	if err := os.WriteFile(r.file, []byte(rules), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// attempt describes a login attempt.
type attempt struct {
	user, password, database string
	plain                    bool   // without TLS
	certificate              string // user whose client certificate to present
}

// connect logs in with pgconn. The session is closed when the test ends.
func (r *running) connect(a attempt) (*pgconn.PgConn, error) {
	r.t.Helper()
	config, err := pgconn.ParseConfig("host=127.0.0.1 user=x database=d sslmode=disable")
	if err != nil {
		r.t.Fatal(err)
	}

	config.Port = uint16(r.addr.Port)
	config.User = a.user
	config.Password = a.password
	if a.database != "" {
		config.Database = a.database
	}
	if !a.plain {
		config.TLSConfig = r.clientTLS(a.certificate)
	}

	ctx, cancel := context.WithTimeout(r.t.Context(), 20*time.Second)
	defer cancel()

	conn, err := pgconn.ConnectConfig(ctx, config)
	if err == nil {
		r.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	}

	return conn, err
}

func (r *running) clientTLS(user string) *tls.Config {
	r.t.Helper()
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{wire.ALPN}}
	if user != "" {
		if _, err := r.set.Client(user); err != nil {
			r.t.Fatal(err)
		}
		c, err := tls.LoadX509KeyPair(r.set.Path(user+".pem"), r.set.Path(user+".key"))
		if err != nil {
			r.t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{c}
	}

	return config
}

// outcome attempts a login. It returns "in" on success, and otherwise the SQLSTATE and message.
func (r *running) outcome(a attempt) string {
	r.t.Helper()
	conn, err := r.connect(a)
	if err == nil {
		_ = conn.Close(context.Background())
		return "in"
	}

	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code + " " + e.Message
	}

	return err.Error()
}

// loopbackPipe is the server's end of a pipe. It has a TCP address, so that "host" rules match it.
type loopbackPipe struct{ net.Conn }

func (loopbackPipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (r *running) open() (net.Conn, error) {
	if r.addr != nil {
		return net.Dial("tcp", r.addr.String())
	}
	client, conn := net.Pipe()
	go r.ServeConn(loopbackPipe{conn})
	return client, nil
}

// dial connects and sends nothing.
func (r *running) dial() net.Conn {
	r.t.Helper()
	conn, err := r.open()
	if err == nil {
		err = conn.SetDeadline(time.Now().Add(20 * time.Second))
	}
	if err != nil {
		r.t.Fatal(err)
	}

	r.t.Cleanup(func() { conn.Close() })
	return conn
}
