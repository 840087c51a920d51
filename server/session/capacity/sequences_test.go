package capacity

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"seqd/engine"
)

// storeWithSequences returns a store whose database postgres has count sequences.
func storeWithSequences(t *testing.T, count int64) *engine.Store {
	t.Helper()
	definition, invalid := engine.CreateOptions(nil)
	if invalid != nil {
		t.Fatal(invalid)
	}

	store := engine.NewStore()
	tx := engine.Begin(store.Catalog(), engine.PostgresDatabase, nil)
	for i := range engine.OID(count) {
		err := tx.CreateSequence(engine.NewSequence{
			OID:         engine.FirstNormalObjectID + i,
			Schema:      engine.PublicNamespace,
			Name:        fmt.Sprint("s", i),
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Definition:  definition,
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	if r := store.Apply(2, tx.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}
	return store
}

func TestSequencesWarnBeforeTheyAreRejected(t *testing.T) {
	const limit = 1 << 20
	quiet := engine.SequencesThatFit(limit * 8 / 10)

	for count, want := range map[int64]string{
		quiet:                          "",
		quiet + 1:                      "catalog memory for sequences is nearly full",
		engine.SequencesThatFit(limit): "catalog memory for sequences is full",
	} {
		l := New(0, limit, slog.New(slog.DiscardHandler))
		contents := storeWithSequences(t, count).Contents()

		warnings := l.Check(contents, Usage{})
		if len(warnings) != min(len(want), 1) || !strings.Contains(strings.Join(warnings, ""), want) {
			t.Errorf("%d sequences: got %q, want %q", count, warnings, want)
		}
		if _, catalog := l.Usage(contents); catalog != (Usage{engine.SequenceStateBytes(count), limit}) {
			t.Errorf("%d sequences: the usage is %+v", count, catalog)
		}
	}
}

func TestCopyInProgressHoldsItsSequences(t *testing.T) {
	const limit = 1 << 20
	l := New(0, limit, slog.New(slog.DiscardHandler))
	store := storeWithSequences(t, engine.SequencesThatFit(limit)/2)
	first, second := l.NewClaim(store), l.NewClaim(store)
	create := &engine.CreateDatabase{
		Database: engine.DatabaseInfo{Name: "copy", Owner: engine.BootstrapSuperuser},
		Template: engine.PostgresDatabase,
	}

	if err := first.AdmitDatabase(create, noLock); err != nil {
		t.Fatal(err)
	}
	if second.AdmitDatabase(create, noLock) == nil {
		t.Error("two copies were admitted, but only one fits")
	}

	first.Update(Private{}) // The first copy has failed.
	if err := second.AdmitDatabase(create, noLock); err != nil {
		t.Error(err)
	}
}

func noLock() error { return nil }

// TestOnlyLargeCopiesWait also checks that a copy sees the copy for which it has waited.
func TestOnlyLargeCopiesWait(t *testing.T) {
	const limit = 1 << 20
	for count, wantsLock := range map[int64]bool{5: false, engine.SequencesThatFit(limit) / 2: true} {
		store := storeWithSequences(t, count)
		create := &engine.CreateDatabase{
			Database: engine.DatabaseInfo{OID: 1 << 20, Name: "copy", Owner: engine.BootstrapSuperuser},
			Template: engine.PostgresDatabase,
		}

		locked := false
		err := New(0, limit, slog.New(slog.DiscardHandler)).NewClaim(store).AdmitDatabase(create, func() error {
			locked = true
			if r := store.Apply(3, create); r.Err != nil { // Another node has had the lock.
				t.Fatal(r.Err)
			}
			return nil
		})
		if locked != wantsLock || (err != nil) != wantsLock {
			t.Errorf("%d sequences: locked: %t, error: %v", count, locked, err)
		}
	}
}
