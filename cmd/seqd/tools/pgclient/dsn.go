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

// expandBareWord converts a word without "=" to a connection string. As in psql, the word is a database name. A word
// that looks like an address is an error, because it would select a database on the default host.
func expandBareWord(dsn string) (string, error) {
	if dsn == "" || strings.Contains(dsn, "=") || strings.Contains(dsn, "://") {
		return dsn, nil
	}
	if strings.ContainsAny(dsn, ":/@") || (strings.Count(dsn, ".") == 3 && strings.Trim(dsn, "0123456789.") == "") {
		return "", errors.New("write an address as postgres://user@host:port/database; if this is a database name, write dbname='NAME'")
	}

	return "dbname=" + conninfo.Quote(dsn), connstring.CheckInvisible(dsn)
}
