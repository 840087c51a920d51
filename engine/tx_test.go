package engine

import (
	"fmt"
	"math/rand"
	"strings"
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// script runs transactions against a Store in the same way as a session.
type script struct {
	t     *testing.T
	store *Store
	index uint64
	oid   OID
}

func newScript(t *testing.T) *script {
	return &script{t: t, store: NewStore(), oid: FirstNormalObjectID, index: 1} // Raft uses index 1 itself
}

func (s *script) begin() *Tx { return Begin(s.store.Catalog(), PostgresDatabase, nil) }

func (s *script) create(tx *Tx, name string) OID {
	s.t.Helper()
	d, err := CreateOptions(nil)
	if err != nil {
		s.t.Fatal(err)
	}

	s.oid++
	err = tx.CreateSequence(NewSequence{
		OID:         s.oid,
		Schema:      PublicNamespace,
		Name:        name,
		Owner:       BootstrapSuperuser,
		Persistence: Permanent,
		Definition:  d,
	})
	if err != nil {
		s.t.Fatal(err)
	}

	return s.oid
}

func (s *script) apply(c Command) Result {
	s.index++
	return s.store.Apply(s.index, c)
}

func (s *script) commit(tx *Tx) Result { return s.apply(tx.Commit()) }

func (s *script) position(oid OID) Position {
	p, _ := s.store.Position(SequenceID{PostgresDatabase, oid})
	return p
}

func find(tx *Tx, name string) *Sequence {
	seq, _ := tx.Database().Sequence(PublicNamespace, name)
	return seq
}

func TestTransactionIsPrivateUntilCommitted(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "a")

	if find(tx, "a") == nil {
		t.Error("the transaction does not see its own sequence")
	}
	if find(s.begin(), "a") != nil {
		t.Error("another transaction sees the sequence before the commit")
	}
	if r := s.commit(tx); r.Err != nil {
		t.Fatal(r.Err)
	}
	if seq := find(s.begin(), "a"); seq == nil || seq.OID != oid || seq.Version != s.index {
		t.Errorf("after the commit: %+v", seq)
	}
	if p := s.position(oid); p.Epoch != s.index || p.State != (sequence.State{LastValue: 1}) {
		t.Errorf("position %+v", p)
	}
}

func TestNamesMayBeSwappedInOneTransaction(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	a, b := s.create(tx, "a"), s.create(tx, "b")
	s.commit(tx)

	tx = s.begin()
	for _, step := range [][2]string{{"a", "tmp"}, {"b", "a"}, {"tmp", "b"}} {
		seq := find(tx, step[0])
		next := *seq
		next.Name = step[1]
		if err := tx.Put(&next); err != nil {
			t.Fatal(err)
		}
	}

	if n := len(tx.Commit().Writes); n != 2 {
		t.Errorf("%d writes for two sequences", n)
	}
	if r := s.commit(tx); r.Err != nil {
		t.Fatal(r.Err)
	}

	tx = s.begin()
	if find(tx, "a").OID != b || find(tx, "b").OID != a || find(tx, "tmp") != nil {
		t.Error("names were not swapped")
	}
}

func TestCreatedAndDroppedLeavesNothing(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	s.create(tx, "a")

	if err := tx.Drop(find(tx, "a")); err != nil {
		t.Fatal(err)
	}
	if tx.Dirty() || tx.Commit() != nil {
		t.Error("the transaction has changes to commit, want none")
	}
}

func TestSavepoint(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	a := s.create(tx, "a")
	p, _ := tx.Private(a)
	p.State.LastValue = 7

	sp := tx.Savepoint()
	for range 2 { // A savepoint can be rolled back to more than once.
		s.create(tx, "b")
		p, _ = tx.Private(a)
		p.State.LastValue = 9 // simulates nextval, which is not rolled back

		err := tx.AlterSequence(find(tx, "a"),
			Definition{Params: find(tx, "a").Params, State: sequence.State{LastValue: 1}, Restarted: true}, Position{})
		if err != nil {
			t.Fatal(err) // unlike nextval, the ALTER is rolled back below
		}

		tx.RollbackTo(sp)
		p, _ = tx.Private(a)
		if find(tx, "b") != nil || find(tx, "a") == nil || p.State.LastValue != 9 {
			t.Fatalf("after ROLLBACK TO: b %v, a %v at %+v", find(tx, "b"), find(tx, "a"), p)
		}
	}

	s.commit(tx)
	if p := s.position(a); p.State.LastValue != 9 {
		t.Errorf("committed at %+v", p)
	}
}

