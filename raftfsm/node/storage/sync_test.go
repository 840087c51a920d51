package storage

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/synctrace"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// The tests in this file cover every sync of the package. Package synctrace explains the notation. Before you change a
// trace, consider a power failure at each line: any change that has not been synced may or may not survive it.

// These are the parts that several traces share.
const (
	boltCommit = `
		~raft.db sync raft.db
		~raft.db sync raft.db`
	newGeneration = `
		~raft.tail sync raft.tail` + boltCommit
	identitySyncs = `sync identity.json.tmp
		sync .
		sync ..`
)

// reopened initializes a data directory, and opens it again. Unlike run, it tolerates failed writes.
func reopened(t *testing.T, dir string, format uint64) (*Store, Log) {
	s, _ := initialized(t, dir)
	must.OK(t, s.Close())

	s, err := Open(dir, Config{Format: func() uint64 { return format }, Fatal: func(error) {}})
	must.OK(t, err)
	t.Cleanup(func() { _ = s.Close() })

	log, err := s.Log()
	must.OK(t, err)
	return s, log
}

// opened is like joined, but tolerates failed writes, and closes the store at the end of the test.
func opened(t *testing.T, dir string) *Store {
	s := joined(t, dir, Config{Fatal: func(error) {}})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func openAndClose(dir string) error {
	s, err := Open(dir, Config{FreeSpace: func() (uint64, uint64, error) { return 1 << 40, 1 << 40, nil }})
	if err != nil {
		return err
	}
	return s.Close()
}

func appendNoop(log Log, index uint64) error {
	return log.Entries.StoreLog(&raft.Log{Index: index, Term: 2, Type: raft.LogNoop})
}

func TestSyncsOfNewDirectory(t *testing.T) {
	synctrace.Check(t, `
		+initializing +lock sync .
		+raft.db sync raft.db
		~raft.db sync raft.db`+boltCommit+`
		+snapshots sync .`,
		func(dir string) func() error {
			v := occupied(t, dir)
			return func() error {
				s, _, err := v.Join(Config{}, func() error { return nil })
				if err != nil {
					return err
				}
				return s.Close()
			}
		})
}

// creationSyncs is the trace of initialize. The identity file makes the directory valid, so it must come last.
const creationSyncs = `
	+initializing +lock sync .
	~initializing sync initializing
	+last-run sync last-run
	+snapshots sync .
	+raft.db sync raft.db
	~raft.db sync raft.db` + boltCommit + `
	+snapshots/N-N-N.tmp sync snapshots/N-N-N.tmp/meta.json
	+snapshots/N-N-N.tmp/label.crc32c +snapshots/N-N-N.tmp/state.bin sync snapshots/N-N-N.tmp/label.crc32c
	sync snapshots/N-N-N.tmp
	~snapshots/N-N-N.tmp/state.bin sync snapshots/N-N-N.tmp/state.bin
	~snapshots/N-N-N.tmp/meta.json sync snapshots/N-N-N.tmp/meta.json
	+snapshots/N-N-N -snapshots/N-N-N.tmp sync snapshots` + boltCommit + `
	+original.tmp sync original.tmp
	+identity.json.tmp +original -original.tmp ` + identitySyncs + `
	+identity.json -identity.json.tmp sync .
	-initializing`

func TestSyncsOfCreation(t *testing.T) {
	synctrace.Check(t, creationSyncs, func(dir string) func() error { return func() error { return initialize(dir) } })
}

func TestSyncsOfJoin(t *testing.T) {
	synctrace.Check(t, `
		+joining +original.tmp sync original.tmp
		+identity.json.tmp +original -original.tmp `+identitySyncs+`
		+identity.json -identity.json.tmp sync .
		-initializing -joining sync .`,
		func(dir string) func() error {
			s := opened(t, dir)
			return func() error { return errors.Join(s.Initialize(s.Identity), s.MarkJoined()) }
		})
}

func TestSyncsOfRunningNode(t *testing.T) {
	for _, c := range []struct {
		name      string
		format    uint64
		operation func(*Store, Log) error
		want      string
	}{
		{"append", 0, func(_ *Store, l Log) error { return appendNoop(l, 3) }, boltCommit},
		{"append to the tail", tailFormat, func(_ *Store, l Log) error { return appendNoop(l, 3) },
			"~raft.tail sync raft.tail"},
		{"term", tailFormat, func(_ *Store, l Log) error { return l.Stable.SetUint64(keyCurrentTerm, 3) }, boltCommit},
		{"vote", tailFormat,
			func(_ *Store, l Log) error { return l.Stable.Set(keyVoteCandidate, []byte("b")) }, boltCommit},
		{"compaction", 0, func(_ *Store, l Log) error { return l.Entries.DeleteRange(1, 1) }, boltCommit},
		{"checkpoint", tailFormat, func(s *Store, _ Log) error { return s.Close() }, boltCommit + newGeneration},
		{"claim", 0, func(s *Store, _ Log) error { return s.WriteClaim("b") }, "+other-cluster sync ."},
		{"last run", 0, func(s *Store, _ Log) error { return s.Dir.RecordRunning() }, "+last-run sync last-run"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctrace.Check(t, c.want, func(dir string) func() error {
				s, log := reopened(t, dir, c.format)
				must.OK(t, appendNoop(log, 2))
				return func() error { return c.operation(s, log) }
			})
		})
	}
}

