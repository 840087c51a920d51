package peer

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// rawReader reads as a socket does while the process has one P.
type rawReader struct{ *socket }

func (r rawReader) Read(b []byte) (int, error) { return r.readRaw(b) }

func socketPair(t *testing.T) (a, b *socket) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	wrap := func(conn net.Conn, err error) *socket {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		return withRawCalls(conn).(*socket)
	}

	return wrap(net.Dial("tcp", l.Addr().String())), wrap(l.Accept())
}

func TestRawCallsCarryMoreThanTheBuffers(t *testing.T) {
	a, b := socketPair(t)
	_ = a.SetWriteBuffer(64 << 10)
	sent := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	written := make(chan error, 1)

	go func() {
		_, err := a.writeRaw(sent)
		written <- errors.Join(err, a.CloseWrite())
	}()

	got, err := io.ReadAll(rawReader{b})
	err = errors.Join(err, <-written)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("received %d of %d bytes, error %v", len(got), len(sent), err)
	}
}

func TestRawCallsReportErrors(t *testing.T) {
	a, b := socketPair(t)
	one := []byte{1}
	_ = b.SetReadDeadline(time.Now().Add(time.Millisecond))

	if _, err := b.readRaw(one); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read after the deadline: %v", err)
	}

	_ = b.SetLinger(0)
	_ = b.Close()
	if _, err := b.readRaw(one); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read after Close: %v", err)
	}
	if _, err := a.readRaw(one); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a read after a reset: %v", err)
	}
	if _, err := a.writeRaw(one); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("a write after a reset: %v", err)
	}
}
