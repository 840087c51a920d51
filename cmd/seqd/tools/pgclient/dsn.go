package pgclient

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
)

// parameterName matches the name of a connection parameter or a server setting.
var parameterName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.]*$`)

// parseDSN is like ParseConnectionString, but also accepts the name of a database.
func parseDSN(dsn string) (*conninfo.Params, error) {
	var p *conninfo.Params
	dsn, err := expandBareWord(dsn)
	if err == nil {
		p, err = ParseConnectionString(dsn)
	}
	if err != nil {
		return nil, errors.New("invalid connection string: " + pgsql.Printable(err.Error()))
	}

	return p, nil
}

// ParseConnectionString resolves a connection string as psql would. Its error never quotes text that may contain a
// password.
//
// An unknown keyword is a server setting, but only in a string that names its server. Otherwise a typing error such as
// "hots=db1" would send the user's credentials to the local socket.
func ParseConnectionString(dsn string) (*conninfo.Params, error) {
	p, err := parseChecked(dsn)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, connstring.Invisible(dsn))
	}
	return p, nil
}

var (
	// joinedKeyword matches a keyword that chooses the database, after a space that is no separator, such as a no-break
	// space. The parameter would silently keep its default, so that a tool could use another database.
	joinedKeyword = regexp.MustCompile(`[^\PZ ](host|hostaddr|port|dbname|service) *=`)
	quotedValue   = regexp.MustCompile(`(?s)=\s*'(?:\\.|[^'\\])*'`)
)

// parseChecked is ParseConnectionString without the hint about invisible characters.
func parseChecked(dsn string) (*conninfo.Params, error) {
	joined := joinedKeyword.FindStringSubmatch(quotedValue.ReplaceAllString(dsn, "="))
	hidesKeyword := joined != nil && connstring.SplitURL(dsn) == nil
	if hidesKeyword && !sameDatabase(dsn, joinedKeyword.ReplaceAllString(dsn, " $1=")) {
		return nil, fmt.Errorf("expected an ordinary space before %s", joined[1])
	}

	p, err := conninfo.Parse(dsn)
	if err != nil {
		return nil, err
	}

	for _, key := range slices.Sorted(maps.Keys(p.Settings)) {
		switch {
		case !parameterName.MatchString(key):
			return nil, errors.New("invalid parameter name; a URL must start with postgres:// or postgresql://")
		case p.NamesServer || conninfo.IsKeyword(key) || connstring.IsServerSetting(strings.ToLower(key)):
		case connstring.MayBePassword(dsn, key):
			return nil, errors.New("unknown parameter (not shown, because it may be part of the password); check the spelling and the quotes")
		default:
			return nil, fmt.Errorf("unknown parameter %q; check the spelling (server settings are accepted only if the connection string also names a host)", key)
		}
	}

	return p, nil
}

// sameDatabase reports whether two connection strings are valid, and name the same hosts and the same database.
func sameDatabase(a, b string) bool {
	p, errA := conninfo.Parse(a)
	q, errB := conninfo.Parse(b)

	return errA == nil && errB == nil && p.Database == q.Database && slices.Equal(p.Hosts, q.Hosts)
}

// expandBareWord converts a word without "=" to a connection string. As in psql, the word is a database name. A word
// that looks like an address is an error, because it would select a database on the default host.
func expandBareWord(dsn string) (string, error) {
	if dsn == "" || strings.Contains(dsn, "=") || strings.Contains(dsn, "://") {
		return dsn, nil
	}
	if strings.ContainsAny(dsn, ":/@") || (strings.Count(dsn, ".") == 3 && strings.Trim(dsn, "0123456789.") == "") {
		return "", errors.New("write an address as postgres://user@host:port/database; if this is a database name, write dbname='NAME'")
	}

	return "dbname=" + conninfo.Quote(dsn), nil
}
