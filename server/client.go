package server

import (
	"crypto/rand"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// Client is one connection whose start-up packet has been read.
type Client struct {
	Conn    *wire.Conn
	Startup *wire.Startup // nil after Handler.Begin
	user    string
	// PID and Secret are for BackendKeyData. PID is 0 during authentication.
	PID    uint32
	Secret []byte

	// turn and displaced do the work of Turn and Displaced. They are set during authentication
	// only.
	turn      func(cost time.Duration) (func(), error)
	displaced func() bool

	mu          sync.Mutex
	onCancel    func()
	onTerminate func(cause *sqlstate.Error)
	cause       *sqlstate.Error // why the client was terminated; nil: it was not
}

func newClient(conn *wire.Conn, startup *wire.Startup) *Client {
	secret := make([]byte, startup.SecretLen())
	rand.Read(secret) // never fails
	return &Client{Conn: conn, Startup: startup, user: startup.User, Secret: secret}
}

// Turn waits until it is the client's turn to prove who it is. Only some clients do so at a time,
// see perProcessor. cost is roughly the processor time that the proof takes the client. The caller
// must call done when the proof has arrived.
func (c *Client) Turn(cost time.Duration) (done func(), err error) { return c.turn(cost) }

// Displaced tells, during authentication, whether the server has closed the connection to make room
// for others. The server has then logged that, so the Authenticator need not.
func (c *Client) Displaced() bool { return c.displaced != nil && c.displaced() }

// OnCancel sets the func that is called for a CancelRequest. It is called from another goroutine,
// possibly when no statement is running, and must not wait.
func (c *Client) OnCancel(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onCancel = f
}

// OnTerminate sets a func that is called when the session has to end. If
// the client is terminated already, f is called at once. It must not wait. Afterwards Receive fails
// with a timeout instead of waiting (wire.Conn.Interrupt).
func (c *Client) OnTerminate(f func(cause *sqlstate.Error)) {
	c.mu.Lock()
	c.onTerminate = f
	cause := c.cause
	c.mu.Unlock()
	if cause != nil {
		f(cause)
	}
}

func (c *Client) cancel() {
	c.mu.Lock()
	f := c.onCancel
	c.mu.Unlock()
	if f != nil {
		f()
	}
}

// terminate makes the session end. Only the first call has an effect.
func (c *Client) terminate(cause *sqlstate.Error) {
	c.mu.Lock()
	if c.cause != nil {
		c.mu.Unlock()
		return
	}
	c.cause = cause
	f := c.onTerminate
	c.mu.Unlock()
	if f != nil {
		f(cause)
	}
	c.Conn.Interrupt()
}
