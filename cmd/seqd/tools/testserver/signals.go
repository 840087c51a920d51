package testserver

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// relayed lists the signals that the command receives in place of this process. A signal that the caller ignores, as
// nohup does, must remain ignored. The list is computed before main installs any handler.
var relayed = slices.DeleteFunc([]os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2,
}, signal.Ignored)

// relay makes the command receive each signal once. Ctrl-C and many supervisors signal the whole process group, which
// includes the command. A second copy would make a test runner skip its cleanup.
//
// Go does not reveal a signal's sender. The relay therefore keeps a witness, an idle process in the same group that
// dies from any of these signals. If the witness has survived, the signal was sent to this process alone. A witness
// shows only one signal, so another that reaches the group before the next witness has started is repeated.
type relay struct {
	caught      chan os.Signal
	received    bool // This process has caught a signal.
	interrupted bool // SIGINT has killed the command.
}

func catchSignals() *relay {
	r := &relay{caught: make(chan os.Signal, len(relayed))}
	signal.Notify(r.caught, relayed...)
	return r
}

// maxOvertaking is how long the relay expects the signal that has killed a witness, once it has caught another one
// first. If that signal has not arrived by then, it was sent to the witness alone, as by "killall cat".
const maxOvertaking = 2 * time.Second

// forward passes signals to the command until it has exited.
func (r *relay) forward(command *os.Process, exited <-chan struct{}) {
	// The witness is younger than the command, so it has received no signal that the command has missed.
	current := startWitness()
	defer func() { current.stop() }()

	// Signals can overtake each other, so the one that has killed a witness may be caught after another one.
	witnessedAt := map[os.Signal]time.Time{}

	for {
		select {
		case <-exited:
			return
		case sig := <-r.caught:
			r.received = true
			old := current
			current = startWitness()
			fatal := old.stop()
			witnessedAt[fatal] = time.Now()

			sentToGroup := fatal == sig || time.Since(witnessedAt[sig]) < maxOvertaking
			if group, _ := syscall.Getpgid(command.Pid); !sentToGroup || group != syscall.Getpgrp() {
				_ = command.Signal(sig) // The command may just have exited.
			}
			delete(witnessedAt, sig)
		}
	}
}

// close restores the default handlers. If SIGINT has killed the command, it kills this process too, because a shell
// continues its script after Ctrl-C unless its child dies from the signal.
func (r *relay) close() {
	signal.Stop(r.caught)
	r.received = r.received || len(r.caught) > 0

	if r.interrupted && slices.Contains(relayed, os.Signal(syscall.SIGINT)) {
		_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
		time.Sleep(time.Second) // Another thread may handle the signal.
	}
}

type witness struct {
	cmd   *exec.Cmd
	input io.Closer
}

// startWitness returns nil if the system has no shell. All signals are then forwarded.
func startWitness() *witness {
	cmd := exec.Command("/bin/sh", "-c", "ulimit -c 0; exec cat") // SIGQUIT must not leave a core file.
	cmd.Env = []string{"PATH=/usr/bin:/bin"}

	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}

	return &witness{cmd, input}
}

// stop ends the witness, and returns the signal that had already killed it, or nil.
func (w *witness) stop() os.Signal {
	if w == nil {
		return nil
	}

	_ = w.input.Close()
	_ = w.cmd.Process.Signal(syscall.SIGCONT) // After Ctrl-Z, the user may have resumed only this process.
	_ = w.cmd.Wait()                          // ProcessState has the result.

	if status := w.cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return status.Signal()
	}

	return nil
}
