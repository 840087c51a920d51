package raftfsm

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
)

// newOfflineScript returns a script whose sequence has offline=30s.
func newOfflineScript(t *testing.T) *script {
	s := newScript(t)
	s.apply(codec.Entry{Format: engine.OfflineFormat})
	if r := s.apply(codec.Entry{Command: s.label(30)}); r.Result.Err != nil || r.Offline != (codec.OfflineWait{}) {
		t.Fatalf("adding the option: %+v", r)
	}
	return s
}

// alter returns a commit that changes the definition of the sequence.
func (s *script) alter(move engine.Move, change func(*engine.Sequence)) *engine.Commit {
	old, _, _ := s.f.Sequence(seqID)
	put := &engine.PutSequence{Sequence: *old, Expect: old.Version, Move: move}
	change(&put.Sequence)
	return &engine.Commit{Database: seqID.Database, Writes: []engine.Write{put}}
}

func (s *script) label(seconds uint32) *engine.Commit {
	return s.alter(engine.MoveNone, func(seq *engine.Sequence) {
		seq.Order = engine.OrderNode
		seq.Options = &engine.LabelOptions{Offline: seconds}
	})
}

// waits checks that a response requires a wait for its own index with the given period, or no wait if that is 0.
func (s *script) waits(r Response, seconds uint32) {
	s.t.Helper()
	want := codec.OfflineWait{Seconds: seconds}
	if seconds != 0 {
		want.Index = r.Index
	}
	if r.Offline != want {
		s.t.Errorf("wait %+v, want %+v (error: %v)", r.Offline, want, r.Result.Err)
	}
}

func (s *script) unconfirmed(latest uint64, want ...codec.OfflineChange) {
	s.t.Helper()
	got := s.f.Offline()
	if got.Latest != latest || (len(got.Unconfirmed)+len(want) > 0 && !reflect.DeepEqual(got.Unconfirmed, want)) {
		s.t.Errorf("%+v, want latest %d and %+v", got, latest, want)
	}
}

func TestCommandsThatInvalidateOfflineSequences(t *testing.T) {
	define := func(change func(*engine.Sequence)) func(*script) engine.Command {
		return func(s *script) engine.Command { return s.alter(engine.MoveSeen, change) }
	}
	for name, c := range map[string]struct {
		command func(*script) engine.Command
		seconds uint32
		listed  int
	}{
		"increase": {func(s *script) engine.Command { return s.label(60) }, 30, 1},
		"removal":  {func(s *script) engine.Command { return s.label(0) }, 30, 0},
		"reduction within the epoch": {define(func(seq *engine.Sequence) {
			seq.Options = &engine.LabelOptions{Offline: 2}
		}), 30, 1},
		"rename":        {define(func(seq *engine.Sequence) { seq.Name = "other" }), 30, 1},
		"owner":         {define(func(seq *engine.Sequence) { seq.Owner = engine.PgReadAllData }), 0, 1},
		"skip":          {func(*script) engine.Command { return &engine.SkipAll{Steps: 1} }, 30, 1},
		"failed setval": {func(*script) engine.Command { return &engine.SetVal{ID: seqID} }, 0, 1},
		"schema": {func(s *script) engine.Command {
			c := s.alter(engine.MoveSeen, func(seq *engine.Sequence) { seq.Schema = 20000 })
			c.Writes = append(c.Writes, &engine.Put{Object: &engine.Schema{
				OID:   20000,
				Name:  "n",
				Owner: engine.BootstrapSuperuser,
			}})
			return c
		}, 30, 1},
		"drop": {func(s *script) engine.Command {
			return &engine.Commit{
				Database: seqID.Database,
				Writes:   []engine.Write{&engine.DropSequence{OID: seqID.Sequence, Expect: s.index}},
			}
		}, 30, 0},
		"release": {func(s *script) engine.Command {
			_, pos, _ := s.f.Sequence(seqID)
			return &engine.Release{Items: []engine.ReleaseItem{{ID: seqID, Epoch: pos.Epoch, State: pos.State}}}
		}, 0, 1},
		"create database": {func(*script) engine.Command {
			return &engine.CreateDatabase{
				Database: engine.DatabaseInfo{OID: 20000, Name: "d", Owner: engine.BootstrapSuperuser},
				Template: seqID.Database,
			}
		}, 0, 2},
		"drop database": {func(s *script) engine.Command {
			db, _ := s.f.Catalog().DatabaseByOID(seqID.Database)
			return &engine.DropDatabase{OID: db.OID, Expect: db.Version}
		}, 30, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newOfflineScript(t)
			r := s.apply(codec.Entry{Command: c.command(s)})
			if (r.Result.Err != nil) != (name == "failed setval") {
				t.Fatal(r.Result.Err)
			}

			s.waits(r, c.seconds)
			for range 2 {
				if c.seconds == 0 {
					s.unconfirmed(0)
				} else {
					s.unconfirmed(r.Index, codec.OfflineChange{Index: r.Index, ID: seqID, Seconds: c.seconds})
				}

				if got := s.f.OfflineSequences(); len(got) != c.listed {
					t.Errorf("offline sequences: %v", got)
				}

				s.restart()
			}
		})
	}
}

