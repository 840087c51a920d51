package archive_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/node"
	"seqd/raftfsm/peer"
)

// pair is a server whose URL lists the primary a and the host b, which is down until it takes over.
type pair struct {
	*server
	a, b *memstore.Faulty
	log  *syncBuffer
}

type syncBuffer struct {
	sync.Mutex
	text strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) has(text string) bool {
	b.Lock()
	defer b.Unlock()
	return strings.Contains(b.text.String(), text)
}

// withPair runs a test after the key has returned 1 and 2. Host b is a promoted copy that nobody can reach yet. It
// lacks the second value if "lags" is true.
func withPair(t *testing.T, lags bool, test func(*testing.T, pair)) {
	withServer(t, func(t *testing.T, s *server) {
		s.start().populate().wantKeys(1, 1)
		standby := s.store.Copy("b")
		s.wantKeys(2, 2)
		s.stop()

		if !lags {
			standby = s.store.Copy("b")
		}

		x := pair{s, s.link, &memstore.Faulty{Store: standby.Promote()}, &syncBuffer{}}
		x.b.Down.Store(true)
		x.lists(s).config.Logger = slog.New(slog.NewTextHandler(x.log, nil))
		test(t, x)
	})
}

func (x pair) lists(s *server) *server {
	s.config.Archive.Store = memstore.Group{x.a, x.b}
	return s
}

// only makes the given hosts reachable, and the other one not.
func (x pair) only(hosts ...*memstore.Faulty) {
	x.a.Down.Store(hosts[0] != x.a)
	x.b.Down.Store(hosts[len(hosts)-1] != x.b)
}

// failOver lets the server write the value 3 to b, and then boots the old primary.
func (x pair) failOver() {
	x.only(x.b)
	x.start().wantKeys(3, 3)
	time.Sleep(2 * time.Second)
	x.store.Restart()
	x.only(x.a, x.b)
}

func rowsOf(f *memstore.Faulty) int { return len(f.Store.(*memstore.Store).Rows()) }

// wantWrites checks which host receives the heartbeats.
func (x pair) wantWrites(to, other *memstore.Faulty) {
	x.t.Helper()
	before := rowsOf(to)
	idle := rowsOf(other)
	time.Sleep(3 * time.Second)
	if rowsOf(to) == before || rowsOf(other) != idle {
		x.t.Fatalf("the records do not go to %s alone: %+v", to.Target(), x.ArchiveStatus())
	}
}

func (s *server) wantHold(want bool) *server {
	s.t.Helper()
	if s.Catalog().OnHold() != want {
		s.t.Fatalf("on hold: %t", !want)
	}
	return s
}

func TestOldPrimaryIsNotTakenForTheArchive(t *testing.T) {
	for _, lags := range []bool{false, true} {
		withPair(t, lags, func(t *testing.T, x pair) {
			beforeFailover := x.lists(x.clone())
			x.failOver()
			x.stop()
			afterFailover := x.lists(x.clone())
			x.start().wantKeys(4, 4)
			x.wantWrites(x.b, x.a)
			x.stop()

			x.only(x.a)
			afterFailover.refuses("is outdated")
			x.only(x.a, x.b)
			x.b.Delay = 2 * time.Second
			afterFailover.refuses("fenced")
			beforeFailover.refuses("fenced")
			x.lists(x.replacement()).start().wantHold(false).wantKeys(5, 5)
		})
	}
}

// A virtual IP address returns to the old primary.
func TestSingleHostLeadsToOldPrimary(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		x.config.Archive.Store = &memstore.Faulty{Store: x.b.Store, Alias: "here"}
		x.start().wantKeys(3, 3)
		time.Sleep(2 * time.Second)
		x.stop()
		x.config.Archive.Store = x.a
		x.refuses("run seqd cluster detach, and drop the table")
	})
}

// wantProblem checks that the server serves, and reports a problem with the given text. An empty text means no problem.
func (s *server) wantProblem(text string) {
	s.t.Helper()
	a := s.ArchiveStatus()
	if !s.Health().OK() || a.Unavailable || !strings.Contains(a.Problem, text) || (text == "") != (a.Problem == "") {
		s.t.Fatalf("want the problem %q, got %+v, %+v", text, a, s.Health())
	}
}

