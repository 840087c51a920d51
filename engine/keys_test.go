package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// keyStore is a Store with the extension KeysExtension and the sequences keyedA and keyedB, which end at 100.
type keyStore struct {
	*Store
	t     *testing.T
	index uint64
}

const keyedA, keyedB, keyedNew OID = 20000, 20001, 20002

var keysLabel = (&Extension{
	OID:     ExtensionOID(KeysExtension),
	Name:    KeysExtension,
	Version: "1.0",
	Schema:  PublicNamespace,
	Owner:   BootstrapSuperuser,
}).Object()

func newKeyStore(t *testing.T) *keyStore {
	s := &keyStore{Store: NewStore(), t: t}
	tx := s.begin()
	s.ok(tx.Put(keysLabel))
	s.create(tx, keyedA)
	s.create(tx, keyedB)
	s.commit(tx, "")

	return s
}

func (s *keyStore) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *keyStore) begin() *Tx { return Begin(s.catalog, PostgresDatabase, nil) }

func (s *keyStore) apply(c Command) Result {
	s.index++
	return s.Apply(s.index, c)
}

func (s *keyStore) create(tx *Tx, oid OID) *Sequence {
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 100, Cache: 1}
	s.ok(tx.CreateSequence(NewSequence{
		OID:         oid,
		Schema:      PublicNamespace,
		Name:        fmt.Sprint("s", oid),
		Owner:       BootstrapSuperuser,
		Persistence: Permanent,
		Definition:  Definition{Params: p, State: sequence.State{LastValue: 1}},
	}))
	return tx.Get(RelationKey(oid)).(*Sequence)
}

func (s *keyStore) seq(oid OID) *Sequence {
	seq, _ := s.sequence(SequenceID{PostgresDatabase, oid})
	return seq
}

// commit applies a transaction and expects the given SQLSTATE, or success if it is empty.
func (s *keyStore) commit(tx *Tx, want sqlstate.Code) {
	s.t.Helper()
	if err := s.apply(tx.Commit()).Err; (err == nil) != (want == "") || (err != nil && err.Code != want) {
		s.t.Fatalf("the commit returned %v, want %q", err, want)
	}
}

func keyCall(oid OID, keys ...string) KeyCall {
	return KeyCall{ID: SequenceID{PostgresDatabase, oid}, Keys: keys}
}

func requestCall(oid OID, key, request string) KeyCall {
	return KeyCall{ID: SequenceID{PostgresDatabase, oid}, Keys: []string{key}, Request: request, Idempotent: true}
}

// expect applies an Allocate and compares the values or the SQLSTATE of each call.
func (s *keyStore) expect(want string, calls ...KeyCall) {
	s.t.Helper()
	s.expectWith(UnlimitedRoom, want, calls...)
}

func (s *keyStore) expectWith(room int64, want string, calls ...KeyCall) {
	s.t.Helper()
	var got []string
	catalog := s.catalog

	for _, r := range s.apply(&Allocate{Calls: calls, Seed: counters.Seed{1}, Room: room}).Keys {
		got = append(got, fmt.Sprint(r.Values))
		if r.Err != nil {
			got[len(got)-1] = string(r.Err.Code)
		}
	}

	if strings.Join(got, " ") != want || s.catalog != catalog {
		s.t.Errorf("got %v, want %s", got, want)
	}

	var sum counters.Usage
	sets, _ := s.StoredKeys()
	for _, x := range sets {
		sum = sum.Plus(x.Set.Usage())
	}

	if sum != s.KeyUsage() {
		s.t.Errorf("the usage is %+v, but the sets add up to %+v", s.KeyUsage(), sum)
	}
}

