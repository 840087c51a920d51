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

// StartSeqd starts a seqd process with the environment returned by Environment. The process is killed if this one
// exits first. When it is ready, its client address is sent on ready.
func StartSeqd(cmd *exec.Cmd) (p *Process, ready <-chan string, err error) {
	cmd.Env = Environment()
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

// Environment returns this process's environment without the SEQD_ variables. It also disables the Unix socket, so
// that the server creates none in a system directory unless a flag requests it.
func Environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "SEQD_") })
	return append(env, "SEQD_SOCKET_DIR=off")
}
