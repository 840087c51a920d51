package proc

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// readyLine matches the line that seqd writes to stderr when it is ready, such as
//
//	seqd 0.1.0 ready: listening on 127.0.0.1:5433, data in ./seqd-data; try: psql -h 127.0.0.1 -p 5433 -U postgres
var readyLine = regexp.MustCompile(`^seqd \S+ ready: listening on ([^\s,]+),`)

// IsReadyLine reports whether a line of seqd's output says that the server is ready.
func IsReadyLine(line string) bool { return readyLine.MatchString(line) }

// StartSeqd starts a seqd process, setting its environment variables to the result of Environment(). The child is
// killed if this process exits first. When the server is ready, the address on which it accepts clients is sent on
// the returned channel.
func StartSeqd(cmd *exec.Cmd) (p *Process, ready <-chan string, err error) {
	return StartSeqdWith(cmd, Environment())
}

// StartSeqdWith is like StartSeqd, with the given environment.
func StartSeqdWith(cmd *exec.Cmd, env []string) (p *Process, ready <-chan string, err error) {
	cmd.Env = env
	addr := make(chan string, 1)
	p, err = Start(cmd, syscall.SIGKILL, func(line string) {
		if m := readyLine.FindStringSubmatch(line); m != nil {
			select {
			case addr <- m[1]:
			default:
			}
		}
	})
	return p, addr, err
}

// Environment returns the environment for a seqd child process. It is this process's environment without the SEQD_
// variables, plus SEQD_SOCKET_DIR=off. That setting stops the server from creating a Unix socket in a system
// directory by default.
func Environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "SEQD_") })
	return append(env, "SEQD_SOCKET_DIR=off")
}