func TestAllocateCallsAreIndependent(t *testing.T) {
	s := newKeyStore(t)
	s.expect("[1 1 2] 2200H [3] [1] 42P01 54000 [4] [4] [2] []", keyCall(keyedA, "a", "b", "a"),
		keyCall(keyedA, slices.Repeat([]string{"a"}, 99)...),
		keyCall(keyedA, "a"), keyCall(keyedB, "a"), keyCall(keyedNew, "a"), keyCall(keyedA, strings.Repeat("x", 256)),
		requestCall(keyedA, "a", ""), requestCall(keyedA, "a", ""), requestCall(keyedA, "b", ""), keyCall(keyedA))

	view := s.Counters(SequenceID{PostgresDatabase, keyedA})
	s.expectWith(20, "[1] 53200 53200 [5] [4]", keyCall(keyedA, "c"), keyCall(keyedA, "d"),
		requestCall(keyedA, "a", "r"), keyCall(keyedA, "a"), requestCall(keyedA, "a", ""))

	if got := maps.Collect(view.All); !maps.Equal(got, map[string]int64{"a": 4, "b": 2}) {
		t.Errorf("an earlier view has changed to %v", got)
	}
}

// TestMaxGrowthCoversRequests checks the estimate by which the leader lets a call exceed the memory limit.
func TestMaxGrowthCoversRequests(t *testing.T) {
	s := newKeyStore(t)
	call := keyCall(keyedA, "a", "b")
	call.Requests = []string{"first", "second"}
	s.expectWith(counters.SetBytes+call.MaxGrowth()-1, "53200", call)
	s.expectWith(counters.SetBytes+call.MaxGrowth(), "[1 1]", call)
}

// TestChainedCallsStopAtTheFirstError checks that the rest of a pipeline allocates nothing, wherever the error occurs,
// and that the next session's pipeline runs.
func TestChainedCallsStopAtTheFirstError(t *testing.T) {
	for failing, want := range []string{
		"42P01 25P02 25P02 [1] [2]",
		"[1] 42P01 25P02 [2] [3]",
		"[1] [2] 42P01 [3] [4]",
	} {
		calls := slices.Repeat([]KeyCall{keyCall(keyedA, "a")}, 5)
		calls[failing] = keyCall(keyedNew, "a")
		calls[1].Chained = true
		calls[2].Chained = true
		calls[4].Chained = true
		newKeyStore(t).expect(want, calls...)
	}
}

// TestDeleteConflictsWithAnAllocation checks that a transaction cannot delete a key that has moved in either direction.
func TestDeleteConflictsWithAnAllocation(t *testing.T) {
	for _, increment := range []int64{1, -1} {
		s := newKeyStore(t)
		tx := s.begin()
		altered := *s.seq(keyedA)
		altered.Params.Increment = increment
		s.ok(tx.AlterSequence(&altered,
			Definition{Params: altered.Params, State: sequence.State{LastValue: 1}}, Position{}))
		s.ok(tx.LoadKey(&altered, "a", 50))
		s.commit(tx, "")

		tx = s.begin()
		s.ok(tx.DeleteKey(s.seq(keyedA), "a", 50))
		s.expect(fmt.Sprint([]int64{50 + increment}), keyCall(keyedA, "a"))
		s.commit(tx, sqlstate.SerializationFailure)
		s.expect(fmt.Sprint([]int64{50 + 2*increment}), keyCall(keyedA, "a"))
	}
}

// TestKeyScopes checks which keyed calls must not overtake a command that is being applied in the background.
func TestKeyScopes(t *testing.T) {
	const template, branch, other OID = 30000, 30001, 30002

	// The calls are on sequences A and B of the template (a, b), and on sequence A of the branch (c) and of another
	// database (d).
	ids := []SequenceID{{template, keyedA}, {template, keyedB}, {branch, keyedA}, {other, keyedA}}
	drop := &DropSequence{OID: keyedB}
	for _, x := range []struct {
		name    string
		command Command
		writes  map[OID]Write
		want    string
	}{
		{"empty commit", &Commit{Database: template}, nil, ""},
		{"changed keys", &Commit{Database: template, Keys: []ChangeKeys{{Sequence: keyedA}}}, nil, "a"},
		{"dropped sequence", &Commit{Database: template, Writes: []Write{drop}}, map[OID]Write{keyedB: drop}, "b"},
		{"changed extension", &Commit{Database: template, Writes: []Write{&Put{Object: keysLabel}}}, nil, "ab"},
		{"cleared keys", &Commit{Database: template, ClearKeys: true}, nil, "ab"},
		{"keyed call", &Allocate{Calls: []KeyCall{{ID: ids[1]}, {ID: ids[3]}}}, nil, "bd"},
		{"CREATE DATABASE", &CreateDatabase{Template: template, Database: DatabaseInfo{OID: branch}}, nil, "abc"},
		{"DROP DATABASE", &DropDatabase{OID: branch}, nil, "c"},
		{"tick", &Tick{}, nil, "abcd"},
		{"skip", &SkipAll{}, nil, "abcd"},
	} {
		scope := KeyScopeOf(x.command, x.writes)
		got := ""
		for i, id := range ids {
			if scope.Overlaps(&Allocate{Calls: []KeyCall{{ID: id}}}) {
				got += "abcd"[i : i+1]
			}
		}

		if got != x.want {
			t.Errorf("%s: the calls %q must wait, want %q", x.name, got, x.want)
		}
	}
}

