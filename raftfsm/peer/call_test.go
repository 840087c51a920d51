package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/seeded"
)

func TestConcurrentCalls(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.Handle(StreamRPC, echo)
	ctx := soon(t)
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			c := a.Client(b.Addr(), StreamRPC)
			for j := range 100 {
				body := make([]byte, 8+(i*j)%3000)
				binary.BigEndian.PutUint64(body, uint64(i<<32|j))
				reply, err := c.Call(ctx, kindEcho, body)
				if err != nil || string(reply) != string(body) {
					t.Errorf("call %d/%d: %d bytes, %v", i, j, len(reply), err)
					return
				}
			}
		})
	}

	wg.Wait()
}

// Each reply reaches the right caller under concurrency, whether the FastHandler serves the call or passes it to a
// worker.
func TestFastHandler(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.Handle(StreamRPC, func(_ context.Context, _ Identity, _ byte, body []byte) ([]byte, error) {
		return append([]byte("full "), body...), nil
	})

	b.HandleFast(StreamRPC, func(_ Identity, _ byte, body, out []byte) ([]byte, bool) {
		out = append(append(out, "quick "...), body...)
		clear(body) // The FastHandler may modify the body.
		return out, len(body)%3 != 0
	})

	ctx := soon(t)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			for j := range 100 {
				body := bytes.Repeat([]byte{byte(i), byte(j)}, 1+(i*j)%2000)
				want := append([]byte("quick "), body...)
				if len(body)%3 == 0 {
					want = append([]byte("full "), make([]byte, len(body))...)
				}

				reply, err := a.Client(b.Addr(), StreamRPC).Call(ctx, kindEcho, body)
				if err != nil || !bytes.Equal(reply, want) {
					t.Errorf("call %d/%d: %d bytes, %v", i, j, len(reply), err)
					return
				}
			}
		})
	}

	wg.Wait()
}

// exactlyOne checks that err matches want and does not match other.
func exactlyOne(t *testing.T, err error, want, other error) {
	t.Helper()
	if !errors.Is(err, want) || errors.Is(err, other) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestCancelEndsTheHandler(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	begun := make(chan byte, 1)
	ended := make(chan error, 1)
	b.Handle(StreamRPC, func(ctx context.Context, _ Identity, kind byte, body []byte) ([]byte, error) {
		if kind == kindEcho {
			return body, ctx.Err()
		}
		begun <- kind
		<-ctx.Done()
		ended <- ctx.Err()
		return nil, ctx.Err()
	})

	c := a.Client(b.Addr(), StreamRPC)
	ctx, cancel := context.WithCancel(soon(t))
	result := make(chan error, 1)

	go func() {
		_, err := c.Call(ctx, kindBlock, nil)
		result <- err
	}()

	<-begun
	cancel()
	err := <-result
	exactlyOne(t, err, ErrLost, ErrNotSent)

	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}

	// The connection and the worker serve later calls with a fresh context.
	for range 10 {
		if reply, err := c.Call(soon(t), kindEcho, []byte("x")); string(reply) != "x" || err != nil {
			t.Error(string(reply), err)
		}
	}

	_, err = c.Call(ctx, kindEcho, nil)
	exactlyOne(t, err, ErrNotSent, ErrLost)
}

// pipe returns a client connection and its remote end, which the test controls.
func pipe(t *testing.T) (*clientConn, net.Conn) {
	near, far := net.Pipe()
	c := newClientConn(near)
	t.Cleanup(func() {
		_ = near.Close()
		_ = far.Close()
	})

	return c, far
}

// If the peer reads nothing, the writer holds the first call, which may have been sent. The later calls are still
// queued and were not sent.
func TestQueuedCallsAreReportedAsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := pipe(t)
		go c.run()
		results := make([]chan error, 4)
		ctx, cancel := context.WithCancel(t.Context())
		for i := range results {
			results[i] = make(chan error, 1)
			ctx := ctx
			if i != 1 {
				ctx = t.Context()
			}

			go func() {
				_, err := c.call(ctx, kindEcho, []byte("body"))
				results[i] <- err
			}()

			synctest.Wait()
		}

		// A call that is canceled while queued is retracted.
		cancel()
		err := <-results[1]
		exactlyOne(t, err, ErrNotSent, ErrLost)

		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}

		c.fail(errors.New("cut"))
		exactlyOne(t, <-results[0], ErrLost, ErrNotSent)
		exactlyOne(t, <-results[2], ErrNotSent, ErrLost)
		exactlyOne(t, <-results[3], ErrNotSent, ErrLost)

		if _, err := c.call(t.Context(), kindEcho, nil); err != errStale {
			t.Error(err)
		}
	})
}