// The failover happens, and the old primary boots, while the cluster is down. That looks exactly like a drill.
func TestFailoverThatTheClusterHasMissed(t *testing.T) {
	for _, lags := range []bool{false, true} {
		withPair(t, lags, func(t *testing.T, x pair) {
			time.Sleep(time.Second)
			x.store.Restart()
			x.only(x.a, x.b)
			x.start().wantKeys(3, 3)
			x.wantProblem("uses here (timeline 1), and not b (timeline 2)")

			x.store.Demote()
			x.wantKeys(4, 4)
			x.wantWrites(x.b, x.a)
			x.wantProblem("")
			x.stop()
			x.lists(x.replacement()).start().wantHold(false).wantKeys(5, 5)
		})
	}
}

func TestDrillStopsNothing(t *testing.T) {
	for _, lags := range []bool{false, true} {
		withPair(t, lags, func(t *testing.T, x pair) {
			x.only(x.a, x.b)
			x.start().wantKeys(3, 3)
			time.Sleep(2 * time.Minute)
			x.wantWrites(x.a, x.b)
			x.wantProblem("two servers of the archive are writable")

			if !x.log.has("more than one server") {
				t.Error("the server log lacks the warning")
			}

			x.stop()
			x.lists(x.replacement()).start().wantHold(false).wantKeys(4, 4)
		})
	}
}

// The real primary restarts during a drill, so the cluster moves to the drill's server, which is then discarded.
func TestWayBackFromDrill(t *testing.T) {
	t.Run("running", func(t *testing.T) {
		withPair(t, true, func(t *testing.T, x pair) {
			x.failOver()
			x.only(x.a)
			x.wantKeys(4, 4)
			time.Sleep(2 * time.Second)
			x.stop()
			x.start().wantKeys(5, 5)
			x.stop()
			x.only(x.a, x.b) // The later timeline now has the outdated copy.
			x.lists(x.replacement()).start().wantHold(false).wantKeys(6, 6)
		})
	})

	t.Run("stopped", func(t *testing.T) {
		withPair(t, true, func(t *testing.T, x pair) {
			x.failOver()
			x.stop()
			x.only(x.a)
			x.refuses("remove it from --archive")
			x.config.Archive.Store = x.a
			x.start().wantKeys(4, 4)
		})
	})
}

// The new primary restarts while the old one is running, so the cluster returns to the old one.
func TestWayBackFromOldPrimary(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		x.failOver()
		x.only(x.a)
		x.wantKeys(4, 4)
		x.only(x.a, x.b)
		time.Sleep(2 * archive.Timeout)
		x.wantWrites(x.a, x.b)
		x.wantProblem("uses here")

		x.only(x.b)
		x.wantKeys(5, 5)
		x.wantProblem("")
		x.stop()
		x.only(x.a, x.b)
		x.lists(x.replacement()).start().wantHold(false).wantKeys(6, 6)
	})
}

// The cluster is cut off from the new primary for long enough to have been replaced there.
func TestNoReturnAfterSilence(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		x.failOver()
		x.a.Down.Store(true)
		x.b.Down.Store(true)
		time.Sleep(2 * archive.Timeout)
		x.only(x.a)
		time.Sleep(2 * time.Second)
		_, err := x.tryKey()
		x.wantCode(err, sqlstate.IOError)
		x.next(plain)
	})
}

func TestRestoreOnDrillServerFencesNothing(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.start().wantKeys(3, 3)
		drill := x.replacement()
		drill.config.Archive.Store = x.b.Store
		drill.start()
		time.Sleep(2 * time.Second)
		x.only(x.a, x.b)
		time.Sleep(2 * time.Minute)

		if a := x.ArchiveStatus(); !strings.Contains(a.Problem, drill.ClusterID()) {
			t.Errorf("%+v", a)
		}

		x.stop()
		x.start().wantKeys(4, 4)
		x.only(x.b)
		time.Sleep(2 * archive.Timeout)
		x.only(x.a, x.b)
		time.Sleep(2 * time.Second)
		x.wantKeys(5, 5)
		x.stop()
		x.lists(x.replacement()).refuses("were running at the same time")
	})
}

// The drill's clock is ahead, so that it seems to begin after every append.
func TestClocksDoNotFenceAWritingLeader(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.config.Seams.Wall = func() time.Time { return time.Now().Add(-time.Hour) }
		x.start().wantKeys(3, 3)
		drill := x.replacement()
		drill.config.Archive.Store = x.b.Store
		drill.start()

		x.only(x.a, x.b)
		x.onAppend(func(func() error) error {
			x.a.OnAppend.Store(nil)
			return memstore.ErrDown
		})

		time.Sleep(time.Minute)
		x.wantKeys(4, 4)
		x.wantProblem(drill.ClusterID())
	})
}

