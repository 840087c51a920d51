package engine

import (
	"slices"
	"testing"

	"seqd/engine/acl"
	"seqd/engine/sequence"
)

// The scenarios of package session cover the other kinds of objects, together with the calls that they must stop.
func TestSubjectsOfSequencesAndDatabases(t *testing.T) {
	s := NewStore()
	index := uint64(1)
	wants := func(c Command, want ...Subject) {
		t.Helper()

		index++
		before := s.Catalog()
		if r := s.Apply(index, c); r.Err != nil {
			t.Fatal(r.Err)
		}
		if got := SubjectsOf(c, before, s.Catalog()); !slices.Equal(got, want) {
			t.Errorf("entry %d: got %+v, want %+v", index, got, want)
		}
	}

	seq := Sequence{
		OID:         20000,
		Schema:      PublicNamespace,
		Name:        "a",
		Owner:       BootstrapSuperuser,
		Persistence: Permanent,
		Params:      sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 9, Cache: 1},
	}
	commit := func(w Write) *Commit { return &Commit{Database: PostgresDatabase, Writes: []Write{w}} }

	vacated := func(name string) Subject {
		return Subject{Aspect: Vacated, Database: PostgresDatabase, Class: ClassRelation, Schema: "public", Name: name}
	}

	wants(commit(&PutSequence{Sequence: seq, Position: &sequence.State{LastValue: 1}}))
	seq.ACL = acl.ACL{{Grantee: acl.Public, Grantor: BootstrapSuperuser, Granted: acl.Usage}}
	wants(commit(&PutSequence{Sequence: seq, Expect: index}))
	seq.Name = "b"
	wants(commit(&PutSequence{Sequence: seq, Expect: index}), vacated("a"), Subject{
		Database: PostgresDatabase,
		Class:    ClassRelation,
		OID:      seq.OID,
	})
	wants(commit(&DropSequence{OID: seq.OID, Expect: index}), vacated("b"))

	info := DatabaseInfo{OID: 20001, Name: "copy", Owner: BootstrapSuperuser}
	database := Subject{Class: ClassDatabase, OID: info.OID}
	wants(&CreateDatabase{Database: info, Template: PostgresDatabase}, database)
	limited := info
	renamed := info
	limited.ConnectionLimit = 5
	renamed.Name = "other"
	wants(commit(&Put{Object: &limited, Expect: index}))
	wants(commit(&Put{Object: &renamed, Expect: index}), database)
}

// An older format has no list, so every change of an object counts, but only up to the upgrade.
func TestDefinedFallsBackToVersions(t *testing.T) {
	db := &Database{OID: 5, Version: 3}
	r := Redefinitions{Unlisted: 7}
	for version, want := range map[uint64]uint64{1: 3, 7: 7, 8: 3} {
		if got := r.Defined(db, ClassRelation, 20000, version); got != want {
			t.Errorf("version %d: defined at %d, want %d", version, got, want)
		}
	}
}
