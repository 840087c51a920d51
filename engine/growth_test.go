package engine

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// allocatedBy returns the number of bytes that f allocates, as a measure of its work.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// checkConstantWork fails if the work for a size of 4,000 is much more than for a size of 200.
func checkConstantWork(t *testing.T, work func(size int) uint64) {
	t.Helper()
	if small, large := work(200), work(4000); large > 3*small {
		t.Errorf("the work grows from %d to %d", small, large)
	}
}

func TestSavepointWorkIgnoresUnchangedTables(t *testing.T) {
	checkConstantWork(t, func(size int) uint64 {
		tx := newScript(t).begin()
		for table := range OID(size) {
			_ = tx.RelyOn(table+1, nil)
		}

		tx.Savepoint()
		return allocatedBy(func() {
			for table := range OID(50) {
				before := tx.Savepoint()
				tx.Insert(table+1, "row")
				tx.Savepoint()
				tx.RollbackTo(before)
			}
		})
	})
}

func TestSavepointsRestoreEachTable(t *testing.T) {
	type state [8]int // Number of rows in each table plus one, or 0 if the transaction has not used the table.
	random := rand.New(rand.NewPCG(1, 2))
	tx := newScript(t).begin()
	var now state
	points := []*Savepoint{tx.Savepoint()}
	states := []state{now}
	for step := range 3000 {
		switch table := random.IntN(len(now)); random.IntN(5) {
		case 0:
			points = append(points, tx.Savepoint())
			states = append(states, now)
		case 1:
			i := max(0, len(points)-1-random.IntN(3))
			tx.RollbackTo(points[i])
			now = states[i]
			points = points[:i+1]
			states = states[:i+1]
		default:
			_ = tx.RelyOn(OID(table*50+1), nil)
			tx.Insert(OID(table*50+1), "row")
			now[table] = max(now[table], 1) + 1
		}

		for table, want := range now {
			if r := tx.rows[OID(table*50+1)]; (r == nil) != (want == 0) || (r != nil && r.now.Len() != want-1) {
				t.Fatalf("step %d: table %d is %+v, want state %d", step, table, r, want)
			}
		}
	}
}

// manyTemporary returns a Temp with the given number of sequences, and their OIDs.
func (s *script) manyTemporary(size int) (temp *Temp, oids []OID) {
	temp = NewTemp(PostgresDatabase, 1)
	tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
	for i := range size {
		oids = append(oids, s.tempSequence(tx, temp, fmt.Sprint("t", i)))
	}

	tx.KeepTemp()
	return temp, oids
}

func TestWorkIgnoresOtherTemporaryObjects(t *testing.T) {
	checkConstantWork(t, func(size int) uint64 {
		s := newScript(t)
		temp, oids := s.manyTemporary(size)
		return allocatedBy(func() {
			for i, oid := range oids[:50] {
				s.must(s.put(s.table(fmt.Sprint("p", i), "a")))
				tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
				s.must(tx.Drop(tx.Get(RelationKey(oid))))
				tx.KeepTemp()
			}
		})
	})
}

// TestCachedTemporaryCatalog compares the catalog that Temp updates incrementally with a newly built one.
func TestCachedTemporaryCatalog(t *testing.T) {
	s := newScript(t)
	temp, oids := s.manyTemporary(2 * fewTemporary)
	describe := func(c *Catalog) (list []string) {
		d, _ := c.DatabaseByOID(PostgresDatabase)
		for _, schema := range []OID{PublicNamespace, temp.Schema()} {
			d.RelationsIn(schema, func(r Relation) bool {
				_, name := r.Where()
				comment, _ := d.notes.comment(ClassRelation, r.Key().OID, 0)
				list = append(list, fmt.Sprint(r.Key().OID, name, comment))
				return true
			})
		}

		return append(list, fmt.Sprint(denseLen(d.sequences), denseLen(d.tables), denseLen(d.notes.dense)))
	}

	var previous *Table
	for i := range 10 {
		table := s.table(fmt.Sprint("p", i%2), "a")
		s.must(s.put(table, &Comment{Class: ClassRelation, OID: table.OID, Text: "permanent"}))
		if other := s.begin(); previous != nil {
			s.must(other.Drop(previous))
			s.must(errorOf(s.commit(other)))
		}

		previous = table
		tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
		s.must(tx.Drop(tx.Get(RelationKey(oids[i]))))
		s.must(tx.Put(&Comment{Class: ClassRelation, OID: oids[i+1], Text: "temporary"}))
		a, b := *tx.Get(RelationKey(oids[20])).(*Sequence), *tx.Get(RelationKey(oids[21])).(*Sequence)
		a.Name, b.Name = b.Name, a.Name
		s.must(tx.PutAll([]Object{&a, &b}))
		tx.KeepTemp()
		got := describe(temp.Over(s.store.Catalog()))
		rebuilt := *temp
		rebuilt.base = nil
		rebuilt.view = nil

		want := describe(rebuilt.Over(s.store.Catalog()))
		if !slices.Equal(got, want) || !slices.Equal(got, describe(tx.Catalog())) {
			t.Fatalf("step %d:\ngot  %q\nwant %q", i, got, want)
		}
	}
}

func TestMetersIgnoreUnchangedDatabases(t *testing.T) {
	checkConstantWork(t, func(size int) uint64 {
		s := newScript(t)
		table := s.table("t", "a")
		s.must(s.put(table))

		write := func(name string) {
			tx := s.begin()
			s.must(tx.RelyOn(table.OID, s.store.Contents().Rows(PostgresDatabase, table.OID)))
			tx.Insert(table.OID, "row")
			s.create(tx, name)
			s.must(errorOf(s.commit(tx)))
		}

		write("first")
		for i := range size {
			info := DatabaseInfo{OID: s.next(), Name: fmt.Sprint("d", i), Owner: BootstrapSuperuser}
			s.must(errorOf(s.apply(&CreateDatabase{Database: info, Template: PostgresDatabase})))
		}

		var rows RowSizer
		var catalog CatalogSizer
		measure := func() [2]int64 {
			return [2]int64{rows.Measure(s.store.Contents()), catalog.Measure(s.store.Catalog())}
		}

		measure()
		rows.visited = 0
		catalog.visited = 0
		write("second")

		want := [2]int64{new(RowSizer).Measure(s.store.Contents()), new(CatalogSizer).Measure(s.store.Catalog())}
		if got := measure(); got != want {
			t.Errorf("the sizers show %d, want %d", got, want)
		}

		return uint64(rows.visited + catalog.visited)
	})
}
