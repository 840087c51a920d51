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
//
// referral.go describes how both checks are made on a system that hides the owners of TCP sockets.

// maxRefusals limits how many connections from other OS users may be open at once. Such a connection stays open
// only long enough to tell the peer why it is refused.
const maxRefusals = 16

// Errors about the OS user of a connection end with one of these remedies.
const (
	certificateAdvice = "connections between different OS users require certificates (--cluster-cert, --cluster-key, --cluster-ca)"
	useCertificates   = "use certificates at both ends (--cluster-cert, --cluster-key, --cluster-ca)"
)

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

	u, err := t.config.peerUser(ctx, raw)
	if err != nil {
		return err
	}

	return loopback.TrustUser(u, raw)
}

// refuseUser tells a caller that has failed checkCaller why it is refused, and closes the connection.
func (t *Transport) refuseUser(conn net.Conn, why error) {
	defer conn.Close()

	switch {
	case errors.Is(why, loopback.ErrClosed):
	case errors.Is(why, loopback.ErrHidden):
		// The caller may be a real node, so it gets its referral even if other users hold all of the slots.
		referral := t.referral()
		t.logRefusal(callerAddr(conn), referral)
		_, _ = conn.Write(appendRefusal(nil, referral.Reason)) // Best effort.
		t.awaitPreface(conn)                                   // Closing with unread data would reset the connection.
	default:
		t.config.OnRefusedUser(callerAddr(conn), why)
		if t.awaitPreface(conn) {
			_, _ = conn.Write(appendRefusal(nil, why.Error()+"; "+certificateAdvice)) // Best effort.
		}
	}
}

// awaitPreface reads the first message of a refused connection, and reports whether the caller speaks the protocol. It
// returns false at once if maxRefusals connections are waiting. If they counted toward the limit on concurrent
// handshakes instead, another user could lock out the real nodes by opening idle connections.
func (t *Transport) awaitPreface(conn net.Conn) bool {
	select {
	case t.refusing <- struct{}{}:
	default:
		return false
	}

	defer func() { <-t.refusing }()

	_, _, err := readPreface(conn)
	return err == nil || errors.Is(err, errWantsReferral)
}

// checkListener returns an error if the OS user that owns the other end of an outgoing connection is not trusted.
// The error may be a referral. It runs before the preface is sent.
func (t *Transport) checkListener(ctx context.Context, raw net.Conn, addr string) error {
	if t.skipsUserCheck() {
		return nil
	}

	u, err := t.config.peerUser(ctx, raw)
	switch {
	case errors.Is(err, loopback.ErrHidden) && ctx.Err() == nil:
		return askForReferral(raw, addr)
	case errors.Is(err, loopback.ErrClosed):
		// A busy port closes the connection as soon as it has sent a referral.
		_, answer := readAnswer(raw)
		if _, isReferral := referredTo(answer); isReferral {
			return answer
		}
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("timed out while checking which OS user the node runs as; possibly the node is hung (note: %s): %w",
			certificateAdvice, ctx.Err())
	case err != nil:
		return refusef("%v; %s", err, certificateAdvice)
	case u == loopback.Self() || u == loopback.Root:
		return nil
	case t.config.OnOtherUser != nil && loopback.Self() == loopback.Root:
		t.config.OnOtherUser(u)
		return nil
	}

	advice := certificateAdvice
	if t.config.OnOtherUser != nil {
		advice = "if this is the right node, run the command with sudo or as the node's user, because " + advice
	}

	return refusef("the node runs as user %s, but this process runs as user %s; %s", u, loopback.Self(), advice)
}
