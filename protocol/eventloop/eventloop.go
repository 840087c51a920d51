package eventloop

import (
	"net"
	"runtime"
	"sync"
	"sync/atomic"
)

// Processors returns the number of CPUs available to the process. Use it instead of runtime.GOMAXPROCS, which the
// event loop changes.
var Processors = sync.OnceValue(func() int { return runtime.GOMAXPROCS(0) })

var ringDisabled, ringMade, oneProcAllowed atomic.Bool

// AllowOneProc lets the event loop start package oneproc. It must be called before Listen and Adopt.
func AllowOneProc() { oneProcAllowed.Store(true) }

// AvoidIOUring disables io_uring, so that the process makes no io_uring system calls. It must be called before
// Listen and Adopt.
func AvoidIOUring() { ringDisabled.Store(true) }

// UsesIOUring reports whether the event loop batches its reads and writes with io_uring. The result is valid
// after Listen.
func UsesIOUring() bool { return ringMade.Load() }

// Acceptor is a listener that accepts connections directly on the event loop's goroutines. This avoids waking
// another goroutine for each new client.
type Acceptor interface {
	// AcceptAll passes each new connection to the callback, which must not block. It returns the first error from
	// the listener or from the callback.
	AcceptAll(accepted func(net.Conn) error) error
}

// AcceptAll is like Acceptor.AcceptAll, but works with any listener.
func AcceptAll(l net.Listener, accepted func(net.Conn) error) error {
	if a, ok := l.(Acceptor); ok {
		return a.AcceptAll(accepted)
	}

	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		if err := accepted(conn); err != nil {
			return err
		}
	}
}
