package forward

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/logtest"
	"seqd/raftfsm/peer"
)

// fakeArchive implements ArchiveNode. An attached node knows of nothing that is archived.
type fakeArchive struct {
	attached atomic.Bool
	awaited  atomic.Uint64 // Index of the last call of AwaitArchived.
	failure  error
}

func (*fakeArchive) Redefinitions() engine.Redefinitions { return engine.Redefinitions{} }
func (*fakeArchive) LastChanges() (catalog, all uint64)  { return 0, 0 }

func (a *fakeArchive) AwaitArchived(_ context.Context, index uint64) error {
	a.awaited.Store(index)
	return a.failure
}

func (a *fakeArchive) Archived() uint64 {
	if a.attached.Load() {
		return 0
	}
	return math.MaxUint64
}

var errArchive = sqlstate.New(sqlstate.IOError, "the archive is unavailable")

func TestFollowerRemembersWhatIsArchived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		asked := 0
		c.intercept(kindArchived, func(_ int, send func() ([]byte, error)) ([]byte, error) {
			asked++
			return send()
		})

		c.lead(0)
		leader := c.nodes[0]
		follower := c.nodes[1]
		await := func(index uint64, want error, requests int) {
			t.Helper()
			if err := follower.backend.AwaitArchived(t.Context(), index); !errors.Is(err, want) || asked != requests {
				t.Errorf("index %d: %v after %d requests, want %v after %d", index, err, asked, want, requests)
			}
		}

		await(1000, nil, 0)
		leader.attached.Store(true)
		follower.attached.Store(true)
		s := follower.create(t, "s", nil)
		created := s.Epoch()
		s.order(t, engine.OrderNode)
		await(created, nil, 0)
		await(100, nil, 1)
		leader.failure = errArchive
		await(100, nil, 1)
		await(101, errArchive, 2)
		await(101, errArchive, 3)
	})
}

func TestLeaderWaitsForTheRequestedIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)

		for _, n := range c.nodes {
			n.attached.Store(true)
			index := uint64(100 + 10*n.i)
			if err := n.backend.AwaitArchived(t.Context(), index); err != nil || c.nodes[0].awaited.Load() != index {
				t.Errorf("node %d needs entry %d, and the leader has waited for %d: %v",
					n.i, index, c.nodes[0].awaited.Load(), err)
			}
		}
	})
}

// A node can apply another session's change before it receives the reply to its own commit.
func TestCommitProvesNothingAboutLaterEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		leader := c.nodes[0]
		follower := c.nodes[1]
		var later uint64

		c.intercept(kindCommit, func(_ int, send func() ([]byte, error)) ([]byte, error) {
			reply, err := send()
			later = leader.create(t, "later", nil).Epoch()
			return reply, errors.Join(err, follower.WaitApplied(t.Context(), later))
		})

		c.lead(0)
		leader.attached.Store(true)
		follower.attached.Store(true)
		follower.create(t, "own", nil)

		if archived := follower.backend.Archived(); archived >= later {
			t.Errorf("entry %d follows the commit, but the node regards entry %d as archived", later, archived)
		}
	})
}

func TestFollowerOutwaitsTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes[0]
		n.attached.Store(true)
		ctx, cancel := n.backend.callContext(n.backend.route.Load(), false, 0)
		defer cancel()
		time.Sleep(archive.Timeout + time.Second)
		if ctx.Err() != nil {
			t.Error("a call expires before the leader can report that the change was not proposed")
		}
	})
}

type fencedNode struct{ *fakeNode }

func (fencedNode) Health() peer.Health { return peer.Health{Reason: peer.ReasonFenced} }

func TestErrorOfAFencedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Node: fencedNode{newCluster(t, 1, nil).nodes[0]}})
		defer b.Close()
		err := b.AwaitInitialSync(t.Context())
		if sqlstate.CodeOf(err) != sqlstate.CannotConnectNow || !strings.Contains(err.Error(), "fenced") {
			t.Errorf("got %v", err)
		}
	})
}

type archiveAwaitingNode struct{ *fakeNode }

func (archiveAwaitingNode) Health() peer.Health { return peer.Health{Reason: peer.ReasonArchive} }

// A login must outlast a restart of the archive's server, and must fail before a client's usual timeout.
func TestLoginWaitsForTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{Node: archiveAwaitingNode{newCluster(t, 1, nil).nodes[0]}})
		defer b.Close()

		began := time.Now()
		err := b.AwaitInitialSync(t.Context())
		if err == nil || !strings.Contains(err.Error(), "waiting for the archive") {
			t.Errorf("got %v", err)
		}
		if waited := time.Since(began); waited < 4*time.Second || waited > 8*time.Second {
			t.Errorf("the login has failed after %v", waited)
		}
	})
}

// cutStore is an archive whose appends can fail, at once or at their deadline.
type cutStore struct {
	archive.Store
	hangs bool
	cut   atomic.Bool
}

func (s *cutStore) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	for ; s.cut.Load(); time.Sleep(10 * time.Millisecond) {
		if !s.hangs || ctx.Err() != nil {
			return errors.New("no connection")
		}
	}
	return s.Store.Append(ctx, at, previous, row)
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitLimit); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout while waiting for %s", what)
		}
	}
}

