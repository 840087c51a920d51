package accept

import (
	"errors"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// failing is a listener whose Accept returns the errors in order.
type failing struct {
	net.Listener
	errs []error
}

func (l *failing) Accept() (net.Conn, error) {
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, &net.OpError{Op: "accept", Net: "tcp", Err: err}
}

func (l *failing) Close() error { return nil }

func TestHTTPServerRetriesTransientErrors(t *testing.T) {
	for _, last := range []error{net.ErrClosed, syscall.EBADF, syscall.EINVAL} {
		synctest.Test(t, func(t *testing.T) {
			l := &failing{}
			for _, errno := range []syscall.Errno{syscall.EPROTO, syscall.EPERM, syscall.ENOBUFS} {
				l.errs = append(l.errs, os.NewSyscallError("accept4", errno))
			}

			l.errs = append(l.errs, last)
			began := time.Now() // virtual time
			if err := http.Serve(ForHTTP(l), nil); !errors.Is(err, last) {
				t.Errorf("Serve returned %v, want %v", err, last)
			}
			if time.Since(began) == 0 {
				t.Error("Serve retried without a delay")
			}
		})
	}
}