// A commit that reuses a name waits for the period of the sequence that lost it. A later setval must not
// extend that wait.
func TestSetvalFollowsReuseOfName(t *testing.T) {
	s := newOfflineScript(t)
	s.apply(codec.Entry{Format: engine.SuspensionFormat})
	old, _, _ := s.f.Sequence(seqID)
	s.waits(s.apply(codec.Entry{Command: s.alter(engine.MoveSeen, func(seq *engine.Sequence) { seq.Name = "other" })}),
		30)
	s.waits(s.apply(codec.Entry{Command: s.label(60)}), 30)
	namesake := &engine.PutSequence{Sequence: *old, Position: &sequence.State{LastValue: 1}}
	namesake.Sequence.OID = 20000

	responses, _ := overtake(t, s.f, []*raft.Log{
		logOf(t, s.index+1, codec.Entry{Command: &engine.Commit{
			Database: seqID.Database,
			Writes:   []engine.Write{namesake},
		}}),
		logOf(t, s.index+2, codec.Entry{Command: &engine.SetVal{ID: seqID, State: sequence.State{LastValue: 5}}}),
	})

	s.waits(responses[s.index+1], 30)
	s.waits(responses[s.index+2], 60)
}

func TestOldOfflinePeriodLastsUntilConfirmed(t *testing.T) {
	s := newOfflineScript(t)
	s.waits(s.apply(codec.Entry{Command: s.label(2)}), 30)
	s.waits(s.setval(codec.Request{}, 5), 30)
	removed := s.apply(codec.Entry{Command: s.label(0)})
	s.waits(removed, 30)
	last := s.setval(codec.Request{}, 5)
	s.waits(last, 30)
	s.apply(codec.Entry{OfflineConfirmed: []uint64{removed.Index}}) // The setval has replaced that record.
	s.unconfirmed(last.Index, codec.OfflineChange{Index: last.Index, ID: seqID, Seconds: 30})
	s.apply(codec.Entry{OfflineConfirmed: []uint64{last.Index}})
	s.waits(s.setval(codec.Request{}, 5), 0)
	s.unconfirmed(last.Index)
}

// TestReusedNameWaits covers a client that stops waiting for a change, and then gives the freed name to a new sequence.
// A partitioned node still returns values of the old sequence under that name.
func TestReusedNameWaits(t *testing.T) {
	create := func(old engine.Sequence, name string) engine.Command {
		old.OID = 30000 + engine.OID(len(name))
		old.Name = name
		old.Options = nil
		put := &engine.PutSequence{Sequence: old, Position: &sequence.State{LastValue: old.Params.Start}}
		return &engine.Commit{Database: seqID.Database, Writes: []engine.Write{put}}
	}

	rename := func(s *script, name string) {
		s.waits(s.apply(codec.Entry{Command: s.alter(engine.MoveSeen, func(seq *engine.Sequence) { seq.Name = name })}),
			30)
	}
	for name, c := range map[string]struct {
		free  func(s *script, old engine.Sequence) (name string)
		reuse func(old engine.Sequence, name string) engine.Command
	}{
		"drop": {func(s *script, old engine.Sequence) string {
			drop := &engine.DropSequence{OID: old.OID, Expect: old.Version}
			s.waits(s.apply(codec.Entry{Command: &engine.Commit{
				Database: seqID.Database,
				Writes:   []engine.Write{drop},
			}}), 30)
			return old.Name
		}, create},
		"first of two renames": {func(s *script, old engine.Sequence) string {
			rename(s, "second")
			rename(s, "third")
			return old.Name
		}, create},
		"second of two renames": {func(s *script, _ engine.Sequence) string {
			rename(s, "second")
			rename(s, "third")
			return "second"
		}, create},
		"drop database": {func(s *script, _ engine.Sequence) string {
			db, _ := s.f.Catalog().DatabaseByOID(seqID.Database)
			s.waits(s.apply(codec.Entry{Command: &engine.DropDatabase{OID: db.OID, Expect: db.Version}}), 30)
			return db.Name
		}, func(_ engine.Sequence, name string) engine.Command {
			info := engine.DatabaseInfo{
				OID:   30000 + engine.OID(len(name)),
				Name:  name,
				Owner: engine.BootstrapSuperuser,
			}
			return &engine.CreateDatabase{Database: info, Template: engine.Template1Database}
		}},
	} {
		for _, confirmed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, confirmed %t", name, confirmed), func(t *testing.T) {
				s := newOfflineScript(t)
				s.apply(codec.Entry{Format: engine.SuspensionFormat})
				old, _, _ := s.f.Sequence(seqID)
				freed := c.free(s, *old)
				seconds := uint32(30)
				if confirmed {
					s.apply(codec.Entry{OfflineConfirmed: []uint64{s.index}})
					seconds = 0
				}

				s.restart()
				for name, seconds := range map[string]uint32{"an unrelated name": 0, freed: seconds} {
					r := s.apply(codec.Entry{Command: c.reuse(*old, name)})
					s.waits(r, seconds)
					if r.Result.Err != nil {
						t.Fatal(r.Result.Err)
					}
				}
			})
		}
	}
}

