package engine

import "testing"

// TestOutdated verifies that a transaction recognizes a copy of an object that another transaction has
// replaced or dropped.
func TestOutdated(t *testing.T) {
	const oid = FirstNormalObjectID
	store := NewStore()
	db, _ := store.Catalog().Database("postgres")
	commit := func(index uint64, w Write) *Tx {
		t.Helper()
		if r := store.Apply(index, &Commit{Database: db.OID, Writes: []Write{w}}); r.Err != nil {
			t.Fatal(r.Err)
		}
		return Begin(store.Catalog(), db.OID, nil)
	}
	tx := commit(10, &Put{Object: &Schema{OID: oid, Name: "a", Owner: db.Owner}})
	read := tx.Get(Key{Class: ClassSchema, OID: oid})
	if tx.Outdated(read) {
		t.Error("Outdated = true for the current version, want false")
	}
	if tx = commit(11, &Put{Object: &Schema{OID: oid, Name: "b", Owner: db.Owner}, Expect: 10}); !tx.Outdated(read) {
		t.Error("Outdated = false for a replaced version, want true")
	}
	if tx = commit(12, &Drop{Key: read.Key(), Expect: 11}); !tx.Outdated(read) {
		t.Error("Outdated = false for a dropped object, want true")
	}
}
