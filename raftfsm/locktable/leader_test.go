package locktable

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/protocol/sqlstate"
)

var errNotServing = sqlstate.New(sqlstate.CannotConnectNow, "not the leader")

// leader is the table of a node that has no sequence locks, and whose clock stands still.
type leader struct {
	*Table
	serving atomic.Bool
}

func newLeader() *leader {
	l := &leader{}
	l.Table = New(Config{
		Mutex:         new(sync.Mutex),
		HoldsSequence: func(uint64) bool { return false },
		Waiting:       func(uint64) {},
		Serving:       l.serving.Load,
		Confirm: func(context.Context) error {
			if !l.serving.Load() {
				return errNotServing
			}
			return nil
		},
		Now:           func() time.Duration { return 0 },
		Canceled:      func(context.Context) *sqlstate.Error { return sqlstate.New(sqlstate.QueryCanceled, "canceled") },
		ErrNotServing: errNotServing,
	})

	return l
}

func startedLeader() *leader {
	l := newLeader()
	l.start()
	return l
}

func (l *leader) start() {
	l.OpenReclaims()
	l.serving.Store(true)
}

func (l *leader) stop() {
	l.serving.Store(false)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.ResetLocked()
}

// later runs f in the background until it returns or blocks.
func later(f func() error) (done *bool, err *error) {
	done = new(bool)
	err = new(error)
	go func() {
		*err = f()
		*done = true
	}()

	synctest.Wait()
	return done, err
}

func wantCode(t testing.TB, err error, code sqlstate.Code, message string) {
	t.Helper()
	if e := sqlstate.From(err); e == nil || e.Code != code || (message != "" && e.Message != message) {
		t.Errorf("error %v, want %s %s", err, code, message)
	}
}
