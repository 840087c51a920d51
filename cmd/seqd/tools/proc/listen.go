package proc

import (
	"fmt"
	"net"
	"os/exec"
	"syscall"
	"time"
)

// listenTimeout bounds the start of a server, also on a machine that is busy with much else.
const listenTimeout = time.Minute

// FreePort returns a port of 127.0.0.1 on which nobody listens at the moment.
func FreePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port, nil
}

// StartListening starts a server, to be killed if this process dies first, and waits until it accepts
// connections on a port of 127.0.0.1. After an error nothing is left running.
func StartListening(cmd *exec.Cmd, port int) (*Process, error) {
	p, err := Start(cmd, syscall.SIGKILL, nil)
	if err != nil {
		return nil, err
	}
	for timeout := time.After(listenTimeout); ; {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			_ = c.Close()
			return p, nil
		}
		select {
		case <-p.Done():
			return nil, fmt.Errorf("%s exited during startup\n%s", cmd.Path, p.Tail())
		case <-timeout:
			_ = p.End(syscall.SIGKILL, listenTimeout)
			return nil, fmt.Errorf("%s is not accepting connections: %w\n%s", cmd.Path, err, p.Tail())
		case <-time.After(10 * time.Millisecond):
		}
	}
}
