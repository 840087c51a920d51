package wire

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/eventloop"
)

// Conn reads and writes the messages of one connection. Only one goroutine at a time may use it.
// Interrupt, Wake, Borrow, SetReadDeadline, PeerGone, PeerWaits and Close are exceptions: any goroutine
// may call them.
type Conn struct {
	net net.Conn // the accepted connection; with TLS, in and out use another one on top of it
	// loop is net if event loops wait for its client; nil: a goroutine does.
	loop *eventloop.Conn
	cfg  Config
	in   input
	out  output
	tls  *TLS // nil: the connection is not encrypted

	beforeTLS struct { // see BeforeTLS
		asked func()
		turn  func() (done func(), err error)
	}

	*messages
	message  []byte            // the bytes of the last message
	encoding *charset.Encoding // see SetEncoding
	oversize bool              // the last message was larger than a large buffer; see forget

	outOfStep bool // a header was broken, so it is unknown where the next message begins

	woken     atomic.Bool // Wake was called, and Next has not said so yet
	deadlines struct {
		sync.Mutex
		interrupted bool
		staying     bool // a goroutine waits in Next, since there is no event loop
	}
	closeOnce sync.Once
	closeErr  error
}

// messages has the values that Receive returns, one for each frequent kind. They are used again for
// each message, so that Receive does not allocate.
type messages struct {
	query    pgproto3.Query
	parse    pgproto3.Parse
	bind     pgproto3.Bind
	describe pgproto3.Describe
	execute  pgproto3.Execute
	close    pgproto3.Close
	copyData pgproto3.CopyData
}

// New returns a Conn for an accepted connection. From then on the Conn owns the connection.
func New(conn net.Conn, cfg Config) *Conn {
	cfg = cfg.withDefaults()
	loop, timeout := eventloop.Adopt(conn), cfg.WriteTimeout
	if loop != nil {
		conn, timeout = loop, 0 // it knows better when a client is gone: see SetKeepAlive
	}
	c := &Conn{net: conn, loop: loop, cfg: cfg, in: newInput(conn, loop), out: output{dst: conn, loop: loop, timeout: timeout}}
	c.SetKeepAlive(net.KeepAliveConfig{}, 0)
	return c
}

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.net.RemoteAddr() }

// NetConn is the connection itself, for questions to the system about its other end. Nobody
// but Conn may read from it or write to it.
func (c *Conn) NetConn() net.Conn { return c.net }

// LocalAddr returns the address that the client has connected to.
func (c *Conn) LocalAddr() net.Addr { return c.net.LocalAddr() }

// SetReadDeadline sets the time when Receive stops waiting and returns os.ErrDeadlineExceeded. A
// zero time means never. No input is lost: the next Receive continues even in the middle of a
// message. SetReadDeadline has no effect after Interrupt.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.deadlines.Lock()
	defer c.deadlines.Unlock()
	if c.deadlines.interrupted {
		return nil
	}
	return c.net.SetReadDeadline(t)
}

// Interrupt makes a Receive that waits return os.ErrDeadlineExceeded, and every later one that
// would have to wait. Unlike a deadline it can't be taken back. So a session that sets a deadline
// of its own at the same moment does not miss it. Writing still works, but does not wait for a client that
// does not read.
func (c *Conn) Interrupt() {
	c.deadlines.Lock()
	defer c.deadlines.Unlock()
	c.deadlines.interrupted = true
	if c.loop != nil {
		c.loop.Hurry()
	}
	_ = c.net.SetReadDeadline(aLongTimeAgo) // fails on a closed connection only
}

// aLongTimeAgo is a deadline that ends a read at once.
var aLongTimeAgo = time.Unix(1, 0)

// Close ends the connection. Output that was not flushed is lost. Only the first call has an
// effect. What the system keeps for the connection is only free after Hangup.
func (c *Conn) Close() error {
	c.closeOnce.Do(func() {
		c.Interrupt()
		c.closeErr = c.net.Close()
	})
	return c.closeErr
}

// These bound how long, and for how much input, Hangup waits for the client to stop sending.
const (
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 256 << 10
)

// Hangup flushes the output and closes the connection. The goroutine that reads must call it, and
// the Conn can't be used afterwards.
//
// After a broken header the client is probably still sending. If a connection is closed while there
// is unread input, the kernel resets it, and the client may lose the error message. So Hangup first
// closes only the output, and throws away what still comes, within bounds.
func (c *Conn) Hangup() error {
	err := c.Flush()
	if err == nil {
		c.sayGoodbyeTLS()
	}
	half, ok := c.net.(interface{ CloseWrite() error })
	if ok && c.outOfStep && err == nil && half.CloseWrite() == nil {
		_ = c.net.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, c.net, lingerBytes) // ends by EOF, deadline or size: all are fine
	}
	c.in.release()
	err = errors.Join(err, c.Close())
	if c.loop != nil {
		c.loop.Release()
	}
	return err
}

// IsTimeout tells whether err means that a deadline or Interrupt has ended a Receive.
func IsTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }
