package conninfo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/connstring"
	"seqd/protocol/loopback"
)

// Config returns the driver's configuration for one host. It reads the password file and the certificates again.
func (p *Params) Config(h Host) (*pgx.ConnConfig, error) {
	password, err := p.password(h)
	if err != nil {
		return nil, err
	}

	config, err := driverConfig(p.driverValues(h, password))
	if err != nil {
		return nil, err
	}

	config.RuntimeParams = maps.Clone(p.Settings)

	if h.IsSocket() {
		p.configureSocket(&config.Config, h)
		return config, nil
	}
	if err := p.configureTLS(&config.Config, h); err != nil {
		return nil, withDetail("failed to configure TLS", err)
	}

	return config, nil
}

// driverValues returns a value for every parameter that pgconn would otherwise take from the environment or a file.
func (p *Params) driverValues(h Host, password string) values {
	v := p.values
	timeout := strings.TrimSpace(v["connect_timeout"])
	if timeout == "" || strings.HasPrefix(timeout, "-") {
		timeout = "0"
	}

	// pgconn only decides whether to use TLS. configureTLS reads the certificates, and verifies the server.
	mode := v["sslmode"]
	switch {
	case h.IsSocket():
		mode = "disable"
	case p.verifies():
		mode = "require"
	}

	attrs := v["target_session_attrs"]
	// Connect has the preference. pgconn would settle for its attempt without TLS.
	if attrs == "" || attrs == "prefer-standby" {
		attrs = "any"
	}

	return values{
		"host": h.Address, "port": strconv.Itoa(int(h.Port)), "user": p.User, "dbname": p.Database,
		"password": password, "passfile": "",
		"sslmode": mode, "sslrootcert": "", "sslcert": "", "sslkey": "", "sslsni": "0",
		"sslcertmode":          cmp.Or(v["sslcertmode"], "allow"),
		"sslnegotiation":       v["sslnegotiation"],
		"channel_binding":      v["channel_binding"],
		"require_auth":         v["require_auth"],
		"connect_timeout":      timeout,
		"target_session_attrs": attrs,
		"min_protocol_version": v["min_protocol_version"],
		"max_protocol_version": v["max_protocol_version"],
	}
}

// driverConfig lets pgx parse resolved values, which is the only way to get a configuration from it.
func driverConfig(v values) (*pgx.ConnConfig, error) {
	if os.Getenv("PGSERVICE") != "" {
		// No parameter stops pgconn from looking for that service, and it fails on files that libpq reads. It
		// therefore gets a file with one empty service.
		file, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		defer file.Close()

		_, err = w.WriteString("[none]\n")
		if err := errors.Join(err, w.Close()); err != nil {
			return nil, err
		}

		v["service"], v["servicefile"] = "none", fmt.Sprint("/dev/fd/", file.Fd())
	}

	var text strings.Builder
	for key, value := range v {
		text.WriteString(key + "=" + Quote(value) + " ")
	}

	config, err := pgx.ParseConfig(text.String())
	if err != nil {
		return nil, errors.New(connstring.Reason(err))
	}

	return config, nil
}

// configureSocket adds what pgconn lacks for Unix sockets: abstract names, and the parameter requirepeer.
func (p *Params) configureSocket(config *pgconn.Config, h Host) {
	dial := config.DialFunc
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }

	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := dial(ctx, "unix", fmt.Sprintf("%s/.s.PGSQL.%d", strings.TrimSuffix(h.Address, "/"), h.Port))
		if err != nil {
			return nil, err
		}

		if err := checkPeer(ctx, conn, p.values["requirepeer"]); err != nil {
			return nil, errors.Join(err, conn.Close())
		}

		return conn, nil
	}
}

// checkPeer returns an error unless the server runs as the given OS user. An empty name accepts any.
func checkPeer(ctx context.Context, conn net.Conn, name string) error {
	if name == "" {
		return nil
	}

	peer, err := loopback.Peer(ctx, conn)
	if err != nil {
		return fmt.Errorf("cannot check requirepeer: %w", err)
	}

	if peer.String() != name {
		return fmt.Errorf("the server runs as the user %q, which is not the value of requirepeer (or PGREQUIREPEER)",
			peer)
	}

	return nil
}

// ConfigAlone returns the configuration for a server that seqd has started. It ignores the environment and the
// user's files.
func ConfigAlone(text string) (*pgx.ConnConfig, error) {
	p, err := parse(text, func(values) error { return nil })
	if err != nil {
		return nil, err
	}
	return p.Config(p.Hosts[0])
}

// Unlogged adds the settings that keep a session's statements out of the server log to its startup parameters, and
// returns them. Only a superuser can log in with those.
func Unlogged(parameters map[string]string) map[string]string {
	parameters["log_statement"] = "none"
	parameters["log_duration"] = "off"
	parameters["log_min_duration_statement"] = "-1"
	return parameters
}

// InProcess returns the configuration for a server in this process. The function dial returns a connection that needs
// no authentication.
func InProcess(user, database string, dial func() net.Conn) (*pgx.ConnConfig, error) {
	config, err := ConfigAlone("host=127.0.0.1 sslmode=disable user=" + Quote(user) + " dbname=" + Quote(database))
	if err != nil {
		return nil, err
	}

	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return dial(), nil }
	return config, nil
}
