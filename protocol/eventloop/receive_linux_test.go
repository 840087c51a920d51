package eventloop

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/must"
)

// queued returns the number of bytes that wait in a connection's socket.
func queued(t *testing.T, c *Conn) int {
	t.Helper()
	n, err := unix.IoctlGetInt(c.fd, unix.SIOCINQ)
	must.OK(t, err)
	return n
}

// withInput returns a connection of a session whose socket holds the given input. The test owns the connection, as a
// poller does after an event.
func withInput(t *testing.T, input []byte) (client net.Conn, c *Conn) {
	t.Helper()

	client, c = pair(t)
	t.Cleanup(c.Release)

	c.batched = true
	c.drained = false

	_, err := client.Write(input)
	must.OK(t, err)
	for queued(t, c) < len(input) || (len(input) > 0 && c.state.Load() != notified) {
		time.Sleep(time.Millisecond)
	}

	c.ackEvents()
	return client, c
}

// readToEnd closes the client, and returns all that the connection reads in small pieces.
func readToEnd(t *testing.T, client net.Conn, c *Conn) []byte {
	t.Helper()

	must.OK(t, client.Close())
	must.OK(t, c.SetReadDeadline(time.Now().Add(time.Minute)))

	all, err := io.ReadAll(c)
	must.OK(t, err)
	return all
}

// Each connection must read exactly what its client has sent, whichever part of it a poller has read ahead.
func TestReadAhead(t *testing.T) {
	const space = len(inputBuffer{}.space)
	sizes := []int{0, 1, space - 1, space, space + 1, 2*space + 1}
	for len(sizes) <= eventsMax { // A round with resumed connections can exceed one submission.
		sizes = append(sizes, len(sizes))
	}

	p := &poller{ring: ringOrSkip(t)}
	var clients []net.Conn
	var inputs [][]byte
	for i, size := range sizes {
		input := make([]byte, size)
		for j := range input {
			input[j] = byte(i + j%251)
		}
		client, c := withInput(t, input)
		clients = append(clients, client)
		inputs = append(inputs, input)
		p.round = append(p.round, c)
	}

	p.receive()
	p.receive() // The connections were parked, so they have consumed nothing.

	for i, c := range p.round {
		if got, want := queued(t, c), max(sizes[i]-space, 0); got != want {
			t.Errorf("%d of %d bytes have stayed in the socket, want %d", got, sizes[i], want)
		}
		if c.consumed() {
			t.Errorf("a connection with %d bytes of input can be disowned without a read", sizes[i])
		}
		if got := readToEnd(t, clients[i], c); !bytes.Equal(got, inputs[i]) {
			t.Errorf("read %d of %d bytes, or the wrong bytes", len(got), sizes[i])
		}
	}
}

// After it has consumed a short read, a connection needs no further read, unless more input has arrived since.
func TestInputAfterReadAhead(t *testing.T) {
	_, quiet := withInput(t, []byte("a"))
	client, busy := withInput(t, []byte("b"))
	p := &poller{ring: ringOrSkip(t), round: []*Conn{quiet, busy}}
	p.receive()

	_, err := client.Write([]byte("c"))
	must.OK(t, err)
	for busy.state.Load() != notified {
		time.Sleep(time.Millisecond)
	}

	for _, c := range p.round {
		_, err := c.Read(make([]byte, 1))
		must.OK(t, err)
	}

	if !quiet.consumed() {
		t.Error("a short read ahead is followed by a useless read")
	}
	if busy.consumed() {
		t.Error("input that arrived after the read ahead would never be read")
	}
}

// The server closes a login that has no input in its socket when too many are waiting.
func TestLoginIsNotReadAhead(t *testing.T) {
	_, session := withInput(t, []byte("query"))
	_, login := withInput(t, []byte("startup"))
	login.batched = false

	p := &poller{ring: ringOrSkip(t), round: []*Conn{session, login}}
	p.receive()
	if queued(t, session) != 0 || queued(t, login) == 0 {
		t.Errorf("the sockets of a session and a login hold %d and %d bytes", queued(t, session), queued(t, login))
	}
}
