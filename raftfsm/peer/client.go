package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"seqd/protocol/sqlstate"
)

// bulkBody is the longest request that shares the connection with all others.
const bulkBody = 64 << 10

// Client calls one peer over one connection, which all callers share. It dials when the connection
// is first needed, and again after it broke. Long requests have a connection of their own, so that
// short ones don't wait behind them.
type Client struct {
	t      *Transport
	addr   string
	stream StreamType
	bulk   bool // this client is the one for long requests

	mu      sync.Mutex
	conn    *clientConn
	attempt *attempt // under way, or nil
}

// attempt is one attempt to dial. All who need the connection wait for the same one.
type attempt struct {
	done chan struct{}
	conn *clientConn
	err  error
}

// Call asks the peer's handler, and waits for the answer for as long as ctx allows. The error is
// the handler's own as *sqlstate.Error, or it is ErrNotSent or ErrLost. When ctx ends, Call takes
// the request back if it is still queued. Otherwise it makes the handler's ctx end.
func (c *Client) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a request of %d bytes to another node exceeds the limit of %d bytes", len(body), MaxBody).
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
			continue // the connection broke before the call was queued: dial again
		}
		return reply, err
	}
}

// connection returns the open connection, or waits for one to be dialled.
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
	conn, err := c.t.dial(c.addr, c.stream, handshakeTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempt, c.conn = nil, nil
	if err == nil {
		a.conn = newClientConn(conn)
		if c.t.spawn(a.conn.run) {
			c.conn = a.conn
		} else {
			_ = conn.Close()
			a.conn, err = nil, ErrClosed
		}
	}
	a.err = err
	close(a.done)
}

// clientConn is one connection as the caller sees it.
type clientConn struct {
	*link
	lastID uint64           // guarded by link.mu, as calls is
	calls  map[uint64]*call // the calls that wait for a reply, by ID
	free   sync.Pool        // of *call
}

type call struct {
	done  chan struct{} // gets a value when reply and err are set
	place uint64        // where its frame begins in the stream, see link.put
	reply []byte
	err   error
}

// errStale: the connection was broken before the call was queued.
var errStale = errors.New("stale connection")

func newClientConn(conn net.Conn) *clientConn {
	return &clientConn{
		link: newLink(conn), calls: map[uint64]*call{},
		free: sync.Pool{New: func() any { return &call{done: make(chan struct{}, 1)} }},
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
	case errGivenUp:
		return nil, notSent(ctx.Err())
	default:
		return nil, errStale
	}
	k := c.free.Get().(*call)
	c.lastID++
	id := c.lastID
	k.place = c.put(frameCall, kind, id, body)
	c.calls[id] = k
	c.mu.Unlock()
	c.ring()

	select {
	case <-k.done:
	case <-ctx.Done():
		if err := c.giveUp(id, k, ctx.Err()); err != nil {
			return nil, err
		}
		<-k.done // it was answered at that moment
	}
	reply, err := k.reply, k.err
	k.reply, k.err = nil, nil
	c.free.Put(k)
	return reply, err
}

// giveUp ends a call whose ctx ended. nil means that it was answered meanwhile.
func (c *clientConn) giveUp(id uint64, k *call, cause error) error {
	c.mu.Lock()
	if c.calls[id] != k {
		c.mu.Unlock()
		return nil
	}
	delete(c.calls, id)
	back := c.takeBack(k.place)
	if !back {
		// This frame may exceed the queue's limit: it is small, and must not wait.
		c.put(frameCancel, 0, id, nil)
	}
	c.mu.Unlock()
	c.free.Put(k)
	if back {
		return notSent(cause)
	}
	c.ring()
	return lost(cause)
}

// run reads replies until the connection breaks, and then fails what waits.
func (c *clientConn) run() {
	var wg sync.WaitGroup
	wg.Go(func() { c.fail(c.write()) })
	wg.Go(func() { c.watch(pingEvery, deadAfter, true) })
	c.fail(c.read())
	wg.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	for id, k := range c.calls {
		delete(c.calls, id)
		if k.place < c.taken {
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
			failed, f.body = e, nil
		case framePong:
			continue
		default:
			return fmt.Errorf("%w: type %d from the side that answers", errFrame, byte(f.typ))
		}
		c.mu.Lock()
		k := c.calls[f.id]
		if k != nil {
			delete(c.calls, f.id)
		}
		c.mu.Unlock()
		if k != nil { // else the caller has given up
			k.reply, k.err = f.body, failed
			k.done <- struct{}{}
		}
	}
}

func notSent(cause error) error { return fmt.Errorf("%w: %w", ErrNotSent, cause) }

func lost(cause error) error { return fmt.Errorf("%w: %w", ErrLost, cause) }
