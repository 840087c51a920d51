package server

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
)

// hookedAuth is an Authenticator that calls the functions that are set, and otherwise accepts the client.
type hookedAuth struct {
	authenticate func(*Client) error
	admit        func() error
}

func (a hookedAuth) Authenticate(_ context.Context, c *Client) error {
	if a.authenticate == nil {
		return nil
	}
	return a.authenticate(c)
}

func (a hookedAuth) Admit(*Client, int) error {
	if a.admit == nil {
		return nil
	}
	return a.admit()
}

// TestFailedAcquireReleasesSlot checks that a client holds no slot if AcquireSlot fails after the slot was granted.
func TestFailedAcquireReleasesSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disconnected := make(chan struct{})
		var failure error
		s := startInMemory(t, Config{Authenticator: hookedAuth{authenticate: func(c *Client) error {
			<-disconnected
			_, failure = c.AcquireSlot(0) // A pipe rejects a deadline once its other end is closed.
			return failure
		}}})

		s.connect(v30).conn.Close()
		close(disconnected)
		synctest.Wait()

		if failure == nil {
			t.Fatal("AcquireSlot succeeded")
		}
		if held := s.proofs.busy + s.proofs.late; held != 0 {
			t.Errorf("%d slots are held, want 0", held)
		}
	})
}

// TestFailedLoginIsNotCounted checks that a connection counts toward no limit after a refusal or a panic.
func TestFailedLoginIsNotCounted(t *testing.T) {
	for name, auth := range map[string]hookedAuth{
		"Authenticate refuses": {authenticate: func(*Client) error { return net.ErrClosed }},
		"Authenticate panics":  {authenticate: func(*Client) error { panic("bug") }},
		"Admit refuses":        {admit: func() error { return net.ErrClosed }},
		"Admit panics":         {admit: func() error { panic("bug") }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startInMemory(t, Config{Authenticator: auth})
				_, _ = io.Copy(io.Discard, s.connect(v30).conn) // It returns when the server closes the connection.
				synctest.Wait()

				if got, want := s.Stats(), (Stats{Accepted: 1}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
				if len(s.registry.users) > 0 {
					t.Errorf("sessions per user: %v, want none", s.registry.users)
				}
			})
		})
	}
}
