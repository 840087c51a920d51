//go:build linux

package eventloop

import (
	"bytes"
	"io"
	"testing"
	"time"
)

// A batched response must arrive complete and in order, even if the socket's send buffer is full.
func TestSendAndDisownWithFullSocket(t *testing.T) {
	client, c := pair(t)
	l := &poller{round: make([]*Conn, 2)} // simulate a poller in the middle of a round
	var sent []byte
	written := make(chan error, 1)

	serve := func() {
		_, err := c.Write(append(c.Unsent(), "end"...))
		c.Release()
		written <- err
	}
	for i := 0; ; i++ {
		answer := bytes.Repeat([]byte{byte(i)}, batchMax-1)
		sent = append(sent, answer...)
		c.poller = l

		if !c.SendAndDisown(answer, serve) {
			t.Fatal("SendAndDisown = false, want the poller to accept the response")
		}

		clear(answer)
		l.send()
		if !c.notify() { // the connection was not disowned, so serve writes the rest
			break
		}

		c.drained = true
	}

	_ = client.SetDeadline(time.Now().Add(time.Minute))
	got, err := io.ReadAll(client)
	if err != nil || <-written != nil || !bytes.Equal(got, append(sent, "end"...)) {
		t.Errorf("received %d of %d bytes, or the wrong bytes: %v", len(got), len(sent)+len("end"), err)
	}
}

func TestSendAndDisownIsRefused(t *testing.T) {
	_, c := pair(t)
	defer c.Release()

	replaced := &poller{round: make([]*Conn, 2)}
	replaced.generation.Store(2)

	for why, l := range map[string]*poller{
		"no poller": nil, "the poller was replaced": replaced, "the round is over": {},
		"there is no room": {round: make([]*Conn, 2), output: make([]byte, batchMax)},
	} {
		c.poller = l
		if c.SendAndDisown([]byte("x"), nil) {
			t.Error("SendAndDisown succeeded although ", why)
		}
	}
}

// A batched response must not wait for the connections that are served after a handoff.
func TestHandOffSendsBatchedResponses(t *testing.T) {
	client, light := pair(t)
	_, slow := pair(t)
	defer light.Release()
	defer slow.Release()

	l := &poller{round: []*Conn{slow}} // The poller is not wanted, so it stops after this round.
	waiting := make(chan int, 1)
	light.poller = l
	slow.serve = func() { waiting <- len(l.responses) }

	if !light.SendAndDisown([]byte("x"), func() {}) {
		t.Fatal("could not set up the round")
	}

	l.run()
	if n := <-waiting; n != 0 {
		t.Errorf("%d responses waited for the next connection", n)
	}

	_ = client.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadFull(client, make([]byte, 1)); err != nil {
		t.Error(err)
	}
}
