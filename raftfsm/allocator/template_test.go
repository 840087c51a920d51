package allocator

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// branch creates a database with the given name, using postgres as the template.
func (l *fakeLog) branch(oid engine.OID, name string) error {
	r, err := l.a.Execute(context.Background(), 1, &engine.CreateDatabase{
		Database: engine.DatabaseInfo{OID: oid, Name: name, Owner: engine.BootstrapSuperuser},
		Template: engine.PostgresDatabase,
	}, func(c engine.Command) (engine.Result, error) { return l.propose(context.Background(), c) })
	if err == nil && r.Err != nil {
		err = r.Err
	}

	return err
}

// TestBranchIsExact checks that a branch continues from the template's exact position, not its replicated position,
// and that the two are then independent.
func TestBranchIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, nil)
		s := l.create("s", nil)
		untouched := l.create("u", nil)
		for range 5 {
			value(t, s, 1)
		}

		if err := l.branch(20000, "d"); err != nil {
			t.Fatal(err)
		}

		copied := l.a.Sequence(engine.SequenceID{Database: 20000, Sequence: s.id.Sequence})
		if got, want := exact(t, copied), exact(t, s); got != want || got.LastValue != 5 {
			t.Errorf("the branch is at %+v, the template at %+v", got, want)
		}
		if v, w := value(t, copied, 1), value(t, s, 1); v != 6 || w != 6 {
			t.Errorf("next values %d and %d, not 6 and 6", v, w)
		}

		u := l.a.Sequence(engine.SequenceID{Database: 20000, Sequence: untouched.id.Sequence})
		if v := value(t, u, 1); v != 1 {
			t.Errorf("first value %d", v)
		}

		l.stop()
	})
}

// TestBranchUnderLoad creates branches while values are being allocated. Each branch must start at a position that
// the template had during the call.
func TestBranchUnderLoad(t *testing.T) {
	l := newFakeLog(t, 1<<12, nil)
	s := l.create("s", nil)
	ctx, cancel := context.WithCancel(t.Context())
	var users sync.WaitGroup
	for owner := range uint64(4) {
		users.Go(func() {
			for ctx.Err() == nil {
				_, _, err := s.Next(ctx, owner+1)
				if err != nil && !errors.Is(err, context.Canceled) && ctx.Err() == nil {
					t.Error(err)
					return
				}
			}
		})
	}

	for i := range engine.OID(30) {
		before := exact(t, s).LastValue
		if err := l.branch(20000+i, "d"+string(rune('a'+i))); err != nil {
			t.Fatal(err)
		}

		after := exact(t, s).LastValue
		copied := l.a.Sequence(engine.SequenceID{Database: 20000 + i, Sequence: s.id.Sequence})
		if at := exact(t, copied).LastValue; at < before || at > after {
			t.Errorf("the branch is at %d, the template went from %d to %d meanwhile", at, before, after)
		}

		time.Sleep(time.Millisecond)
	}

	cancel()
	users.Wait()
	l.stop()
}

func TestBranchWithoutLeadership(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	l.a.Stop()
	if err := l.branch(20000, "d"); !errors.Is(err, ErrNotServing) {
		t.Error(err)
	}
	l.crash()
}

func TestDropDatabaseInvalidatesSequences(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	if err := l.branch(20000, "d"); err != nil {
		t.Fatal(err)
	}

	copied := l.a.Sequence(engine.SequenceID{Database: 20000, Sequence: s.id.Sequence})
	value(t, copied, 1)

	l.mu.RLock()
	d, _ := l.store.Catalog().Database("d")
	l.mu.RUnlock()

	r, err := l.propose(t.Context(), &engine.DropDatabase{OID: 20000, Expect: d.Version})
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	if _, _, err := copied.Next(t.Context(), 1); err == nil {
		t.Error("Next on a sequence of a dropped database succeeded, want an error")
	}
	if v := value(t, s, 1); v != 1 {
		t.Errorf("the template's sequence returned %d, want 1", v)
	}

	l.stop()
}
