package peer

import (
	"context"
	"errors"
	"fmt"
	"net"

	"seqd/protocol/loopback"
)

// Without TLS, the cluster port accepts only local connections, and only from root and from the OS user that runs
// this process. The dialing side also checks the owner of the listening socket, because another user could have
// bound the port first. A node or tool that connected to such an impostor could leak the Raft log or a backup to
// it, or could trust its forged responses.

// maxRefusals limits how many refused connections from other OS users are kept open at once in order to send them
// the reason.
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

// refuseUser sends the reason for a refusal to another OS user's process and closes the connection. Such
// connections are limited separately, by maxRefusals. Otherwise another user could open idle connections until the
// limit on concurrent handshakes locked out the real nodes.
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
		return fmt.Errorf("no response: either the node is hung, or its OS user cannot be determined (in that case, %s): %w", certificateAdvice, ctx.Err())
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
