package peer

import (
	"context"
	"errors"
	"fmt"
	"net"

	"seqd/protocol/loopback"
)

// Without TLS, the cluster port accepts only local connections. They must come from root or from the OS user that
// runs this process.
//
// The dialing side also checks which OS user owns the listening socket. Another user could have bound the port
// first, in order to receive the Raft log or a backup, or to forge responses. A command that runs as root accepts
// the node of any user, so a script should run seqd backup as the server's user instead.

// maxRefusals limits how many connections from other OS users may be open at once. Such a connection stays open
// only long enough to tell the peer why it is refused.
const maxRefusals = 16

// certificateAdvice is appended to errors about a connection between different OS users.
const certificateAdvice = "connections between different OS users require certificates (--cluster-cert, --cluster-key, --cluster-ca)"

// skipsUserCheck reports whether the peer's OS user is irrelevant, because the Transport uses TLS or a custom
// Network.
func (t *Transport) skipsUserCheck() bool { return t.tls != nil || t.config.Network != nil }

// checkCaller returns an error if the OS user that opened an incoming connection is not allowed to use the port. It
// runs before anything is read from the connection.
func (t *Transport) checkCaller(raw net.Conn) error {
	if t.skipsUserCheck() {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
	defer cancel()
	return loopback.Trust(ctx, raw)
}

// refuseUser tells another OS user's process why it is refused, and closes the connection. These connections have
// their own limit, maxRefusals. If they counted toward the limit on concurrent handshakes, another user could lock
// out the real nodes by opening idle connections.
func (t *Transport) refuseUser(conn net.Conn, why error) {
	defer conn.Close()

	if errors.Is(why, loopback.ErrClosed) {
		return
	}

	t.config.OnRefusedUser(conn.RemoteAddr().String(), why)
	select {
	case t.refusing <- struct{}{}:
	default:
		return
	}

	defer func() { <-t.refusing }()

	if _, _, err := readPreface(conn); err != nil {
		return // Do not respond to a client that does not speak the protocol.
	}

	_, _ = conn.Write(appendRefusal(nil, why.Error()+"; "+certificateAdvice)) // Best effort.
}

// checkListener returns an error if the OS user that owns the other end of an outgoing connection is not trusted.
// It runs before anything is sent.
func (t *Transport) checkListener(ctx context.Context, raw net.Conn) error {
	if t.skipsUserCheck() {
		return nil
	}

	u, err := loopback.Peer(ctx, raw)
	switch {
	case errors.Is(err, loopback.ErrClosed):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("timed out while checking which OS user the node runs as; possibly the node is hung (note: %s): %w", certificateAdvice, ctx.Err())
	case err != nil:
		return refusef("%v; %s", err, certificateAdvice)
	case u == loopback.Self() || u == loopback.Root:
		return nil
	case t.config.OnOtherUser != nil && loopback.Self() == loopback.Root:
		t.config.OnOtherUser(u)
		return nil
	}

	return refusef("the node runs as user %s, but this process runs as user %s; %s", u, loopback.Self(), certificateAdvice)
}
