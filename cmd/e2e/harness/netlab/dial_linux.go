package netlab

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// DialLocal connects to a port of 127.0.0.1 in a node's namespace, as a program on the node's machine would.
func (l *Lab) DialLocal(ctx context.Context, node, port int) (conn net.Conn, err error) {
	ns, err := os.Open("/var/run/netns/" + l.namespace(node))
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread stays locked, so no other goroutine ever runs in the namespace.
		if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
		}
	}()
	<-done
	return conn, err
}