func TestKeyChangesAreAtomic(t *testing.T) {
	s := newKeyStore(t)
	s.expect("[1] [1]", requestCall(keyedA, "a", "r"), keyCall(keyedA, "b"))

	for want, change := range map[sqlstate.Code]func(*Tx) error{
		sqlstate.SerializationFailure: func(tx *Tx) error { return tx.DeleteKey(s.seq(keyedA), "a", 0) },
		sqlstate.UniqueViolation:      func(tx *Tx) error { return tx.LoadRequest(s.seq(keyedA), "a", "r", 2, false) },
		sqlstate.ObjectNotInPrerequisiteState: func(tx *Tx) error {
			labeled := *s.seq(keyedA)
			labeled.Options = &LabelOptions{Values: TimeValues}
			return tx.SetOptions(&labeled, Position{})
		},
	} {
		tx := s.begin()
		s.ok(tx.LoadKey(s.seq(keyedA), "b", 50))
		s.ok(change(tx))
		s.commit(tx, want)
	}

	tx := s.begin()
	s.ok(tx.LoadKey(s.seq(keyedA), "c", 50))
	full := tx.Commit()
	full.KeyRoom = 1

	if sqlstate.CodeOf(s.apply(full).Err) != sqlstate.OutOfMemory {
		t.Error("a commit exceeded its room")
	}

	s.expect("[2 1]", keyCall(keyedA, "b", "c"))

	tx = s.begin()
	s.ok(tx.LoadKey(s.seq(keyedA), "b", 1))
	s.ok(tx.DeleteKey(s.seq(keyedA), "b", 2)) // deletions come first, so this moves the key backward
	s.ok(tx.DeleteKey(s.seq(keyedA), "a", 1))
	s.ok(tx.LoadRequest(s.seq(keyedB), "a", "r", 7, false))
	s.commit(tx, "")
	s.expect("[2 1] [2] [7] [8]", keyCall(keyedA, "b", "a"), requestCall(keyedA, "a", "r"),
		requestCall(keyedB, "a", "r"), keyCall(keyedB, "a"))
}

func TestKeyChangesFollowTheTransaction(t *testing.T) {
	s := newKeyStore(t)
	tx := s.begin()
	s.ok(tx.LoadKey(s.create(tx, keyedNew), "a", 10))
	s.ok(tx.LoadKey(s.seq(keyedB), "a", 20))
	savepoint := tx.Savepoint()
	size := tx.RowUsage().Written
	s.ok(tx.LoadKey(s.seq(keyedB), "b", 30))
	s.ok(tx.Drop(tx.Get(keysLabel.Key())))
	tx.RollbackTo(savepoint)

	if size == 0 || tx.RowUsage().Written != size {
		t.Errorf("the transaction has %d bytes after the rollback, and had %d before", tx.RowUsage().Written, size)
	}

	s.ok(tx.LoadKey(s.seq(keyedA), "a", 40))
	s.ok(tx.Drop(s.seq(keyedA)))
	s.commit(tx, "")
	s.expect("[11] [21 1] 42P01", keyCall(keyedNew, "a"), keyCall(keyedB, "a", "b"), keyCall(keyedA, "a"))

	tx = s.begin()
	s.ok(tx.LoadKey(s.seq(keyedB), "a", 50))
	tx.DiscardKeys()
	s.ok(tx.Drop(tx.Get(keysLabel.Key())))
	s.ok(tx.Put(keysLabel))
	s.ok(tx.LoadKey(s.seq(keyedB), "b", 60))
	s.commit(tx, "")
	s.expect("[1] [1 61]", keyCall(keyedNew, "a"), keyCall(keyedB, "a", "b"))
}

