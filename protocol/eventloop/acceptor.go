package eventloop

import "net"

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
