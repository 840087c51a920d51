package archive_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/peer"
)

func (s *server) detach() peer.DetachReply {
	s.t.Helper()
	reply, err := s.Admin().Detach(context.Background())
	s.must(err)
	return reply
}

func TestDetach(t *testing.T) {
	for _, down := range []bool{false, true} {
		withServer(t, func(t *testing.T, s *server) {
			before := s.start().populate().clone()
			s.link.Down.Store(down)
			if reply, err := s.Admin().Detach(t.Context()); err != nil || (reply.NotClosed != "") != down {
				t.Fatalf("%+v, %v", reply, err)
			}

			s.stop()
			s.start().wantKeys(1, 1)
			s.link.Down.Store(false)
			time.Sleep(2 * time.Second)
			s.stop()
			s.replacement().refuses("closed")
			newServer(t, s.store).refuses("closed")
			before.refuses("fenced")

			detached := s.clone()
			s.store.SetRows(nil)
			s.start().wantKeys(2, 2)
			detached.refuses("detached cluster lacks")
			s.lose().start().wantKeys(3, 3)
		})
	}
}

func TestDetachedClusterIsReminded(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate()
		time.Sleep(11 * time.Minute)
		if s.detach().Reattaches {
			t.Error("the table is still in use")
		}

		for _, reminded := range []bool{false, true} {
			time.Sleep(6 * time.Minute)
			a := s.ArchiveStatus()
			if a.State != peer.ArchiveDetached || strings.Contains(a.Remedy, "drop the table") != reminded {
				t.Errorf("%+v", a)
			}
		}
	})
}

// The manual advises a detach during an outage. The operator must not forget it afterward.
func TestDetachedClusterIsRemindedAfterOutage(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().link.Down.Store(true)
		s.detach()
		time.Sleep(time.Minute)

		s.link.Down.Store(false)
		time.Sleep(2 * time.Second)
		s.wantProblem("left from before the detach")

		s.store.SetRows(nil)
		time.Sleep(2 * time.Second)
		s.wantProblem("")
		s.lose().start().wantKeys(1, 1)
	})
}

// PostgreSQL has moved to another host, so the detach cannot close the archive.
func TestDetachedTableAtNewAddress(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().link.Down.Store(true)
		s.detach()
		s.wantKeys(1, 1)
		s.stop()
		s.link.Alias = "there"
		s.link.Down.Store(false)
		s.start().wantKeys(2, 2)
		s.replacement().refuses("closed")

		if a := s.ArchiveStatus(); !strings.Contains(a.Remedy, "drop the table") {
			t.Fatalf("%+v", a)
		}

		s.store.SetRows(nil)
		time.Sleep(2 * time.Second)
		s.lose().start().wantKeys(3, 3)
	})
}

func TestEarlierAttachmentIsNotOfferedForRestore(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		rows := s.start().populate().store.Rows()
		s.store.SetRows(nil)
		if !s.detach().Reattaches {
			t.Error("the table was empty")
		}

		time.Sleep(2 * time.Second)
		s.store.SetRows(rows)

		for range 2 { // Attached, and then detached.
			time.Sleep(10 * time.Second)
			a := s.ArchiveStatus()
			if !strings.Contains(a.Problem, "earlier attachment") || strings.Contains(a.Remedy, "restore") {
				t.Errorf("%+v", a)
			}
			s.next(plain)
			s.detach()
		}

		s.stop()
		s.start().next(plain)
	})
}

func TestDetachedClusterStopsOnEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(s, copied *server) // The copy was made just before the detach.
		stops     bool
	}{
		"nothing": {func(_, _ *server) {}, false},
		"table reused": {func(s, _ *server) {
			s.store.SetRows(newServer(s.t, memstore.New("here")).start().store.Rows())
		}, false},
		"restored":  {func(s, _ *server) { s.replacement().start() }, true},
		"continued": {func(_, c *server) { c.start() }, true},
		"closed later": {func(_, c *server) {
			c.start().wantKeys(1, 20)
			c.detach()
		}, true},
		"attached again": {func(_, c *server) {
			c.start().store.SetRows(nil)
			c.detach()
			time.Sleep(2 * time.Second)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, s *server) {
				s.start().populate().link.Down.Store(true)
				copied := s.clone()
				s.detach()
				c.meanwhile(s, copied)
				s.link.Down.Store(false)
				time.Sleep(10 * time.Second)

				if _, err := s.tryNext(plain); (err != nil) != c.stops || s.Health().OK() == c.stops {
					t.Fatalf("%v, %+v", err, s.Health())
				}

				s.stop()
				if c.stops {
					s.link.Delay = 4 * time.Second
					s.refuses("has data that this detached cluster lacks")
				}

				s.config.Archive.Store = nil
				s.start().next(plain)
			})
		})
	}
}
