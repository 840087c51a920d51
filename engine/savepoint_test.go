package engine

import (
	"errors"
	"fmt"
	"math/rand"
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence"
)

// change is one step of a randomly generated transaction.
type change func(*script, *Tx)

// randomChange returns a random change to a sequence or its comment.
func randomChange(random *rand.Rand) change {
	name := fmt.Sprint("s", random.Intn(6))
	kind := random.Intn(5)
	text := fmt.Sprint(random.Int())
	return func(s *script, tx *Tx) {
		seq := find(tx, name)
		if seq == nil {
			s.create(tx, name)
			return
		}

		err := error(nil)
		switch kind {
		case 0:
			err = tx.Drop(seq)
		case 1:
			next := *seq
			next.Order ^= OrderNode
			err = tx.Put(&next)
		case 2:
			err = tx.AlterSequence(seq,
				Definition{Params: seq.Params, State: sequence.State{LastValue: int64(len(text))}}, Position{})
		default:
			err = tx.SetComment(&Comment{Class: ClassRelation, OID: seq.OID, Text: text})
		}

		if err != nil {
			s.t.Fatal(err)
		}
	}
}

// commitOf returns a text dump of the writes that a transaction would commit.
func commitOf(tx *Tx) string {
	c := tx.Commit()
	if c == nil {
		return ""
	}

	var text strings.Builder
	for _, w := range c.Writes {
		k, o, expect := splitWrite(w)
		fmt.Fprintf(&text, "%T %+v %+v %d", w, k, o, expect)
		if p, ok := w.(*PutSequence); ok && p.Position != nil {
			fmt.Fprintf(&text, " at %+v", *p.Position)
		}
		text.WriteByte('\n')
	}

	return text.String()
}

// TestRollbackTo verifies that after a rollback to a savepoint, a transaction equals one that never made the later
// changes. It uses random changes to both existing and new objects.
func TestRollbackTo(t *testing.T) {
	for seed := range testskip.Seeds(t, testskip.Count(t, 30, 300)) {
		random := rand.New(rand.NewSource(int64(seed)))
		s := newScript(t)
		first := s.begin()
		for i := range 3 {
			s.create(first, fmt.Sprint("s", i))
		}

		s.commit(first)
		type moment struct {
			*Savepoint
			changes int
			oid     OID
		}

		var savepoints []moment
		var done []change
		before := s.oid
		tx := s.begin()
		for range 40 {
			switch n := len(savepoints); {
			case random.Intn(5) == 0:
				savepoints = append(savepoints, moment{tx.Savepoint(), len(done), s.oid})
			case n > 0 && random.Intn(5) == 0:
				i := random.Intn(n)
				to := savepoints[i]
				tx.RollbackTo(to.Savepoint)
				savepoints = savepoints[:i+1]
				done = done[:to.changes]
				s.oid = to.oid
			default:
				c := randomChange(random)
				c(s, tx)
				done = append(done, c)
			}

			now := s.oid
			s.oid = before
			other := s.begin()
			for _, c := range done {
				c(s, other)
			}

			s.oid = now
			if got, want := commitOf(tx), commitOf(other); got != want {
				t.Fatalf("seed %d:\n%s\nwant:\n%s", seed, got, want)
			}
		}
	}
}

// TestSavepointsOfLargeTransactions verifies that the cost of creating a savepoint and rolling back to it depends
// only on the changes made after it.
func TestSavepointsOfLargeTransactions(t *testing.T) {
	cost := func(size int) uint64 {
		s := newScript(t)
		tx := s.begin()
		for i := range size {
			s.create(tx, fmt.Sprint("before", i))
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)

		for range 100 {
			sp := tx.Savepoint()
			s.create(tx, "since")
			tx.RollbackTo(sp)
		}

		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}

	if small, large := cost(500), cost(10_000); large > 3*small {
		t.Errorf("a hundred savepoints take %d bytes after 500 changes, %d after 10,000", small, large)
	}
}

// TestDropDoesNotScanWrites verifies that Drop finds the writes attached to an object without scanning all writes
// of the transaction.
func TestDropDoesNotScanWrites(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	var oids []OID
	for i := range 100 {
		oid := s.create(tx, fmt.Sprint("s", i))
		if err := tx.Put(&Comment{Class: ClassRelation, OID: oid, Text: "x"}); err != nil {
			t.Fatal(err)
		}
		oids = append(oids, oid)
	}

	for _, oid := range oids {
		if n := len(tx.attached[parent{ClassRelation, oid}]); n != 1 {
			t.Fatalf("the drop would examine %d writes, want 1", n)
		}
		if err := tx.Drop(tx.Get(RelationKey(oid))); err != nil {
			t.Fatal(err)
		}
	}

	if tx.Dirty() {
		t.Error("the transaction still has comments on objects that it created and dropped")
	}
}

// TestInterrupted verifies that an operation on many objects stops as soon as Tx.Interrupted returns an error.
func TestInterrupted(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	var roots []Ref
	for i := range 100 {
		roots = append(roots, TableRef(s.create(tx, fmt.Sprint("s", i)), 0))
	}

	plan, _ := tx.Database().DropPlan(roots)
	asked := 0
	stop := errors.New("stop")
	tx.Interrupted = func() error {
		asked++
		if asked == 10 {
			return stop
		}
		return nil
	}

	if err := tx.DropAll(plan); err != stop || asked != 10 {
		t.Errorf("%v after %d objects", err, asked)
	}
}

// TestManyTemporaryObjects verifies that the cost of creating a temporary object does not grow with the number of
// existing ones.
func TestManyTemporaryObjects(t *testing.T) {
	s := newScript(t)
	temp := NewTemp(PostgresDatabase, 3)
	add := func(n int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)

		for range n {
			tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
			s.tempSequence(tx, temp, fmt.Sprint("t", temp.next))
			tx.KeepTemp()
		}

		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}

	few := add(100)
	add(2000)
	if many := add(100); many > 4*few {
		t.Errorf("the first 100 objects allocate %d bytes, but 100 more after 2,000 allocate %d", few, many)
	}
}

// TestRefreshWithOtherDatabases verifies that a transaction sees changes committed outside its database, at a cost
// that does not depend on the size of the transaction.
func TestRefreshWithOtherDatabases(t *testing.T) {
	cost := func(size int) uint64 {
		s := newScript(t)
		tx := s.begin()
		for i := range size {
			s.create(tx, fmt.Sprint("s", i))
		}

		want := commitOf(tx)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)

		for i := range 50 {
			role := &Role{OID: s.next(), Name: fmt.Sprint("r", i)}
			other := Begin(s.store.Catalog(), Template1Database, nil)
			s.must(other.Put(role))
			s.must(errorOf(s.commit(other)))
			tx.Refresh(s.store.Catalog())
			if _, ok := tx.Catalog().Role(role.Name); !ok || find(tx, "s0") == nil {
				t.Fatal("the transaction does not see the role, or its own sequence")
			}
		}

		runtime.ReadMemStats(&after)
		s.create(tx, "last")
		if tx.Drop(find(tx, "last")) != nil || commitOf(tx) != want {
			t.Error("the transaction's changes differ after the refresh")
		}

		s.must(errorOf(s.commit(tx)))
		return after.TotalAlloc - before.TotalAlloc
	}

	if small, large := cost(200), cost(3000); large > 3*small {
		t.Errorf("fifty changes elsewhere take %d bytes in a transaction of 200 changes, %d in one of 3,000",
			small, large)
	}
}
