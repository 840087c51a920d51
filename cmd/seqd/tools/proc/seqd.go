package proc

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// readyLine matches the line that seqd writes to stderr when it is ready, such as
//
//	seqd 0.1.0 ready: listening on 127.0.0.1:5433, data in ./seqd-data; try: psql -h 127.0.0.1 -p 5433 -U postgres
var readyLine = regexp.MustCompile(`^seqd \S+ ready: listening on ([^\s,]+),`)

// ReadyAddress returns the address for clients if a line of seqd's output says that the server is ready, and
// "" otherwise.
func ReadyAddress(line string) string {
	if m := readyLine.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

// StartSeqd starts a seqd process, with the variables of Environment() and the given ones. On Linux, the child is
// killed if this process exits first. When the server is ready, the address on which it accepts clients is sent on the
// returned channel.
func StartSeqd(cmd *exec.Cmd, variables ...string) (p *Process, ready <-chan string, err error) {
	cmd.Env = append(Environment(), variables...)
	addr := make(chan string, 1)
	p, err = Start(cmd, syscall.SIGKILL, func(line string) {
		if address := ReadyAddress(line); address != "" {
			select {
			case addr <- address:
			default:
			}
		}
	})

	return p, addr, err
}

// ParentFlag returns the flag of "seqd serve" that makes a child of this process stop when this process exits. Unlike
// DiesWithParent, it works on every platform.
func ParentFlag() string { return "--parent-pid=" + strconv.Itoa(os.Getpid()) }

// Environment returns the environment for a seqd child process. It is this process's environment without the SEQD_
// variables, plus SEQD_SOCKET_DIR=off. That setting stops the server from creating a Unix socket in a system
// directory by default.
func Environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "SEQD_") })
	return append(env, "SEQD_SOCKET_DIR=off")
}
