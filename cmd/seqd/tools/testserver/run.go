// Package testserver implements "seqd run", which runs a command against a temporary server.
//
// The server is a child process with a process group of its own, so the terminal's signals do not reach it, and the
// command can still use it while cleaning up after Ctrl-C. The command stays in the caller's process group, and
// inherits the terminal, the limits and the ignored signals as if the caller had started it.
package testserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/proc"
)

// The exit statuses for failures outside the command. They follow env(1) and the shell.
const (
	exitServerFailed = 125
	exitCannotRun    = 126
	exitNotFound     = 127
	exitSignaled     = 128 // The signal's number is added.
)

// Run runs the command and returns the exit status for this process. It writes to errOut only if something fails.
func Run(c *config.Run, errOut io.Writer) int {
	words := []string(c.Command)
	if len(words) == 0 {
		words = []string{"psql"}
	}
	command := exec.Command(words[0], words[1:]...)
	if errors.Is(command.Err, exec.ErrDot) { // Like a shell, trust the user's PATH.
		command.Err = nil
	}
	if command.Err != nil {
		return cannotRun(words[0], command.Err, errOut)
	}
	signals := catchSignals()
	defer signals.close()
	server, ready, err := startServer(c.ServerFlags)
	if err != nil {
		fmt.Fprintf(errOut, "seqd: cannot start the temporary server: %v\n", err)
		return exitServerFailed
	}
	defer func() { // The server has nothing to save.
		_ = server.Signal(syscall.SIGKILL)
		<-server.Done()
	}()
	select {
	case addr := <-ready:
		to := address{port: strings.TrimPrefix(addr, host+":"), user: cmp.Or(c.Superuser, "postgres"), database: cmp.Or(c.Database, "postgres")}
		command.Env = to.environment(os.Environ())
	case <-server.Done():
		fmt.Fprintf(errOut, "%s\nseqd: the temporary server did not start, so %q was not run\n", serverLog(server), words[0])
		return exitServerFailed
	case sig := <-signals.caught:
		return exitSignaled + int(sig.(syscall.Signal))
	}
	status, err := runCommand(command, signals)
	if err != nil {
		return cannotRun(words[0], err, errOut)
	}
	return reportServer(server, status, errOut)
}

func cannotRun(name string, err error, errOut io.Writer) int {
	if !errors.Is(err, exec.ErrNotFound) && !errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(errOut, "seqd: cannot run %q: %v\n", name, cmp.Or(errors.Unwrap(err), err))
		return exitCannotRun
	}
	fmt.Fprintf(errOut, "seqd: command not found: %q\n", name)
	switch {
	case name == "psql":
		fmt.Fprintln(errOut, `Install PostgreSQL's client, or name another command, as in "seqd run -- pytest".`)
	case strings.ContainsAny(name, " ="):
		fmt.Fprintln(errOut, `To use the syntax of a shell, run "seqd run -- sh -c 'COMMAND'".`)
	}
	return exitNotFound
}

// startServer starts an ephemeral server. The channel receives its address when it is ready.
func startServer(flags []string) (*proc.Process, <-chan string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.Command(self, slices.Concat([]string{"serve", "--ephemeral", "--listen=" + host + ":0", "--cluster-listen=off",
		"--socket-dir=off", "--log-level=warn"}, flags)...)
	// The flags are the server's whole configuration. NOTIFY_SOCKET belongs to the command, and an invalid
	// variable of libpq would stop --init.
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(strings.ToUpper(entry), "SEQD_") || strings.HasPrefix(entry, "PG") || strings.HasPrefix(entry, "NOTIFY_SOCKET=")
	})
	cmd.Stdin = os.Stdin // for --init /dev/stdin
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return proc.StartSeqdWith(cmd, env)
}

// runCommand runs the command to its end, and returns its exit status as a shell would report it.
func runCommand(command *exec.Cmd, signals *relay) (int, error) {
	// If this process is killed, the command loses its server. The kernel sends that signal when the thread exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	proc.DiesWithParent(command, syscall.SIGKILL)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := command.Start(); err != nil {
		return 0, err
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = command.Wait() // ProcessState has the result.
	}()
	signals.forward(command.Process, exited)
	status := command.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		signals.interrupted = status.Signal() == syscall.SIGINT
		return exitSignaled + int(status.Signal()), nil
	}
	return status.ExitStatus(), nil
}

// reportServer shows the server's warnings if the command or the server has failed, and returns the final status.
func reportServer(server *proc.Process, status int, errOut io.Writer) int {
	select {
	case <-server.Done():
		fmt.Fprintf(errOut, "%s\nseqd: the temporary server exited while the command was running\n", serverLog(server))
		return cmp.Or(status, exitServerFailed)
	default:
	}
	if log := serverLog(server); status != 0 && log != "" {
		fmt.Fprintf(errOut, "seqd: the temporary server logged:\n%s\n", log)
	}
	return status
}

// serverLog returns the end of the server log.
func serverLog(server *proc.Process) string {
	return strings.Join(slices.DeleteFunc(strings.Split(server.Tail(), "\n"), proc.IsReadyLine), "\n")
}
