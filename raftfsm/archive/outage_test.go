package archive_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/archive/memstore"
)

func TestSequenceUsesExactlyItsMargin(t *testing.T) {
	for _, margin := range []int64{0, 1, margin} {
		withServer(t, func(t *testing.T, s *server) {
			s.config.Archive.Margin = new(uint64(margin))
			s.start().populate().link.Down.Store(true)
			for range margin {
				s.next(plain)
			}

			_, err := s.tryNext(plain)
			s.wantCode(err, sqlstate.IOError)
			if v := s.lose().start().next(plain); v != margin+1 {
				t.Errorf("margin %d: the restored sequence continues at %d", margin, v)
			}
		})
	}
}

func TestChangesFailAndRecover(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		// A node that has never reported its health counts as starting until the outage is in the Raft log.
		if h := s.start().populate().Health(); !h.OK() {
			t.Fatalf("before the outage: %+v", h)
		}

		s.link.Down.Store(true)
		began := time.Now()
		set := &engine.SetVal{ID: plain, State: sequence.State{LastValue: 5000}}
		_, err := s.Sequence(plain).TrySetVal(t.Context(), 1, set, s.Propose)
		s.wantCode(err, sqlstate.StatementCompletionUnknown)

		if !strings.Contains(sqlstate.From(err).Hint, "Once the archive is available") {
			t.Errorf("hint: %s", sqlstate.From(err).Hint)
		}

		_, err = s.tryKey()
		s.wantCode(err, sqlstate.IOError)
		_, err = s.tryNext(plain)
		s.wantCode(err, sqlstate.IOError)
		s.next(timed)

		a := s.ArchiveStatus()
		if time.Since(began) > archive.Timeout+time.Second || !a.Unavailable || a.Problem == "" || !s.Health().OK() {
			t.Errorf("after %v: %+v, %+v", time.Since(began), a, s.Health())
		}

		s.link.Down.Store(false)
		time.Sleep(2 * time.Second)
		s.wantKeys(1, 2)

		if v, a := s.next(plain), s.ArchiveStatus(); v != 5000 || a.Problem != "" {
			t.Errorf("after the outage: value %d, %+v", v, a)
		}
	})
}

func TestShortOutageOnlyDelays(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().link.Down.Store(true)
		time.AfterFunc(3*time.Second, func() { s.link.Down.Store(false) })
		s.wantKeys(1, 2)
	})
}

// A row can be read although its synchronous standby never received it.
func TestReadableRecordIsNotArchived(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().onAppend(func(store func() error) error {
			_ = store()
			return memstore.ErrDown
		})
		_, err := s.tryKey()
		s.wantCode(err, sqlstate.StatementCompletionUnknown)
	})
}

func TestTimeOrderedInLongOutage(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().stop()
		time.Sleep(24 * time.Hour) // The archived time is now outdated.
		s.start()
		time.Sleep(100 * time.Millisecond)
		s.link.Down.Store(true)

		var last int64
		for minute := 1; minute <= 7; minute++ {
			time.Sleep(time.Minute)
			last = s.next(timed)
			if (last>>shift == time.Now().UnixMilli()) != (minute < 5) {
				t.Errorf("minute %d: the value is %v old", minute, time.Since(time.UnixMilli(last>>shift)))
			}
		}

		r := s.lose()
		r.config.Seams.Wall = func() time.Time { return time.Now().Add(-time.Hour) }
		if v := r.start().next(timed); v <= last {
			t.Errorf("the restored sequence continues at %d, not after %d", v, last)
		}
	})
}

func TestWorkerIDOfReplacedCluster(t *testing.T) {
	withServer(t, func(t *testing.T, old *server) {
		const duration = 30 * time.Second
		lease := engine.WorkerRequest{
			Do: engine.WorkerLease,
			ID: engine.WorkerID{Pool: "p", Millis: duration.Milliseconds()},
		}
		held, err := old.start().populate().worker(lease)
		old.must(err)
		old.link.Down.Store(true)

		began := time.Now()
		renewed := time.Now()
		restored := old.replacement().start()
		for ; time.Since(began) < 2*attachment.Window; time.Sleep(duration / 3) {
			if _, err := old.worker(engine.WorkerRequest{Do: engine.WorkerRenew, ID: held}); err == nil {
				renewed = time.Now()
				first, err := restored.worker(engine.WorkerRequest{Do: engine.WorkerList})
				if first.Token != held.Token {
					t.Fatalf("the inherited lease is not listed after %v: %v", time.Since(began), err)
				}
			}

			id, err := restored.worker(lease)
			restored.must(err)

			if id.Number == held.Number {
				if time.Since(renewed) < duration || renewed.Sub(began) < attachment.Window-duration {
					t.Errorf("renewed after %v, and reassigned after %v", renewed.Sub(began), time.Since(began))
				}
				return
			}
		}

		t.Error("the worker ID was never reassigned")
	})
}

