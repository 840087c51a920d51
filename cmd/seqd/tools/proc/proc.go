// Package proc runs a server as a child process, for seqd run, seqd bench and the end-to-end tests. It collects the
// child's output, reports when it exits, and sends signals to it by process ID. To stop the child if this process is
// killed, use ParentFlag for a seqd server. For another program, use DiesWithParent, which works only on Linux.
package proc

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// tailLines is the number of output lines kept for error reports.
const tailLines = 400

// Process is a child process that has been started.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // result of cmd.Wait; valid once done is closed

	mu     sync.Mutex
	tail   []string
	onLine func(string)
}

// Start starts cmd and collects its stdout and stderr. If onLine is not nil, it is called with each line. On Linux, the
// signal argument, unless it is 0, is sent to the child if this process exits first. If cmd.Stderr is set, it receives
// a copy of all output.
func Start(cmd *exec.Cmd, orphan syscall.Signal, onLine func(string)) (*Process, error) {
	p := &Process{cmd: cmd, done: make(chan struct{}), onLine: onLine}
	pr, pw := io.Pipe()
	var output io.Writer = pw
	if cmd.Stderr != nil {
		output = io.MultiWriter(pw, cmd.Stderr)
	}

	cmd.Stdout = output
	cmd.Stderr = output
	DiesWithParent(cmd, orphan)

	lines := make(chan struct{})
	go func() {
		defer close(lines)
		p.collect(pr)
	}()

	started := make(chan error)
	go func() {
		// Keep this OS thread alive until the child has exited. The kernel sends the parent-death signal when the
		// thread that forked the child exits, even if the process keeps running.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err != nil {
			pw.Close()
			return
		}

		p.err = cmd.Wait()
		pw.Close()
		<-lines
		close(p.done)
	}()

	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}

	return p, nil
}

func (p *Process) collect(r io.Reader) {
	sc := bufio.NewScanner(r)
	sc.Buffer(make([]byte, 64<<10), 16<<20)

	for sc.Scan() {
		line := sc.Text()
		p.mu.Lock()
		if len(p.tail) == tailLines {
			p.tail = p.tail[1:]
		}

		p.tail = append(p.tail, line)
		p.mu.Unlock()

		if p.onLine != nil {
			p.onLine(line)
		}
	}

	// The scanner stops at an overlong line. Discard the remaining output so that the child does not block.
	_, _ = io.Copy(io.Discard, r)
}

// PID returns the child's process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the child has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Signal sends sig to the child.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// ExitCode waits for the child to exit and returns its exit code, or -1 if it was terminated by a signal.
func (p *Process) ExitCode() int {
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// Wait waits up to d for the child to exit.
func (p *Process) Wait(d time.Duration) error {
	select {
	case <-p.done:
		return nil
	case <-time.After(d):
		return fmt.Errorf("process %d is still running after %v", p.PID(), d)
	}
}

// Stop sends sig and waits up to d for the child to exit. If the child is still running then, Stop kills it and
// returns an error.
func (p *Process) Stop(sig syscall.Signal, d time.Duration) error {
	select {
	case <-p.done:
		return nil
	default:
	}

	if err := p.Signal(sig); err != nil {
		return err
	}

	err := p.Wait(d)
	if err != nil {
		_ = p.Signal(syscall.SIGKILL)
		<-p.done
	}

	return err
}

// Tail returns the most recent lines of the child's output.
func (p *Process) Tail() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.tail, "\n")
}
