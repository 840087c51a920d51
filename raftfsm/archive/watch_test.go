package archive_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/archive/memstore"
)

// endpoint is one address for changing servers. Like a proxy, it leaves the connection of the appends alone
// when it moves.
type endpoint struct {
	*memstore.Faulty // The first server, which provides the remaining methods.
	server, open     atomic.Pointer[memstore.Faulty]
}

func (e *endpoint) Survey(ctx context.Context, patience time.Duration) (archive.Survey, error) {
	return e.server.Load().Survey(ctx, patience)
}

func (e *endpoint) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	e.open.CompareAndSwap(nil, e.server.Load())
	result := make(chan error, 1)
	open := e.open.Load()
	go func() { result <- open.Append(ctx, at, previous, row) }()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *endpoint) Disconnect() { e.open.Store(nil) }

func (e *endpoint) move(to *memstore.Store) { e.server.Store(&memstore.Faulty{Store: to}) }

// withEndpoint runs a test after the key has returned 1.
func withEndpoint(t *testing.T, prepare func(*attachment.Origin), test func(*server, *endpoint)) {
	withServer(t, func(_ *testing.T, s *server) {
		s.store.Become(prepare)
		e := &endpoint{Faulty: s.link}
		e.server.Store(s.link)
		s.config.Archive.Store = e
		s.start().populate().wantKeys(1, 1)

		time.Sleep(2 * time.Minute)
		test(s, e)
	})
}

func plainOrigin(*attachment.Origin) {}

func TestLeaderFollowsTheEndpoint(t *testing.T) {
	hidden := func(o *attachment.Origin) { o.Timeline = 0 }
	for name, c := range map[string]struct {
		prepare func(*attachment.Origin)
		old     func(*server) // What happens to the old primary.
	}{
		"the old primary runs":       {plainOrigin, func(*server) {}},
		"the timeline is hidden":     {hidden, func(*server) {}},
		"the old primary is demoted": {plainOrigin, func(s *server) { s.store.Demote() }},
		"the old primary hangs": {plainOrigin, func(s *server) {
			s.onAppend(func(func() error) error {
				time.Sleep(30 * time.Second)
				return memstore.ErrDown
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withEndpoint(t, c.prepare, func(s *server, e *endpoint) {
				copied := s.clone()
				promoted := s.store.Copy("here").Promote().Become(c.prepare)
				rows := len(promoted.Rows())
				s.wantKeys(2, 2)
				c.old(s)
				e.move(promoted)

				time.Sleep(archive.Timeout - time.Second)
				if len(promoted.Rows()) == rows {
					s.t.Fatalf("the new primary has no new record: %+v", s.ArchiveStatus())
				}

				s.wantKeys(3, 3)
				s.wantProblem("")

				s.stop()
				copied.config.Archive.Store = promoted
				copied.refuses("fenced")
			})
		})
	}
}

// The open connection works, but no new one would. That causes a report instead of an outage.
func TestLeaderReportsThatItCouldNotReconnect(t *testing.T) {
	for problem, fault := range map[string]func(*server, *endpoint){
		"wrong password": func(s *server, _ *endpoint) { s.link.Rejects.Store(true) },
		"is empty":       func(_ *server, e *endpoint) { e.move(memstore.New("here")) },
	} {
		withEndpoint(t, plainOrigin, func(s *server, e *endpoint) {
			fault(s, e)
			time.Sleep(archive.Timeout)
			s.wantProblem("") // It may only be an overload.

			time.Sleep(2 * archive.Timeout)
			s.wantKeys(2, 2)
			s.wantProblem(problem)

			s.link.Rejects.Store(false)
			e.server.Store(s.link)
			time.Sleep(archive.Timeout)
			s.wantProblem("")
		})
	}
}

// The endpoint moves to a server on which a restore has replaced the cluster. The old primary must not keep it going.
func TestReplacedClusterLeavesTheOldPrimary(t *testing.T) {
	withEndpoint(t, plainOrigin, func(s *server, e *endpoint) {
		r := s.replacement()
		promoted := s.store.Copy("here").Promote()
		r.config.Archive.Store = promoted
		r.start()
		e.move(promoted)

		time.Sleep(2 * archive.Timeout)
		if v, err := s.tryKey(); err == nil || !strings.Contains(s.ArchiveStatus().Problem, r.ClusterID()) {
			s.t.Errorf("value %d, %+v", v, s.ArchiveStatus())
		}
	})
}

// Each append takes longer than the interval of the surveys, which find the new primary still without the last records.
func TestSlowAppendIsNotAbandoned(t *testing.T) {
	withEndpoint(t, plainOrigin, func(s *server, e *endpoint) {
		promoted := s.store.Copy("here").Promote()
		rows := len(promoted.Rows())
		s.wantKeys(2, 50)

		link := &memstore.Faulty{Store: promoted}
		slow := func(store func() error) error {
			time.Sleep(archive.Timeout - time.Second)
			return store()
		}

		link.OnAppend.Store(&slow)
		e.server.Store(link)

		time.Sleep(time.Minute)
		if len(promoted.Rows()) < rows+10 || s.ArchiveStatus().Age > 2*archive.Timeout {
			s.t.Errorf("%+v", s.ArchiveStatus())
		}
	})
}

// The URL has a second host, which hangs. The leader must not wait for it when the first one has moved.
func TestHungHostCausesNoOutageAfterMove(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		x.b.Delay = time.Hour
		x.only(x.a, x.b)
		x.start()
		time.Sleep(time.Minute)

		x.store.Promote()
		x.wantKeys(3, 3)
	})
}