func TestReplacedClusterFencesNothing(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		r := x.lists(x.replacement()).start()
		time.Sleep(2 * time.Second)
		r.stop()

		time.Sleep(time.Second)
		x.only(x.b)
		x.start().stop()

		x.only(x.a, x.b)
		r.start().wantProblem(x.ClusterID())
	})
}

// A site is lost with the cluster and the primary, and comes back after the restore.
func TestLostSiteReturns(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.only(x.b)
		r := x.lists(x.replacement()).start().wantHold(true)
		x.store.Restart()
		x.only(x.a, x.b)
		time.Sleep(10 * time.Second)
		r.wantProblem("two servers")
		x.refuses("has replaced it")
		time.Sleep(2 * time.Minute)
		x.only(x.a) // The old primary has records that the new cluster lacks.
		time.Sleep(2 * archive.Timeout)
		x.only(x.a, x.b)
		time.Sleep(2 * time.Minute)
		r.wantProblem("uses b")
	})
}

// The same, but the site can at first reach only its own primary.
func TestLostSiteIsFencedLater(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.only(x.b)
		x.lists(x.replacement()).start().stop()
		time.Sleep(time.Second)
		x.only(x.a)
		x.start()
		time.Sleep(5 * time.Second)
		x.only(x.a, x.b)
		time.Sleep(20 * time.Second)

		if a := x.ArchiveStatus(); a.State != peer.ArchiveFenced {
			t.Errorf("%+v", a)
		}
	})
}

// The cluster keeps running, but is cut off from both servers while a restore replaces it. Then B answers last.
func TestCutOffClusterIsFencedLater(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.b.Delay = 2 * time.Second
		x.start().link.Down.Store(true)
		time.Sleep(2 * archive.Timeout)
		r := x.replacement()
		r.config.Archive.Store = x.b.Store
		r.start()

		x.only(x.a, x.b)
		time.Sleep(2 * archive.Timeout)
		if a := x.ArchiveStatus(); a.State != peer.ArchiveFenced {
			t.Errorf("%+v", a)
		}
	})
}

// The disk is copied just before a failover, and started at once while the new primary is down.
func TestRevertedDiskIsFencedLater(t *testing.T) {
	withPair(t, false, func(t *testing.T, x pair) {
		copied := x.lists(x.clone())
		x.only(x.b)
		x.start().wantKeys(3, 3)
		x.stop()
		time.Sleep(100 * time.Millisecond)
		x.only(x.a)
		copied.start()
		x.only(x.a, x.b)
		time.Sleep(20 * time.Second)

		if a := copied.ArchiveStatus(); a.State != peer.ArchiveFenced {
			t.Errorf("%+v", a)
		}
	})
}

func TestSlowPrimaryKeepsTheClusterFromADrill(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.a.Delay = 2 * time.Second
		x.only(x.a, x.b)
		x.start().onAppend(func(func() error) error {
			x.a.OnAppend.Store(nil)
			return memstore.ErrDown
		})
		time.Sleep(5 * time.Minute)
		x.wantWrites(x.a, x.b)
	})
}

// Production fails over to the timeline on which a drill has restored the archive.
func TestDrillWithTheSameTimelineFencesNothing(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.start()
		drill := x.replacement()
		drill.config.Archive.Store = x.b.Store
		drill.start().stop()
		time.Sleep(2 * time.Second)
		x.store.Promote()
		x.only(x.a, x.b)
		time.Sleep(3 * time.Minute)
		x.wantKeys(3, 3)
	})
}

var events = map[string]func(*attachment.Origin){
	"failed over":          func(o *attachment.Origin) { o.Timeline++ },
	"pg_upgrade":           func(o *attachment.Origin) { o.System, o.Timeline = 2, 1 },
	"loaded from a dump":   func(o *attachment.Origin) { o.Table++ },
	"has been copied or l": func(o *attachment.Origin) { o.Database++ },
}

func TestRestoreAfterEventNeedsHold(t *testing.T) {
	for reason, event := range events {
		withServer(t, func(t *testing.T, s *server) {
			s.store.Promote()
			s.start().populate().wantKeys(1, 1)
			r := s.lose()
			stated := s.replacement()
			stated.config.Archive.Store = s.store.Become(event).Copy("here")
			newServer(t, s.store).refuses(reason)

			r.start().wantHold(true)
			r.lose().start().wantHold(true)

			stated.config.Archive.Complete = true
			stated.start().wantHold(false).wantKeys(2, 2)
		})
	}
}

