package wire

import (
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/eventloop"
)

// Conn reads and writes the messages of one connection. It is not safe for concurrent use, except for Interrupt,
// Wake, Borrow, SetReadDeadline, PeerGone, PeerHasInput and Close, which any goroutine may call.
type Conn struct {
	net net.Conn // the accepted connection; with TLS, reads and writes go through a tls.Conn that wraps it
	// loop is the accepted connection if it is registered with the event loop. Otherwise it is nil, and a dedicated
	// goroutine waits for input.
	loop *eventloop.Conn
	cfg  Config
	in   input
	out  output
	tls  *TLS // nil if the connection is not encrypted

	beforeTLS struct { // callbacks set by BeforeTLS
		requested func()
		acquire   func() (done func(), err error)
	}

	*messages
	message  []byte            // raw bytes of the last message received
	encoding *charset.Encoding // client encoding; nil means UTF-8
	oversize bool              // the last message was larger than largeBuffer; see dropLargeMessage

	desynced bool // an invalid header was received, so the start of the next message is unknown
	rejected bool // a message has exceeded a limit, and was read to its end

	woken     atomic.Bool // set by Wake; cleared when Conn.Next returns because of that call
	deadlines struct {
		sync.Mutex
		interrupted bool
		blocked     bool // a goroutine is blocked in Next (only without an event loop)
	}
	closeOnce sync.Once
}

// messages holds one struct for each frequent message type. Receive reuses them to avoid allocating.
type messages struct {
	query    pgproto3.Query
	parse    pgproto3.Parse
	bind     pgproto3.Bind
	describe pgproto3.Describe
	execute  pgproto3.Execute
	close    pgproto3.Close
	copyData pgproto3.CopyData
}

// Owner is the session that uses a connection. Its methods are called on the goroutine that reads and writes.
type Owner = interface {
	// BeforeWait is called before any write that may block, with the number of bytes in the output buffer. It is
	// also called with 0 before each further part of a large message is read.
	BeforeWait(buffered int)
	// ReserveInput is called with the new size of the input buffer each time the buffer grows for a large message,
	// and with 0 when the buffer is released. If it returns an error, the message is discarded, and Receive fails.
	ReserveInput(bytes int) error
}

// SetOwner sets the connection's Owner.
func (c *Conn) SetOwner(o Owner) { c.out.owner = o }

// New returns a Conn that takes ownership of an accepted connection.
func New(conn net.Conn, cfg Config) *Conn {
	cfg = cfg.withDefaults()
	loop := eventloop.Adopt(conn)
	timeout := cfg.WriteTimeout
	if loop != nil {
		conn, timeout = loop, 0 // the event loop detects dead clients without a write deadline; see SetKeepAlive
	}

	c := &Conn{
		net:  conn,
		loop: loop,
		cfg:  cfg,
		in:   newInput(conn, loop),
		out:  output{dst: conn, loop: loop, timeout: timeout},
	}
	c.SetKeepAlive(net.KeepAliveConfig{}, 0)
	return c
}

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.net.RemoteAddr() }

// NetConn returns the underlying connection, for example to look up the peer's credentials. The caller must not
// read from it or write to it. If there is an event loop, the result is an *eventloop.Conn.
func (c *Conn) NetConn() net.Conn { return c.net }

// LocalAddr returns the server address that the client connected to.
func (c *Conn) LocalAddr() net.Addr { return c.net.LocalAddr() }

// SetReadDeadline sets the time at which Receive stops waiting and returns os.ErrDeadlineExceeded. A zero time
// means no deadline. No input is lost on a timeout: if part of a message has arrived, the next Receive continues
// with that message. SetReadDeadline has no effect after Interrupt.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.deadlines.Lock()
	defer c.deadlines.Unlock()
	if c.deadlines.interrupted {
		return nil
	}
	return c.net.SetReadDeadline(t)
}

// Interrupt makes current and future calls to Receive return os.ErrDeadlineExceeded instead of blocking. Unlike a
// deadline, it is permanent, so a concurrent SetReadDeadline cannot overwrite it. Writes still work, but do not
// wait for a client that is not reading. Without an event loop, they wait for at most interruptedWriteTimeout.
func (c *Conn) Interrupt() {
	c.deadlines.Lock()
	defer c.deadlines.Unlock()

	c.deadlines.interrupted = true
	if c.loop != nil {
		c.loop.InterruptWrites()
	} else {
		c.out.interrupted.Store(true)
		_ = c.net.SetWriteDeadline(time.Now().Add(interruptedWriteTimeout))
	}

	_ = c.net.SetReadDeadline(aLongTimeAgo) // fails only if the connection is closed
}

// interruptedWriteTimeout limits each write after Interrupt if there is no event loop. A deadline in the past would
// also fail the writes that need not wait, such as the session's last error.
const interruptedWriteTimeout = 5 * time.Second

// aLongTimeAgo is a deadline in the past, used to interrupt a blocked read.
var aLongTimeAgo = time.Unix(1, 0)

// Close closes the connection and discards unflushed output. Further calls do nothing and return nil. Hangup must still
// be called to release the file descriptor.
func (c *Conn) Close() (err error) {
	c.closeOnce.Do(func() {
		c.Interrupt()
		err = c.net.Close()
	})
	return err
}

// Limits on the time that Hangup spends draining unread input, and on the number of bytes that it drains.
const (
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 256 << 10
)

// Hangup flushes the output, closes the connection and releases its resources. It must be called by the goroutine
// that reads from the connection. The Conn cannot be used afterward.
//
// After an invalid header or a rejected message, the client is probably still sending. Closing a socket with unread
// input makes the kernel reset the connection, and the client may then lose the error message. To avoid that, Hangup
// first closes only the write side, and discards input for a while.
func (c *Conn) Hangup() error {
	err := c.Flush()
	if err == nil {
		c.sendCloseNotify()
	}

	if err == nil && (c.desynced || c.rejected) {
		c.linger()
	}

	c.in.release()
	err = errors.Join(err, c.Close())
	if c.loop != nil {
		c.loop.Release()
	}

	return err
}

// linger closes the write side, and discards input until EOF or a limit.
func (c *Conn) linger() {
	half, ok := c.net.(interface{ CloseWrite() error })
	halfClosed := ok && half.CloseWrite() == nil

	wait, limit := lingerTime, int64(lingerBytes)
	if c.rejected { // The client may send the whole rest of a pipeline or a COPY before it looks for a response.
		wait, limit = discardChunkTimeout, math.MaxInt64
	} else if !halfClosed {
		return
	}

	_ = c.net.SetReadDeadline(time.Now().Add(wait))
	_, _ = io.CopyN(io.Discard, c.net, limit) // stops at EOF, the deadline or the size limit; none is an error
}

// IsTimeout reports whether err means that Receive was stopped by a deadline or by Interrupt.
func IsTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }
