package engine

import (
	"fmt"
	"maps"
	"reflect"
	"testing"

	"seqd/engine/counters"
	"seqd/engine/sequence"
)

const mergeDatabase OID = 30000

func copyOfPostgres(s *keyStore, oid OID) *CreateDatabase {
	d, _ := s.catalog.DatabaseByOID(PostgresDatabase)
	info := d.DatabaseInfo
	info.OID = oid
	info.Name = fmt.Sprint("d", oid)
	return &CreateDatabase{Database: info, Template: PostgresDatabase}
}

// overtakenCommand is a slow command, and the sequences whose positions and keys must not change before it is applied.
// Each letter stands for an element of mergeSequences.
type overtakenCommand struct {
	command         Command
	positions, keys string
}

var mergeSequences = []SequenceID{
	{PostgresDatabase, keyedA},   // a
	{PostgresDatabase, keyedB},   // b
	{PostgresDatabase, keyedNew}, // c, which does not exist yet
	{mergeDatabase, keyedA},      // d
	{mergeDatabase + 1, keyedA},  // e, whose database does not exist yet
}

func overtakenCommands(s *keyStore) map[string]overtakenCommand {
	a := s.seq(keyedA)
	commit := func(w Write) Command { return &Commit{Database: PostgresDatabase, Writes: []Write{w}} }
	alter := func(change func(*PutSequence)) Command {
		w := &PutSequence{Sequence: *a, Expect: a.Version}
		change(w)
		return commit(w)
	}

	create := s.begin()
	s.create(create, keyedNew)
	other, _ := s.catalog.DatabaseByOID(mergeDatabase)
	return map[string]overtakenCommand{
		"rename":    {alter(func(w *PutSequence) { w.Sequence.Name = "renamed" }), "", "a"},
		"increment": {alter(func(w *PutSequence) { w.Sequence.Params.Increment = 2 }), "a", "a"},
		"offline":   {alter(func(w *PutSequence) { w.Sequence.Options = &LabelOptions{Offline: 60} }), "a", "a"},
		"retain":    {alter(func(w *PutSequence) { w.Sequence.Options = &LabelOptions{Retain: 60} }), "", "a"},
		"restart": {alter(func(w *PutSequence) { w.Position, w.Move = &sequence.State{LastValue: 9}, MoveTo }),
			"a", "a"},
		"drop":   {commit(&DropSequence{OID: keyedA, Expect: a.Version}), "a", "a"},
		"create": {create.Commit(), "c", "c"},
		"delete key": {&Commit{Database: PostgresDatabase,
			Keys: []ChangeKeys{{Sequence: keyedA, Delete: []KeyValue{{"old", 1}}}}}, "", "a"},
		"create database": {copyOfPostgres(s, mergeDatabase+1), "abce", "abce"},
		"drop database":   {&DropDatabase{OID: mergeDatabase, Expect: other.Version}, "d", "d"},
		"allocate":        {allocateKeys(mergeSequences[0], "old", "slow"), "", "a"},
		"tick":            {&Tick{}, "", "abcde"},
		"skip":            {&SkipAll{Steps: 5}, "abcde", "abcde"},
	}
}

func allocateKeys(id SequenceID, keys ...string) *Allocate {
	return &Allocate{Calls: []KeyCall{{ID: id, Keys: keys}}, Seed: counters.Seed{1}, Room: UnlimitedRoom}
}

func mergeState(s *Store) string {
	state := fmt.Sprintln(maps.Collect(s.Positions), s.KeyUsage())
	for _, id := range mergeSequences {
		if seq, _ := s.sequence(id); seq != nil {
			state += fmt.Sprintln(id, seq.Name, seq.Version, maps.Collect(s.Counters(id).All),
				s.DatabaseKeyUsage(id.Database))
		}
	}

	return state
}

// TestMergeEqualsLogOrder lets every command overtake a slow one if Conflicts or Overlaps allows it. The results and
// the merged state must be those of the log order.
func TestMergeEqualsLogOrder(t *testing.T) {
	base := newKeyStore(t)
	base.expect("[1] [1]", keyCall(keyedA, "old"), keyCall(keyedB, "old"))
	base.ok(errorOf(base.apply(copyOfPostgres(base, mergeDatabase))))

	for name, slow := range overtakenCommands(base) {
		t.Run(name, func(t *testing.T) {
			writes := map[OID]Write{}
			if c, ok := slow.command.(*Commit); ok {
				for _, w := range c.Writes {
					writes[w.key().OID] = w
				}
			}

			var later []Command
			var positions, keys string
			scope := KeyScopeOf(slow.command, writes)
			for i, id := range mergeSequences {
				if at, _ := base.Position(id); Conflicts(slow.command, writes, base.catalog, id) {
					positions += string(rune('a' + i))
				} else {
					later = append(later, &Reserve{Items: []ReserveItem{{ID: id, Epoch: at.Epoch, Count: 10}}},
						&SetVal{ID: id, State: sequence.State{LastValue: 50}})
				}

				if c := allocateKeys(id, "old", "new"); scope.Overlaps(c) {
					keys += string(rune('a' + i))
				} else {
					later = append(later, c)
				}
			}

			if positions != slow.positions || keys != slow.keys {
				t.Errorf("the positions of %q and the keys of %q must wait, want %q and %q",
					positions, keys, slow.positions, slow.keys)
			}

			for n := range len(later) + 1 {
				checkMerge(t, base.Store, slow.command, later, n)
			}
		})
	}
}

// TestNewKindOfValuesConflicts checks a change that leaves the position alone. The state machine still records a
// reservation differently before and after it.
func TestNewKindOfValuesConflicts(t *testing.T) {
	s := newKeyStore(t)
	for _, kind := range []ValueKind{TimeValues, ShuffledValues} {
		w := &PutSequence{Sequence: *s.seq(keyedA), Expect: s.seq(keyedA).Version}
		w.Sequence.Options = &LabelOptions{Values: kind}
		c := &Commit{Database: PostgresDatabase, Writes: []Write{w}}
		if !Conflicts(c, map[OID]Write{keyedA: w}, s.catalog, mergeSequences[0]) {
			t.Errorf("a reservation may overtake a change to values of kind %v", kind)
		}
	}
}

// checkMerge applies n of the later commands before the slow command is merged, and all of them afterward.
func checkMerge(t *testing.T, base *Store, slow Command, later []Command, n int) {
	ordered := base.Snapshot()
	live := base.Snapshot()
	index := uint64(100)
	start := live.Snapshot()
	next := start.Snapshot()
	if ordered.Apply(index, slow).Err != nil || next.Apply(index, slow).Err != nil {
		t.Fatalf("the slow command failed: %v", start.Apply(index, slow).Err)
	}

	apply := func(commands []Command) {
		for _, c := range commands {
			index++
			if got, want := live.Apply(index, c), ordered.Apply(index, c); !reflect.DeepEqual(got, want) {
				t.Fatalf("with %d overtaking commands, %+v returned %+v, want %+v", n, c, got, want)
			}
		}
	}

	apply(later[:n])
	snapshot := live.Snapshot()
	saved := mergeState(snapshot)
	live.Merge(start, next)

	if got, want := mergeState(live), mergeState(ordered); got != want {
		t.Fatalf("with %d overtaking commands, the merged state is\n%swant\n%s", n, got, want)
	}

	apply(later)
	if mergeState(snapshot) != saved {
		t.Fatalf("with %d overtaking commands, a snapshot from before the merge has changed", n)
	}
}