func put(t *testing.T, b *Backend, o engine.Object) error {
	_, err := b.Commit(t.Context(), 1, &engine.Commit{
		Database: engine.PostgresDatabase,
		Writes:   []engine.Write{&engine.Put{Object: o}},
	})
	return err
}

// everyChange makes one change of each kind on each node, concurrently. It returns the errors by name.
func everyChange(t *testing.T, members []*realNode, id engine.SequenceID) map[string]error {
	var wg sync.WaitGroup
	var mu sync.Mutex
	ctx := t.Context()
	errs := map[string]error{}
	for i, m := range members {
		b := m.backend
		for name, change := range map[string]func() (any, error){
			"setval": func() (any, error) { return b.Sequence(id).SetVal(ctx, 2, sequence.State{LastValue: 5}, 0) },
			"commit": func() (any, error) { return b.Commit(ctx, 3, &engine.Commit{Database: id.Database}) },
			"lease": func() (any, error) {
				return b.Workers(ctx, id.Database, engine.WorkerRequest{
					Do:   engine.WorkerLease,
					Role: engine.BootstrapSuperuser,
					ID:   engine.WorkerID{Pool: "p", Number: 1023, Millis: 60_000},
				})
			},
			"key": func() (any, error) {
				p, err := b.StartAllocate(ctx, 4, []engine.KeyCall{{ID: id, Keys: []string{"a"}}}, nil)
				if err != nil {
					return nil, err
				}
				return p.Wait(ctx)
			},
		} {
			wg.Go(func() {
				_, err := change()
				mu.Lock()
				defer mu.Unlock()
				errs[fmt.Sprint(name, " on node ", i)] = err
			})
		}
	}

	wg.Wait()
	return errs
}

func TestArchiveOutage(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	for name, hangs := range map[string]bool{"refused": false, "blackhole": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			outage(t, &cutStore{Store: memstore.New("test"), hangs: hangs})
		})
	}
}

func outage(t *testing.T, store *cutStore) {
	members := realCluster(t, 2, store)
	ctx := t.Context()
	leader := members[0]
	follower := &fakeNode{backend: members[1].backend}
	until(t, "the archive", func() bool { return attached(members[1].node) })
	changed := follower.create(t, "changed", nil)
	audited := follower.create(t, "audited", nil)
	changed.setOffline(t, 3)

	err := errors.Join(put(t, leader.backend, logtest.KeysExtension()),
		put(t, leader.backend, engine.AuditLabel(audited.id.Sequence)))
	if err != nil {
		t.Fatal(err)
	}

	store.cut.Store(true)
	epoch := leader.node.Sequence(changed.id).Epoch()
	first := make(chan map[string]error, 1)
	go func() { first <- everyChange(t, members, changed.id) }()

	if store.hangs { // Otherwise the setval may not be proposed.
		until(t, "the setval", func() bool { return leader.node.Sequence(changed.id).Epoch() != epoch })
		list := []topUp{{id: changed.id, Target: 10}}
		topUpOnLeader(ctx, leader.node, list)
		wantCode(t, list[0].fetch.Err, sqlstate.QueryCanceled) // It has not waited until the archive is overdue.
	}

	for name, err := range <-first {
		e := sqlstate.From(err)
		if !archive.IsUnavailable(err) &&
			(sqlstate.OutcomeOf(err) != sqlstate.Unknown || !strings.Contains(e.Detail, "archive")) {
			t.Errorf("%s at the start of the outage: %+v", name, e)
		}
	}

	_, before := leader.node.LastChanges()
	for name, err := range everyChange(t, members, changed.id) {
		if !archive.IsUnavailable(err) {
			t.Errorf("%s later in the outage: %v", name, err)
		}
	}

	wantCode(t, put(t, leader.backend, engine.AuditLabel(changed.id.Sequence)), sqlstate.IOError)

	for _, m := range members {
		s := m.backend.Sequence(audited.id)
		v := value(t, s, 9)
		s.Took(9, sequence.Block{First: v, Last: v, Increment: 1})

		until(t, "the audit record", func() bool {
			if _, err := m.backend.SequenceUses(ctx, s.id.Database); err != nil {
				t.Fatal(err)
			}
			db, _ := leader.node.Catalog().DatabaseByOID(s.id.Database)
			records, _ := db.RecordsContaining(s.id.Sequence, v)
			return len(records) > 0
		})

		wantCode(t, m.backend.AwaitArchived(ctx, leader.node.Applied()), sqlstate.IOError)
	}

	if _, after := leader.node.LastChanges(); after != before {
		t.Error("a change that failed with 58030 was logged")
	}

	store.cut.Store(false)
	until(t, "the end of the outage", func() bool {
		return follower.backend.AwaitArchived(ctx, leader.node.Applied()) == nil
	})

	for name, err := range everyChange(t, members, changed.id) {
		if err != nil {
			t.Errorf("%s after the outage: %v", name, err)
		}
	}

	value(t, changed, 9)
}