// TestRetryRepeatsOfflineWait retries with another command, as a leader does if the session has lost its locks.
func TestRetryRepeatsOfflineWait(t *testing.T) {
	for _, chunked := range []bool{false, true} {
		s := newOfflineScript(t)
		e := codec.Entry{Request: codec.Request{Gateway: 1, Counter: 1}, Command: s.label(2)}
		empty := &engine.Commit{Database: seqID.Database}
		if chunked {
			e.Join = codec.ChunkID(1, 1)
			s.apply(codec.Entry{Chunk: &codec.Chunk{ID: e.Join, Writes: e.Command.(*engine.Commit).Writes}})
			e.Command = empty
		}

		first := s.apply(e)
		if chunked {
			first = <-first.Async
		}

		s.waits(first, 30)
		s.restart()
		if r := s.apply(codec.Entry{Request: e.Request, Command: empty}); !r.Repeated || r.Offline != first.Offline {
			t.Errorf("chunked %t: the retry returns %+v", chunked, r)
		}
	}
}

func TestRemovedMemberIsRecorded(t *testing.T) {
	joinAndLeave := func(s *script) uint64 {
		s.apply(codec.Entry{Member: &codec.PutMember{ID: "b"}})
		return s.apply(codec.Entry{Member: &codec.PutMember{ID: "b", Gone: true}}).Index
	}

	old := newScript(t)
	old.apply(codec.Entry{Format: engine.OfflineFormat - 1})
	joinAndLeave(old)
	old.unconfirmed(0)

	s := newOfflineScript(t)
	first := joinAndLeave(s)
	s.unconfirmed(first, codec.OfflineChange{Index: first, Node: "b", Seconds: 30})
	s.apply(codec.Entry{OfflineConfirmed: []uint64{s.apply(codec.Entry{Command: s.label(2)}).Index}})
	second := joinAndLeave(s)
	s.apply(codec.Entry{OfflineConfirmed: []uint64{first}})
	s.restart()
	s.unconfirmed(second, codec.OfflineChange{Index: second, Node: "b", Seconds: 30})
}

func TestOfflineCachesRaiseOnlyTheirOwnSkip(t *testing.T) {
	s := newOfflineScript(t)
	s.apply(codec.Entry{Command: s.alter(engine.MoveNone, func(seq *engine.Sequence) { seq.Params.Max = 1 << 30 })})

	r := s.apply(codec.Entry{
		Command: &engine.Reserve{Items: []engine.ReserveItem{{ID: seqID, Epoch: s.index, Count: 1000}}},
	})
	if r.Result.Effects[0].Kind != engine.EffectReserved || s.f.LargestReservation() != 0 {
		t.Errorf("%+v, largest reservation %d", r, s.f.LargestReservation())
	}

	s.apply(codec.Entry{Command: &engine.SkipAll{Steps: 5, OfflineCache: 100}})
	s.at(1000 + 5 + 16*100)
	s.apply(codec.Entry{Command: s.label(0)})
	s.apply(codec.Entry{Command: &engine.SkipAll{Steps: 5, OfflineCache: 100}})
	s.at(1000 + 5 + 16*100 + 5)
}

// TestConfirmationWaitsForQueuedChange checks that a queued command still finds the old period in the record that a
// later entry confirms.
func TestConfirmationWaitsForQueuedChange(t *testing.T) {
	for _, command := range []func(*script) engine.Command{
		func(s *script) engine.Command { return s.label(3) },
		func(*script) engine.Command { return &engine.SkipAll{} },
		func(s *script) engine.Command {
			db, _ := s.f.Catalog().DatabaseByOID(seqID.Database)
			return &engine.DropDatabase{OID: db.OID, Expect: db.Version}
		},
	} {
		s := newOfflineScript(t)
		reduced := s.apply(codec.Entry{Command: s.label(2)}).Index
		overtake(t, s.f, []*raft.Log{
			logOf(t, 20, codec.Entry{Command: command(s)}),
			logOf(t, 21, codec.Entry{OfflineConfirmed: []uint64{reduced}}),
		})
		s.unconfirmed(20, codec.OfflineChange{Index: 20, ID: seqID, Seconds: 30})
	}
}

// offlineLogs returns a random log with offline sequences, confirmations and removed members, in which about half of
// the commits have a chunk. It also returns the state machine that has applied the log without chunks, and its waits.
func offlineLogs(
	t *testing.T, seed uint64, n int,
) (chunked []*raft.Log, inOrder *FSM, waits map[uint64]codec.OfflineWait) {
	g := logtest.New(seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	g.Objects = true
	g.Offline = true
	inOrder = New("c")
	waits = map[uint64]codec.OfflineWait{}
	for i := range uint64(n) {
		index := 10 + 2*i
		records := inOrder.Offline().Unconfirmed
		var e codec.Entry
		switch x := rng.IntN(20); {
		case i == 0:
			e.Format = engine.OfflineFormat
		case i == 40:
			e.Format = engine.SuspensionFormat
		case x < 4 && len(records) > 0:
			e.OfflineConfirmed = []uint64{records[rng.IntN(len(records))].Index}
		case x == 4:
			e.Member = &codec.PutMember{ID: "b", Gone: len(inOrder.Members()) > 0}
		default:
			e.Command = g.NextAt(index)
		}

		waits[index] = inOrder.Apply(logOf(t, index, e)).(Response).Offline
		var scanned []engine.SequenceID
		for db := range inOrder.Catalog().Databases {
			for seq := range db.Sequences {
				if seq.Offline() != 0 {
					scanned = append(scanned, engine.SequenceID{Database: db.OID, Sequence: seq.OID})
				}
			}
		}

		if got := inOrder.OfflineSequences(); !slices.Equal(got, scanned) {
			t.Fatalf("seed %d, entry %d: offline sequences %v, want %v", seed, index, got, scanned)
		}

		if c, ok := e.Command.(*engine.Commit); ok && rng.IntN(2) == 0 && len(c.Writes) > 0 {
			last, chunk := *c, &codec.Chunk{ID: codec.ChunkID(1, i), Writes: c.Writes}
			last.Writes = nil
			e.Join = chunk.ID
			e.Command = &last
			chunked = append(chunked, logOf(t, index-1, codec.Entry{Chunk: chunk}))
		}

		chunked = append(chunked, logOf(t, index, e))
	}

	return chunked, inOrder, waits
}

// TestOfflineChangesFollowLogOrder checks that the records and the waits do not depend on which commands are applied
// in the background, or on the snapshot from which a node starts.
func TestOfflineChangesFollowLogOrder(t *testing.T) {
	waited := 0
	seeds := testskip.Count(t, 3, 12)
	for seed := range testskip.Seeds(t, seeds) {
		logs, inOrder, waits := offlineLogs(t, seed, 200)
		reordered := New("c")
		responses, snapshots := overtake(t, reordered, logs)
		for index, want := range waits {
			if got := responses[index].Offline; got != want {
				t.Fatalf("seed %d, entry %d: wait %+v, want %+v", seed, index, got, want)
			}
			waited += int(min(1, want.Index))
		}

		want := persist(t, capture(t, inOrder))
		same := func(f *FSM) bool {
			return bytes.Equal(persist(t, capture(t, f)), want) &&
				reflect.DeepEqual(f.offline.Load(), inOrder.offline.Load())
		}
		if !same(reordered) {
			t.Fatalf("seed %d: background apply leads to a different state", seed)
		}

		stepwise := New("c")
		for i, l := range logs {
			stepwise.Apply(l)
			stepwise.WaitAsync()

			if _, _, c := stepwise.State(); i%3 == 0 {
				b := persist(t, snapshots[i])
				f := New("c")
				err := f.Restore(io.NopCloser(bytes.NewReader(b)))
				if err != nil || !reflect.DeepEqual(f.Offline(), c.Offline) {
					t.Fatalf("seed %d: the snapshot of entry %d has %+v, want %+v (%v)",
						seed, l.Index, f.Offline(), c.Offline, err)
				}

				if i%60 == 0 {
					replay(f, logs[i+1:])
					f.WaitAsync()
					if !same(f) {
						t.Fatalf("seed %d: the snapshot of entry %d and the rest of the log lead to a different state",
							seed, l.Index)
					}
				}
			}
		}
	}

	if waited < 17*seeds {
		t.Errorf("only %d commands invalidated an offline sequence", waited)
	}
}
