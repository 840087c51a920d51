package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon/initdb"
	"seqd/engine"
	"seqd/protocol/scram"
	"seqd/raftfsm/node"
	"seqd/server/session/settings"
)

// initialization applies the flags that describe the contents of a new cluster, if the server is ephemeral.
type initialization struct {
	cfg    *config.Serve
	logger *slog.Logger
	slow   func(what string) // Called if the initialization takes more than a second.
	done   bool              // This process has initialized the cluster.
}

// callback returns the value for node.Config.InitialState. It is nil if the flags ask for no initialization.
func (i *initialization) callback() func(context.Context) (*node.State, error) {
	if !i.cfg.Initializes() {
		return nil
	}

	return func(ctx context.Context) (*node.State, error) {
		defer time.AfterFunc(time.Second, func() { i.slow("running the initialization scripts") }).Stop()
		state, err := initialize(ctx, i.cfg, i.logger)
		if err != nil {
			return nil, fmt.Errorf("initialization failed: %w\nNo changes were kept. Fix the error and start seqd again", err)
		}
		i.done = true
		i.logger.Info("initialized a new cluster",
			"superuser", i.cfg.SuperuserName(), "locale", cmp.Or(i.cfg.InitialLocale(), "C"))
		return state, nil
	}
}

// InitialState returns the state of the cluster that seqd init creates.
func InitialState(ctx context.Context, cfg *config.Serve, logger *slog.Logger) (*node.State, error) {
	if err := checkSessionDefaults(cfg); err != nil {
		return nil, err
	}
	if !cfg.Initializes() {
		return node.NewState(engine.NewStore()), nil
	}

	return initialize(ctx, cfg, logger)
}

// initialize runs package initdb on a temporary in-memory server that has no ports, and returns that server's final
// state. Clients and other nodes therefore never see a partly initialized cluster.
func initialize(ctx context.Context, cfg *config.Serve, logger *slog.Logger) (*node.State, error) {
	if err := cfg.CheckLocale(); err != nil {
		return nil, err
	}

	scratch := *cfg
	scratch.Ephemeral = true
	scratch.ClusterFlags = config.ClusterFlags{}
	scratch.AccessFlags = config.AccessFlags{}
	scratch.InitFlags = config.InitFlags{}

	gate, err := openAccess(&scratch, logger)
	if err != nil {
		return nil, err
	}

	broken := make(chan error, 1)
	m, err := openMember(&scratch, &clusterPort{}, slog.New(slog.DiscardHandler), broken, nil,
		nodeHooks{initialState: emptyCluster(cfg.InitialLocale())})
	if err != nil {
		return nil, err
	}

	gate.member = m
	srv := newServer(&scratch, m.backend, gate, map[string]string{}, newDirectory(cfg, m),
		newCapacity(&scratch, logger), logger)
	err = initdb.Run(ctx, &cfg.InitFlags, func() net.Conn {
		client, server := net.Pipe()
		go srv.ServeConn(&inProcessConn{server})
		return client
	}, logger)

	// A clean shutdown commits the exact position of every sequence, so the cluster skips no values.
	closing, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()

	err = errors.Join(err, srv.Shutdown(closing), m.closeWithin(cfg.ShutdownTimeout))
	select {
	case fatal := <-broken:
		err = errors.Join(err, fatal)
	default:
	}

	return m.node.FinalState(), err
}

// reportSkipped logs that the flags had no effect, if the cluster already existed. It also logs a warning if the
// cluster lacks the locale, password, superuser or database that the flags name.
func (i *initialization) reportSkipped(a *access) {
	cfg := i.cfg
	logger := i.logger
	if i.done || !cfg.Initializes() {
		return
	}

	logger.Info("skipping initialization, which seqd init does once for a new cluster")
	if a.member.forward.AwaitInitialSync(a.member.closing) != nil {
		return
	}

	catalog := a.member.backend.Catalog()
	warnIfLocaleDiffers(cfg.Locale, catalog, logger)
	role, exists := a.Role(cfg.SuperuserName(), time.Now())
	verifier, hasPassword := scram.ParseVerifier(role.Verifier)
	switch {
	case !exists && (cfg.Superuser != "" || cfg.Password != ""):
		logger.Warn("the configured superuser does not exist", "role", cfg.SuperuserName(),
			"hint", "the configured superuser name and password were ignored, because they apply only when a cluster is created")
	case cfg.Password != "" && (!hasPassword || !verifier.Matches(cfg.Password)):
		logger.Warn("the configured password is not the superuser's password", "role", cfg.SuperuserName(),
			"hint", "the password is set only when a cluster is created; to change it, connect through the Unix socket and run ALTER ROLE")
	}

	found := cfg.Database == ""
	for db := range catalog.Databases {
		found = found || db.Name == cfg.Database
	}

	if !found {
		logger.Warn("the configured database does not exist", "database", cfg.Database,
			"hint", "seqd creates the configured database only when it creates a new cluster; run CREATE DATABASE")
	}
}

// sessionDefaults returns the defaults that the flags give to session parameters.
func sessionDefaults(cfg *config.Serve) []settings.Parameter {
	defaults := []settings.Parameter{{Name: "seqd.max_staleness", Value: maxStaleness(cfg)}}
	if cfg.PostgreSQLVersion > settings.CatalogVersion {
		defaults = append(defaults, settings.Parameter{
			Name:  settings.VersionParameter,
			Value: strconv.Itoa(cfg.PostgreSQLVersion),
		})
	}

	for name, value := range config.Assignments(cfg.Set) {
		defaults = append(defaults, settings.Parameter{Name: name, Value: value})
	}

	return defaults
}

// furtherAssignment matches a second assignment in the value of a parameter, as in "app,statement_timeout=5s".
var furtherAssignment = regexp.MustCompile(`[,; ][\w.]+=`)

// checkSessionDefaults rejects a value of --set that would make every login fail.
func checkSessionDefaults(cfg *config.Serve) error {
	s := settings.New()
	for _, p := range sessionDefaults(cfg) {
		if settings.Misspelled(p.Name) {
			return &config.UsageError{Err: fmt.Errorf("--set: unrecognized configuration parameter %q", p.Name)}
		}
		if furtherAssignment.MatchString(p.Value) {
			return &config.UsageError{
				Err: fmt.Errorf("--set %s: the value contains another assignment; repeat the flag, or put each assignment on its own line", p.Name),
			}
		}
		if err := s.SetServer(p.Name, p.Value); err != nil {
			return &config.UsageError{Err: fmt.Errorf("--set %s: %w", p.Name, err)}
		}
	}

	return nil
}

// inProcessConn is the server's end of the connection that runs the scripts. It needs no authentication.
type inProcessConn struct{ net.Conn }

// RemoteAddr implements net.Conn.
func (*inProcessConn) RemoteAddr() net.Addr { return &net.UnixAddr{Net: "unix"} }

// LocalAddr implements net.Conn.
func (c *inProcessConn) LocalAddr() net.Addr { return c.RemoteAddr() }
