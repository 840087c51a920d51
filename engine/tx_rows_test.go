package engine

import (
	"math"
	"slices"
	"testing"
)

// TestConcurrentRowChanges verifies that transactions that change different rows can commit in any order, even when
// row numbers wrap around. A transaction that uses the same row or row number as another is rejected, both by
// Follow and by Apply.
func TestConcurrentRowChanges(t *testing.T) {
	s, table := rowsStore(t)
	newest := func() *Rows { return s.Contents().Rows(PostgresDatabase, table) }
	s.Apply(3, &Commit{
		Database: PostgresDatabase,
		Rows: []ChangeRows{{
			Table: table,
			Touch: true,
			Put:   []Row{{Number: 1, Values: "a"}, {Number: math.MaxUint32 - 2, Values: "b"}},
		}},
	})
	snapshot := newest()

	replace := func(old, number uint32, values string) *Tx {
		tx := Begin(s.Catalog(), PostgresDatabase, nil)
		if err := tx.Follow(table, newest()); err != nil {
			t.Fatal(err)
		}

		tx.Delete(table, old)
		if _, ok := tx.Add(table, Row{Number: 1}); ok {
			t.Fatal("Add accepted the number of a committed row")
		}

		tx.Add(table, Row{Number: number, Values: values})
		return tx
	}

	early := replace(1, math.MaxUint32-1, "A")
	late := replace(math.MaxUint32-2, 2, "B")
	losers := []*Tx{replace(math.MaxUint32-2, 3, "the same row"), replace(1, 2, "the same number")}
	if r := s.Apply(4, late.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}

	for i, tx := range losers {
		if tx.Follow(table, newest()) == nil || s.Apply(5, tx.Commit()).Err == nil {
			t.Errorf("conflicting transaction %d succeeded, want an error", i)
		}
	}

	if err := early.Follow(table, newest()); err != nil {
		t.Fatal(err)
	}
	if then, err := early.Over(table, snapshot); err != nil || !slices.Equal(valuesOf(then), []string{"b", "A"}) {
		t.Errorf("in its snapshot the transaction sees %q, %v", valuesOf(then), err)
	}

	r := s.Apply(6, early.Commit())
	if r.Err != nil || !slices.Equal(valuesOf(newest()), []string{"B", "A"}) || newest().NextNumber() != 3 {
		t.Errorf("%q, next %d, %v", valuesOf(newest()), newest().NextNumber(), r.Err)
	}
	if _, ok := early.Add(table, Row{Number: math.MaxUint32}); ok {
		t.Error("Add accepted row number MaxUint32, after which a scan would wrap around")
	}
}

// TestChangesToADroppedTable verifies that a commit fails completely if another transaction has dropped a table
// whose rows it changed.
func TestChangesToADroppedTable(t *testing.T) {
	for _, byOther := range []bool{true, false} {
		s, table := rowsStore(t)
		tx := Begin(s.Catalog(), PostgresDatabase, nil)
		_ = tx.RelyOn(table, nil)
		tx.Insert(table, "row")
		_ = tx.Put(&Schema{OID: table + 1, Name: "made", Owner: BootstrapSuperuser})

		dropper := tx
		if byOther {
			dropper = Begin(s.Catalog(), PostgresDatabase, nil)
		}
		if err := dropper.Drop(dropper.Get(RelationKey(table))); err != nil {
			t.Fatal(err)
		}
		if byOther {
			s.Apply(3, dropper.Commit())
			tx.Refresh(s.Catalog())
		}
		if r := s.Apply(4, tx.Commit()); (r.Err != nil) != byOther {
			t.Errorf("table dropped by another transaction: %t; commit error: %v", byOther, r.Err)
		}
	}
}
