package storage

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// heldLog is a log whose appends wait for their result.
type heldLog struct {
	*raft.InmemStore
	results chan error
}

func (h heldLog) StoreLogs(logs []*raft.Log) error {
	if err := <-h.results; err != nil {
		return err
	}
	return h.InmemStore.StoreLogs(logs)
}

func (heldLog) Close() error { return nil }

// leaderStore returns the store of a leader, and the channel that ends its appends.
func leaderStore(otherVoters bool) (*Store, chan<- error) {
	file := heldLog{raft.NewInmemStore(), make(chan error)}
	s := &Store{log: newLogStore(file, func(error) {}, func(error) {})}
	s.Overlap(func() bool { return otherVoters })
	return s, file.results
}

// begin calls f on another goroutine, and returns when f has returned or is blocked.
func begin(f func() error) chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	synctest.Wait()
	return result
}

func TestWhichAppendsOverlap(t *testing.T) {
	for _, c := range []struct {
		otherVoters bool
		kind        raft.LogType
		overlaps    bool
	}{
		{true, raft.LogCommand, true},
		{true, raft.LogConfiguration, false},
		{false, raft.LogCommand, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, results := leaderStore(c.otherVoters)
			appended := begin(func() error { return s.log.StoreLog(&raft.Log{Index: 1, Type: c.kind}) })
			if returned := len(appended) > 0; returned != c.overlaps {
				t.Errorf("%+v: the append has returned before its sync: %v", c, returned)
			}
			results <- nil
			must.OK(t, errors.Join(<-appended, s.Close()))
		})
	}
}

// TestEverythingWaitsForAnOverlappedAppend also checks that nothing succeeds once that append has failed.
func TestEverythingWaitsForAnOverlappedAppend(t *testing.T) {
	for name, use := range map[string]func(*Store) error{
		"acknowledgment": func(s *Store) error { return s.AwaitDurable(2) },
		"read":           func(s *Store) error { return s.log.GetLog(2, new(raft.Log)) },
		"next append":    func(s *Store) error { return s.log.StoreLog(&raft.Log{Index: 3}) },
		"new term":       func(s *Store) error { return s.log.SetUint64(keyCurrentTerm, 2) },
		"truncation":     func(s *Store) error { return s.log.DeleteRange(2, 2) },
	} {
		for _, want := range []error{nil, syscall.EIO} {
			synctest.Test(t, func(t *testing.T) {
				s, results := leaderStore(true)
				must.OK(t, s.log.StoreLog(&raft.Log{Index: 1}))
				results <- nil
				must.OK(t, s.log.StoreLog(&raft.Log{Index: 2}))
				must.OK(t, s.AwaitDurable(1))

				used := begin(func() error { return use(s) })
				if len(used) > 0 {
					t.Errorf("the %s has not waited", name)
				}

				results <- want
				if err := <-used; !errors.Is(err, want) {
					t.Errorf("the %s returned %v, want %v", name, err, want)
				}

				close(results)
				must.OK(t, s.Close())
			})
		}
	}
}