func TestDropsRemoveKeys(t *testing.T) {
	s := newKeyStore(t)
	s.expect("[1] [1]", requestCall(keyedA, "a", "r"), keyCall(keyedB, "a"))
	s.apply(&CreateDatabase{
		Database: DatabaseInfo{OID: 30000, Name: "branch", Owner: BootstrapSuperuser},
		Template: PostgresDatabase,
	})
	version := s.index
	inBranch := KeyCall{ID: SequenceID{30000, keyedA}, Keys: []string{"a"}}
	s.expect("[2] [2] [3]", keyCall(keyedA, "a"), inBranch, inBranch)

	for i, key := range []Key{RelationKey(keyedA), keysLabel.Key()} {
		tx := s.begin()
		s.ok(tx.Drop(tx.Get(key)))
		s.commit(tx, "")
		if s.DatabaseKeyUsage(PostgresDatabase).Keys != int64(1-i) {
			t.Errorf("%+v is left after drop %d", s.DatabaseKeyUsage(PostgresDatabase), i)
		}
	}

	s.expect("55000 [4]", keyCall(keyedB, "a"), inBranch)
	s.apply(&DropDatabase{OID: 30000, Expect: version})
	if s.KeyUsage() != (counters.Usage{}) || denseLen(s.keys) != 0 {
		t.Errorf("%+v is left", s.KeyUsage())
	}
}

func TestSkipSuspendAndResume(t *testing.T) {
	s := newKeyStore(t)
	s.expect("[1]", keyCall(keyedA, "a"))
	s.apply(&SkipAll{Steps: 10})
	s.expect("[12 1]", keyCall(keyedA, "a", "b"))
	s.SuspendKeys()
	tx := s.begin()
	s.create(tx, keyedNew)
	s.ok(tx.LoadKey(s.seq(keyedA), "a", 20))
	s.commit(tx, "")
	s.expect("55000 55000 [1]", keyCall(keyedA, "a"), keyCall(keyedB, "a"), keyCall(keyedNew, "a"))
	tx = s.begin()
	s.ok(tx.ResumeKeys(s.seq(keyedA), 5))
	s.ok(tx.ResumeKeys(s.seq(keyedB), 0))
	s.commit(tx, "")
	s.expectWith(0, "53200", keyCall(keyedB, "a")) // the empty set must stay, because it records the resumption
	s.expect("[26 7 6] [1]", keyCall(keyedA, "a", "b", "c"), keyCall(keyedB, "a"))
	s.apply(&SkipAll{Steps: 80})

	if s.CountExhaustedKeys() != 1 {
		t.Errorf("%d keys are exhausted, want 1", s.CountExhaustedKeys())
	}
}

func TestTicksUseTheRetainOption(t *testing.T) {
	s := newKeyStore(t)
	tx := s.begin()
	for oid, retain := range map[OID]uint32{keyedA: 2, keyedB: RetainForever} {
		labeled := *s.seq(oid)
		labeled.Options = &LabelOptions{Retain: retain}
		s.ok(tx.Put(&labeled))
	}

	s.commit(tx, "")
	for _, want := range []string{"[1] [1]", "[1] [1]", "[1] [1]", "[1] [1]", "[2] [1]"} {
		s.expect(want, requestCall(keyedA, "a", "r"), requestCall(keyedB, "a", "r"))
		s.apply(&Tick{})
	}
}

func TestKeyOutsideTheBoundsIsExplained(t *testing.T) {
	s := newKeyStore(t)
	tx := s.begin()
	s.ok(tx.LoadKey(s.seq(keyedA), "100%d", -1))
	s.commit(tx, "")

	err := s.apply(&Allocate{Calls: []KeyCall{keyCall(keyedA, "100%d")}}).Keys[0].Err
	if err == nil || !strings.Contains(err.Message, `key "100%d" is below the minimum value`) ||
		!strings.Contains(err.Detail, "(-1) is outside the bounds") {
		t.Errorf("got %+v", err)
	}
}
