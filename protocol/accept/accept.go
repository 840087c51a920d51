// Package accept classifies the errors of net.Listener.Accept, so that a port stays open after an error
// that a retry can overcome.
package accept

import (
	"errors"
	"net"
	"slices"
	"syscall"
)

// Transient reports whether the caller should call Accept again after a delay.
//
// No list of transient errors can be complete: accept(2) on Linux also returns network errors of the new
// connection, and firewalls and security modules add their own. Transient therefore accepts every system call
// error, except those that mean that the descriptor is not a listening socket.
func Transient(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && !slices.Contains([]syscall.Errno{syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK}, errno)
}

// Exhausted reports whether Accept failed because file descriptors or memory ran out.
func Exhausted(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains([]syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM}, errno)
}

// ForHTTP wraps a listener so that an http.Server retries Accept after every transient error. Without the wrapper,
// most transient errors would stop the server.
func ForHTTP(l net.Listener) net.Listener { return httpListener{l} }

type httpListener struct{ net.Listener }

// Accept implements net.Listener.
func (l httpListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if Transient(err) {
		err = temporary{err}
	}
	return conn, err
}

// temporary is a net.Error that net/http retries.
type temporary struct{ error }

// Temporary implements net.Error.
func (temporary) Temporary() bool { return true }

// Timeout implements net.Error.
func (temporary) Timeout() bool { return false }
