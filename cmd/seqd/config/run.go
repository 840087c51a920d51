package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"seqd/engine/sequence/idrange"
)

// TestFlags are the server's flags for use in an application's tests.
type TestFlags struct {
	IDs               string `name:"ids" default:"ordinary" enum:"ordinary,distinct,large" placeholder:"MODE" help:"ordinary, distinct or large: where new sequences start (default: ${default}). With distinct, each one starts in a range of its own. With large, bigint sequences also start above 2^53. Only for an ephemeral server."`
	PostgreSQLVersion int    `name:"postgresql-version" default:"15" placeholder:"N" help:"Major version of PostgreSQL to report (default: ${default}). Almost nothing else changes."`
}

// MovesIDs reports whether --ids changes where sequences start.
func (f *TestFlags) MovesIDs() bool { return idrange.Mode(f.IDs).Enabled() }

func (f *TestFlags) validate() error {
	if f.PostgreSQLVersion < 15 || f.PostgreSQLVersion > 9999 {
		return fmt.Errorf("--postgresql-version %d: must be a major version from 15 on, such as 17",
			f.PostgreSQLVersion)
	}
	return nil
}

// Run holds the arguments of the command "seqd run". Each flag is also a flag of the server, to which it is passed.
type Run struct {
	Init      []string `sep:"none" placeholder:"FILE|DIR" help:"SQL script to run first, or a directory of .sql and .sql.gz scripts. Repeat the flag to run several."`
	Database  string   `placeholder:"NAME" help:"Database to create, in which --init and the command run (default: postgres). The default is renamed to seqd_run if a variable or a .env file has part of an address, such as DB_HOST."`
	Superuser string   `placeholder:"NAME" help:"Name of the superuser (default: postgres)."`
	Locale    string   `placeholder:"NAME" help:"Default locale of databases: C or C.UTF-8 (default: C)."`
	Set       []string `sep:"none" placeholder:"NAME=VALUE" help:"Default of a session parameter, such as timezone=UTC. Repeat the flag for each parameter. With log_statement=all, the statements are shown on standard error."`

	TestFlags   `embed:""`
	MemoryFlags `embed:"" group:"Memory:" set:"share=a sixteenth of memory"`

	Command verbatim `arg:"" optional:"" passthrough:"partial" help:"Command to run, with its arguments (default: psql). Put -- before it."`

	// ServerFlags holds the values of the flags above, as arguments for "seqd serve".
	ServerFlags []string `kong:"-"`
}

// verbatim holds the rest of the command line. Unlike other lists, it is neither split at commas nor unquoted.
type verbatim []string

// Decode implements kong.MapperValue.
func (v *verbatim) Decode(ctx *kong.DecodeContext) error {
	for !ctx.Scan.Peek().IsEOL() {
		*v = append(*v, fmt.Sprint(ctx.Scan.Pop().Value))
	}
	return nil
}

// collectArguments prepares the arguments of the command and of the server.
func (r *Run) collectArguments(ctx *kong.Context) {
	if len(r.Command) > 0 && r.Command[0] == "--" {
		r.Command = r.Command[1:]
	}

	for _, flag := range ctx.Selected().Flags {
		values, list := flag.Target.Interface().([]string)
		if !list {
			values = []string{fmt.Sprint(flag.Target.Interface())}
		}
		for _, value := range values {
			r.ServerFlags = append(r.ServerFlags, "--"+flag.Name+"="+value)
		}
	}
}

func (r *Run) validate() error {
	return cmp.Or(r.TestFlags.validate(), r.MemoryFlags.validate())
}

// isRunWithCommand reports whether the arguments may include those of another program.
func isRunWithCommand(args []string) bool {
	run := slices.Index(args, "run")
	return run >= 0 && slices.ContainsFunc(args[run+1:], func(arg string) bool { return !strings.HasPrefix(arg, "-") })
}

// readsConfigFile reports whether a command has the flag --config. That file describes the user's real server.
func readsConfigFile(command *kong.Node) bool {
	_, isRun := structOf(command).(*Run)
	return !isRun
}
