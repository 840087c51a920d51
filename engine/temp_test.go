package engine

import (
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// tempSequence creates a sequence in the session's temporary schema.
func (s *script) tempSequence(tx *Tx, temp *Temp, name string) OID {
	s.t.Helper()
	d, _ := CreateOptions(nil)
	oid := temp.AllocateOID()
	s.must(tx.CreateSequence(NewSequence{
		OID:         oid,
		Schema:      temp.Make(tx),
		Name:        name,
		Owner:       10,
		Persistence: Temporary,
		Definition:  d,
	}))
	return oid
}

func TestTemporaryObjectsArePrivate(t *testing.T) {
	s := newScript(t)
	temp := NewTemp(PostgresDatabase, 3)
	if temp.Over(s.store.Catalog()) != s.store.Catalog() {
		t.Error("a session without temporary objects does not use the shared catalog directly")
	}

	tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
	oid := s.tempSequence(tx, temp, "t")
	permanent := s.create(tx, "p")

	c := tx.Commit()
	if len(c.Writes) != 1 || c.Writes[0].key().OID != permanent {
		t.Fatalf("the commit holds %+v", c.Writes)
	}

	s.must(errorOf(s.apply(c)))
	p, _ := tx.Private(oid)
	p.State.LastValue = 9
	tx.KeepTemp()

	if temp.Empty() {
		t.Error("the temporary objects were not kept after the commit")
	}

	view := temp.Over(s.store.Catalog())
	if view != temp.Over(s.store.Catalog()) {
		t.Error("Over returned two different views of the same catalog")
	}

	db, _ := view.DatabaseByOID(PostgresDatabase)
	schema, ok := db.Schema("pg_temp_3")
	if !ok || schema.OID != temp.Schema() {
		t.Fatal("the temporary schema is missing")
	}
	if _, ok := db.Sequence(schema.OID, "t"); !ok {
		t.Error("the temporary sequence is missing")
	}
	if _, ok := s.db().SequenceByOID(oid); ok {
		t.Error("other sessions see the temporary sequence")
	}
	if s.store.Catalog().NextOID() >= FirstTemporaryOID {
		t.Error("the OID counter has moved into the range of temporary OIDs")
	}

	// A nextval is not rolled back unless the transaction also created or altered the sequence.
	tx = Begin(s.store.Catalog(), PostgresDatabase, temp)
	if p, ok := tx.Private(oid); !ok || p.State.LastValue != 9 {
		t.Fatalf("position %+v", p)
	}

	tx.temp.positions[oid].State.LastValue = 10
	if p, _ := temp.Position(oid); p.State.LastValue != 10 {
		t.Error("a nextval on the temporary sequence is not visible outside its transaction")
	}

	temp.Clear()
	if _, ok := temp.Position(oid); ok || !temp.Empty() {
		t.Error("something is left after Clear")
	}
}

func TestTemporaryObjectsAndRollback(t *testing.T) {
	s := newScript(t)
	temp := NewTemp(PostgresDatabase, 1)
	tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
	before := tx.Savepoint()
	s.tempSequence(tx, temp, "a")
	tx.RollbackTo(before)
	oid := s.tempSequence(tx, temp, "a") // the name is available again, and the schema still exists

	if tx.Commit() != nil {
		t.Error("Commit returned a command for the Raft log, want nil")
	}

	tx.KeepTemp()

	// ALTER changes the position only if the transaction commits.
	for _, keep := range []bool{false, true} {
		tx = Begin(s.store.Catalog(), PostgresDatabase, temp)
		seq, _ := tx.Database().SequenceByOID(oid)
		was, _ := tx.Private(oid)
		s.must(tx.AlterSequence(seq,
			Definition{Params: seq.Params, State: sequence.State{LastValue: 500}, Restarted: true}, Position{}))

		now, _ := tx.Private(oid)
		if now.Epoch == was.Epoch || now.State.LastValue != 500 {
			t.Errorf("in the transaction: %+v", now)
		}
		if keep {
			tx.KeepTemp()
		}

		p, _ := temp.Position(oid)
		if kept := p.State.LastValue == 500; kept != keep {
			t.Errorf("kept %v, at %+v", keep, p)
		}
	}

	// Dropping the sequence also drops its comment.
	tx = Begin(s.store.Catalog(), PostgresDatabase, temp)
	s.must(tx.Put(&Comment{Class: ClassRelation, OID: oid, Text: "x"}))
	tx.KeepTemp()
	tx = Begin(s.store.Catalog(), PostgresDatabase, temp)
	s.must(tx.Drop(tx.Get(RelationKey(oid))))
	tx.KeepTemp()

	if !temp.Empty() {
		t.Errorf("left: %+v", temp.objects)
	}
}

func TestTemporaryNamesHideNothing(t *testing.T) {
	s := newScript(t)
	temp := NewTemp(PostgresDatabase, 1)
	tx := Begin(s.store.Catalog(), PostgresDatabase, temp)
	s.create(tx, "s")
	s.tempSequence(tx, temp, "s") // same name in a different schema
	s.wants(tx.Put(&Table{OID: temp.AllocateOID(), Schema: temp.Schema(), Name: "s"}),
		sqlstate.DuplicateTable, `relation "s" already exists`)

	// Another session changes the catalog in the meantime.
	s.must(s.put(s.table("t", "a")))
	tx.Refresh(s.store.Catalog())
	if _, ok := tx.Database().Relation(PublicNamespace, "t"); !ok {
		t.Error("the table that another transaction committed is not visible")
	}
	if _, ok := tx.Database().Sequence(temp.Schema(), "s"); !ok {
		t.Error("the session's own temporary sequence is missing")
	}
}

func TestTemporaryObjectsCanNotBeCommitted(t *testing.T) {
	s := newScript(t)
	table := s.table("t")
	table.OID = FirstTemporaryOID
	s.wants(errorOf(s.apply(&Commit{Database: PostgresDatabase, Writes: []Write{&Put{Object: table}}})),
		sqlstate.InternalError, "temporary")
}
