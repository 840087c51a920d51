package scram

import (
	"bytes"

	"github.com/xdg-go/scram"

	"seqd/protocol/sqlstate"
)

// SASL mechanism names.
const (
	SHA256     = "SCRAM-SHA-256"
	SHA256Plus = "SCRAM-SHA-256-PLUS"
)

// Mechanisms returns the SASL mechanisms to offer a client, in order of preference. The argument is the channel
// binding data from EndPoint, or nil for a connection without TLS.
func Mechanisms(binding []byte) []string {
	if binding == nil {
		return []string{SHA256}
	}
	return []string{SHA256Plus, SHA256}
}

// Exchange is the server side of one SCRAM authentication. If a method returns an error, the caller must send it to
// the client and close the connection.
type Exchange struct {
	conversation *scram.ServerConversation
	binding      []byte
	plus         bool   // the client selected SHA256Plus
	flag         byte   // the client's gs2-cbind-flag
	nonce        string // the client's nonce followed by the server's
}

// NewExchange starts a SCRAM exchange with the mechanism that the client selected. The channel binding data must be
// the same as was passed to Mechanisms, or nil to disable the check for a downgrade from SHA256Plus.
func NewExchange(v Verifier, mechanism string, binding []byte) (*Exchange, error) {
	e := &Exchange{binding: binding, plus: mechanism == SHA256Plus}
	if mechanism != SHA256 && (!e.plus || binding == nil) {
		return nil, sqlstate.Fatalf(sqlstate.ProtocolViolation,
			"client selected an invalid SASL authentication mechanism")
	}

	// Ignore the user name in the SCRAM message. As in PostgreSQL, the name in the startup packet is used.
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) {
		return scram.StoredCredentials{
			Salt:      string(v.Salt),
			Iters:     v.Iterations,
			StoredKey: v.StoredKey,
			ServerKey: v.ServerKey,
		}, nil
	})
	if err != nil {
		return nil, err
	}

	if binding == nil {
		e.conversation = server.NewConversation()
	} else {
		e.conversation = server.NewConversationWithChannelBinding(
			scram.ChannelBinding{Type: scram.ChannelBindingTLSServerEndpoint, Data: binding})
	}

	return e, nil
}

// First processes the client-first-message and returns the server's challenge.
func (e *Exchange) First(message []byte) ([]byte, error) {
	if err := e.checkFirst(message); err != nil {
		return nil, err
	}

	challenge, err := e.conversation.Step(string(message))
	if err != nil {
		return nil, unexpected(err)
	}

	e.nonce = challenge[len("r="):bytes.IndexByte([]byte(challenge), ',')]
	return []byte(challenge), nil
}

// Final processes the client-final-message. If the password is wrong, it returns nil and no error. Otherwise it
// returns the server-final-message, which proves to the client that the server has the verifier.
func (e *Exchange) Final(message []byte) ([]byte, error) {
	if err := e.checkFinal(message); err != nil {
		return nil, err
	}

	// checkFinal has ruled out every other failure, so an error here means that the proof is wrong.
	answer, err := e.conversation.Step(string(message))
	if err != nil || !e.conversation.Valid() {
		return nil, nil
	}

	return []byte(answer), nil
}

// unexpected returns the error for a message that passed this package's checks but was rejected by the library.
func unexpected(err error) *sqlstate.Error {
	e := malformed("The message is not a valid SCRAM message.")
	e.Cause = err
	return e
}

func malformed(format string, args ...any) *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.ProtocolViolation, "malformed SCRAM message").WithDetail(format, args...)
}
