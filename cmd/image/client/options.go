// Package client implements pg_isready and a non-interactive subset of psql for the container image. Health checks
// and Testcontainers run these programs inside the container.
package client

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"seqd/cmd/image/entrypoint"
	"seqd/protocol/conninfo"
)

// option is a command-line option in its short form. A positional argument has the letter 0.
type option struct {
	letter byte
	value  string
}

// connectionOptions maps the long options that both programs have to their letters. A colon marks an option that
// takes a value.
var connectionOptions = map[string]string{"host": "h:", "port": "p:", "username": "U:", "dbname": "d:", "quiet": "q"}

// parseOptions parses arguments like getopt_long. It accepts connectionOptions and the program's own options.
func parseOptions(args []string, own map[string]string) (list []option, err error) {
	long := maps.Clone(connectionOptions)
	short := map[byte]string{}
	maps.Copy(long, own)
	for _, spec := range long {
		short[spec[0]] = spec
	}

	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		var spec, value string
		var attached bool
		switch {
		case strings.HasPrefix(arg, "--"):
			arg, value, attached = strings.Cut(arg, "=")
			spec = long[arg[2:]]
		case len(arg) > 1 && arg[0] == '-':
			arg, value, attached = arg[:2], arg[2:], len(arg) > 2
			spec = short[arg[1]]
			if len(spec) == 1 && attached { // More options follow, as in -Atc.
				args = append([]string{"-" + value}, args...)
			}
		default:
			list = append(list, option{0, arg})
			continue
		}

		switch {
		case spec == "":
			return nil, fmt.Errorf("the option %s is not supported in the seqd image", arg)
		case len(spec) == 1 || attached:
		case len(args) == 0:
			return nil, fmt.Errorf("the option %s requires a value", arg)
		default:
			value = args[0]
			args = args[1:]
		}

		list = append(list, option{spec[0], value})
	}

	return list, nil
}

// connectionConfig returns the connection settings that the options select. Settings that are not given come from
// the PG* environment variables, or else describe the server in this container.
func connectionConfig(options []option) (*conninfo.Params, error) {
	values := map[byte]string{}
	for _, o := range options {
		values[o.letter] = o.value
	}

	host, port := localServer()
	defaults := map[string]string{
		"PGHOST": cmp.Or(values['h'], os.Getenv("PGHOST"), host),
		"PGPORT": cmp.Or(values['p'], os.Getenv("PGPORT"), port),
		"PGUSER": cmp.Or(values['U'], os.Getenv("PGUSER"), os.Getenv("POSTGRES_USER"),
			os.Getenv("SEQD_SUPERUSER"), "postgres"),
	}

	text := values['d']
	if text != "" && !strings.Contains(text, "=") && !strings.Contains(text, "://") {
		defaults["PGDATABASE"] = text
		text = ""
	}

	// A connection string in -d overrides the other options. It has the same precedence over the environment.
	for name, value := range defaults {
		if err := os.Setenv(name, value); err != nil {
			return nil, err
		}
	}

	p, err := conninfo.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid connection string: %w", err)
	}

	return p, nil
}

// localServer returns the directory and the port number of the Unix socket of this container's server. If it finds
// no socket, it returns the default TCP address.
func localServer() (host, port string) {
	const prefix = ".s.PGSQL."
	for _, dir := range []string{
		entrypoint.SocketDir,
		os.Getenv("PGDATA"),
		entrypoint.PostgresDataDir,
		os.Getenv("SEQD_DATA_DIR"),
	} {
		entries, _ := os.ReadDir(dir) // A directory that cannot be read has no usable socket.
		for _, e := range entries {
			if port, ok := strings.CutPrefix(e.Name(), prefix); ok && e.Type() == os.ModeSocket && filepath.IsAbs(dir) {
				return dir, port
			}
		}
	}

	if entrypoint.DropIn(os.Getenv) {
		return "127.0.0.1", "5432"
	}

	return "127.0.0.1", "5433"
}
