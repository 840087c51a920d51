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

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
)

// DSN is a parsed target argument from the command line.
type DSN struct {
	Name   string // name given with NAME=; "" if none
	Params *conninfo.Params
	Shown  connstring.Shown // the parts of Params that may be printed, with the first host
}

// ParseDSN parses a connection string, which may be prefixed with "NAME=" to name the server. Missing parameters
// come from libpq's environment variables and files. Errors do not include the password.
func ParseDSN(text string) (DSN, error) {
	var d DSN
	dsn := text
	if name, rest, ok := strings.Cut(text, "="); ok && isName(name, rest) {
		d.Name = name
		dsn = strings.TrimSpace(rest)
	}

	var err error
	if strings.TrimSpace(dsn) == "" {
		err = errors.New("the string is empty")
	} else {
		d.Params, err = pgclient.ParseConnectionString(dsn)
	}

	if err != nil {
		shown := pgsql.Printable(d.Name)
		if shown == "" {
			shown = "target"
		}
		return d, fmt.Errorf("%s: invalid connection string (expected postgres://user@host:port/database or \"host=… port=… user=…\"): %s",
			shown, pgsql.Printable(err.Error()))
	}

	d.Shown = d.Params.Show(d.Params.Hosts[0])
	d.Params.Settings["application_name"] = cmp.Or(connstring.Name(d.Params.Settings["application_name"]), "seqd bench")
	return d, nil
}

// isName reports whether a word names a server, given the rest of the argument after "=". A keyword does so only if a
// whole connection string follows it: "replication=host=a" is a server named "replication", but "host=a" has no name.
func isName(word, rest string) bool {
	if word == "" || len(word) > 40 || (isKeyword(word) && !isConnectionString(rest)) {
		return false
	}
	return strings.IndexFunc(word, func(r rune) bool { return r <= ' ' || strings.ContainsRune("/:@?&'\"", r) }) < 0
}

func isKeyword(word string) bool { return conninfo.IsKeyword(word) || word == "search_path" }

// isConnectionString reports whether text is only a URL, or starts with a parameter.
func isConnectionString(text string) bool {
	key, _, hasValue := strings.Cut(text, "=")
	isOnlyURL := connstring.SplitURL(text) != nil && !strings.Contains(text, " ")
	return isOnlyURL || (hasValue && isKeyword(key))
}

// Redacted returns a connection URL that has only the target's user, host, port and database.
func (d DSN) Redacted() string { return redacted(d.Shown) }

func redacted(s connstring.Shown) string {
	u := url.URL{Scheme: "postgres", Path: "/" + s.Database}
	if s.User != "" {
		u.User = url.User(s.User)
	}

	if conninfo.IsSocket(s.Host) {
		u.RawQuery = url.Values{"host": {s.Host}, "port": {s.Port}}.Encode()
	} else {
		u.Host = net.JoinHostPort(s.Host, s.Port)
	}

	return u.String()
}

// DefaultName returns the name to use for a server that the user did not name: its host:port, or its socket
// directory.
func (d DSN) DefaultName() string { return nameOf(d.Shown) }

func nameOf(s connstring.Shown) string {
	if conninfo.IsSocket(s.Host) {
		return s.Host
	}
	return net.JoinHostPort(s.Host, s.Port)
}

// Remote returns the first host that is neither a loopback address nor a Unix socket, or "" if there is none. Host
// names are not resolved, because they could resolve differently when the connection is made.
func (d DSN) Remote() string {
	for _, h := range d.Params.Hosts {
		if !isLocal(h.Address) {
			return h.Address
		}
	}
	return ""
}

func isLocal(host string) bool {
	if conninfo.IsSocket(host) || host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
