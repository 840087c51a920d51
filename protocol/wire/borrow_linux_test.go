package wire

import (
	"io"
	"testing"
	"time"
)

// TestBorrow checks that only an unowned connection can be borrowed, and that input that arrives in the meantime is
// served afterward.
func TestBorrow(t *testing.T) {
	client, c := socketPair(t, "tcp")
	if c.Borrow(func() { t.Error("the Borrow callback ran for a connection that is being served") }) {
		t.Error("a connection that is being served was borrowed")
	}

	served := make(chan struct{}, 1)
	if c.Next(func() { served <- struct{}{} }) {
		t.Fatal("Next = true on an idle connection, want false")
	}

	if !c.Borrow(func() {
		_, _ = client.Write(message('S'))
		time.Sleep(5 * time.Millisecond)
		if len(served) > 0 {
			t.Error("the connection was served while it was borrowed")
		}
	}) {
		t.Error("Borrow of an idle connection failed")
	}

	<-served
	next(t, c)
	if _, err := c.Receive(); err != nil {
		t.Error(err)
	}
}

// waking calls Wake at the beginning of each read.
type waking struct {
	io.Reader
	conn *Conn
}

func (w waking) Read(b []byte) (int, error) {
	w.conn.Wake()
	return w.Reader.Read(b)
}

// With TLS, Next reads before it disowns the connection. That read must not lose a Wake.
func TestWakeDuringTheLastRead(t *testing.T) {
	_, c := socketPair(t, "tcp")
	c.tls = new(TLS)
	c.in.src = waking{c.in.src, c}
	if !c.Next(func() {}) {
		t.Error("the connection waits although it was woken")
	}
}
