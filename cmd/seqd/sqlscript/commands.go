package sqlscript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// errQuit is returned for \q, which ends the current script without an error.
var errQuit = errors.New("quit")

// command runs a backslash command.
func (s *Session) command(ctx context.Context, st statement, script *scanner) error {
	name := strings.TrimRight(strings.Fields(st.command)[0], ";")
	args := arguments(strings.TrimRight(st.command[len(name):], "; \t"))
	switch {
	case slices.ContainsFunc(argument.FindAllString(st.command[len(name):], -1), startsCommand):
		return fmt.Errorf("the psql command %s must be alone on its line", shown(name, st.sql))
	case name == `\g` && len(args) == 0 && st.sql != "":
		st.command = ""
		return s.execute(ctx, st, script)
	case name == `\gexec` && st.sql != "" && !st.copyIn:
		return s.executeResults(ctx, st.sql)
	case st.sql != "":
		return fmt.Errorf("the psql command %s is not supported inside a statement; check for a missing semicolon",
			shown(name, st.sql))
	case name == `\c`, name == `\connect`:
		return s.connect(ctx, args)
	case (name == `\i` || name == `\include`) && len(args) == 1:
		return s.RunFile(ctx, args[0])
	case (name == `\ir` || name == `\include_relative`) && len(args) == 1:
		if !filepath.IsAbs(args[0]) && len(s.files) > 0 {
			args[0] = filepath.Join(filepath.Dir(s.files[len(s.files)-1]), args[0])
		}
		return s.RunFile(ctx, args[0])
	case name == `\set` && len(args) > 0:
		return s.Set(args[0], strings.Join(args[1:], ""))
	case name == `\encoding` && len(args) == 1:
		return s.query(ctx, "SET client_encoding TO "+QuoteIdentifier(args[0]), nil)
	case name == `\echo`:
		_, err := fmt.Fprintln(s.Output, strings.Join(args, " "))
		return err
	case name == `\q`, name == `\quit`:
		return errQuit
	case name == `\restrict`, name == `\unrestrict`:
		// pg_dump writes these commands so that a dump cannot run programs through psql. No command that this
		// package supports runs a program.
		return nil
	}

	return fmt.Errorf(`the psql command %s is not supported in this form; the supported commands are \c, \echo, \encoding, \g, \gexec, \i, \ir, \q and \set ON_ERROR_STOP`, name)
}

// Set assigns a psql variable. It supports ON_ERROR_STOP, and accepts the variables that affect only psql's output.
func (s *Session) Set(name, value string) error {
	value = strings.ToLower(value)
	switch {
	case slices.Contains([]string{"ECHO", "QUIET", "VERBOSITY", "SHOW_CONTEXT"}, name):
	case name != "ON_ERROR_STOP":
		name, _, _ = strings.Cut(name, "=") // The value of a mistyped assignment may be a password.
		return fmt.Errorf("the psql variable %s is not supported; write its value into the script", name)
	case slices.Contains([]string{"", "1", "on", "true", "yes"}, value):
		s.StopOnError = true
	case slices.Contains([]string{"0", "off", "false", "no"}, value):
		s.StopOnError = false
	default:
		return fmt.Errorf(`unrecognized value %q for "ON_ERROR_STOP": Boolean expected`, value)
	}

	return nil
}

// executeResults implements \gexec, which runs each value that a query returns as a statement.
func (s *Session) executeResults(ctx context.Context, sql string) error {
	var values [][]byte
	err := s.query(ctx, sql, func(r *pgconn.Result) { values = slices.Concat(r.Rows...) })
	if err != nil {
		return err
	}

	for _, value := range values {
		if value == nil {
			continue
		}
		if err := s.RunCommand(ctx, string(value), strings.NewReader("")); err != nil {
			return err
		}
	}

	return nil
}

// databaseOnly matches the connection string that pg_dump writes for a database name with special characters.
var databaseOnly = regexp.MustCompile(`^dbname=(?:'((?:[^'\\]|\\.)*)'|([^\s']+))$`)

var escaped = regexp.MustCompile(`\\(.)`)

// connect implements \connect, which can change the database and the user, but not the server.
func (s *Session) connect(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "-reuse-previous=on" {
		args = args[1:]
	}

	var names [2]string
	for i, arg := range args {
		m := databaseOnly.FindStringSubmatch(arg)
		switch {
		case i == 0 && m != nil:
			names[i] = escaped.ReplaceAllString(m[1]+m[2], "$1")
		case i >= len(names), strings.Contains(arg, "="), strings.Contains(arg, "://"):
			return errors.New(`\connect supports only a database name and a user name`)
		case arg != "-":
			names[i] = arg
		}
	}

	return s.Open(ctx, cmp.Or(names[1], s.user), cmp.Or(names[0], s.database))
}

var argument = regexp.MustCompile(`"(?:[^"]|"")*"|'(?:[^']|'')*'|\S+`)

// startsCommand reports whether an argument has a backslash outside of quotes. For psql, that begins another command or
// a statement.
func startsCommand(arg string) bool {
	return arg[0] != '"' && arg[0] != '\'' && strings.Contains(arg, `\`)
}

// arguments splits the arguments of a backslash command and removes their quotes.
func arguments(text string) []string {
	args := argument.FindAllString(text, -1)
	for i, arg := range args {
		if q := arg[:1]; (q == `"` || q == "'") && len(arg) > 1 && strings.HasSuffix(arg, q) {
			args[i] = strings.ReplaceAll(arg[1:len(arg)-1], q+q, q)
		}
	}

	return args
}

// QuoteIdentifier returns name as a quoted SQL identifier.
func QuoteIdentifier(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
