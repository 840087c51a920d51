package notify

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// followerArchive learns what is archived only by asking, and fails for any later index.
type followerArchive struct{ archived atomic.Uint64 }

func (*followerArchive) Archived() uint64 { return 0 }

func (a *followerArchive) AwaitArchived(_ context.Context, index uint64) error {
	if index > a.archived.Load() {
		return errors.New("the archive is unavailable")
	}
	return nil
}

func TestNotificationsWaitForTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		a := &followerArchive{}
		woken := atomic.Int64{}
		subscribe := func() *listener {
			l := &listener{Listener: q.Listener(database, a, func() { woken.Add(1) }, nil)}
			l.Listen([]string{"a"})
			return l
		}

		add := func(index, sender uint64, payload string) {
			q.Add(index, &engine.Commit{
				Database:      database,
				Sender:        sender,
				Notifications: []engine.Notification{{Channel: "a", Payload: payload}},
			})
		}

		early := subscribe()
		defer early.Close()

		add(5, 1, "5")
		add(6, 2, "6")
		late := subscribe()
		defer late.Close()

		add(7, 3, "7")
		time.Sleep(time.Minute)
		expect(t, early)

		if early.Waiting() || woken.Load() != 0 {
			t.Error("a listener was woken")
		}

		a.archived.Store(5)
		time.Sleep(time.Second)
		expect(t, early, "a=5")

		if woken.Load() == 0 {
			t.Error("no listener was woken")
		}

		q.Acknowledged(2)
		expect(t, early, "a=6")
		a.archived.Store(7)
		time.Sleep(time.Second)
		expect(t, early, "a=7")
		expect(t, late, "a=7")
	})
}
