package archive_test

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/logtest"
	"seqd/raftfsm/node"
	"seqd/raftfsm/node/storage"
)

const margin = 1000

// The sequences that populate creates.
var (
	plain = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20001}
	keyed = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20002}
	timed = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20003}
)

const shift = 22 // That of the sequence timed, whose epoch is 1970.

// server is a standalone node in virtual time. The tests of clusters are in packages node and simcluster.
type server struct {
	*node.Node
	t      *testing.T
	config node.Config
	store  *memstore.Store
	link   *memstore.Faulty
}

// withServer runs a test with a new server that has an unused archive, and has not started.
func withServer(t *testing.T, test func(*testing.T, *server)) {
	bubble.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // Let all goroutines exit.
		test(t, newServer(t, memstore.New("here")))
	})
}

func newServer(t *testing.T, store *memstore.Store) *server {
	s := &server{t: t, store: store, link: &memstore.Faulty{Store: store}}
	began := time.Now()
	s.config = node.Config{
		DataDir:   t.TempDir(),
		PrelogMax: node.DefaultPrelogMax,
		Archive:   archive.Options{Store: s.link, Margin: new(uint64(margin)), PartBytes: 100},
	}
	s.config.Seams.Clock = func() time.Duration { return time.Hour + time.Since(began) }
	t.Cleanup(s.stop)
	return s
}

// create runs seqd init, or seqd restore if the options name a cluster. It returns the error and its hint.
func (s *server) create() (reason string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()

	if _, err := node.Create(ctx, s.config); err != nil {
		return err.Error() + ": " + sqlstate.From(err).Hint
	}

	return ""
}

// open starts the server, after create if it is empty. It returns the reason for a failure, or what the server is still
// waiting for after a minute.
func (s *server) open() (reason string) {
	if !storage.HoldsCluster(s.config.DataDir) {
		if reason := s.create(); reason != "" {
			return reason
		}
	}

	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()

	var waiting atomic.Value
	waiting.Store("")
	s.config.Waiting = func(what string) { waiting.Store(what) }
	var err error

	s.Node, err = node.Open(ctx, s.config)
	if err != nil {
		return waiting.Load().(string) + ": " + err.Error()
	}

	return ""
}

func (s *server) start() *server {
	s.t.Helper()
	if reason := s.open(); reason != "" {
		s.t.Fatal(reason)
	}
	return s
}

func (s *server) refuses(want string) {
	s.t.Helper()
	if reason := s.open(); !strings.Contains(reason, want) {
		s.t.Fatalf("the reason for not serving is %q, want %q", reason, want)
	}
}

func (s *server) stop() {
	if s.Node != nil {
		s.must(s.Close(context.Background()))
	}
}

// clone returns a server with a snapshot of the disk, which only the archive can tell from the original.
func (s *server) clone() *server {
	c := newServer(s.t, s.store)
	s.must(os.CopyFS(c.config.DataDir, os.DirFS(s.config.DataDir)))
	s.must(os.Remove(filepath.Join(c.config.DataDir, "original")))
	return c
}

// replacement returns an empty server that may replace s.
func (s *server) replacement() *server {
	r := newServer(s.t, s.store)
	r.config.Archive.Restore = s.ClusterID()
	return r
}

// lose stops the server without a last write, and returns its replacement.
func (s *server) lose() *server {
	s.link.Down.Store(true)
	s.stop()
	return s.replacement()
}

func (s *server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) wantCode(err error, want sqlstate.Code) {
	s.t.Helper()
	if sqlstate.CodeOf(err) != want {
		s.t.Fatalf("got %v, want SQLSTATE %s", err, want)
	}
}

func (s *server) populate() *server {
	s.t.Helper()
	put := func(id engine.SequenceID, name string, o *engine.LabelOptions) engine.Write {
		return &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         id.Sequence,
				Schema:      engine.PublicNamespace,
				Name:        name,
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Options:     o,
				Params: sequence.Params{
					Type:      sequence.BigInt,
					Start:     1,
					Increment: 1,
					Min:       1,
					Max:       math.MaxInt64,
					Cache:     1,
				},
			},
		}
	}

	_, err := s.Commit(s.t.Context(), 1, &engine.Commit{
		Database: engine.PostgresDatabase,
		Writes: []engine.Write{
			&engine.Put{Object: logtest.KeysExtension()},
			put(plain, "plain", nil),
			put(keyed, "keyed", nil),
			put(timed, "timed", &engine.LabelOptions{Values: engine.TimeValues,
				Shift: shift}),
		},
	})

	s.must(err)
	time.Sleep(1500 * time.Millisecond) // Continue between two heartbeats.
	return s
}

func (s *server) tryNext(id engine.SequenceID) (int64, error) {
	b, _, err := s.Sequence(id).Next(s.t.Context(), 1)
	return b.First, err
}

func (s *server) next(id engine.SequenceID) int64 {
	s.t.Helper()
	v, err := s.tryNext(id)
	s.must(err)
	return v
}

func (s *server) tryKey() (int64, error) {
	r, err := s.Propose(s.t.Context(), &engine.Allocate{Calls: []engine.KeyCall{{ID: keyed, Keys: []string{"a"}}}})
	if err != nil {
		return 0, err
	}
	return r.Keys[0].Values[0], nil
}

// wantKeys allocates the values from first to last of a key.
func (s *server) wantKeys(first, last int64) {
	s.t.Helper()
	for want := first; want <= last; want++ {
		if v, err := s.tryKey(); v != want {
			s.t.Fatalf("the key's next value is %d (%v), want %d", v, err, want)
		}
	}
}

func (s *server) worker(do engine.WorkerRequest) (engine.WorkerID, error) {
	do.Role = engine.BootstrapSuperuser
	ids, err := s.Workers(s.t.Context(), engine.PostgresDatabase, do)
	if len(ids) == 0 {
		return engine.WorkerID{}, err
	}
	return ids[0].WorkerID, err
}

func (s *server) onAppend(hook func(store func() error) error) { s.link.OnAppend.Store(&hook) }
