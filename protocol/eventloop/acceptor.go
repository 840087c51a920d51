package eventloop

import "net"

// Acceptor is a listener for which the leaders accept, so that nobody is woken for a new client.
type Acceptor interface {
	// AcceptAll calls accepted for each connection, which must not wait. It returns the first error, its own or
	// that of accepted.
	AcceptAll(accepted func(net.Conn) error) error
}

// AcceptAll does what an Acceptor does, with any listener.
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
