package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/node/storage"
)

// archivedID returns the ID of the cluster to which an archive belongs.
func archivedID(t *testing.T, store archive.Store) string {
	t.Helper()
	archived, err := archive.Replay(t.Context(), store)
	must(t, err)
	return archived.Header.Cluster
}

// restoreArchive does what seqd restore --from-archive does.
func (m *testNode) restoreArchive(cluster string) error {
	c := m.config
	c.Archive.Restore = cluster
	_, err := Create(m.cluster.t.Context(), c)
	return err
}

// wantNoInit checks that seqd init fails with the given text, and neither leaves a cluster nor changes the archive.
func (m *testNode) wantNoInit(store *memstore.Store, text string) {
	t := m.cluster.t
	t.Helper()

	before := store.Rows()
	wantError(t, m.tryInit(), text)
	if storage.HoldsCluster(m.config.DataDir) || !reflect.DeepEqual(store.Rows(), before) {
		t.Error("the failed creation has left a cluster, or changed the archive")
	}
}

func TestCreateKeepsExistingData(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.add()
		m.init()
		wantError(t, m.tryInit(), "is not empty")

		m.start()
		id := create(t, m.node.Load(), "s", nil)
		last := next(t, m.node.Load().Sequence(id))
		wantError(t, m.tryInit(), "is in use by another seqd")

		m.stop(true)
		wantError(t, m.tryInit(), "is not empty")
		m.markCreatedByServer()
		wantError(t, m.tryInit(), "is not empty")

		must(t, m.open(time.Minute))
		if v := next(t, m.node.Load().Sequence(id)); v != last+1 {
			t.Errorf("nextval returned %d after %d", v, last)
		}
	})
}

func TestCreateNeedsAnUnusedArchive(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		used, unused := usedStore(t, x), memstore.New("unused")
		m := x.add()
		m.config.Archive.Store = used
		for range 2 { // The first attempt leaves a cluster ID in the directory.
			m.wantNoInit(used, "belongs to cluster "+archivedID(t, used))
		}

		link := &memstore.Faulty{Store: unused}
		link.Down.Store(true)
		m.config.Archive.Store = link
		m.wantNoInit(unused, memstore.ErrDown.Error())

		link.Down.Store(false)
		m.start()
		if got, want := archivedID(t, unused), m.node.Load().ClusterID(); got != want {
			t.Errorf("the archive belongs to cluster %s, want %s", got, want)
		}
	})
}

// withSequences returns a Config.InitialState like that of an --init script. Each sequence makes its log longer.
func (x *testCluster) withSequences(names ...string) func(context.Context) (*State, error) {
	return func(context.Context) (*State, error) {
		n := open(x.t, Config{Ephemeral: true, Seams: x.config.Seams})
		for _, name := range names {
			create(x.t, n, name, nil)
		}

		closeNode(x.t, n)
		return n.FinalState(), nil
	}
}

// interruptInit makes seqd init fail after it has written to an archive: the first of several records, or all of them.
func (m *testNode) interruptInit(store *memstore.Store, complete bool) {
	t := m.cluster.t
	t.Helper()

	killed := errors.New("killed")
	hook := func(write func() error) error {
		must(t, write())
		return killed
	}
	link := &memstore.Faulty{Store: store}
	link.OnAppend.Store(&hook)

	c := m.config
	c.Archive = archive.Options{Store: link}
	if !complete {
		c.Archive.PartBytes = 100
	}

	before := len(store.Rows())
	_, err := Create(t.Context(), c)
	wantError(t, err, killed.Error())
	if storage.HoldsCluster(c.DataDir) || len(store.Rows()) != before+1 {
		t.Fatal("the interrupted creation has left a cluster, or no record")
	}
}