// A retracted call arrives as frameRetracted, and the call after it is unaffected.
func TestRetractedCallIsNotExecuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, far := pipe(t)
		go c.run()
		ctx, cancel := context.WithCancel(t.Context())
		replies := make(chan string, 3)

		call := func(ctx context.Context, body string) {
			reply, err := c.call(ctx, kindEcho, []byte(body))
			if err != nil {
				reply = []byte("error")
			}
			replies <- string(reply)
		}

		go call(t.Context(), "first")
		synctest.Wait()
		go call(ctx, "second")
		synctest.Wait()
		go call(t.Context(), "third")
		synctest.Wait()
		cancel()

		if r := <-replies; r != "error" {
			t.Errorf("the second call: %q", r)
		}

		seen := make(chan string, 3) // The handlers run concurrently.
		served := make(chan struct{})
		go func() {
			defer close(served)
			_ = serveConn(t.Context(), far, handlers{
				full: func(_ context.Context, _ Identity, _ byte, body []byte) ([]byte, error) {
					seen <- string(body)
					return body, nil
				},
			}, Identity{})
		}()

		got := map[string]bool{<-replies: true, <-replies: true}
		if !got["first"] || !got["third"] {
			t.Error(got)
		}

		c.fail(errors.New("cut"))
		<-served
		if len(seen) != 2 {
			t.Errorf("%d calls were executed, want 2", len(seen))
		}
	})
}

// A connection to a silent peer is closed, but one to a peer that answers pings stays open.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, far := pipe(t)
		go c.run()

		go func() {
			r := newFrameReader(far)
			for {
				if _, err := r.next(); err != nil {
					return
				}
			}
		}()

		start := time.Now()
		_, err := c.call(t.Context(), kindEcho, nil)
		exactlyOne(t, err, ErrLost, ErrNotSent)

		if took := time.Since(start); took != deadAfter {
			t.Errorf("given up after %s, want %s", took, deadAfter)
		}
	})

	synctest.Test(t, func(t *testing.T) {
		c, far := pipe(t)
		go c.run()
		served := make(chan struct{})

		go func() {
			defer close(served)
			_ = serveConn(t.Context(), far, handlers{
				full: func(context.Context, Identity, byte, []byte) ([]byte, error) {
					time.Sleep(10 * deadAfter)
					return nil, nil
				},
			}, Identity{})
		}()

		if _, err := c.call(t.Context(), kindEcho, nil); err != nil {
			t.Error(err)
		}

		// An idle connection stays open. The server side also detects a client that disappears silently.
		time.Sleep(10 * deadAfter)
		if c.isBroken() {
			t.Error("an idle connection was closed as broken")
		}

		c.fail(errors.New("cut"))
		<-served
	})

	synctest.Test(t, func(t *testing.T) {
		_, far := pipe(t)
		start := time.Now()
		err := serveConn(t.Context(), far, handlers{full: echo}, Identity{})
		if took := time.Since(start); !errors.Is(err, errSilent) || took != deadAfter {
			t.Errorf("%v after %s", err, took)
		}
	})
}

// Callers block while the queue is full, until their context is done.
func TestFullQueueBlocksCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := pipe(t)
		go c.run()
		for range 3 {
			go func() { _, _ = c.call(t.Context(), kindEcho, make([]byte, queuedMax)) }()
			synctest.Wait()
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		_, err := c.call(ctx, kindEcho, nil)
		exactlyOne(t, err, ErrNotSent, ErrLost)

		c.mu.Lock()
		if queued := len(c.out); queued > queuedMax+headerSize {
			t.Errorf("%d bytes are queued", queued)
		}
		c.mu.Unlock()

		c.fail(errors.New("cut"))
	})
}

