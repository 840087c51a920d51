package mysqlclient

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/connstring"
)

// Address is a parsed mysql:// URL.
type Address struct {
	user, password, database string
	host, port               string // both are "" for a Unix socket

	socket, passwordFile, caFile string // as the URL has them
	sslMode                      string
}

// The values of ssl-mode, which mean the same as in the mysql client.
const (
	sslDisabled       = "disabled"
	sslPreferred      = "preferred"
	sslRequired       = "required"
	sslVerifyCA       = "verify_ca"
	sslVerifyIdentity = "verify_identity"
)

var sslModes = []string{sslDisabled, sslPreferred, sslRequired, sslVerifyCA, sslVerifyIdentity}

var errSyntax = errors.New("expected mysql://USER@HOST:PORT/DATABASE, with special characters percent-encoded, such as %40 for @. " +
	"For a password that has any, add ?password-file=FILE instead")

// ParseURL parses a URL that starts with mysql:// or mariadb://. A typing error can move the password into any part of
// it, so an error quotes nothing, and a part that resembles a piece of a password is an error.
func ParseURL(text string) (*Address, error) {
	a, err := parseURL(strings.TrimSpace(text))
	if err != nil {
		return nil, fmt.Errorf("invalid MySQL URL: %w", err)
	}
	return a, nil
}

func parseURL(text string) (*Address, error) {
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "mysql" && u.Scheme != "mariadb") || strings.Contains(text, "#") {
		return nil, errSyntax
	}

	a := &Address{user: u.User.Username(), host: u.Hostname(), port: u.Port()}
	a.database = strings.TrimPrefix(u.Path, "/")
	a.password, _ = u.User.Password()

	_, afterHost, _ := strings.Cut(strings.TrimPrefix(text[len(u.Scheme):], "://"), "/")
	port, err := strconv.ParseUint(cmp.Or(a.port, "3306"), 10, 16)
	hasBadName := a.user == "" || strings.ContainsAny(a.user, ":;=") || strings.ContainsAny(a.host, "(&;=,") ||
		strings.ContainsAny(a.database, "/=")
	if err != nil || port == 0 || hasBadName || strings.Contains(afterHost+u.RawQuery, "@") {
		return nil, errSyntax
	}

	if err := a.setParameters(u.RawQuery); err != nil {
		return nil, err
	}

	switch {
	case a.socket == "" && a.host == "":
		return nil, errors.New("it needs a host, or ?socket=PATH for a Unix socket")
	case a.socket != "" && (a.port != "" || (a.host != "" && a.host != "localhost")):
		return nil, errors.New("with socket, the host must be localhost, without a port")
	case a.password != "" && a.passwordFile != "":
		return nil, errors.New("it has both a password and password-file; remove the password")
	case a.socket != "":
		a.host = ""
	default:
		a.port = strconv.FormatUint(port, 10)
	}

	return a, a.chooseSSLMode()
}

// setParameters reads the part of a URL after "?". Unlike package url, it keeps a "+", which can be part of a path.
func (a *Address) setParameters(query string) error {
	fields := map[string]*string{
		"password-file": &a.passwordFile, "socket": &a.socket, "ssl-ca": &a.caFile, "ssl-mode": &a.sslMode,
	}

	for parameter := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, escaped, _ := strings.Cut(parameter, "=")
		value, err := url.PathUnescape(escaped)

		switch field := fields[name]; {
		case field == nil:
			return errors.New("unknown parameter (not shown, because it may be part of the password); expected password-file, socket, ssl-ca or ssl-mode")
		case err != nil || value == "" || *field != "" || strings.Contains(escaped, "="):
			return fmt.Errorf("%s needs one value, with special characters percent-encoded. Separate parameters with &", name)
		default:
			*field = value
		}
	}

	return nil
}

// chooseSSLMode checks ssl-mode, and sets its default, which verifies every server that is not on this machine.
func (a *Address) chooseSSLMode() error {
	ip, _ := netip.ParseAddr(a.host)
	isLocal := a.socket != "" || a.host == "localhost" || ip.IsLoopback()

	a.sslMode = strings.ToLower(a.sslMode)
	if a.sslMode == "" && isLocal && a.caFile == "" {
		a.sslMode = sslPreferred
	}
	a.sslMode = cmp.Or(a.sslMode, sslVerifyIdentity)

	switch {
	case !slices.Contains(sslModes, a.sslMode):
		return errors.New("ssl-mode must be one of: " + strings.Join(sslModes, ", "))
	case a.caFile != "" && a.sslMode != sslVerifyCA && a.sslMode != sslVerifyIdentity:
		return fmt.Errorf("ssl-mode=%s would ignore ssl-ca; remove one of them", a.sslMode)
	case a.caFile == "" && a.sslMode == sslVerifyCA: // Anyone can get a certificate from a public CA.
		return errors.New("ssl-mode=verify_ca needs ssl-ca=FILE")
	}

	return nil
}

// String returns a printable name for the database, such as "shop on db1:3306".
func (a *Address) String() string {
	place := cmp.Or(a.socket, net.JoinHostPort(a.host, a.port))
	if a.database != "" {
		place = a.database + " on " + place
	}
	return pgsql.Printable(connstring.Hide(place))
}

// resolve returns the path of a file that the URL names, given the directory in which relative paths start.
func resolve(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}
