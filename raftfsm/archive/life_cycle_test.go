package archive_test

import (
	"slices"
	"testing"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/peer"
)

func TestRestoreNeedsTheClusterID(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		other := newServer(t, s.store)
		other.link.Down.Store(true)
		other.refuses("connection refused")
		other.link.Down.Store(false)
		other.config.Archive.Restore = "lost"
		other.refuses("nothing to restore")

		s.start().populate().wantKeys(1, 3)
		r := s.lose()
		other.refuses("names another cluster")
		newServer(t, s.store).refuses("--from-archive " + s.ClusterID())
		r.start().wantKeys(4, 4)
		r.stop()
		s.replacement().refuses("--from-archive " + r.ClusterID()) // The same command works only once.
	})
}

func TestCleanRestartSkipsNothing(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().next(plain)
		s.link.Down.Store(true)
		s.stop()
		s.refuses("cannot confirm that its data is current")
		s.link.Down.Store(false)
		if v := s.start().next(plain); v != 2 {
			t.Errorf("continued at %d", v)
		}
	})
}

func TestCopyIsFenced(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		ofRunning := s.start().populate().clone()
		s.wantKeys(1, 1)
		ofRunning.refuses("fenced")
		s.stop()
		ofStopped := s.clone()
		rows := s.store.Rows()
		s.start().wantKeys(2, 2)
		s.stop()
		ofStopped.refuses("Unless another copy of the cluster is running, " + hold.Restore)
		s.store.SetRows(rows)
		ofStopped.refuses("fenced")
	})
}

// Reading the tip proves nothing, because the original may be starting at the same time.
func TestStartNeedsAnAppend(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().stop()
		s.onAppend(func(func() error) error { return memstore.ErrDown })
		s.refuses("cannot confirm")
	})
}

func TestReplacedClusterIsFenced(t *testing.T) {
	withServer(t, func(t *testing.T, old *server) {
		old.start().populate().link.Down.Store(true)
		restored := old.replacement().start()
		old.next(plain)
		old.link.Down.Store(false)
		time.Sleep(2 * time.Second)

		if v, err := old.tryNext(plain); err == nil || old.Health().Reason != peer.ReasonFenced {
			t.Errorf("value %d, health %+v", v, old.Health())
		}

		_, err := old.Admin().Detach(t.Context())
		old.wantCode(err, sqlstate.ObjectNotInPrerequisiteState)
		restored.wantKeys(1, 1)
	})
}

func TestRunningClusterIsNotReplaced(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate()
		s.replacement().refuses("is not lost")
		s.wantKeys(1, 1)
	})
}

func TestDamagedArchiveIsNotRestored(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().wantKeys(1, 3)
		r := s.lose()
		rows := s.store.Rows()
		other := newServer(t, memstore.New("there")).start().populate()
		other.wantKeys(1, 10)

		for i := range len(rows) - 1 {
			flipped := archive.Row{Link: rows[i].Link, Data: slices.Clone(rows[i].Data)}
			flipped.Data[len(flipped.Data)-1] ^= 1
			for _, instead := range [][]archive.Row{nil, {flipped}, {other.store.Rows()[i]}} {
				s.store.SetRows(slices.Concat(rows[:i], instead, rows[i+1:]))
				_, err := archive.Replay(t.Context(), s.store)
				s.wantCode(err, sqlstate.DataCorrupted)
			}
		}

		r.refuses("damaged")
	})
}

func TestAttach(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.config.Archive.Store = nil
		s.start().populate().stop()
		before := s.clone()
		calls := 0
		s.config.Archive.Store = s.link

		s.onAppend(func(store func() error) error {
			calls++
			if calls > 2 {
				return memstore.ErrDown
			}
			return store()
		})

		s.start().wantKeys(1, 2) // A failure to attach does not stop the server.
		s.replacement().refuses("incomplete")
		if a := s.ArchiveStatus(); a.State != peer.ArchiveAttaching || a.Problem == "" {
			t.Errorf("%+v", a)
		}

		s.link.OnAppend.Store(nil)
		time.Sleep(2 * time.Second)
		s.wantKeys(3, 3)
		r := s.lose()
		before.refuses("by accident after a loss of data, " + hold.Restore)
		s.config.Archive.Store = nil
		s.refuses("has no --archive")
		s.config.Archive.Store = memstore.New("there")
		s.refuses("is empty, although")
		r.start().wantKeys(4, 4)
	})
}

func TestStartWithSlowStore(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.link.Delay = 2 * archive.Timeout
		s.start().populate().wantKeys(1, 1)
	})
}