// Under random connection failures, a call reported as not sent was never executed, and a call with a reply was
// executed.
func TestNotSentWasNotExecuted(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	var mu sync.Mutex
	done := map[uint64]int{}

	b.Handle(StreamRPC, func(_ context.Context, _ Identity, _ byte, body []byte) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		done[binary.BigEndian.Uint64(body)]++
		return body[:8], nil
	})

	c := a.Client(b.Addr(), StreamRPC)
	stop := make(chan struct{})

	// Each cut waits for an answer. On a slow machine, the cuts would otherwise end every connection in its handshake.
	answered := make(chan struct{})
	var cutter, callers sync.WaitGroup
	seeds := seeded.New(t)
	random := seeded.Fork(seeds)

	cutter.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-answered:
			}

			time.Sleep(time.Duration(random.IntN(3000)) * time.Microsecond)
			side := a
			if random.IntN(2) == 0 {
				side = b
			}

			side.mu.Lock()
			for conn := range side.conns {
				_ = conn.closeRaw()
			}
			side.mu.Unlock()
		}
	})

	type outcome struct {
		id  uint64
		err error
	}

	outcomes := make(chan outcome, 32*200)
	for i := range 32 {
		random := seeded.Fork(seeds)
		callers.Go(func() {
			for j := range 200 {
				id := uint64(i<<32 | j)
				body := binary.BigEndian.AppendUint64(nil, id)
				if j%8 == 0 {
					body = append(body, make([]byte, 100_000)...)
				}

				ctx, cancel := context.WithCancel(context.Background())
				if j%5 == 0 {
					time.AfterFunc(time.Duration(random.IntN(500))*time.Microsecond, cancel)
				}

				_, err := c.Call(ctx, kindEcho, body)
				cancel()

				if err == nil {
					select {
					case answered <- struct{}{}:
					default:
					}
				}

				outcomes <- outcome{id, err}
			}
		})
	}

	callers.Wait()
	close(stop)
	cutter.Wait()
	_ = a.Close()
	_ = b.Close() // Close waits for all handlers to return.
	close(outcomes)

	count := map[string]int{}
	for o := range outcomes {
		n := done[o.id]
		switch {
		case o.err == nil:
			count["answered"]++
			if n != 1 {
				t.Errorf("call %x was answered but executed %d times, want once", o.id, n)
			}
		case errors.Is(o.err, ErrNotSent) == errors.Is(o.err, ErrLost):
			t.Errorf("call %x: %v", o.id, o.err)
		case errors.Is(o.err, ErrNotSent):
			count["not sent"]++
			if n != 0 {
				t.Errorf("call %x was reported as not sent (%v) but was executed", o.id, o.err)
			}
		default:
			count["lost"]++
			if n > 1 {
				t.Errorf("call %x was executed %d times, want at most once", o.id, n)
			}
		}
	}

	t.Log(count)
	for _, what := range []string{"answered", "not sent", "lost"} {
		if count[what] == 0 {
			t.Errorf("no call was %s, so that outcome was not tested", what)
		}
	}
}

// TestCloseFlushesReplies checks that the last replies of a closing Transport reach the caller.
func TestCloseFlushesReplies(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	const calls = 50
	var begun sync.WaitGroup
	begun.Add(calls)

	b.Handle(StreamRPC, func(ctx context.Context, _ Identity, _ byte, body []byte) ([]byte, error) {
		begun.Done()
		<-ctx.Done()
		return make([]byte, 100_000), nil
	})

	results := make(chan error, calls)
	for range calls {
		go func() {
			reply, err := a.Client(b.Addr(), StreamRPC).Call(soon(t), kindEcho, nil)
			if err == nil && len(reply) != 100_000 {
				err = errors.New("cut short")
			}
			results <- err
		}()
	}

	begun.Wait()
	if err := b.Close(); err != nil {
		t.Error(err)
	}

	for range calls {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

// TestLastRepliesArriveDespiteUnreadInput checks that the last replies arrive even if the closing side has unread
// input.
func TestLastRepliesArriveDespiteUnreadInput(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	gone := make(chan struct{})
	go func() {
		defer close(gone)

		conn, err := l.Accept()
		if err != nil {
			t.Error(err)
			return
		}

		_, _ = conn.Write(make([]byte, 1<<20))
		linger(conn, time.Minute)
		_ = conn.Close()
	}()

	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte("nobody reads this")); err != nil {
		t.Error(err)
	}

	time.Sleep(10 * time.Millisecond) // Let the input arrive.
	if b, err := io.ReadAll(conn); err != nil || len(b) != 1<<20 {
		t.Errorf("%d bytes, %v", len(b), err)
	}

	_ = conn.Close()
	<-gone
}