func TestSyncsOfTailCreation(t *testing.T) {
	synctrace.Check(t, `
		+raft.tail sync raft.tail
		sync .`+newGeneration+`
		+identity.json.tmp `+identitySyncs+`
		~identity.json -identity.json.tmp sync .
		~raft.tail sync raft.tail`,
		func(dir string) func() error {
			_, log := reopened(t, dir, tailFormat)
			return func() error { return appendNoop(log, 2) }
		})
}

func TestSyncsOfSnapshot(t *testing.T) {
	synctrace.Check(t, `
		+snapshots/N-N-N.tmp sync snapshots/N-N-N.tmp/meta.json
		+snapshots/N-N-N.tmp/label.crc32c +snapshots/N-N-N.tmp/state.bin sync snapshots/N-N-N.tmp/label.crc32c
		~snapshots/N-N-N.tmp/state.bin sync snapshots/N-N-N.tmp/state.bin
		sync snapshots/N-N-N.tmp
		~snapshots/N-N-N.tmp/state.bin sync snapshots/N-N-N.tmp/state.bin
		~snapshots/N-N-N.tmp/meta.json sync snapshots/N-N-N.tmp/meta.json
		+snapshots/N-N-N -snapshots/N-N-N.tmp sync snapshots`,
		func(dir string) func() error {
			s := opened(t, dir)
			_, trans := raft.NewInmemTransport("a")
			return func() error {
				sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 1, 2, alone("a"), 1, trans)
				if err != nil {
					return err
				}
				_, first := sink.Write(make([]byte, syncEvery))
				_, second := sink.Write([]byte("end"))
				return errors.Join(first, second, sink.Close())
			}
		})
}

func TestSyncsOfForget(t *testing.T) {
	// A directory with neither the marker nor the identity file would be rejected.
	synctrace.Check(t, `
		+initializing sync .
		-identity.json sync .
		-original -raft.db -snapshots sync .
		-initializing`,
		func(dir string) func() error {
			s, _ := initialized(t, dir)
			must.OK(t, s.Close())
			return func() error { return Forget(dir) }
		})
}

