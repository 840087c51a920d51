package eventloop

import "net"

// Acceptor is a listener whose connections are accepted directly on the event loop's goroutines, so that no other
// goroutine has to be woken for a new client.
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
