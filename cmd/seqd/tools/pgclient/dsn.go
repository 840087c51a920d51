package pgclient

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/connstring"
)

var (
	// parameterName matches the name of a connection parameter or a server setting.
	parameterName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.]*$`)
	// namesServer matches a connection string that names a host or a service.
	namesServer = regexp.MustCompile(`(^|[\s?&'])(host|service)\s*=|^postgres(ql)?://([^/@]*@)?[^/?@:][^/?@]*([/?]|$)`)
)

// CheckDSN rejects a malformed connection string that pgx has accepted. The second argument is the parsed string.
//
// pgx treats every key that it does not know as a server setting, and connects to the default host. A typing error
// such as "hots=db1" or "postgress://db1/shop?sslmode=require" would therefore send the user's credentials to the
// local socket. The error never quotes text that may contain a password.
func CheckDSN(dsn string, cfg *pgconn.Config) error {
	for _, key := range slices.Sorted(maps.Keys(cfg.RuntimeParams)) {
		switch {
		case !parameterName.MatchString(key):
			return errors.New("invalid parameter name; a URL must start with postgres:// or postgresql://")
		case key == "hostaddr":
			return errors.New(`the parameter "hostaddr" is not supported; use "host"`)
		case connstring.IsServerSetting(strings.ToLower(key)) || namesServer.MatchString(dsn):
		case connstring.MayBePassword(dsn, key):
			return errors.New("unknown parameter (not shown, because it may be part of the password); check the spelling and the quotes")
		default:
			return fmt.Errorf("unknown parameter %q; check the spelling (server settings are accepted only if the connection string also names a host)", key)
		}
	}
	return nil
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
	return "dbname='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(dsn) + "'", nil
}