func TestInterruptedCreateCanBeRepeated(t *testing.T) {
	short, long := []string{"a"}, []string{"b", "c", "d", "e", "f"}
	quick := []string{"incomplete", "longer log", "shorter log"}
	for name, c := range testskip.NamedCases(t, quick, map[string]struct {
		complete      []bool // For each interrupted attempt.
		first, second []string
	}{
		"incomplete":            {[]bool{false}, long, short},
		"longer log":            {[]bool{true}, long, short},
		"shorter log":           {[]bool{true}, short, long},
		"several interruptions": {[]bool{false, true, false, false, true}, long, short},
	}) {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
				store := memstore.New("here")
				m := x.add()
				m.config.Archive.Store = store
				m.config.InitialState = x.withSequences(c.first...)
				for _, complete := range c.complete {
					m.interruptInit(store, complete)
				}

				m.config.InitialState = x.withSequences(c.second...)
				m.start()
				n := m.node.Load()
				id := create(t, n, "later", nil)
				last := next(t, n.Sequence(id))
				if a := n.ArchiveStatus(); a.Problem != "" {
					t.Errorf("%+v", a)
				}

				// The archive has the state of the last attempt, and all that followed.
				m.empty()
				m.config.InitialState = nil
				must(t, m.restoreArchive(n.ClusterID()))
				must(t, m.open(time.Minute))

				n = m.node.Load()
				db, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase)
				_, hasFirst := db.Sequence(engine.PublicNamespace, c.first[0])
				_, hasSecond := db.Sequence(engine.PublicNamespace, c.second[0])
				if v := next(t, n.Sequence(id)); v <= last || hasFirst || !hasSecond {
					t.Errorf("nextval returned %d after %d; first attempt: %t, second: %t", v, last, hasFirst, hasSecond)
				}
			})
		})
	}
}

func TestCreateKeepsArchiveOfAnotherDirectory(t *testing.T) {
	for complete, text := range map[bool]string{false: "is incomplete", true: "belongs to cluster"} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			store := memstore.New("here")
			x.config.Archive.Store = store
			first, other := x.add(), x.add()
			defer other.port.Close()
			first.interruptInit(store, complete)

			for range 2 { // The first attempt leaves a cluster ID in the directory.
				other.wantNoInit(store, text)
			}
			first.start()
		})
	}
}

// A disk is reverted to the time of the interruption, so its directory names the archive's cluster as unfinished.
func TestCreateKeepsArchiveWhoseClusterHasLed(t *testing.T) {
	for _, clean := range []bool{false, true} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			store := memstore.New("here")
			m := x.add()
			m.config.Archive.Store = store
			m.interruptInit(store, true)
			unfinished := t.TempDir()
			must(t, os.CopyFS(unfinished, os.DirFS(m.config.DataDir)))

			m.start()
			m.stop(clean)
			m.config.DataDir = unfinished
			m.wantNoInit(store, "belongs to cluster")
		})
	}
}

// The restored cluster is blank, and its first node restarts before the other has joined.
func TestRestoredArchiveDoesNotCountAsEmpty(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		store := usedStore(t, x)
		lost := archivedID(t, store)
		x.config.Archive.Store = store
		first := x.add()
		wantError(t, first.restoreArchive("another"), "--from-archive names another cluster")
		must(t, first.restoreArchive(lost))
		must(t, first.open(time.Minute))
		first.stop(true)

		x.add()
		x.sameFlags()
		x.openAll(x.nodes...)()
		x.voters(2)
		if got := archivedID(t, store); got == lost || got != x.leader().node.Load().ClusterID() {
			t.Errorf("the archive belongs to cluster %s, and the lost one was %s", got, lost)
		}
	})
}

// nestedDir returns the path of a new directory inside what looks like a data directory.
func nestedDir(t *testing.T) string {
	outer := t.TempDir()
	for _, name := range []string{"identity.json", "raft.db"} {
		must(t, os.WriteFile(filepath.Join(outer, name), nil, 0o600))
	}
	return filepath.Join(outer, "data")
}

func TestNestedNodeCreatesNoCluster(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.add()
		m.config.DataDir = nestedDir(t)
		wantError(t, m.tryInit(), "already holds seqd's data")
		if _, err := os.Stat(m.config.DataDir); err == nil {
			t.Error("the rejected directory was created")
		}

		x.wantWaiting(filepath.Dir(m.config.DataDir)+" holds seqd's data", m)
		m.config.Ephemeral = true
		m.start()
	})
}

func TestNestedNodeJoinsAndRestarts(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(2)
		m := x.add()
		x.sameFlags()
		m.config.DataDir = nestedDir(t)
		must(t, m.open(time.Minute))
		x.voters(3)
		m.stop(true)
		m.config.Join = nil
		must(t, m.open(time.Minute))
	})
}
