// Package connstring keeps the passwords of PostgreSQL connection strings out of messages.
//
// A typing error can move a password into another parameter. In "dbname= password=x", the database is named
// "password=x", and an unescaped "@" in a URL moves part of the password into the host name. The archive rejects such
// strings. The tools accept them, because the odd name may be real, and print only what Show returns.
package connstring

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/phrase"
)

var (
	// urlParts splits a URL as libpq does: scheme, user information, hosts with database, and query.
	urlParts = regexp.MustCompile(`(?s)^(postgres(?:ql)?://)([^@/]*@)?([^?]*)\??(.*)$`)
	// verbatim matches a quoted value, the password of a URL, and a password that no other parameter is joined to.
	// The submatch is the start of the URL.
	verbatim = regexp.MustCompile(
		`(?s)=\s*'(?:\\.|[^'\\])*'|^(\w+://[^:@/]*):[^@/]*@|password\s*=\s*[^\s=&]*=*(?:[\s&]|$)`)
	// credentials matches the start of a password, or of a URL that may contain one.
	credentials = regexp.MustCompile(`(?i)password\s*=|://`)
	// doubtful matches the place in a name where a mistyped password could start.
	doubtful = regexp.MustCompile(`[=:;]`)
	// passwordKey matches the keyword of a password, also in the spellings of other drivers.
	passwordKey = regexp.MustCompile(`(?i)pass?w|pwd`)
	plainKey    = regexp.MustCompile(`^[A-Za-z_][\w.]*$`)
	plainHost   = regexp.MustCompile(`^[\pL\pN_.-]*$`)
	// safeReason matches the reasons for a parse error that quote nothing but the name of a file or service.
	safeReason = regexp.MustCompile(
		`^(failed to (configure TLS|read service)([^=@]*$)?|(invalid|unknown) \w+|could not match.*|` +
			`\w+ cannot be greater.*)|unterminated quoted string|missing "="`)
)

// SplitURL returns the scheme, the user information with its "@", the hosts with the database, and the query of a
// URL. It returns nil if text is not a PostgreSQL URL.
func SplitURL(text string) []string {
	if parts := urlParts.FindStringSubmatch(text); parts != nil {
		return parts[1:]
	}
	return nil
}

// Reason returns why pgconn or pgx could not parse a connection string. Their own errors can quote the password.
func Reason(err error) string {
	if e, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		bare := *e
		bare.ConnString = ""
		reason := safeReason.FindString(strings.TrimPrefix(bare.Error(), "cannot parse ``: "))
		if reason != "" && !HasCredentials(reason) {
			return reason
		}
	}

	return "syntax error"
}

// CheckInvisible returns an error if text has an invisible character outside quotes and passwords. A no-break space
// from a web page looks like a separator, but joins two parameters, so that the second silently keeps its default.
func CheckInvisible(text string) error {
	for _, c := range verbatim.ReplaceAllString(text, "$1") {
		if phrase.IsInvisible(c) && !strings.ContainsRune(" \t\n\v\f\r", c) {
			return fmt.Errorf("it contains %s; remove that character, or replace it with an ordinary space. If it belongs to a value, quote that value, or percent-encode it in a URL",
				phrase.CharacterName(c))
		}
	}

	return nil
}

// HasCredentials reports whether the value of a parameter contains a password or a URL.
func HasCredentials(value string) bool { return credentials.MatchString(value) }

// Misplaced reports whether text is a URL in which an unescaped "@" or "/" may have ended the password early.
func Misplaced(text string) bool {
	parts := SplitURL(text)
	if parts == nil {
		return false
	}

	for pair := range strings.SplitSeq(parts[3], "&") {
		key, _, _ := strings.Cut(pair, "=")
		if strings.Contains(pair, "@") &&
			!slices.Contains([]string{"user", "password", "passfile", "application_name"}, key) {
			return true
		}
	}

	return strings.Contains(parts[2], "@") || HasCredentials(parts[1])
}

// IsServerSetting reports whether key is one of the settings that connection strings commonly send to the server.
func IsServerSetting(key string) bool {
	return slices.Contains([]string{"application_name", "client_encoding", "options", "search_path", "timezone"}, key)
}

// MayBePassword reports whether an unknown parameter of text could be the rest of an unquoted password.
func MayBePassword(text, key string) bool {
	if !plainKey.MatchString(key) || Misplaced(text) || (SplitURL(text) == nil && strings.Contains(text, "@")) {
		return true
	}
	password := passwordKey.FindStringIndex(text)
	at := strings.LastIndex(text, key)
	return password != nil && (at < 0 || at+len(key) > password[0])
}

// Name returns a name that a server has accepted, without a password that it contains.
func Name(name string) string { return cutAt(credentials, name) }

// cutAt hides the text after the first match of a pattern.
func cutAt(pattern *regexp.Regexp, text string) string {
	if at := pattern.FindStringIndex(text); at != nil {
		return text[:at[1]] + Hidden
	}
	return text
}

// Shown holds the parts of a connection string that can be printed before a server has accepted them.
type Shown struct {
	User, Database, Host, Port string
	secrets                    secrets
}

// Show returns the printable parts of text, which has been parsed into c.
func Show(text string, c *pgconn.Config) Shown {
	var s Shown
	hosts := []string{c.Host}
	for _, f := range c.Fallbacks {
		hosts = append(hosts, f.Host)
	}

	s.User, s.Database, s.Host, s.Port = s.name(c.User), s.name(c.Database), c.Host, strconv.Itoa(int(c.Port))
	if Misplaced(text) || slices.ContainsFunc(hosts, oddHost) { // The password may have been split into all of these.
		s.secrets.add(append(hosts, s.Port, c.Database)...)
		for _, f := range c.Fallbacks {
			s.secrets.add(strconv.Itoa(int(f.Port)))
		}
		s.Database = Hidden
		s.Host = Hidden
		s.Port = Hidden
	}

	for key, value := range c.RuntimeParams {
		switch {
		case !IsServerSetting(strings.ToLower(key)) && MayBePassword(text, key):
			s.secrets.add(key, value)
		case key != "options" || HasCredentials(value):
			s.name(value)
		}
	}

	return s
}

// name returns the printable part of a name, and remembers the rest.
func (s *Shown) name(name string) string {
	if at := doubtful.FindStringIndex(name); at != nil {
		s.secrets.add(name[at[1]:])
	}
	return cutAt(doubtful, name)
}

// oddHost reports whether host is neither a host name, an IP address nor a plausible socket directory.
func oddHost(host string) bool {
	if strings.HasPrefix(host, "/") || strings.HasPrefix(host, "@") {
		return HasCredentials(host)
	}
	_, err := netip.ParseAddr(host)
	return err != nil && !plainHost.MatchString(host)
}

// Hide removes the hidden parts of the connection string from a message of the server or of the driver.
func (s Shown) Hide(message string) string { return s.secrets.hide(message) }
