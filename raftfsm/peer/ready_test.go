package peer

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/ports"
)

// TestConnectionsAreReady checks that raft gets a working spare connection, but none to a node that has shut down.
func TestConnectionsAreReady(t *testing.T) {
	a, b := listen(t, node("a")), listen(t, node("b"))
	b.Handle(StreamRPC, echo)
	from, to := a.RaftLayer().(*raftLayer), b.RaftLayer()

	ready := func() int {
		from.spares.mu.Lock()
		defer from.spares.mu.Unlock()
		return len(from.spares.ready[b.Addr()])
	}

	await := func(want int) {
		t.Helper()
		for range 1000 {
			if ready() == want {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
		t.Fatalf("%d connections are ready, want %d", ready(), want)
	}

	accepted := make(chan net.Conn, 2*sparesKept)
	go func() {
		for {
			c, err := to.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	}()

	a.KeepReady([]string{b.Addr()})
	await(sparesKept)

	conn, err := from.Dial(raft.ServerAddress(ports.AddrForTest(t)), time.Second) // Nothing listens on this port.
	if err == nil {
		t.Fatal("the dial succeeded although nothing is listening:", conn)
	}

	conn, err = from.Dial(target(b), time.Second)
	if err != nil || ready() != sparesKept-1 {
		t.Fatal(err, ready())
	}
	if _, err := conn.Write([]byte{7}); err != nil {
		t.Fatal(err)
	}

	got := make(chan byte, sparesKept)
	for range sparesKept {
		go func() {
			b := make([]byte, 1)
			if n, _ := (<-accepted).Read(b); n == 1 {
				got <- b[0]
			}
		}()
	}

	if x := <-got; x != 7 {
		t.Errorf("%d arrived", x)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}

	gone := func() bool { // A spare connection may not have noticed the shutdown yet.
		conn, err := from.Dial(target(b), time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	}

	for range sparesKept {
		if gone() {
			break
		}
	}

	if !gone() {
		t.Error("still connected to a node that has stopped")
	}

	a.KeepReady(nil)
	await(0)
}
