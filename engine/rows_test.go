package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// rowsStore returns a store with a table in database postgres.
func rowsStore(t *testing.T) (*Store, OID) {
	t.Helper()

	s := NewStore()
	tx := Begin(s.Catalog(), PostgresDatabase, nil)
	const table = 16400
	err := tx.Put(&Table{
		OID:         table,
		Schema:      PublicNamespace,
		Name:        "t",
		Owner:       BootstrapSuperuser,
		Persistence: Permanent,
	})
	if err != nil {
		t.Fatal(err)
	}
	if r := s.Apply(2, tx.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}

	return s, table
}

func valuesOf(r *Rows) (list []string) {
	for from := uint32(0); ; {
		batch := r.Batch(from)
		if len(batch) == 0 {
			return list
		}
		for _, row := range batch {
			list = append(list, row.Values)
		}
		from = batch[len(batch)-1].Number + 1
	}
}

// TestRows makes random row changes in transactions with savepoints, and compares the result with a simple slice
// model.
func TestRows(t *testing.T) {
	s, table := rowsStore(t)
	rng := rand.New(rand.NewPCG(1, 2))
	var model []string
	index := uint64(10)
	for range 300 {
		tx := Begin(s.Catalog(), PostgresDatabase, nil)
		seen := s.Contents().Rows(PostgresDatabase, table)
		tx.RelyOn(table, seen)
		now := slices.Clone(model)

		var saved *Savepoint
		var then []string
		for range rng.IntN(40) {
			rows, _ := tx.Rows(table)
			switch n := rng.IntN(20); {
			case n < 10 || len(now) == 0:
				v := fmt.Sprint("row ", rng.IntN(1000))
				tx.Insert(table, v)
				now = append(now, v)

			case n < 17:
				i := rng.IntN(len(now))
				k := i
				for from := uint32(0); ; {
					batch := rows.Batch(from)
					if k < len(batch) {
						tx.Delete(table, batch[k].Number)
						break
					}
					k -= len(batch)
					from = batch[len(batch)-1].Number + 1
				}

				now = slices.Delete(now, i, i+1)

			case n == 17 && rng.IntN(10) == 0:
				tx.Truncate(table)
				now = nil

			case n == 18:
				saved = tx.Savepoint()
				then = slices.Clone(now)

			case n == 19 && saved != nil:
				tx.RollbackTo(saved)
				now = slices.Clone(then)
			}
		}

		if rows, _ := tx.Rows(table); !slices.Equal(valuesOf(rows), now) {
			t.Fatalf("the transaction sees %q, not %q", valuesOf(rows), now)
		}

		checkRowUsage(t, tx, table, seen)
		if rng.IntN(5) == 0 {
			continue // rolled back
		}

		index++
		if c := tx.Commit(); c != nil {
			if r := s.Apply(index, c); r.Err != nil {
				t.Fatal(r.Err)
			}
		}

		model = now
		rows := s.Contents().Rows(PostgresDatabase, table)
		if !slices.Equal(valuesOf(rows), model) {
			t.Fatalf("the committed rows are %q, want %q", valuesOf(rows), model)
		}
		if rows.Bytes != new(RowSizer).Measure(s.Contents()) {
			t.Fatalf("the rows are counted as %d bytes, want %d", rows.Bytes, new(RowSizer).Measure(s.Contents()))
		}
	}
}

// checkRowUsage compares the transaction's counters with its rows. The argument seen holds the committed rows.
func checkRowUsage(t *testing.T, tx *Tx, table OID, seen *Rows) {
	t.Helper()

	now, _ := tx.Rows(table)
	var written int64
	seen.Changes(now, func(Row) {}, func(row Row) { written += int64(RowSize(row.Values)) })

	if got := tx.RowUsage(); got.Growth != now.size()-seen.size() || got.Written != written {
		t.Fatalf("usage is %+v, want growth %d and %d written", got, now.size()-seen.size(), written)
	}
}

