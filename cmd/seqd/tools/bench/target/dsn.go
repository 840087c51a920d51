// Package target represents a server under test. It parses the connection string, identifies the server, creates
// and drops the benchmark's schema, and reads the server's CPU time and log statistics.
package target

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// DSN is a parsed target argument from the command line.
type DSN struct {
	Name   string // name given with NAME=; "" if none
	Config *pgconn.Config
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
	} else if d.Config, err = pgconn.ParseConfig(dsn); err == nil {
		err = pgclient.CheckDSN(dsn, d.Config)
	}
	if err != nil {
		shown := pgsql.Printable(d.Name)
		if shown == "" {
			shown = "target"
		}
		return d, fmt.Errorf("%s: invalid connection string (expected postgres://user@host:port/database or \"host=… port=… user=…\"): %s", shown, pgsql.Printable(cause(err)))
	}
	if d.Config.RuntimeParams["application_name"] == "" {
		d.Config.RuntimeParams["application_name"] = "seqd bench"
	}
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

// cause returns the part of a pgconn error message that follows the quoted connection string.
func cause(err error) string {
	text := err.Error()
	if i := strings.LastIndex(text, "`: "); i >= 0 {
		text = text[i+len("`: "):]
	}
	return text
}

// Redacted returns the target's connection URL without the password.
func (d DSN) Redacted() string { return Redacted(d.Config) }

// Redacted returns a connection URL for c that has only the user, host, port and database.
func Redacted(c *pgconn.Config) string {
	u := url.URL{Scheme: "postgres", Path: "/" + c.Database}
	if c.User != "" {
		u.User = url.User(c.User)
	}
	port := strconv.Itoa(int(c.Port))
	if socket(c.Host) {
		u.RawQuery = url.Values{"host": {c.Host}, "port": {port}}.Encode()
	} else {
		u.Host = net.JoinHostPort(c.Host, port)
	}
	return u.String()
}

// DefaultName returns the name to use for a server that the user did not name: its host:port, or its socket
// directory.
func (d DSN) DefaultName() string {
	if socket(d.Config.Host) {
		return d.Config.Host
	}
	return net.JoinHostPort(d.Config.Host, strconv.Itoa(int(d.Config.Port)))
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
