package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/term"

	"seqd/cmd/seqd/sqlscript"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
)

var psqlOptions = map[string]string{
	"command": "c:", "file": "f:", "set": "v:", "variable": "v:", "field-separator": "F:",
	"tuples-only": "t", "no-align": "A",
	"no-psqlrc": "X", "no-password": "w",
}

// Exit statuses of psql.
const (
	psqlFailed       = 1
	psqlNoConnection = 2
	psqlScriptFailed = 3
)

// Psql implements the non-interactive use of psql, and returns its exit status.
func Psql(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	report := func(err error) { fmt.Fprintln(stderr, "psql:", err) }
	options, err := parseOptions(args, psqlOptions)
	if err != nil {
		report(err)
		return psqlFailed
	}

	out := &printer{w: stdout, separator: "|"}
	s := &sqlscript.Session{Result: out.print, Output: stdout, Failed: report}
	actions, err := configure(s, out, options)

	var p *conninfo.Params
	if err == nil {
		p, err = connectionConfig(options)
	}
	if err != nil {
		report(errors.New(connstring.HideArguments(err.Error(), args)))
		return psqlFailed
	}

	onNotice := s.OnNotice(func(n *pgconn.Notice) { fmt.Fprintf(stderr, "%s:  %s\n", n.Severity, n.Message) })
	s.Dial = func(ctx context.Context, user, database string) (*pgconn.PgConn, error) {
		login := *p // The password file can have another line for this user and database.
		login.User = user
		login.Database = database
		conn, host, err := login.Connect(ctx, func(c *pgx.ConnConfig) { c.OnNotice = onNotice })
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Hint != "" {
			err = &sqlscript.Error{PgError: refusal} // pgx's text omits the hint.
		}
		if err != nil {
			return nil, errors.New(p.Show(host).Hide(err.Error()))
		}

		return conn.PgConn(), nil
	}

	if err := s.Open(ctx, p.User, p.Database); err != nil {
		report(err)
		return psqlNoConnection
	}
	defer s.Close(ctx)

	status := 0
	for _, action := range actions {
		switch {
		case action.letter == 'c':
			status = psqlFailed
			err = s.RunCommand(ctx, action.value, stdin)
		case action.value == "-":
			if stdin == os.Stdin && term.IsTerminal(int(os.Stdin.Fd())) {
				fmt.Fprintln(stderr, `This is seqd's minimal substitute for psql. It has no prompt and no \d commands. End each statement with a semicolon, and type \q to quit.`)
			}
			status = psqlScriptFailed
			err = s.Run(ctx, "<stdin>", stdin)
		default:
			status = psqlScriptFailed
			err = s.RunFile(ctx, action.value)
		}

		if err == nil {
			status = 0
			continue
		}

		report(err)
		if _, sql := errors.AsType[*sqlscript.Error](err); s.StopOnError || !sql {
			break
		}
	}

	return status
}

// configure applies the options, and returns the commands and files to run. It changes the positional arguments in
// the slice to the options -d and -U.
func configure(s *sqlscript.Session, out *printer, options []option) (actions []option, err error) {
	positional := slices.DeleteFunc([]byte("dU"), func(letter byte) bool {
		return slices.ContainsFunc(options, func(o option) bool { return o.letter == letter })
	})
	for i, o := range options {
		switch o.letter {
		case 0:
			if len(positional) == 0 {
				return nil, fmt.Errorf("too many command-line arguments (first is %q)", o.value)
			}
			options[i].letter = positional[0]
			positional = positional[1:]
		case 'c', 'f':
			actions = append(actions, o)
		case 'v':
			name, value, _ := strings.Cut(o.value, "=")
			err = errors.Join(err, s.Set(name, value))
		case 'F':
			out.separator = o.value
		case 't':
			out.tuplesOnly = true
		case 'A':
			out.unaligned = true
		case 'q':
			out.quiet = true
		}
	}

	if actions == nil {
		actions = []option{{'f', "-"}}
	}

	return actions, err
}
