package forward

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/raftfsm/peer"
)

// stuckClient is a connection on which requests of one kind get no reply. Such a call returns only after its
// context is done and the channel resume is closed.
type stuckClient struct {
	Client
	kind   *atomic.Int32
	stuck  *atomic.Bool // Set when a call has started to wait.
	resume chan struct{}
}

func (c stuckClient) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	if int32(kind) != c.kind.Load() {
		return c.Client.Call(ctx, kind, body)
	}

	c.stuck.Store(true)
	<-ctx.Done()
	<-c.resume
	return nil, peer.ErrLost
}

// TestCloseWaitsForBackgroundRequests checks that Close does not return while a background goroutine still uses the
// connection to the leader.
func TestCloseWaitsForBackgroundRequests(t *testing.T) {
	lock := func(t *testing.T, s *Sequence, stick func()) {
		stick()
		if _, err := s.b.Lock(t.Context(), 7, s.id); err != nil {
			t.Fatal(err)
		}
		s.b.Unlock(7)
	}

	nextval := func(t *testing.T, s *Sequence, stick func()) {
		stick()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, _ = s.Next(ctx, 7) // The session gives up, but the request continues.
	}

	for name, test := range map[string]struct {
		kind  byte
		order engine.Order
		// start causes a background request. It calls stick before the request is sent.
		start func(t *testing.T, s *Sequence, stick func())
	}{
		"attach":       {kindAttach, engine.OrderStrict, lock},
		"unlock":       {kindUnlock, engine.OrderStrict, lock},
		"nextval":      {kindNext, engine.OrderStrict, nextval},
		"cache refill": {kindAhead, engine.OrderNode, nextval},
		"row lock renewal": {kindLockRows, engine.OrderStrict, func(t *testing.T, s *Sequence, stick func()) {
			_, err := s.b.LockRows(t.Context(), 7, engine.TableTag(engine.PostgresDatabase, 16400),
				engine.Exclusive, false)
			if err != nil {
				t.Fatal(err)
			}
			stick()
			s.b.rows.renewAll()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var kind atomic.Int32
				var stuck, closed atomic.Bool
				kind.Store(-1)
				resume := make(chan struct{})
				c := newCluster(t, 2, nil)
				defer close(resume)

				c.connect = func(from *fakeNode, _ string) Client {
					return stuckClient{&fakeClient{from, c.nodes[0]}, &kind, &stuck, resume}
				}

				c.lead(0)
				first := c.nodes[0].create(t, "s", nil)
				first.order(t, test.order)
				s := first.at(t, c.nodes[1])
				test.start(t, s, func() { kind.Store(int32(test.kind)) })
				synctest.Wait()

				if !stuck.Load() {
					t.Fatal("the request was not sent")
				}

				go func() {
					s.b.Close()
					closed.Store(true)
				}()

				synctest.Wait()
				if closed.Load() {
					t.Error("Close returned while a request was in flight")
				}
			})
		})
	}
}
