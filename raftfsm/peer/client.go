package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"seqd/protocol/sqlstate"
)

// bulkBody is the maximum size in bytes of a request on the shared connection. Larger requests use a separate
// connection.
const bulkBody = 64 << 10

// directWrite is the maximum number of bytes that a caller writes itself. They fit into any empty socket buffer.
const directWrite = 2 << 10

// Client makes calls to one peer, multiplexed over a single connection. It dials on first use, and again after the
// connection breaks. Large requests use a second connection, so that they do not delay small ones.
type Client struct {
	t      *Transport
	addr   string
	stream StreamType
	bulk   bool // This is the client for large requests.

	mu      sync.Mutex
	conn    *clientConn
	attempt *attempt // The dial in progress, or nil.
}

// attempt is a connection attempt in progress. All callers that need the connection wait for the same attempt.
type attempt struct {
	done chan struct{}
	conn *clientConn
	err  error
}

// Call invokes the peer's handler and waits for the reply. An error from the handler is returned as
// *sqlstate.Error. A transport error wraps either ErrNotSent or ErrLost.
//
// If ctx is done first, Call stops waiting. A request that is still queued is withdrawn. If the request has already
// been sent, the handler's context is canceled.
func (c *Client) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"a request of %d bytes to another node exceeds the limit of %d bytes", len(body), MaxBody).
			WithHint("Split the transaction, or run it on the leader.")
	}
	if err := ctx.Err(); err != nil {
		return nil, notSent(err)
	}
	if len(body) > bulkBody && !c.bulk {
		return c.t.client(clientKey{c.addr, c.stream, true}).Call(ctx, kind, body)
	}

	for {
		conn, err := c.connection(ctx)
		if err != nil {
			return nil, notSent(err)
		}

		reply, err := conn.call(ctx, kind, body)
		if err == errStale {
			continue // The connection broke before the call was queued, so dial again.
		}

		return reply, err
	}
}

// Connect opens the connection to the peer unless it is already open. An error wraps ErrNotSent.
func (c *Client) Connect(ctx context.Context) error {
	if _, err := c.connection(ctx); err != nil {
		return notSent(err)
	}
	return nil
}

// Disconnect closes the open connection, if any, so that the next call resolves the address again.
func (c *Client) Disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		c.conn.fail(net.ErrClosed)
	}
}

// Answered reports whether the result of a call came from the peer, and is not a transport error.
func Answered(err error) bool { return !errors.Is(err, ErrNotSent) && !errors.Is(err, ErrLost) }

