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
func (l *Lab) DialLocal(ctx context.Context, node, port int) (net.Conn, error) {
	return inNamespace("/var/run/netns/"+l.namespace(node), func() (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
	})
}

// ListenBeside listens on a TCP address in the network namespace of a process.
func ListenBeside(pid int, addr string) (net.Listener, error) {
	return inNamespace(fmt.Sprintf("/proc/%d/ns/net", pid), func() (net.Listener, error) {
		return net.Listen("tcp", addr)
	})
}

// inNamespace opens a socket in the network namespace that a file refers to.
func inNamespace[T any](path string, open func() (T, error)) (socket T, err error) {
	ns, err := os.Open(path)
	if err != nil {
		return socket, err
	}
	defer ns.Close()

	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread stays locked, so no other goroutine ever runs in the namespace.
		if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
			socket, err = open()
		}
	}()

	<-done
	return socket, err
}
