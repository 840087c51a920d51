package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/synctrace"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// newSeed returns the state of a cluster with the default contents.
func newSeed(id Identity) Seed {
	return Seed{
		Header:  codec.Header{Index: 1, Term: 1, Cluster: id.Cluster},
		Store:   engine.NewStore(),
		Cluster: &codec.Cluster{Format: engine.NewestFormat},
	}
}

// initialize does to a directory what seqd init does.
func initialize(dir string) error {
	c, err := Begin(dir, "a")
	if err != nil {
		return err
	}
	defer c.Close()

	if err := c.Remember(); err != nil {
		return err
	}
	return c.FinishNew(newSeed(c.Identity))
}

// wantStart checks that a node starts in a directory.
func wantStart(t testing.TB, dir string) {
	t.Helper()
	_, err := start(t, dir, Config{})
	must.OK(t, err)
}

// wantNoCreation checks that seqd init and seqd restore reject a directory, and leave it unchanged.
func wantNoCreation(t testing.TB, dir string) {
	t.Helper()

	before := fingerprint(t, dir)
	if initialize(dir) == nil || Create(dir, "a", newSeed) == nil {
		t.Error("a cluster was created, want an error")
	}
	if fingerprint(t, dir) != before {
		t.Error("a creation has changed the directory")
	}
}

// A cluster that a command has created is kept, although it has nothing in it.
func TestCreatedClusterIsKept(t *testing.T) {
	for _, c := range []struct {
		name     string
		create   func(dir string) error
		last     Shutdown
		restored bool
	}{
		{"init", initialize, JustInitialized, false},
		{"backup", func(dir string) error { return Create(dir, "a", newSeed) }, JustRestored, true},
		{"archive", func(dir string) error {
			c, err := Begin(dir, "a")
			must.OK(t, err)
			defer c.Close()
			return c.Finish(newSeed(c.Identity))
		}, NeverRan, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "missing", "data")
			must.OK(t, c.create(dir))
			wantNoCreation(t, dir)
			wantStart(t, dir)

			d := run(t, dir, 0).Dir
			if d.LastShutdown() != c.last || d.Restored() != c.restored || !HoldsCluster(dir) {
				t.Errorf("the last shutdown is %d, and the identity %+v", d.LastShutdown(), d.identity)
			}

			wantNoCreation(t, dir)
		})
	}
}

func TestOpenCreatesNothing(t *testing.T) {
	parent := t.TempDir()
	before := fingerprint(t, parent)
	wantEmpty(t, parent)
	wantEmpty(t, filepath.Join(parent, "missing"))

	if fingerprint(t, parent) != before {
		t.Error("the directory has changed")
	}
}

// TestInterruptedCreation fails each sync but the last, which follows the rename that completes the cluster.
func TestInterruptedCreation(t *testing.T) {
	for n := 1; n < strings.Count(creationSyncs, "sync "); n++ {
		dir := t.TempDir()
		if trace, err := synctrace.Run(t, dir, n, func() error { return initialize(dir) }); err == nil {
			t.Fatalf("sync number %d failed, but the creation succeeded:\n%s", n, trace)
		}

		wantEmpty(t, dir)
		if filled, err := occupied(t, dir).Poll(); filled || err != nil {
			t.Errorf("after sync number %d, Poll returned %t, %v", n, filled, err)
		}

		must.OK(t, initialize(dir))
		wantStart(t, dir)
		if found, _ := os.ReadDir(filepath.Join(dir, snapshotsDir)); len(found) != 1 {
			t.Errorf("after sync number %d, the snapshots are %v", n, found)
		}
	}
}

func TestUnfinishedClusterIsRemembered(t *testing.T) {
	dir := t.TempDir()
	attempt := func(want string) *Creation {
		t.Helper()
		c, err := Begin(dir, "")
		must.OK(t, err)
		if c.Unfinished != want {
			t.Errorf("the unfinished cluster is %q, want %q", c.Unfinished, want)
		}
		return c
	}

	first := attempt("")
	must.OK(t, first.Remember())
	first.Close()

	wantEmpty(t, dir)
	attempt(first.Identity.Cluster).Close()
	last := attempt(first.Identity.Cluster)
	must.OK(t, last.FinishNew(newSeed(last.Identity)))
	last.Close()

	// A kill right after the identity file leaves the marker, which must not outlive the cluster.
	put(t, filepath.Join(dir, initFile), last.Identity.Cluster)
	must.OK(t, errors.Join(openAndClose(dir), Forget(dir)))
	attempt("").Close()
}

func TestCreationInProgress(t *testing.T) {
	dir := t.TempDir()
	c, err := Begin(dir, "a")
	must.OK(t, err)
	defer c.Close()

	wantEmpty(t, dir)
	if err := initialize(dir); !errors.Is(err, errInUse) {
		t.Errorf("a second creation returned %v, want that the directory is in use", err)
	}
}

// A waiting server holds the lock during a request to join, whose result decides whether a creation may follow.
func TestCreationDuringRequestToJoin(t *testing.T) {
	for _, rejection := range []error{nil, errors.New("no leader")} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			created := make(chan error)
			s, _, err := occupied(t, dir).Join(Config{}, func() error {
				go func() { created <- initialize(dir) }()
				time.Sleep(time.Second)
				return rejection
			})
			must.OK(t, err)

			if err := <-created; (err == nil) != (rejection != nil) {
				t.Errorf("the request returned %v, and the creation %v", rejection, err)
			}
			if s != nil {
				must.OK(t, s.Close())
			}
		})
	}
}