func TestUnarchivedLeaseIsNotListed(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().link.Down.Store(true)
		_, err := s.worker(engine.WorkerRequest{Do: engine.WorkerLease, ID: engine.WorkerID{Pool: "p", Millis: 60_000}})
		s.wantCode(err, sqlstate.StatementCompletionUnknown)
		_, err = s.worker(engine.WorkerRequest{Do: engine.WorkerList})
		s.wantCode(err, sqlstate.IOError)
	})
}

func TestRevertedStoreIsRepaired(t *testing.T) {
	for name, meanwhile := range map[string]func(*server) *server{
		"nothing": func(s *server) *server { return s },
		"restarts": func(s *server) *server {
			s.stop()
			s.start().stop()
			return s.start()
		},
		"restore": func(s *server) *server { return s.lose().start() },
		"compaction": func(s *server) *server {
			s.must(s.Checkpoint(s.t.Context()))
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, s *server) {
				s.config.TrailingLogs = 5
				rows := s.start().populate().store.Rows()
				s.wantKeys(1, 20)
				s = meanwhile(s)
				s.store.SetRows(rows)
				s.wantKeys(21, 21)
				s.lose().start().wantKeys(22, 22)
			})
		})
	}
}

func TestEmptiedStoreIsAnOutage(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().store.SetRows(nil)
		time.Sleep(2 * archive.Timeout)
		s.next(plain)

		if !strings.Contains(s.ArchiveStatus().Remedy, "seqd cluster detach") {
			t.Fatalf("%+v", s.ArchiveStatus())
		}

		_, err := s.Admin().Detach(t.Context())
		s.must(err)
		s.wantKeys(1, 1)
		time.Sleep(time.Second)
		s.lose().start().wantKeys(2, 2)
	})
}

func TestMissingRecordsAreReplaced(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().store.SetRows(s.store.Rows()[1:])
		time.Sleep(2 * time.Minute)
		s.lose().start().wantKeys(1, 1)
	})
}

// Every prefix of the archive can be restored, and the archive stays small, although requests and replies are lost.
func TestFlakyStore(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.config.Archive.SnapshotAfter = 5000
		calls := 0
		s.start().onAppend(func(store func() error) error {
			calls++
			if calls%4 == 0 {
				return memstore.ErrDown
			}

			err := store()
			if _, err := archive.Replay(context.Background(), s.store); err != nil {
				t.Error(err)
			}
			if calls%7 == 0 {
				return memstore.ErrDown
			}

			return err
		})

		s.populate().wantKeys(1, 300)
		s.wantPruned()
		s.lose().start().wantKeys(301, 301)
	})
}

// wantPruned checks that the archive has stayed small.
func (s *server) wantPruned() {
	s.t.Helper()
	if rows := len(s.store.Rows()); rows > 100 {
		s.t.Errorf("the archive has %d rows", rows)
	}
}

// slowPrune is a store that takes a second to delete rows, and fails if it is down by then.
type slowPrune struct{ *memstore.Faulty }

func (s slowPrune) Prune(ctx context.Context, at archive.Place, first uint64, witness archive.Link) error {
	time.Sleep(time.Second)
	if s.Down.Load() {
		return memstore.ErrDown
	}
	return s.Store.Prune(ctx, at, first, witness)
}

// Appends fail if the store is full, which is when pruning matters most.
func TestPruneAfterFailedAppend(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.config.Archive.Store = slowPrune{s.link}
		s.config.Archive.SnapshotAfter = 5000

		// The pause lets each snapshot advance, however the goroutines are scheduled.
		s.start().populate().onAppend(func(store func() error) error {
			time.Sleep(time.Microsecond)
			return store()
		})

		s.wantKeys(1, 300) // Several snapshots complete during one prune.
		s.onAppend(func(func() error) error { return memstore.ErrDown })
		if _, err := s.tryKey(); err == nil {
			t.Fatal("a key was allocated without the archive")
		}

		s.wantPruned()
	})
}

func TestPruneAfterOutage(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.config.Archive.Store = slowPrune{s.link}
		s.start()
		time.Sleep(time.Second / 2)
		s.link.Down.Store(true) // The first prune fails.
		time.Sleep(4 * archive.Timeout)
		s.link.Down.Store(false)
		time.Sleep(2 * archive.Timeout)

		if problem := s.ArchiveStatus().Problem; problem != "" {
			t.Errorf("after the outage: %s", problem)
		}
	})
}

func TestChangeDuringLongCatchUp(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.config.TrailingLogs = 5
		s.start().populate().link.Down.Store(true)
		time.Sleep(20 * time.Second)
		s.must(s.Checkpoint(t.Context()))

		s.onAppend(func(store func() error) error {
			time.Sleep(time.Second)
			return store()
		})

		s.link.Down.Store(false)
		time.Sleep(3 * time.Second)
		_, err := s.tryKey()
		s.wantCode(err, sqlstate.IOError)
		s.link.OnAppend.Store(nil)
		s.wantKeys(1, 1)
	})
}
