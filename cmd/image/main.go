// Command image is the second program in seqd's container image. It provides the entry point and the few commands
// that users of the postgres image expect, and selects one by the name under which it is run. See
// docs/containers.md.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"seqd/cmd/image/client"
	"seqd/cmd/image/entrypoint"
	"seqd/cmd/image/shell"
	"seqd/protocol/logsink"
)

func main() { os.Exit(run(filepath.Base(os.Args[0]), os.Args[1:])) }

func run(name string, args []string) int {
	switch name {
	case "psql":
		return client.Psql(interruptible(), args, os.Stdin, os.Stdout, os.Stderr)
	case "pg_isready":
		return client.IsReady(interruptible(), args, os.Stdout, os.Stderr)
	case "sh":
		return shell.Run(interruptible(), args, os.Stdin, os.Stdout, os.Stderr)
	case "postgres":
		args = append([]string{name}, args...)
	}

	logsink.SurviveClosedPipe()
	defer logsink.Stderr.Finish()

	code, err := entrypoint.Exec(name, args, logsink.Stderr)
	fmt.Fprintln(logsink.Stderr, "seqd:", err)
	return code
}

// interruptible returns a context that the first SIGINT or SIGTERM cancels. A second signal ends the process.
func interruptible() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
}
