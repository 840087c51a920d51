package proc

import (
	"fmt"
	"net"
	"os/exec"
	"syscall"
	"time"
)

// listenTimeout is how long a server may take to start. It allows for a heavily loaded machine.
const listenTimeout = time.Minute

// StartListening starts a server and waits until it accepts connections on the given port of 127.0.0.1. The server
// is killed if this process exits first. If StartListening fails, no process is left running.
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
			_ = p.Stop(syscall.SIGKILL, listenTimeout)
			return nil, fmt.Errorf("%s is not accepting connections: %w\n%s", cmd.Path, err, p.Tail())
		case <-time.After(10 * time.Millisecond):
		}
	}
}
