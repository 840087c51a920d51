package engine

import (
	"strings"
	"testing"

	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

// TestOutdatedCopyIsRejected passes a copy of a sequence to every method that writes one, after each kind of event
// that makes the copy outdated.
func TestOutdatedCopyIsRejected(t *testing.T) {
	grant := func(tx *Tx) error {
		next := *find(tx, "a")
		next.ACL = append(acl.ACL{{Grantee: acl.Public, Grantor: BootstrapSuperuser, Granted: acl.Usage}}, next.ACL...)
		return tx.Put(&next)
	}

	concurrently := func(s *script, tx *Tx, change func(*Tx) error) {
		other := s.begin()
		s.must(change(other))
		s.must(errorOf(s.commit(other)))
		tx.Refresh(s.store.Catalog())
	}

	// An event calls read at the moment when the copy is made.
	events := map[string]func(s *script, tx *Tx, read func()){
		"nothing": func(_ *script, _ *Tx, read func()) { read() },
		"changed by another": func(s *script, tx *Tx, read func()) {
			read()
			concurrently(s, tx, grant)
		},
		"changed by this one": func(s *script, tx *Tx, read func()) {
			read()
			s.must(grant(tx))
		},
		"changed twice": func(s *script, tx *Tx, read func()) {
			s.must(grant(tx))
			read()
			s.must(grant(tx))
		},
		"dropped by another": func(s *script, tx *Tx, read func()) {
			read()
			concurrently(s, tx, func(other *Tx) error { return other.Drop(find(other, "a")) })
		},
		"rolled back and changed again": func(s *script, tx *Tx, read func()) {
			savepoint := tx.Savepoint()
			s.must(grant(tx))
			read()
			tx.RollbackTo(savepoint)
			s.must(grant(tx))
		},
	}

	writes := map[string]func(*Tx, *Sequence, []Dropped) error{
		"Put":        func(tx *Tx, seq *Sequence, _ []Dropped) error { return tx.Put(seq) },
		"PutAll":     func(tx *Tx, seq *Sequence, _ []Dropped) error { return tx.PutAll([]Object{seq}) },
		"Drop":       func(tx *Tx, seq *Sequence, _ []Dropped) error { return tx.Drop(seq) },
		"DropAll":    func(tx *Tx, _ *Sequence, plan []Dropped) error { return tx.DropAll(plan) },
		"SetOptions": func(tx *Tx, seq *Sequence, _ []Dropped) error { return tx.SetOptions(seq, Position{}) },
		"AlterSequence": func(tx *Tx, seq *Sequence, _ []Dropped) error {
			return tx.AlterSequence(seq, Definition{Params: seq.Params}, Position{})
		},
	}

	for event, happen := range events {
		for method, write := range writes {
			s := newScript(t)
			tx := s.begin()
			oid := s.create(tx, "a")
			s.commit(tx)
			tx = s.begin()
			var seq *Sequence
			var plan []Dropped

			happen(s, tx, func() {
				seq = find(tx, "a")
				plan, _ = tx.Database().DropPlan([]Ref{TableRef(oid, 0)})
			})

			err := write(tx, seq, plan)
			want := sqlstate.ObjectInUse // A retry helps only if another transaction has made the change.
			if strings.HasSuffix(event, "by another") {
				want = sqlstate.SerializationFailure
			}
			if (event == "nothing" && err != nil) || (event != "nothing" && sqlstate.CodeOf(err) != want) {
				t.Errorf("%s, %s: got %v", event, method, err)
			}
		}
	}
}

// TestRebuiltObjectIsRejected checks that an object without a version cannot replace a stored one. A worker ID would
// otherwise return to its previous holder.
func TestRebuiltObjectIsRejected(t *testing.T) {
	s := newScript(t)
	s.must(s.put((&WorkerID{Pool: "p", Token: 2}).Object()))
	s.wants(s.put((&WorkerID{Pool: "p", Token: 1}).Object()), sqlstate.SerializationFailure, "concurrent update")
}

// TestPutKeepsValues checks that only the methods that start a new epoch can change which values a sequence returns.
func TestPutKeepsValues(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	s.create(tx, "a")
	s.commit(tx)
	tx = s.begin()
	larger, shuffled := *find(tx, "a"), *find(tx, "a")
	larger.Params.Increment = 2
	shuffled.Options = &LabelOptions{Values: ShuffledValues}

	for _, next := range []*Sequence{&larger, &shuffled} {
		s.wants(tx.Put(next), sqlstate.SerializationFailure, "concurrent update")
	}
}

// TestCommitHasNoPrivateVersions checks that the Raft log does not depend on private numbers.
func TestCommitHasNoPrivateVersions(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "a")
	for _, text := range []string{"first", "second"} {
		s.must(tx.SetComment(&Comment{Class: ClassRelation, OID: oid, Text: text}))
		s.must(tx.Put(find(tx, "a")))
	}

	for _, w := range tx.Commit().Writes {
		if k, o, expect := splitWrite(w); o.version() != 0 || expect != 0 {
			t.Errorf("%v has the version %d and expects %d", k, o.version(), expect)
		}
	}
}
