// Package shell implements /bin/sh for the container image, which needs one for CMD-SHELL health checks, for the
// probes of Testcontainers, and for the steps of docs/kubernetes.md. It adds minimal versions of the utilities that
// those commands use.
package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"seqd/protocol/textfile"
)

// stopTimeout is how long a program can take to exit after the shell is interrupted. It is longer than seqd needs
// for a clean shutdown.
const stopTimeout = time.Minute

// Run runs the shell with the given command-line arguments, and returns its exit status.
func Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	err := run(ctx, args, stdin, stdout, stderr)
	if status, ok := errors.AsType[interp.ExitStatus](err); ok {
		return int(status)
	}
	if err != nil {
		fmt.Fprintln(stderr, "sh:", err)
		return 2
	}

	return 0
}

func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	var options []string
	inline := false
	for ; len(args) > 0 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		inline = inline || strings.Contains(args[0], "c")
		if letters := strings.Trim(strings.ReplaceAll(args[0], "c", ""), "-"); letters != "" {
			options = append(options, "-"+letters)
		}
		if strings.HasSuffix(args[0], "o") && len(args) > 1 { // The name of an option follows, as in -o pipefail.
			options = append(options, args[1])
			args = args[1:]
		}
	}

	source := stdin
	name := "sh"
	switch {
	case inline && len(args) == 0:
		return errors.New("-c requires an argument")
	case inline:
		source = strings.NewReader(args[0])
		args = args[1:]
		if len(args) > 0 {
			name = args[0]
			args = args[1:]
		}
	case len(args) > 0:
		text, err := textfile.ReadFile(args[0])
		if err != nil {
			return err
		}
		source = bytes.NewReader(text)
		name = args[0]
		args = args[1:]
	case stdin == os.Stdin && term.IsTerminal(int(os.Stdin.Fd())):
		return errors.New("this shell is not interactive; pass a command with -c")
	}

	// The interpreter enters its directory for each program. A user can inherit a directory without that permission.
	dir := ""
	if _, err := os.Stat("./."); errors.Is(err, os.ErrPermission) {
		dir = "/"
	}

	runner, err := interp.New(interp.Dir(dir), interp.StdIO(stdin, stdout, stderr), interp.ExecHandlers(utilities),
		interp.Params(slices.Concat(options, []string{"--"}, args)...))
	if err != nil {
		return err
	}

	script, err := syntax.NewParser().Parse(source, name)
	if err != nil {
		return err
	}

	return runner.Run(ctx, script)
}

// builtIn has the utilities that run in this process.
var builtIn = map[string]func(ctx context.Context, args []string) error{
	"cat":   cat,
	"mkdir": mkdir,
	"mv":    rename,
	"nc":    probe,
	"sleep": sleep,
}

// isOverridden reports whether a derived image has its own mkdir or mv. Its scripts may need more than the single form
// of each that is built in. Unlike the built-in commands, the image's own mv does not sync a rename and may copy
// instead, and its mkdir does not make a directory private.
func isOverridden(ctx context.Context, name string) bool {
	if name != "mkdir" && name != "mv" {
		return false
	}

	h := interp.HandlerCtx(ctx)
	_, err := interp.LookPathDir(h.Dir, h.Env, name)
	return err == nil
}

// utilities runs the built-in utilities, and any other command as a program.
func utilities(interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(ctx context.Context, args []string) error {
		utility := builtIn[args[0]]
		if utility == nil || isOverridden(ctx, args[0]) {
			return interp.DefaultExecHandler(stopTimeout)(ctx, args)
		}
		if err := utility(ctx, args[1:]); err != nil {
			fmt.Fprintf(interp.HandlerCtx(ctx).Stderr, "%s: %v\n", args[0], err)
			return interp.ExitStatus(1)
		}

		return nil
	}
}

var probeArguments = regexp.MustCompile(`^(?:-[vz]+ |-w ?(\d+) )+([^-\s]\S*) (\d+)$`)

// probe implements nc -z, which checks that a TCP port accepts connections.
func probe(ctx context.Context, args []string) error {
	m := probeArguments.FindStringSubmatch(strings.Join(args, " "))
	if m == nil || !strings.Contains(strings.Join(args[:len(args)-2], ""), "z") {
		return errors.New("only this form is supported: nc -z [-v] [-w SECONDS] HOST PORT")
	}

	var dialer net.Dialer
	dialer.Timeout, _ = time.ParseDuration(m[1] + "s") // Without -w, this fails and there is no timeout.

	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(m[2], m[3]))
	if err != nil {
		return err
	}

	return conn.Close()
}

// sleep waits for a number of seconds.
func sleep(ctx context.Context, args []string) error {
	d, err := time.ParseDuration(strings.TrimSuffix(strings.Join(args, " "), "s") + "s")
	if err != nil {
		return errors.New("expected a number of seconds")
	}

	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
