package archive_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node"
)

// interrupt runs create, and loses the reply to the append with the given number, counted from 1. It reports whether
// the command has made that many appends, and has therefore failed.
func (s *server) interrupt(at int) bool {
	s.t.Helper()
	defer s.link.OnAppend.Store(nil)

	calls := 0
	s.onAppend(func(store func() error) error {
		calls++
		if err := store(); err != nil || calls != at {
			return err
		}
		return memstore.ErrDown
	})

	reason := s.create()
	if interrupted := calls >= at; interrupted != (reason != "") {
		s.t.Fatalf("after %d appends, of which number %d fails, the result is %q", calls, at, reason)
	}

	return reason != ""
}

// atEachAppend runs a test for the first append of a creation, the second, and so on, until it returns false.
func atEachAppend(t *testing.T, test func(s *server, at int) (interrupted bool)) {
	at := 0
	for interrupted := true; interrupted && !t.Failed(); {
		at++
		withServer(t, func(_ *testing.T, s *server) { interrupted = test(s, at) })
	}

	if at < 3 {
		t.Errorf("the creation has made only %d appends", at-1)
	}
}

func TestInterruptedInit(t *testing.T) {
	atEachAppend(t, func(s *server, at int) bool {
		s.config.Archive.PartBytes = 500
		if !s.interrupt(at) {
			return false
		}

		s.interrupt(1) // The second attempt fails too.
		if newServer(s.t, s.store).create() == "" {
			s.t.Error("another directory has taken over the unfinished cluster")
		}

		s.start().populate().wantKeys(1, 2)
		s.lose().start().wantHold(false).wantKeys(3, 3)
		return true
	})
}

// A directory can still name a cluster as unfinished after that has served, for example in a snapshot of the disk.
func TestClusterThatHasServedIsNotUnfinished(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.interrupt(1)
		reverted := newServer(t, s.store)
		s.must(os.CopyFS(reverted.config.DataDir, os.DirFS(s.config.DataDir)))

		s.start().stop()
		marker, err := os.ReadFile(filepath.Join(reverted.config.DataDir, "initializing"))
		if err != nil || strings.TrimSpace(string(marker)) != s.ClusterID() {
			t.Fatalf("the unfinished cluster is %q (%v), want %s", marker, err, s.ClusterID())
		}

		reverted.refuses("--from-archive " + s.ClusterID())
		s.start().detach()
		reverted.refuses("closed")
	})
}

// The scripts of --init determine the length of the log and the contents, and may change between two attempts.
func TestUnfinishedClusterIsReplacedEntirely(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		found := func(index, term uint64) *archive.State {
			o := s.config.Archive
			o.Unfinished = "new"
			f := archive.NewFounder(o, "new")
			defer f.Close()

			state, err := f.Found(t.Context(), &archive.State{
				Header:  codec.Header{Index: index, Term: term},
				Store:   engine.NewStore(),
				Cluster: &codec.Cluster{Format: engine.NewestFormat, Largest: index}, // Identifies the state.
			})
			s.must(err)
			return state
		}

		found(50, 3)
		stored := found(1, 1)
		replayed, err := archive.Replay(t.Context(), s.store)
		s.must(err)

		if stored.Header.Index != 50 || replayed.Cluster.Largest != 1 {
			t.Errorf("the node starts at entry %d, and the archive has the state of entry %d; want 50 and 1",
				stored.Header.Index, replayed.Cluster.Largest)
		}
	})
}

// The same command continues a restore, except after its last record. The error then has the command that does.
func TestInterruptedRestore(t *testing.T) {
	atEachAppend(t, func(s *server, at int) bool {
		s.start().populate().wantKeys(1, 1)
		r := s.lose()
		r.config.Archive.PartBytes = 500
		r.config.Archive.RestoreCommand = "seqd restore --data-dir here"
		if !r.interrupt(at) {
			return false
		}

		want := int64(margin + 1)
		if reason := r.create(); reason != "" {
			want += margin // Nothing shows that the cluster of the first restore has never served.
			_, r.config.Archive.Restore, _ = strings.Cut(reason, "seqd restore --data-dir here --from-archive ")
		}

		r.start().wantHold(false).wantKeys(2, 2)
		if v := r.next(plain); v != want {
			s.t.Errorf("continued at %d, want %d", v, want)
		}

		return true
	})
}

func TestRestoreWithHold(t *testing.T) {
	for _, c := range []struct {
		name               string
		promoted, complete bool
		reason             string
	}{
		{name: "current", reason: "--hold was given"},
		{name: "stated to be complete", promoted: true, complete: true, reason: "--hold was given"},
		{name: "outdated", promoted: true, reason: "failed over"},
	} {
		withServer(t, func(t *testing.T, s *server) {
			r := s.start().populate().lose()
			if c.promoted {
				s.store.Promote()
			}

			r.config.Archive.Hold = true
			r.config.Archive.Complete = c.complete
			created, err := node.Create(t.Context(), r.config)
			if d := created.Decision; err != nil || !d.Hold || !strings.Contains(d.Reason, c.reason) {
				t.Fatalf("%s: got %+v, %v; want a hold with the reason %q", c.name, d, err, c.reason)
			}

			r.start().wantHold(true)

			again := r.lose() // The archive has the hold too.
			again.config.Archive.Complete = true
			if created, err := node.Create(t.Context(), again.config); err != nil || !created.Decision.Overruled {
				t.Fatalf("%s: got %+v, %v; want a hold that overrules --complete", c.name, created.Decision, err)
			}
			again.start().wantHold(true)
		})
	}
}

// A position is taken for evidence that the load has reached the sequence, so a restore must not invent one.
func TestRestoreDuringLoad(t *testing.T) {
	for u, wantSkip := range map[engine.Unpositioned]bool{
		{Loader: engine.Loader{PID: 7, Start: 1}}: false,
		{Suspended: true}:                         false,
		{}:                                        true, // A loaded schema serves.
	} {
		withServer(t, func(t *testing.T, s *server) {
			s.start().populate()
			tx := engine.Begin(s.Catalog(), plain.Database, nil)
			s.must(tx.SetUnpositioned(plain.Sequence, u))
			_, err := s.Commit(t.Context(), 1, tx.Commit())
			s.must(err)

			at, err := s.lose().start().Sequence(plain).Position(t.Context())
			if err != nil || at.State.IsCalled != wantSkip {
				t.Errorf("%+v: the position is %+v, %v", u, at.State, err)
			}
		})
	}
}
