package eventloop

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/testskip"
)

// ringOrSkip returns a ring, or skips the test if the kernel does not allow io_uring.
func ringOrSkip(t *testing.T) *ring {
	t.Helper()

	p := ringParameters{flags: setupSubmitAll}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		testskip.Missing(t, testskip.IOURing, fmt.Errorf("io_uring is not available: %w", errno))
	}

	_ = unix.Close(int(fd))
	r := newRing()
	if r == nil {
		t.Fatal("io_uring is available but is not used")
	}
	t.Cleanup(r.close)

	return r
}

// Each client must receive exactly the bytes that the ring reports as sent, even if other sockets are full or
// closed, or the kernel rejects a whole batch.
func TestRing(t *testing.T) {
	r := ringOrSkip(t)
	var clients [eventsMax]net.Conn
	var conns [eventsMax]*Conn
	var sent [eventsMax][]byte

	for i := range conns {
		clients[i], conns[i] = pair(t)
	}

	const closed, full, refusedRound = 0, 1, 7
	_ = conns[closed].Close()
	fd := r.fd
	refusals := 0
	for round := 0; round < 2*eventsMax || refusals < 3; round++ {
		answers := make([]message, 2+round%(eventsMax-1))
		for i := range answers {
			answers[i] = message{conn: conns[i], bytes: []byte{byte(round), byte(i)}}
		}

		answers[full].bytes = bytes.Repeat([]byte{byte(round)}, 1<<20)
		r.fd = fd
		if round == refusedRound {
			r.fd = -1
		}

		r.transfer(opSend, answers)
		for i, a := range answers {
			n := a.done
			sent[i] = append(sent[i], a.bytes[:n]...)
			if i == full && n == 0 {
				refusals++
			} else if (n == 0) != (i == closed || round == refusedRound) {
				t.Fatalf("round %d: %d bytes to client %d", round, n, i)
			}
		}
	}

	for i, client := range clients {
		conns[i].Release()
		_ = client.SetDeadline(time.Now().Add(time.Minute))
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, sent[i]) {
			t.Errorf("client %d received %d of %d bytes, or the wrong bytes: %v", i, len(got), len(sent[i]), err)
		}
	}
}
