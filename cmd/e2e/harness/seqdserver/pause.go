package seqdserver

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"seqd/cmd/seqd/tools/proc"
)

// Pause stops the server's process; see the function Pause.
func (s *Server) Pause() error { return Pause(s.proc) }

// Pause stops a process with SIGSTOP. The kernel delivers the signal asynchronously, and on a busy machine
// the server can answer many more requests before it stops, so Pause waits until every thread has stopped.
// On a system without /proc it only sends the signal.
func Pause(p *proc.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}

	for deadline := time.Now().Add(StopTimeout); hasRunningThread(p.PID()); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d is still running %v after SIGSTOP", p.PID(), StopTimeout)
		}
	}

	return nil
}

// Resume continues a paused process.
func (s *Server) Resume() error { return s.proc.Signal(syscall.SIGCONT) }

// hasRunningThread reports whether a thread of the process has neither stopped nor exited.
func hasRunningThread(pid int) bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	for _, file := range files {
		stat, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has exited
		}

		// The state is the first field after the command name, which is in parentheses.
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) > 0 && !bytes.ContainsAny(fields[0], "TtZX") {
			return true
		}
	}

	return false
}