func TestTransactionSeesWhatOthersCommit(t *testing.T) {
	s := newScript(t)
	mine := s.begin()
	s.create(mine, "mine")
	sp := mine.Savepoint()
	other := s.begin()
	s.create(other, "theirs")
	s.commit(other)

	for range 2 {
		mine.Refresh(s.store.Catalog())
		if find(mine, "mine") == nil || find(mine, "theirs") == nil {
			t.Fatal("the transaction does not see both its own sequence and the one that another committed")
		}
		mine.RollbackTo(sp) // returns to a catalog from before the other transaction's commit
	}

	// After a conflicting change, Refresh keeps the old catalog, and the commit fails.
	clash := s.begin()
	s.create(clash, "mine")
	s.commit(clash)
	mine.Refresh(s.store.Catalog())

	if seq := find(mine, "mine"); seq == nil || !IsPrivate(seq.Version) {
		t.Errorf("the transaction no longer sees its own uncommitted sequence: %+v", seq)
	}
	if r := s.commit(mine); r.Err == nil || r.Err.Code != sqlstate.DuplicateTable {
		t.Errorf("commit: %v", r.Err)
	}
}

// TestLostRaces verifies that the loser of a race fails with 40001 (serialization_failure), or 42P07
// (duplicate_table) for a name, and never silently overwrites the winner.
func TestLostRaces(t *testing.T) {
	alter := func(s *script, tx *Tx, oid OID) {
		seq, _ := tx.Database().SequenceByOID(oid)
		err := tx.AlterSequence(seq,
			Definition{Params: seq.Params, State: sequence.State{LastValue: 50}, Restarted: true}, s.position(oid))
		if err != nil {
			s.t.Fatal(err)
		}
	}

	for _, c := range []struct {
		name  string
		mine  func(s *script, tx *Tx, oid OID)
		other func(s *script, oid OID)
		want  sqlstate.Code
	}{
		{"nothing happened", alter, func(*script, OID) {}, "00000"},
		{"altered", alter, func(s *script, oid OID) {
			tx := s.begin()
			alter(s, tx, oid)
			s.commit(tx)
		}, "40001"},
		{"dropped", alter, func(s *script, oid OID) {
			tx := s.begin()
			_ = tx.Drop(find(tx, "a"))
			s.commit(tx)
		}, "40001"},
		{"drop of what was altered", func(s *script, tx *Tx, oid OID) { _ = tx.Drop(find(tx, "a")) },
			func(s *script, oid OID) {
				tx := s.begin()
				alter(s, tx, oid)
				s.commit(tx)
			}, "40001"},
		{"name taken", func(s *script, tx *Tx, oid OID) { s.create(tx, "b") },
			func(s *script, oid OID) {
				tx := s.begin()
				s.create(tx, "b")
				s.commit(tx)
			}, "42P07"},
		{"rename does not mind values", func(s *script, tx *Tx, oid OID) {
			seq := find(tx, "a")
			next := *seq
			next.Name = "z"
			_ = tx.Put(&next)
		}, func(s *script, oid OID) {
			s.apply(&Reserve{Items: []ReserveItem{{
				ID:    SequenceID{PostgresDatabase, oid},
				Epoch: s.position(oid).Epoch,
				Count: 1,
			}}})
		}, "00000"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t)
			tx := s.begin()
			oid := s.create(tx, "a")
			s.commit(tx)
			tx = s.begin()
			c.mine(s, tx, oid)
			c.other(s, oid)
			before := s.position(oid)

			r := s.commit(tx)
			got := sqlstate.SuccessfulCompletion
			if r.Err != nil {
				got = r.Err.Code
			}
			if got != c.want {
				t.Errorf("commit: %v, want %s", r.Err, c.want)
			}
			if c.want == "40001" && s.position(oid) != before {
				t.Error("a rejected commit moved the position")
			}
		})
	}
}

