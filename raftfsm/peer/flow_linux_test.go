package peer

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// TestDataInFlightIsLimited checks that no more than one window of a large message is passed to the kernel at a
// time, so that it cannot delay other traffic.
func TestDataInFlightIsLimited(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()

	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()

	// The real window follows the kernel's estimate of the rate, so it can shrink after a write.
	f := newFlow(near)
	f.window = func(uint64, time.Duration) int { return minWindow }

	var sent atomic.Int64
	long := make([]byte, 16<<20)
	done := make(chan error, 1)

	go func() {
		_, err := f.write(long, 0, func(n int) { sent.Add(int64(n)) })
		done <- err
	}()

	// The peer reads nothing, so wait until its receive buffer is full.
	for last := int64(-1); last != sent.Load(); time.Sleep(200 * time.Millisecond) {
		last = sent.Load()
	}

	if waiting, window, _ := f.inFlight(); waiting > window+writeChunkSize {
		t.Errorf("%d bytes are in flight, but the window is %d", waiting, window)
	}
	if _, err := io.CopyN(io.Discard, far, int64(len(long))); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}
