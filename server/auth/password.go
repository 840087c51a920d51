package auth

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/scram"
	"seqd/protocol/sqlstate"
	"seqd/server/hba"
)

// rolePassword authenticates the client with a SCRAM exchange or a cleartext password, as the rule requires.
func (c *conversation) rolePassword(ctx context.Context) error {
	c.client.Conn.HandOff()
	exchange := c.sasl
	if c.rule.Method == hba.Password {
		exchange = c.cleartext
	}
	if err := exchange(ctx, c.verifier()); err != nil {
		return err
	}

	c.identified(c.client.Startup.User)
	return nil
}

// verifier returns the user's SCRAM verifier, like PostgreSQL's get_role_password. If the user has no usable
// password, the method sets c.reason, which makes the login fail later. For a user without a verifier, it returns a
// fake one, so that the exchange looks normal to the client until the end.
func (c *conversation) verifier() scram.Verifier {
	user := c.client.Startup.User
	role, ok := c.role(user)
	verifier, isVerifier := scram.ParseVerifier(role.Verifier)
	switch {
	case !ok:
		c.reason = `Role "` + user + `" does not exist.`
	case role.Verifier == "":
		c.reason = `User "` + user + `" has no password assigned.`
	case !isVerifier:
		c.reason = `User "` + user + `" does not have a valid SCRAM secret.`
	case role.Expired:
		c.reason = `User "` + user + `" has an expired password.`
		return verifier
	default:
		return verifier
	}

	return scram.Mock(c.cfg.MockSecret(), user)
}

func (c *conversation) role(user string) (Role, bool) {
	if c.cfg.Roles == nil {
		return Role{}, false
	}
	return c.cfg.Roles.Role(user, time.Now())
}

// checkThrottled runs the given password check under the rate limit on password guessing. If a reason for refusing
// the client has already been recorded in c.reason, even a correct password is treated as wrong.
func (c *conversation) checkThrottled(ctx context.Context, check func() (bool, error)) error {
	doomed := c.reason != ""
	var broken error
	err := c.throttle.attempt(ctx, c.addr, c.client.Startup.User, func() bool {
		ok, err := check()
		broken = err
		return ok && !doomed && err == nil
	})
	switch {
	case broken != nil:
		return broken
	case err == errWrong:
		if !doomed {
			c.reason = `Password does not match for user "` + c.client.Startup.User + `".`
		}
		return c.failed(c.reason)
	}

	return err
}

// cleartext requests and checks a cleartext password, like PostgreSQL's CheckPasswordAuth. Unlike PostgreSQL, it
// refuses to do so over an unencrypted TCP connection.
func (c *conversation) cleartext(ctx context.Context, verifier scram.Verifier) error {
	if c.addr.IsValid() && c.client.Conn.TLS() == nil {
		return sqlstate.Fatalf(sqlstate.InvalidAuthorization,
			"password authentication requires an encrypted connection").
			WithHint("Connect with sslmode=verify-full, or use scram-sha-256 in pg_hba.conf.")
	}

	password, err := c.askCleartext()
	if err != nil {
		return err
	}

	return c.checkCleartext(ctx, verifier, password)
}

// askCleartext requests a cleartext password, and returns it.
func (c *conversation) askCleartext() (string, error) {
	answer, err := c.ask(&pgproto3.AuthenticationCleartextPassword{}, pgproto3.AuthTypeCleartextPassword)
	if err != nil {
		return "", err
	}

	password := answer.(*pgproto3.PasswordMessage).Password
	if password == "" {
		return "", sqlstate.Fatalf(sqlstate.InvalidPassword, "empty password returned by client")
	}

	return password, nil
}

// checkCleartext checks a cleartext password under the rate limit.
func (c *conversation) checkCleartext(ctx context.Context, verifier scram.Verifier, password string) error {
	return c.checkThrottled(ctx, func() (bool, error) {
		c.computing <- struct{}{}
		defer func() { <-c.computing }()
		return verifier.Matches(password), nil
	})
}

// sasl authenticates the client with SCRAM, like PostgreSQL's CheckSASLAuth.
func (c *conversation) sasl(ctx context.Context, verifier scram.Verifier) error {
	var binding []byte
	if t := c.client.Conn.TLS(); t != nil {
		binding = scram.EndPoint(t.Certificate)
	}

	final, exchange, err := c.proof(verifier, binding)
	if err != nil {
		return err
	}

	var proof []byte
	err = c.checkThrottled(ctx, func() (bool, error) {
		proof, err = exchange.Final(final)
		return proof != nil, err
	})
	if err == nil {
		c.client.Conn.Send(&pgproto3.AuthenticationSASLFinal{Data: proof})
	}

	return err
}

// iterationCost is the approximate time that a client needs for one PBKDF2 iteration.
const iterationCost = time.Microsecond

// proof runs the SCRAM exchange up to the client-final-message, and returns that message. The message contains the
// client's proof that it knows the password.
func (c *conversation) proof(verifier scram.Verifier, binding []byte) ([]byte, *scram.Exchange, error) {
	answer, err := c.ask(&pgproto3.AuthenticationSASL{AuthMechanisms: scram.Mechanisms(binding)}, pgproto3.AuthTypeSASL)
	if err != nil {
		return nil, nil, err
	}

	initial := answer.(*pgproto3.SASLInitialResponse)
	// If package x509 does not know the certificate's signature algorithm, pgx cannot compute the binding data. It
	// then claims that the server does not support channel binding. Do not reject that as a downgrade attack.
	if binding != nil && initial.AuthMechanism == scram.SHA256 &&
		c.client.Conn.TLS().Certificate.SignatureAlgorithm == x509.UnknownSignatureAlgorithm {
		binding = nil
	}

	exchange, err := scram.NewExchange(verifier, initial.AuthMechanism, binding)
	if err != nil {
		return nil, nil, err
	}

	first := initial.Data
	if len(first) == 0 { // no initial response; the client-first-message follows an empty challenge
		first, err = c.challenge(nil)
		if err != nil {
			return nil, nil, err
		}
	}

	challenge, err := exchange.First(first)
	if err != nil {
		return nil, nil, err
	}

	done, err := c.client.AcquireSlot(time.Duration(verifier.Iterations) * iterationCost)
	if err != nil {
		return nil, nil, err
	}
	defer done()

	final, err := c.challenge(challenge)
	return final, exchange, err
}

func (c *conversation) challenge(data []byte) ([]byte, error) {
	answer, err := c.ask(&pgproto3.AuthenticationSASLContinue{Data: data}, pgproto3.AuthTypeSASLContinue)
	if err != nil {
		return nil, err
	}
	return answer.(*pgproto3.SASLResponse).Data, nil
}

// ask sends an authentication request and waits for the client's response.
func (c *conversation) ask(request pgproto3.BackendMessage, kind uint32) (pgproto3.FrontendMessage, error) {
	c.client.Conn.Send(request)
	if err := c.client.Conn.Flush(); err != nil {
		return nil, err
	}
	return c.client.Conn.ReceivePassword(kind)
}
