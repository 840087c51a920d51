// Package target represents a server under test. It parses the connection string, identifies the server, creates
// and drops the benchmark's schema, and reads the server's CPU time and log statistics.
package target

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/connstring"
)

// DSN is a parsed target argument from the command line.
type DSN struct {
	Name   string // name given with NAME=; "" if none
	Config *pgconn.Config
	Shown  connstring.Shown // the parts of Config that may be printed
}

// keywords are the parameter names with which a libpq key=value connection string can start. They cannot be used as
// server names. Otherwise "host=…" could be either a connection string or a server named "host".
var keywords = strings.Fields(`host hostaddr port dbname user password passfile service servicefile sslmode sslrootcert
	sslcert sslkey sslpassword sslnegotiation sslcertmode sslsni connect_timeout application_name options target_session_attrs
	channel_binding min_protocol_version max_protocol_version krbspn krbsrvname require_auth client_encoding fallback_application_name
	gssencmode keepalives requirepeer search_path timezone`)

// ParseDSN parses a connection string, which may be prefixed with "NAME=" to name the server. Missing parameters
// come from libpq's environment variables and files. Errors do not include the password.
func ParseDSN(text string) (DSN, error) {
	var d DSN
	dsn := text
	if name, rest, ok := strings.Cut(text, "="); ok && isName(name) {
		d.Name, dsn = name, strings.TrimSpace(rest)
	}
	var err error
	if strings.TrimSpace(dsn) == "" {
		err = errors.New("the string is empty")
	} else if d.Config, err = pgconn.ParseConfig(dsn); err != nil {
		err = errors.New(connstring.Reason(err))
	} else {
		err = pgclient.CheckDSN(dsn, d.Config)
	}
	if err != nil {
		shown := pgsql.Printable(d.Name)
		if shown == "" {
			shown = "target"
		}
		return d, fmt.Errorf("%s: invalid connection string (expected postgres://user@host:port/database or \"host=… port=… user=…\"): %s", shown, pgsql.Printable(err.Error()))
	}
	d.Shown = connstring.Show(dsn, d.Config)
	d.Config.RuntimeParams["application_name"] = cmp.Or(connstring.Name(d.Config.RuntimeParams["application_name"]), "seqd bench")
	return d, nil
}

func isName(s string) bool {
	if s == "" || len(s) > 40 {
		return false
	}
	for _, k := range keywords {
		if s == k {
			return false
		}
	}
	return strings.IndexFunc(s, func(r rune) bool { return r <= ' ' || strings.ContainsRune("/:@?&'\"", r) }) < 0
}

// Redacted returns a connection URL that has only the target's user, host, port and database.
func (d DSN) Redacted() string { return redacted(d.Shown) }

func redacted(s connstring.Shown) string {
	u := url.URL{Scheme: "postgres", Path: "/" + s.Database}
	if s.User != "" {
		u.User = url.User(s.User)
	}
	if socket(s.Host) {
		u.RawQuery = url.Values{"host": {s.Host}, "port": {s.Port}}.Encode()
	} else {
		u.Host = net.JoinHostPort(s.Host, s.Port)
	}
	return u.String()
}

// DefaultName returns the name to use for a server that the user did not name: its host:port, or its socket
// directory.
func (d DSN) DefaultName() string {
	if socket(d.Shown.Host) {
		return d.Shown.Host
	}
	return net.JoinHostPort(d.Shown.Host, d.Shown.Port)
}

// Remote returns the first host that is neither a loopback address nor a Unix socket, or "" if there is none. Host
// names are not resolved, because they could resolve differently when the connection is made.
func (d DSN) Remote() string {
	if !isLocal(d.Config.Host) {
		return d.Config.Host
	}
	for _, f := range d.Config.Fallbacks {
		if !isLocal(f.Host) {
			return f.Host
		}
	}
	return ""
}

func isLocal(host string) bool {
	if socket(host) || host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

func socket(host string) bool { return strings.HasPrefix(host, "/") || strings.HasPrefix(host, "@") }
