package eventloop

import "net"

// Acceptor is a listener whose connections are accepted by the pollers, so that no goroutine has to be woken for a
// new client.
type Acceptor interface {
	// AcceptAll calls accepted for each new connection. The callback must not block. AcceptAll returns the first
	// error from the listener or from the callback.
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