func TestSyncsOfShrinking(t *testing.T) {
	dir := t.TempDir()
	s, _ := initialized(t, dir)
	must.OK(t, errors.Join(s.Close(), os.Truncate(filepath.Join(dir, logFile), shrinkAbove)))
	open := func() error { return openAndClose(dir) }

	// If the copy cannot be synced, the node starts with the original, so the next start shrinks it.
	_, err := synctrace.Run(t, dir, 2, open)
	must.OK(t, err)

	synctrace.Expect(t, dir, `
		+raft.db.new sync raft.db.new
		~raft.db.new sync raft.db.new
		~raft.db -raft.db.new sync .
		sync raft.db
		~raft.db sync raft.db`, open)

	must.OK(t, os.Truncate(filepath.Join(dir, logFile), shrinkAbove))
	if _, err := synctrace.Run(t, dir, 3, open); !errors.Is(err, syscall.EIO) {
		t.Errorf("the rename could not be synced, but Open returned %v", err)
	}
}

func TestSyncsOfRecovery(t *testing.T) {
	testskip.Sequential(t)

	synctrace.Check(t, `
		+recovered sync recovered
		+recovered/raft.db sync recovered/raft.db
		~recovered/raft.db sync recovered/raft.db
		~recovered/raft.db sync recovered/raft.db
		~recovered/raft.db sync recovered/raft.db
		+recovered/snapshots/N-N-N.tmp sync recovered/snapshots/N-N-N.tmp/meta.json
		+recovered/snapshots/N-N-N.tmp/label.crc32c +recovered/snapshots/N-N-N.tmp/state.bin sync recovered/snapshots/N-N-N.tmp/label.crc32c
		sync recovered/snapshots/N-N-N.tmp
		~recovered/snapshots/N-N-N.tmp/state.bin sync recovered/snapshots/N-N-N.tmp/state.bin
		~recovered/snapshots/N-N-N.tmp/meta.json sync recovered/snapshots/N-N-N.tmp/meta.json
		+recovered/snapshots/N-N-N -recovered/snapshots/N-N-N.tmp sync recovered/snapshots
		~recovered/raft.db sync recovered/raft.db
		~recovered/raft.db sync recovered/raft.db
		+recovered/original.tmp sync recovered/original.tmp
		+recovered/identity.json.tmp +recovered/original -recovered/original.tmp sync recovered/identity.json.tmp
		sync recovered
		sync .
		sync ..
		+recovered/identity.json -recovered/identity.json.tmp sync recovered
		-recovered/initializing sync .
		+before-c -identity.json sync before-c
		sync .
		+before-c/raft.db -raft.db sync before-c
		sync .
		+before-c/raft.tail -raft.tail sync before-c
		sync .
		+before-c/snapshots -snapshots sync before-c
		sync .
		+before-c/original -original sync before-c
		sync .
		+original -recovered/original sync .
		sync recovered
		-recovered/snapshots +snapshots sync .
		sync recovered
		+raft.db -recovered/raft.db sync .
		sync recovered
		+identity.json -recovered/identity.json sync .
		sync recovered
		-recovered`,
		func(dir string) func() error {
			s, log := reopened(t, dir, tailFormat)
			must.OK(t, errors.Join(appendNoop(log, 2), s.Close()))
			stopped, err := OpenStopped(dir)
			must.OK(t, err)
			t.Cleanup(stopped.Close)
			seed := Seed{
				Header:  codec.Header{Index: 9, Term: 2, Cluster: "c"},
				Store:   engine.NewStore(),
				Cluster: &codec.Cluster{Format: engine.NewestFormat},
			}
			return func() error {
				return stopped.Replace(Identity{Format: plainVersion, Cluster: "c", Node: "a"}, seed)
			}
		})
}

func TestSyncsOfIdleNode(t *testing.T) {
	original := inBackground
	defer func() { inBackground = original }()

	inBackground = (*busy).run
	dir := t.TempDir()
	s := opened(t, dir)
	put(t, s.Dir.file(lockFile), "") // A trace shows only the writes that change a file.

	synctrace.Expect(t, dir, "sync raft.db", func() error {
		s.Disk.SyncIfIdle(0)
		return nil
	})

	synctrace.Expect(t, dir, "~lock sync lock", func() error {
		s.Disk.Measure(0)
		return nil
	})
}
