package server

import (
	"crypto/rand"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/protocol/wire"
)

// Client is a connection whose startup packet has been read.
type Client struct {
	Conn    *wire.Conn
	Startup *wire.Startup // nil after Handler.Begin has succeeded
	user    string
	class   Class
	// SystemUser is the authentication method and the authenticated identity, separated by a colon. It is empty if
	// the client did not have to authenticate.
	SystemUser string
	// PID and Secret are sent in BackendKeyData. PID is 0 during authentication.
	PID    uint32
	Secret []byte

	// These functions implement the methods AcquireSlot and Displaced. They are non-nil only during authentication.
	acquireSlot func(cost time.Duration) (func(), error)
	displaced   func() bool

	mu          sync.Mutex
	onCancel    func()
	drainer     Drainer // nil unless the session is a Drainer
	onTerminate func(cause *sqlstate.Error)
	cause       *sqlstate.Error // reason for termination; nil if the client has not been terminated
}

func newClient(conn *wire.Conn, startup *wire.Startup) *Client {
	secret := make([]byte, startup.SecretLen())
	rand.Read(secret) // never fails
	return &Client{Conn: conn, Startup: startup, user: startup.User, Secret: secret}
}

// AcquireSlot waits until the client may compute its authentication proof. Only a limited number of clients may do
// so concurrently (see slotsPerCPU). The argument is an estimate of the CPU time that the client needs for the
// proof. The caller must call the returned function once the proof has arrived.
func (c *Client) AcquireSlot(cost time.Duration) (done func(), err error) { return c.acquireSlot(cost) }

// Displaced reports whether the server closed this connection because too many clients were logging in. The server
// logs such closures itself, so the Authenticator does not need to.
func (c *Client) Displaced() bool { return c.displaced != nil && c.displaced() }

// OnCancel sets the function to call when a CancelRequest arrives for this client. f runs on another goroutine,
// possibly while no statement is running, and must not block.
func (c *Client) OnCancel(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onCancel = f
}

// OnTerminate sets the function to call when the session must end. If the client has already been terminated, f is
// called immediately. f must not block. After termination, Receive returns a timeout error instead of blocking (see
// wire.Conn.Interrupt).
func (c *Client) OnTerminate(f func(cause *sqlstate.Error)) {
	c.mu.Lock()
	c.onTerminate = f
	cause := c.cause
	c.mu.Unlock()

	if cause != nil {
		f(cause)
	}
}

func (c *Client) setDrainer(d Drainer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drainer = d
}

// drain asks the session to end after its current requests. A session that cannot do so is terminated.
func (c *Client) drain() {
	c.mu.Lock()
	d := c.drainer
	c.mu.Unlock()

	if d == nil {
		c.terminate(adminShutdown())
		return
	}

	d.Drain()
}

func (c *Client) cancel() {
	c.mu.Lock()
	f := c.onCancel
	c.mu.Unlock()
	if f != nil {
		f()
	}
}

// terminate asks the session to end with the given error. Only the first call has an effect.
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