// TestMoves verifies the resulting position for each combination of a transaction's change to a sequence and a
// concurrent change made while the transaction's lock was lost.
func TestMoves(t *testing.T) {
	alter := func(s *script, tx *Tx, oid OID, options ...Option) *PrivatePosition {
		at := s.position(oid)
		if p, own := tx.Private(oid); own {
			at = Position{State: p.State}
		}

		d, err := AlterOptions(Definition{Params: find(tx, "a").Params, State: at.State}, options)
		if err == nil {
			err = tx.AlterSequence(find(tx, "a"), d, at)
		}
		if err != nil {
			s.t.Fatal(err)
		}

		p, _ := tx.Private(oid)
		return p
	}

	increment := Option{Kind: OptionIncrement, Value: "1"}
	restart := Option{Kind: OptionRestart, Value: "3"}
	called := func(v int64) sequence.State { return sequence.State{LastValue: v, IsCalled: true} }
	definition := func(s *script, tx *Tx, oid OID) { alter(s, tx, oid, increment) }
	draws := func(s *script, tx *Tx, oid OID) { alter(s, tx, oid, increment).Advance(sequence.Block{}, called(11)) }
	sets := func(s *script, tx *Tx, oid OID) { alter(s, tx, oid, increment).Set(called(4)) }
	restarts := func(s *script, tx *Tx, oid OID) { alter(s, tx, oid, restart) }

	restartsAndDraws := func(s *script, tx *Tx, oid OID) {
		alter(s, tx, oid, restart).Advance(sequence.Block{}, called(3))
		alter(s, tx, oid, increment)
	}

	nobody := func(*script, OID) {}
	others := func(s *script, oid OID) {
		s.apply(&Reserve{Items: []ReserveItem{{
			ID:    SequenceID{PostgresDatabase, oid},
			Epoch: s.position(oid).Epoch,
			Count: 5,
		}}})
	}
	for _, c := range []struct {
		name  string
		mine  func(*script, *Tx, OID)
		other func(*script, OID)
		want  sequence.State // zero if the commit must fail with 40001
	}{
		{"definition", definition, nobody, called(10)},
		{"definition, others drew", definition, others, called(15)},
		{"definition, others set", definition, func(s *script, oid OID) {
			s.apply(&SetVal{ID: SequenceID{PostgresDatabase, oid}, State: called(2)})
		}, called(2)},
		{"draws", draws, nobody, called(11)},
		{"draws, others drew", draws, others, sequence.State{}},
		{"setval", sets, others, called(4)},
		{"RESTART", restarts, others, sequence.State{LastValue: 3}},
		{"RESTART, draws, another ALTER", restartsAndDraws, others, called(3)},
		{"the new bounds exclude what others drew",
			func(s *script, tx *Tx, oid OID) { alter(s, tx, oid, Option{Kind: OptionMaxValue, Value: "12"}) },
			others, sequence.State{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t)
			tx := s.begin()
			oid := s.create(tx, "a")
			s.commit(tx)
			s.apply(&SetVal{ID: SequenceID{PostgresDatabase, oid}, State: called(10)})
			tx = s.begin()
			c.mine(s, tx, oid)
			c.other(s, oid)
			before := s.position(oid)

			r := s.commit(tx)
			after := s.position(oid)
			if refused := c.want == (sequence.State{}); refused {
				if r.Err == nil || r.Err.Code != sqlstate.SerializationFailure || after != before {
					t.Errorf("commit: %v, position %+v, before it %+v", r.Err, after, before)
				}
			} else if r.Err != nil || after.State != c.want || after.Epoch == before.Epoch {
				t.Errorf("commit: %v, position %+v, want %+v in a new epoch", r.Err, after, c.want)
			}
		})
	}
}

func TestReserveAndReleaseRespectTheEpoch(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "a")
	s.commit(tx)
	id := SequenceID{PostgresDatabase, oid}
	epoch := s.position(oid).Epoch

	r := s.apply(&Reserve{Items: []ReserveItem{
		{ID: id, Epoch: epoch, Count: 33},
		{ID: id, Epoch: epoch + 1, Count: 1},
		{ID: SequenceID{PostgresDatabase, 1}, Epoch: 1, Count: 1},
	}})
	if r.Effects[0].Kind != EffectReserved || r.Effects[0].Block.Last != 33 ||
		r.Effects[1].Kind != EffectRejected || r.Effects[2].Kind != EffectRejected {
		t.Errorf("%+v", r.Effects)
	}

	s.apply(&SetVal{ID: id, State: sequence.State{LastValue: 100}})
	r = s.apply(&Release{Items: []ReleaseItem{{
		ID:    id,
		Epoch: epoch,
		State: sequence.State{LastValue: 3, IsCalled: true},
	}}})
	if r.Effects[0].Kind != EffectRejected || s.position(oid).State.LastValue != 100 {
		t.Errorf("a release from before the setval was applied, want it rejected: %+v", s.position(oid))
	}
}

// TestSnapshotIsImmutable verifies that later commands do not affect a snapshot.
func TestSnapshotIsImmutable(t *testing.T) {
	r := rand.New(rand.NewSource(5))
	s := newScript(t)

	dump := func(store *Store) string {
		var out strings.Builder
		db, _ := store.Catalog().DatabaseByOID(PostgresDatabase)
		db.Sequences(func(seq *Sequence) bool {
			p, _ := store.Position(SequenceID{PostgresDatabase, seq.OID})
			fmt.Fprintf(&out, "%+v %+v\n", *seq, p)
			return true
		})
		return out.String()
	}

	type kept struct {
		store *Store
		text  string
	}

	var snapshots []kept
	var oids []OID
	for i := range 2000 {
		switch r.Intn(4) {
		case 0:
			tx := s.begin()
			oids = append(oids, s.create(tx, fmt.Sprintf("s%d", i)))
			s.commit(tx)
		case 1, 2:
			if len(oids) > 0 {
				oid := oids[r.Intn(len(oids))]
				s.apply(&Reserve{Items: []ReserveItem{{
					ID:    SequenceID{PostgresDatabase, oid},
					Epoch: s.position(oid).Epoch,
					Count: 10,
				}}})
			}
		case 3:
			if i%20 == 3 {
				c := s.store.Snapshot()
				snapshots = append(snapshots, kept{c, dump(c)})
			}
		}
	}

	if len(snapshots) < 10 {
		t.Fatal("fewer than 10 snapshots were taken, too few for a meaningful test")
	}

	for i, k := range snapshots {
		if dump(k.store) != k.text {
			t.Fatalf("snapshot %d changed after it was taken", i)
		}
	}
}