// TestRowConflictsAndBranchRows verifies that a commit is rejected if another transaction has changed rows that it
// depends on, even if the table was empty. It also verifies that a branch has its own rows, which use no extra memory
// until it changes them.
func TestRowConflictsAndBranchRows(t *testing.T) {
	s, table := rowsStore(t)
	begin := func(database OID) *Tx {
		tx := Begin(s.Catalog(), database, nil)
		tx.RelyOn(table, s.Contents().Rows(database, table))
		return tx
	}

	reads := begin(PostgresDatabase)
	late := begin(PostgresDatabase)
	first := begin(PostgresDatabase)
	for i := range 1000 {
		first.Insert(table, fmt.Sprint(i))
	}

	if r := s.Apply(3, first.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}

	late.Insert(table, "late")
	if err := reads.Put(&Schema{OID: 16450, Name: "new", Owner: BootstrapSuperuser}); err != nil {
		t.Fatal(err)
	}

	for _, tx := range []*Tx{reads, late} {
		if r := s.Apply(4, tx.Commit()); r.Err == nil {
			t.Error("a commit that conflicts with another transaction's rows succeeded, want an error")
		}
	}

	if s.Catalog() != s.Contents().Catalog {
		t.Error("Contents().Catalog differs from Catalog()")
	}

	before := new(RowSizer).Measure(s.Contents())
	r := s.Apply(5, &CreateDatabase{
		Database: DatabaseInfo{OID: 16500, Name: "branch", Owner: BootstrapSuperuser, ConnectionLimit: -1},
		Template: PostgresDatabase,
	})
	if r.Err != nil || new(RowSizer).Measure(s.Contents()) != before {
		t.Fatalf("%v; a branch takes %d bytes", r.Err, new(RowSizer).Measure(s.Contents())-before)
	}

	branch := begin(16500)
	branch.Delete(table, 1)
	branch.Insert(table, "own")

	if r := s.Apply(6, branch.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}
	if more := new(RowSizer).Measure(s.Contents()) - before; more > before/5 {
		t.Errorf("one row of a branch takes %d bytes of %d", more, before)
	}

	own := s.Contents().Rows(16500, table)
	template := s.Contents().Rows(PostgresDatabase, table)
	var gone, added []string
	template.Changes(own, func(r Row) { gone = append(gone, r.Values) }, func(r Row) {
		added = append(added, r.Values)
	})

	if !slices.Equal(gone, []string{"0"}) || !slices.Equal(added, []string{"own"}) {
		t.Errorf("the branch lacks %q, and has %q", gone, added)
	}

	drop := Begin(s.Catalog(), PostgresDatabase, nil)
	if err := drop.Drop(drop.Get(RelationKey(table))); err != nil {
		t.Fatal(err)
	}

	r = s.Apply(7, drop.Commit())
	if r.Err != nil || s.Contents().Rows(PostgresDatabase, table) != nil || s.Contents().Rows(16500, table) == nil {
		t.Errorf("error %v; want the dropped table's rows removed from this database and kept in the branch", r.Err)
	}
}

// TestBytesOfBranches verifies that rows shared between branches are counted once.
func TestBytesOfBranches(t *testing.T) {
	s, table := rowsStore(t)
	index := uint64(10)
	insert := func(database OID, n int) {
		t.Helper()

		tx := Begin(s.Catalog(), database, nil)
		tx.RelyOn(table, s.Contents().Rows(database, table))
		for range n {
			tx.Insert(table, "12345678")
		}

		index++
		if r := s.Apply(index, tx.Commit()); r.Err != nil {
			t.Fatal(r.Err)
		}
	}

	var sizer RowSizer
	check := func(rows int64) {
		t.Helper()
		if bytes := sizer.Measure(s.Contents()); bytes != rows*int64(RowSize("12345678")) {
			t.Errorf("%d rows use %d bytes", rows, bytes)
		}
	}

	insert(PostgresDatabase, 1000)
	check(1000)

	for oid := OID(20000); oid < 20003; oid++ {
		index++
		r := s.Apply(index, &CreateDatabase{
			Database: DatabaseInfo{OID: oid, Name: fmt.Sprint("d", oid), Owner: BootstrapSuperuser},
			Template: PostgresDatabase,
		})
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}

	check(1000)
	insert(20001, 640)
	bytes := new(RowSizer).Measure(s.Contents())
	if bytes < 1640*int64(RowSize("12345678")) || bytes > 1800*int64(RowSize("12345678")) {
		t.Errorf("%d bytes", bytes)
	}
	if got, want := sizer.Measure(s.Contents()), new(RowSizer).Measure(s.Contents()); got != want {
		t.Errorf("an incremental measurement gives %d bytes, a new one %d", got, want)
	}
}
