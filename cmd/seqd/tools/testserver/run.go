// Package testserver implements "seqd run", which runs a command against a temporary server.
//
// The server is a child process with a process group of its own, so the terminal's signals do not reach it, and the
// command can still use it while cleaning up after Ctrl-C. The command stays in the caller's process group, and
// inherits the terminal, the limits and the ignored signals as if the caller had started it.
package testserver

import (
	"cmp"
	"crypto/rand"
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
	"seqd/protocol/dbname"
	"seqd/protocol/logsink"
)

// The exit statuses for failures outside the command. They follow env(1) and the shell.
const (
	exitServerFailed = 125
	exitCannotRun    = 126
	exitNotFound     = 127
	exitSignaled     = 128 // The signal's number is added.
)

// Run runs the command and returns the exit status for this process. It writes to errOut only if something fails, if
// the command could reach a real server, if the result proves less than it seems, or if --set asks for a log.
func Run(c *config.Run, errOut *logsink.Sink) int {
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

	requested, ineffective := requestedMessages(c.Set)
	signals := catchSignals()
	defer func() {
		signals.close()
		if requested != nil && !signals.received { // A caller that sends a signal may no longer read the log.
			errOut.Wait()
		}
	}()

	dir, _ := os.Getwd() // Without it, only the current directory is searched.
	files, err := readDotenv(cmp.Or(dir, "."))
	if err != nil {
		fmt.Fprintf(errOut, "seqd: %v\nseqd: that file may lead to a real server, so %q was not run; fix or rename it\n",
			err, words[0])
		return exitServerFailed
	}

	readings := newReadings(os.Environ(), files, words)
	to := target{
		user:     cmp.Or(c.Superuser, "postgres"),
		password: rand.Text(),
		database: cmp.Or(c.Database, dbname.Default),
	}

	server, err := startServer(c.ServerFlags, to.password, requested, errOut.At(logsink.Ordinary))
	if err != nil {
		fmt.Fprintf(errOut, "seqd: cannot start the temporary server: %v\n", err)
		return exitServerFailed
	}
	defer func() { // The server has nothing to save.
		_ = server.Signal(syscall.SIGKILL)
		<-server.Done()
	}()

	var skipped string
	select {
	case start := <-server.log.ready:
		to.port = strings.TrimPrefix(start.address, host+":")
		skipped = start.scripts.skipped()
		warn(errOut, append(ineffective, start.scripts.misfits()...))
	case <-server.Done():
		fmt.Fprintf(errOut, "%s\nseqd: the temporary server did not start, so %q was not run\n", server.log.text(),
			words[0])
		return exitServerFailed
	case sig := <-signals.caught:
		signals.received = true
		return exitSignaled + int(sig.(syscall.Signal))
	}

	if slices.ContainsFunc(readings, sources.hasPartialAddress) {
		server.prepare(&to, c.Database == "")
	}

	if slices.ContainsFunc(readings, sources.needsServiceFile) {
		if to.serviceFile, err = writeServiceFile(); err != nil {
			fmt.Fprintf(errOut, "seqd: cannot override the PGSERVICE of the .env file: %v\n", err)
			return exitServerFailed
		}
		defer os.Remove(to.serviceFile)
	}

	set := readings.overrides(to)
	if problems := readings.remaining(set); problems != nil {
		fmt.Fprintf(errOut, "%sseqd: %q was not run\n", describe(problems), words[0])
		return exitServerFailed
	}

	likely := readings[len(readings)-1]
	command.Env = set.environment(os.Environ())
	status, err := runCommand(command, signals)
	if err != nil {
		return cannotRun(words[0], err, errOut)
	}

	return report(server, to.address, status, []string{skipped, mergedDatabases(likely.merged(set))}, errOut)
}

// writeServiceFile returns the path of a new temporary file that defines the empty service serviceName.
func writeServiceFile() (string, error) {
	f, err := os.CreateTemp("", "seqd-run-*.conf")
	if err != nil {
		return "", err
	}

	_, err = f.WriteString("[" + serviceName + "]\n")
	return f.Name(), errors.Join(err, f.Chmod(0o644), f.Close()) // The command may switch to another user.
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

// runCommand runs the command to its end, and returns its exit status as a shell would report it.
func runCommand(command *exec.Cmd, signals *relay) (int, error) {
	// If this process is killed, the command loses its server. The kernel sends that signal when the thread exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	proc.DiesWithParent(command, syscall.SIGKILL)
	command.Stdin = os.Stdin
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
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

// report prints what the user must know after the command has exited, and returns the final status. Empty caveats are
// ignored. The server's warnings are shown only if the command or the server has failed.
func report(s *server, at address, status int, caveats []string, errOut io.Writer) int {
	select {
	case <-s.Done():
		fmt.Fprintf(errOut, "%s\nseqd: the temporary server exited while the command was running\n", s.log.text())
		return cmp.Or(status, exitServerFailed)
	default:
	}

	if status == 0 {
		caveats = append(caveats, unusedServer(s, at))
		if s.log.requested != nil {
			s.flushLog()
		}
	} else {
		s.flushLog()
		caveats = append(caveats, recreatedDatabase(s.log))
		if log := s.log.text(); log != "" {
			fmt.Fprintf(errOut, "seqd: the temporary server logged:\n%s\n", log)
		}
	}

	warn(errOut, caveats)
	return status
}

// warn prints the warnings that are not empty.
func warn(errOut io.Writer, warnings []string) {
	for _, warning := range warnings {
		if warning != "" {
			fmt.Fprintf(errOut, "seqd: warning: %s\n", warning)
		}
	}
}