// connection returns the open connection, dialing a new one if necessary.
func (c *Client) connection(ctx context.Context) (*clientConn, error) {
	c.mu.Lock()
	if c.conn != nil && !c.conn.isBroken() {
		defer c.mu.Unlock()
		return c.conn, nil
	}

	a := c.attempt
	if a == nil {
		a = &attempt{done: make(chan struct{})}
		if !c.t.spawn(func() { c.dial(a) }) {
			c.mu.Unlock()
			return nil, ErrClosed
		}
		c.attempt = a
	}
	c.mu.Unlock()

	select {
	case <-a.done:
		return a.conn, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Client) dial(a *attempt) {
	conn, check, err := c.t.dialForCalls(c.addr, c.stream)
	c.mu.Lock()
	defer c.mu.Unlock()

	c.attempt = nil
	c.conn = nil
	if err == nil {
		a.conn = newClientConn(conn)
		a.conn.check = check
		if c.t.spawn(a.conn.run) {
			c.conn = a.conn
		} else {
			_ = conn.Close()
			a.conn = nil
			err = ErrClosed
		}
	}

	a.err = err
	close(a.done)
}

// clientConn is the calling side of a connection.
type clientConn struct {
	*link
	free  sync.Pool    // Pool of *call.
	check func() error // If set, it is called for each pong, and an error breaks the connection.

	// These fields are guarded by link.mu.
	lastID   uint64           // ID of the latest call.
	answered uint64           // Highest ID of a call to which the peer has replied.
	calls    map[uint64]*call // Calls that are waiting for a reply, by ID.
}

type call struct {
	done   chan struct{} // Receives a value when reply and err are set.
	offset uint64        // Offset of the call's frame in the stream; see link.put.
	reply  []byte
	err    error
}

// errStale means that the connection broke before the call was queued.
var errStale = errors.New("stale connection")

func newClientConn(conn net.Conn) *clientConn {
	return &clientConn{
		link:  newLink(conn),
		calls: map[uint64]*call{},
		free:  sync.Pool{New: func() any { return &call{done: make(chan struct{}, 1)} }},
	}
}

func (c *clientConn) isBroken() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

func (c *clientConn) call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	switch err := c.reserve(ctx.Done()); err {
	case nil:
	case errCanceled:
		return nil, notSent(ctx.Err())
	default:
		return nil, errStale
	}

	k := c.free.Get().(*call)
	c.lastID++
	id := c.lastID
	k.offset = c.put(frameCall, kind, id, body)
	c.calls[id] = k

	// If the peer has answered the previous call, it has read all earlier requests. A small write then cannot block,
	// and there is no other request to combine it with, so waking the writer goroutine would only add latency.
	if id > 1 && c.answered == id-1 && len(c.out) <= directWrite {
		c.unlockAndWrite()
	} else {
		c.mu.Unlock()
		c.wakeWriter()
	}

	select {
	case <-k.done:
	case <-ctx.Done():
		if err := c.abandon(id, k, ctx.Err()); err != nil {
			return nil, err
		}
		<-k.done // The reply arrived just as ctx was done.
	}

	reply := k.reply
	err := k.err
	k.reply = nil
	k.err = nil
	c.free.Put(k)
	return reply, err
}

// abandon cancels a call whose context is done, and returns the error to report for that call. It returns nil if it
// is too late to cancel because the reply has already arrived.
func (c *clientConn) abandon(id uint64, k *call, cause error) error {
	c.mu.Lock()
	if c.calls[id] != k {
		c.mu.Unlock()
		return nil
	}

	delete(c.calls, id)
	back := c.retract(k.offset)
	if !back {
		// Queue the cancel frame even if the send queue is full. The frame is small, and cancellation must not
		// block.
		c.put(frameCancel, 0, id, nil)
	}
	c.mu.Unlock()

	c.free.Put(k)
	if back {
		return notSent(cause)
	}

	c.wakeWriter()
	return lost(cause)
}

// run reads replies until the connection breaks, and then fails all pending calls.
func (c *clientConn) run() {
	var wg sync.WaitGroup
	wg.Go(func() { c.fail(c.write()) })
	wg.Go(func() { c.heartbeat(pingEvery, deadAfter, true) })
	c.fail(c.read())
	wg.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()

	for id, k := range c.calls {
		delete(c.calls, id)
		if k.offset < c.taken {
			k.err = lost(c.broken)
		} else {
			k.err = notSent(c.broken)
		}
		k.done <- struct{}{}
	}
}

func (c *clientConn) read() error {
	r := newFrameReader(c.link)
	for {
		f, err := r.next()
		if err != nil {
			return err
		}

		var failed error
		switch f.typ {
		case frameReply:
		case frameError:
			e, err := decodeError(f.body)
			if err != nil {
				return err
			}
			failed = e
			f.body = nil
		case framePong:
			if c.check != nil {
				if err := c.check(); err != nil {
					return err
				}
			}
			continue
		default:
			return fmt.Errorf("%w: unexpected frame type %d from the server", errFrame, byte(f.typ))
		}

		c.mu.Lock()
		c.answered = max(c.answered, f.id)

		k := c.calls[f.id]
		if k != nil {
			delete(c.calls, f.id)
		}
		c.mu.Unlock()

		if k != nil { // k is nil if the caller has abandoned the call.
			k.reply = f.body
			k.err = failed
			k.done <- struct{}{}
		}
	}
}

func notSent(cause error) error { return fmt.Errorf("%w: %w", ErrNotSent, cause) }

func lost(cause error) error { return fmt.Errorf("%w: %w", ErrLost, cause) }