func TestRestoreWithoutProofNeedsHold(t *testing.T) {
	hide := func(*memstore.Store) {}
	for reason, after := range map[string]func(*memstore.Store){
		"has restarted":  (*memstore.Store).Restart,
		"could not read": hide,
	} {
		withServer(t, func(t *testing.T, s *server) {
			if reason == "could not read" {
				s.store.Become(func(o *attachment.Origin) { o.Timeline = 0 })
			}

			s.start().populate().wantKeys(1, 1)
			r := s.lose()
			time.Sleep(time.Second)
			after(s.store)

			newServer(t, s.store).refuses(reason)
			r.start().wantHold(true)
		})
	}
}

func TestEventStopsNothing(t *testing.T) {
	for _, event := range events {
		for _, restarts := range []bool{false, true} {
			withServer(t, func(t *testing.T, s *server) {
				s.store.Promote()
				s.start().populate().wantKeys(1, 1)
				s.store.Become(event)

				if restarts {
					s.stop()
					s.start()
				}

				s.wantKeys(2, 2)
				s.lose().start().wantHold(false).wantKeys(3, 3)
			})
		}
	}
}

// The leader is lost after it has written to the new primary, but before it has repeated what that has lost.
func TestRestoreOfHalfRepairedArchiveNeedsHold(t *testing.T) {
	for _, promoted := range []bool{false, true} {
		withServer(t, func(t *testing.T, s *server) {
			rows := s.start().populate().store.Rows()
			s.wantKeys(1, 20)

			s.onAppend(func(store func() error) error {
				err := store()
				s.link.Down.Store(err == nil)
				return err
			})

			s.store.SetRows(rows)
			if promoted {
				s.store.Promote()
			}

			time.Sleep(3 * time.Second)
			if len(s.store.Rows()) != len(rows)+1 {
				t.Fatal("the leader has not written one record")
			}

			s.lose().start().wantHold(true)
		})
	}
}

func TestInterruptedRestoreKeepsItsHold(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		first := s.start().populate().lose()
		s.store.Promote()
		first.onAppend(func(store func() error) error {
			first.link.Down.Store(true)
			return store()
		})
		first.refuses("connection refused")

		second := s.replacement()
		second.config.Archive.Complete = true
		created, err := node.Create(t.Context(), second.config)
		if err != nil || !created.Decision.Overruled {
			t.Fatalf("got %+v, %v; want a hold that overrules --complete", created.Decision, err)
		}
		second.start().wantHold(true)
	})
}

func TestRestoreWhileAServerIsMissing(t *testing.T) {
	t.Run("the standby is down", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			x.lists(newServer(t, x.store)).refuses("b cannot be read")
			x.lists(x.replacement()).start().wantHold(true) // This looks like an old primary that was only cut off.
		})
	})

	t.Run("the old primary has booted", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			x.failOver()
			x.stop()
			x.only(x.a)
			x.lists(x.replacement()).start().wantHold(true)
		})
	})

	t.Run("the old primary was only cut off", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			x.only(x.b)
			x.start().wantKeys(3, 3)
			x.stop()
			x.only(x.a)
			x.lists(newServer(t, x.store)).refuses("will start on hold, because b cannot be read")
			r := x.lists(x.replacement())
			r.config.Archive.Complete = true // The operator is wrong.
			r.start().wantHold(false)
			x.only(x.a, x.b)
			time.Sleep(10 * time.Minute)

			if a := r.ArchiveStatus(); !strings.Contains(a.Problem, "on b has records") {
				t.Errorf("%+v", a)
			}
		})
	})

	t.Run("only the new primary's standby is left", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			x.failOver()
			x.stop()
			x.b.Store.(*memstore.Store).Demote()
			x.lists(newServer(t, x.store)).refuses("make b the primary")
			r := x.lists(x.replacement())
			r.config.Archive.Complete = true
			r.start().wantHold(true)
		})
	})

	t.Run("the old primary shows that nothing was lost", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			x.only(x.a, x.b)
			x.lists(x.replacement()).start().wantHold(false).wantKeys(3, 3)
		})
	})

	t.Run("the old primary has restarted, perhaps from a snapshot", func(t *testing.T) {
		withPair(t, false, func(t *testing.T, x pair) {
			time.Sleep(time.Second)
			x.store.Restart()
			x.only(x.a, x.b)
			x.lists(x.replacement()).start().wantHold(true)
		})
	})
}

func TestDetachClosesEveryCopy(t *testing.T) {
	withPair(t, true, func(t *testing.T, x pair) {
		x.failOver()
		x.detach()
		for _, host := range []*memstore.Faulty{x.a, x.b} {
			if _, err := archive.Replay(t.Context(), host); err == nil || !strings.Contains(err.Error(), "detached") {
				t.Errorf("%s: got %v, want the error for a closed archive", host.Target(), err)
			}
		}
	})
}
