//go:build linux

package eventloop

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func pair(t *testing.T) (client net.Conn, c *Conn) {
	t.Helper()

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}

	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}

	c = Adopt(accepted)
	if c == nil {
		t.Fatal("a socket was not adopted")
	}
	t.Cleanup(func() { _ = client.Close() })

	return client, c
}

// echo serves a connection. For each byte, it calls work and then sends the byte back, until the client
// disconnects.
type echo struct {
	*Conn
	work  func(*Conn, byte)
	ended chan struct{}
}

func (e *echo) serve() {
	var b [64]byte
	e.SetNonblocking(true)

	for !e.Disown(e.serve) {
		n, err := e.Read(b[:])
		if errors.Is(err, ErrWouldBlock) {
			continue
		}

		if err != nil {
			e.Release()
			close(e.ended)
			return
		}

		for _, x := range b[:n] {
			e.work(e.Conn, x)
		}

		if _, err := e.Write(b[:n]); err != nil {
			panic(err)
		}
	}
}

func startEcho(t *testing.T, work func(*Conn, byte)) (client net.Conn, e *echo) {
	client, c := pair(t)
	e = &echo{c, work, make(chan struct{})}
	go e.serve()
	return client, e
}

func ask(t *testing.T, client net.Conn, b byte) time.Duration {
	t.Helper()

	began := time.Now()
	_ = client.SetDeadline(began.Add(20 * time.Second))
	answer := []byte{b}

	_, err := client.Write(answer)
	if err == nil {
		_, err = io.ReadFull(client, answer)
	}
	if err != nil || answer[0] != b {
		t.Errorf("asked %d: %d, %v", b, answer[0], err)
	}

	return time.Since(began)
}

// TestBlockedOwnerDoesNotStallOthers checks that other connections are served while one owner is blocked or
// computing, whether or not it calls HandOff.
func TestBlockedOwnerDoesNotStallOthers(t *testing.T) {
	for name, wait := range map[string]func(c *Conn, until chan struct{}){
		"HandOff": func(c *Conn, until chan struct{}) {
			c.HandOff()
			<-until
		},
		"forgetful": func(_ *Conn, until chan struct{}) { <-until },
		"busy": func(_ *Conn, until chan struct{}) {
			for len(until) == 0 {
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			until := make(chan struct{}, 100)
			work := func(c *Conn, b byte) {
				if b == 'w' {
					wait(c, until)
				}
			}

			light, _ := startEcho(t, work)
			heavy, _ := startEcho(t, work)
			ask(t, light, 'x')
			var done sync.WaitGroup
			done.Go(func() { ask(t, heavy, 'w') })

			for range 200 {
				ask(t, light, 'x')
			}

			for range cap(until) {
				until <- struct{}{}
			}

			done.Wait()
		})
	}
}

// TestManyClients runs many clients that connect, send random single and pipelined requests, and disconnect. Responses
// must arrive in order, and no connection may have two owners at once.
func TestManyClients(t *testing.T) {
	var crowd sync.WaitGroup
	for i := range 50 {
		crowd.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			for range 5 {
				var inside atomic.Int32
				client, e := startEcho(t, func(c *Conn, b byte) {
					if inside.Add(1) != 1 {
						t.Error("two goroutines serve the same connection")
					}

					switch b % 16 {
					case 0:
						c.HandOff()
						time.Sleep(100 * time.Microsecond)
					case 1:
						time.Sleep(10 * time.Microsecond)
					}

					inside.Add(-1)
				})

				for range 100 {
					if r.IntN(4) == 0 {
						go e.Wake()
					}
					ask(t, client, byte(r.IntN(256)))
				}

				_ = client.Close()
				<-e.ended
			}
		})
	}

	crowd.Wait()
}

// TestReadWaits checks that a blocking Read waits until input arrives, the deadline expires or Close is called.
func TestReadWaits(t *testing.T) {
	client, c := pair(t)
	defer c.Release()

	b := make([]byte, 64)
	go func() {
		time.Sleep(time.Millisecond)
		_, _ = client.Write([]byte("x"))
	}()

	if n, err := c.Read(b); n != 1 || err != nil {
		t.Errorf("got %d bytes, %v", n, err)
	}

	_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := c.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}

	_ = c.SetReadDeadline(time.Time{})
	go func() {
		time.Sleep(time.Millisecond)
		_ = c.SetReadDeadline(time.Unix(1, 0))
	}()

	if _, err := c.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}

	_ = c.SetReadDeadline(time.Time{})
	go func() {
		time.Sleep(time.Millisecond)
		_ = c.Close()
	}()

	if _, err := c.Read(b); !errors.Is(err, net.ErrClosed) && err != io.EOF {
		t.Errorf("after Close: %v", err)
	}
}

// TestWriteWaits checks that Write blocks until the client reads, the deadline expires or InterruptWrites is
// called.
func TestWriteWaits(t *testing.T) {
	client, c := pair(t)
	defer c.Release()

	read := func(n int) {
		_ = client.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.CopyN(io.Discard, client, int64(n)); err != nil {
			t.Errorf("reading the written bytes: %v", err)
		}
	}

	b := make([]byte, 16<<20) // larger than the socket buffers
	for i := range 2 {
		_ = c.SetWriteDeadline(time.Now().Add(time.Minute))
		var reader sync.WaitGroup
		reader.Go(func() {
			time.Sleep(time.Millisecond)
			read(len(b))
		})

		if n, err := c.Write(b); n != len(b) || err != nil {
			t.Errorf("round %d: %d bytes written, %v", i, n, err)
		}

		reader.Wait()
	}

	unread := 0
	flood := func() error {
		for {
			n, err := c.Write(b)
			unread += n
			if err != nil {
				return err
			}
		}
	}

	_ = c.SetWriteDeadline(time.Now().Add(time.Millisecond))
	if err := flood(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("writing to a client that does not read returned %v, want a timeout", err)
	}

	_ = c.SetWriteDeadline(time.Time{})
	go func() {
		time.Sleep(time.Millisecond)
		c.InterruptWrites()
	}()

	if err := flood(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a blocked Write returned %v after InterruptWrites, want a timeout", err)
	}

	read(unread)
	if _, err := c.Write(b[:1]); err != nil {
		t.Errorf("a nonblocking Write failed after InterruptWrites: %v", err)
	}
}

// A deadline that is set during a Read must either fail that Read or prevent the connection from being disowned.
func TestDeadlineDuringRead(t *testing.T) {
	_, c := pair(t)
	defer c.Release()

	c.SetNonblocking(true)
	b := make([]byte, 1)
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); {
		_ = c.SetReadDeadline(time.Now().Add(time.Hour))
		var set atomic.Bool
		var setter sync.WaitGroup

		setter.Go(func() {
			_ = c.SetReadDeadline(time.Unix(1, 0))
			set.Store(true)
		})

		for _, err := c.Read(b); err == ErrWouldBlock; _, err = c.Read(b) {
			if set.Load() && c.Disown(func() {}) {
				t.Fatal("the connection was disowned past its deadline")
			}
		}

		setter.Wait()
	}
}
