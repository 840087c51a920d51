package raftfsm

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
)

func logOf(t *testing.T, index uint64, e codec.Entry) *raft.Log {
	t.Helper()

	e.Term = 1
	data, err := codec.EncodeEntry(e)
	if err != nil {
		t.Fatal(err)
	}

	return &raft.Log{Index: index, Term: 1, Data: data}
}

// keyLogs returns a random log with keys, and the same log with a chunk before about half of the commits.
func keyLogs(t *testing.T, seed, format uint64, n int) (whole, chunked []*raft.Log) {
	g := logtest.New(seed)
	g.Objects = true
	g.Keys = true
	g.DeleteRequests = format >= engine.ChecksFormat
	whole = []*raft.Log{logOf(t, 2, codec.Entry{Format: format})}
	chunked = slices.Clone(whole)
	for i := range uint64(n) {
		index := 10 + 2*i
		e := codec.Entry{Command: g.NextAt(index)}
		if _, ok := e.Command.(*engine.Allocate); ok {
			e.Request = codec.Request{Gateway: i % 2, Counter: 1 + i, AckBelow: i / 2}
		}

		whole = append(whole, logOf(t, index, e))
		if c, ok := e.Command.(*engine.Commit); ok && i%2 == 0 && len(c.Writes)+len(c.Keys) > 0 {
			last, chunk := *c, &codec.Chunk{ID: codec.ChunkID(1, i), Writes: c.Writes, Keys: c.Keys[:(len(c.Keys)+1)/2]}
			last.Writes = nil
			last.Keys = c.Keys[len(chunk.Keys):]
			e.Join = chunk.ID
			e.Command = &last
			chunked = append(chunked, logOf(t, index-1, codec.Entry{Chunk: chunk}))
		}

		chunked = append(chunked, logOf(t, index, e))
	}

	return whole, chunked
}

// overtake applies a log in the order that differs most from the log order. It holds back the background goroutine,
// lets up to eight entries overtake a queued command, and applies them between that command's Snapshot and Merge.
// It returns the responses by index, and a snapshot after each entry.
func overtake(t *testing.T, f *FSM, logs []*raft.Log) (responses map[uint64]Response, snapshots []raft.FSMSnapshot) {
	responses = map[uint64]Response{}

	// A queue that is not empty starts no goroutine.
	placeholder := &task{
		command: &engine.Tick{},
		done:    true,
		format:  engine.ChecksFormat,
		keys:    engine.KeyScopeOf(&engine.Allocate{}, nil),
	}
	f.tasks.list = []*task{placeholder}
	var start *engine.Store
	var records []codec.OfflineChange

	drain := func() {
		for _, x := range f.tasks.list[1:] {
			applied := x.apply(start, records)
			r := f.merge(x, start, applied)
			r.Result = applied.result // The caller compares all effects.
			responses[x.index] = r
			start = f.store.Snapshot()
			records = f.state.Offline.Unconfirmed
		}
		f.tasks.list = []*task{placeholder}
		f.tasks.bytes = 0
		start = nil
	}

	for i, l := range logs {
		// No goroutine drains the queue, so drain it whenever Apply would wait for that.
		e, _ := codec.DecodeEntry(l.Data)
		removal := e.Member != nil && e.Member.Gone
		if i%8 == 0 || f.conflictsWithTasks(e.Command) || (e.Chunk != nil && f.tasks.hasChunked()) ||
			removal || f.confirmationConflicts(e.OfflineConfirmed) {
			drain()
		}
		if removal {
			f.tasks.list = nil // A removal would wait even for the placeholder.
		}

		if r := f.Apply(l).(Response); r.Async == nil {
			responses[r.Index] = r
		} else if start == nil {
			start = f.store.Snapshot()
			records = f.state.Offline.Unconfirmed
		}

		if removal {
			f.tasks.list = []*task{placeholder}
		}

		snapshots = append(snapshots, capture(t, f))
	}

	drain()
	f.tasks.list = nil
	return responses, snapshots
}

// TestKeysFollowLogOrder checks that results and snapshots do not depend on which commands are applied in the
// background, or on the snapshot from which a node starts.
func TestKeysFollowLogOrder(t *testing.T) {
	values := 0
	seeds := testskip.Count(t, 2, 10)
	for seed := range testskip.Seeds(t, seeds) {
		whole, chunked := keyLogs(t, seed, engine.KindsFormat, 250)
		inOrder := New("c")
		reordered := New("c")
		results, snapshots := overtake(t, reordered, chunked)
		for _, l := range whole {
			want := inOrder.Apply(l).(Response).Result
			if got := results[l.Index].Result; !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, entry %d: got %+v, want %+v", seed, l.Index, got, want)
			}
			for _, r := range want.Keys {
				values += len(r.Values)
			}
		}

		want := persist(t, capture(t, inOrder))
		if !bytes.Equal(persist(t, capture(t, reordered)), want) || reordered.KeyUsage() != inOrder.KeyUsage() {
			t.Fatalf("seed %d: background apply leads to a different state", seed)
		}

		for i := 0; i < len(snapshots); i += 37 {
			f := New("c")
			if err := f.Restore(io.NopCloser(bytes.NewReader(persist(t, snapshots[i])))); err != nil {
				t.Fatal(err)
			}

			replay(f, chunked[i+1:])
			f.WaitAsync()
			if !bytes.Equal(persist(t, capture(t, f)), want) || f.KeyUsage() != inOrder.KeyUsage() {
				t.Fatalf("seed %d: the snapshot after %d entries leads to a different state", seed, i)
			}
		}
	}

	if values < 100*seeds {
		t.Errorf("the logs allocated only %d values", values)
	}
}

// TestCommitsOvertakeKeys is like TestKeysFollowLogOrder in the format that has lazy tasks.
func TestCommitsOvertakeKeys(t *testing.T) {
	overtaken := 0
	for seed := range testskip.Seeds(t, testskip.Count(t, 6, 40)) {
		_, logs := keyLogs(t, seed, engine.ChecksFormat, 400)
		inOrder := New("c")
		reordered := New("c")
		results, snapshots := overtake(t, reordered, logs)
		for i, l := range logs {
			want := inOrder.Apply(l).(Response)
			if want.Async != nil {
				want = <-want.Async
				inOrder.WaitAsync()
			}

			got := results[l.Index].Result
			if !reflect.DeepEqual(got.Err, want.Result.Err) || !reflect.DeepEqual(got.Keys, want.Result.Keys) {
				t.Fatalf("seed %d, entry %d: got %+v, want %+v", seed, l.Index, got, want.Result)
			}

			pending := snapshots[i].(*snapshot).pending
			e, _ := codec.DecodeEntry(l.Data)
			if len(pending) > 0 && pending[len(pending)-1].index < l.Index &&
				reflect.TypeOf(e.Command) == reflect.TypeFor[*engine.Commit]() {
				overtaken++
			} else if i%8 != 0 {
				continue
			}

			if !bytes.Equal(persist(t, snapshots[i]), persist(t, capture(t, inOrder))) {
				t.Fatalf("seed %d: the states differ after entry %d", seed, l.Index)
			}
		}

		if reordered.KeyUsage() != inOrder.KeyUsage() {
			t.Fatalf("seed %d: the keys use %+v, want %+v", seed, reordered.KeyUsage(), inOrder.KeyUsage())
		}
	}

	if overtaken == 0 {
		t.Error("no commit has overtaken another")
	}
}

// While keys are being loaded, only their readers and the changes to their sequence wait.
func TestLoadingKeysCountsAsApplied(t *testing.T) {
	k := newKeyed(t)
	k.apply(codec.Entry{Format: engine.ChecksFormat})
	k.tasks.list = []*task{{
		command: &engine.Tick{},
		done:    true,
		format:  engine.ChecksFormat,
		keys:    engine.KeyScopeOf(&engine.Allocate{}, nil),
	}}
	id := codec.ChunkID(1, 1)
	k.apply(codec.Entry{Chunk: &codec.Chunk{
		ID:   id,
		Keys: []engine.ChangeKeys{{Sequence: 20000, Load: []engine.KeyValue{{Key: "k", Value: 70}}}},
	}})
	k.apply(codec.Entry{Join: id, Command: &engine.Commit{Database: engine.PostgresDatabase, KeyRoom: 1 << 20}})

	drop := func(oid engine.OID) Response {
		return k.apply(codec.Entry{Command: &engine.Commit{
			Database: engine.PostgresDatabase,
			Writes:   []engine.Write{&engine.DropSequence{OID: oid, Expect: 1}},
		}})
	}
	if r := drop(20001); r.Async != nil || r.Result.Err != nil || k.Applied() != r.Index || k.Visible() != r.Index {
		t.Errorf("dropping another sequence: %+v, applied %d, visible %d", r, k.Applied(), k.Visible())
	}
	if r := k.apply(codec.Entry{Command: &engine.DropDatabase{OID: 30000}}); r.Async != nil {
		t.Error("dropping another database waits")
	}

	expired, cancel := context.WithCancel(t.Context())
	cancel()

	loaded := engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20000}
	other := engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20001}
	if k.AwaitKeys(expired, loaded) == nil || k.AwaitKeys(expired, other) != nil ||
		!k.QueuesCalls(loaded) || k.QueuesCalls(other) {
		t.Error("exactly the readers and callers of the loaded sequence must wait")
	}
	if r := drop(20000); r.Async == nil || k.Applied() != r.Index-1 || k.Visible() != r.Index-1 {
		t.Errorf("dropping the loaded sequence: %+v, applied %d, visible %d", r, k.Applied(), k.Visible())
	}

	k.finish()
	go k.runTasks()
	if err := k.AwaitKeys(t.Context(), loaded); err != nil {
		t.Error(err)
	}

	k.WaitAsync()
	if k.Applied() != k.LastIndex() || k.KeyUsage() != (counters.Usage{}) {
		t.Errorf("applied %d of %d entries, with %+v", k.Applied(), k.LastIndex(), k.KeyUsage())
	}
}

// The error of a setval is stored for retries, so it must have the name that the sequence has in log order.
func TestRejectedSetvalFollowsRename(t *testing.T) {
	for name, options := range map[string]*engine.LabelOptions{
		"out of bounds": nil,
		"shuffled":      {ValueOptions: engine.ValueOptions{Values: engine.ShuffledValues}},
	} {
		seq := engine.Sequence{
			OID:         20000,
			Schema:      engine.PublicNamespace,
			Name:        "before",
			Owner:       engine.BootstrapSuperuser,
			Options:     options,
			Persistence: engine.Permanent,
			Params:      sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 40, Cache: 1},
		}

		commit := func(w engine.Write) codec.Entry {
			return codec.Entry{Command: &engine.Commit{Database: engine.PostgresDatabase, Writes: []engine.Write{w}}}
		}

		create := commit(&engine.PutSequence{Sequence: seq, Position: &sequence.State{LastValue: 1}})
		seq.Name = "after"
		setval := &engine.SetVal{ID: engine.SequenceID{Database: engine.PostgresDatabase, Sequence: seq.OID}}
		if options != nil {
			setval.State.LastValue = 5
		}

		f := New("c")
		f.Apply(logOf(t, 2, create))
		results, _ := overtake(t, f, []*raft.Log{
			logOf(t, 3, commit(&engine.PutSequence{Sequence: seq, Expect: 2})),
			logOf(t, 4, codec.Entry{Command: setval}),
		})
		if err := results[4].Result.Err; err == nil || !strings.Contains(err.Message, `"after"`) {
			t.Errorf("%s: got %v, want an error with the new name", name, err)
		}
	}
}

// keyed is a state machine with the extension and the sequences 20000 and 20001.
type keyed struct {
	*FSM
	t *testing.T
}

func newKeyed(t *testing.T) keyed {
	k := keyed{New("c"), t}
	create := &engine.Commit{
		Database: engine.PostgresDatabase,
		Writes:   []engine.Write{&engine.Put{Object: logtest.KeysExtension()}},
	}
	for oid := engine.OID(20000); oid <= 20001; oid++ {
		create.Writes = append(create.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", oid),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params: sequence.Params{
					Type:      sequence.BigInt,
					Start:     1,
					Increment: 1,
					Min:       1,
					Max:       1 << 62,
					Cache:     1,
				},
			},
		})
	}

	k.apply(codec.Entry{Command: create})
	k.apply(codec.Entry{Format: engine.KindsFormat})
	return k
}

func (k keyed) apply(e codec.Entry) Response {
	return k.Apply(logOf(k.t, k.LastIndex()+1, e)).(Response)
}

func (k keyed) allocate(oid engine.OID, counter uint64) Response {
	return k.apply(codec.Entry{
		Request: codec.Request{Gateway: 1, Counter: counter},
		Command: &engine.Allocate{
			Room: 1 << 20,
			Calls: []engine.KeyCall{{
				ID:   engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid},
				Keys: []string{"k"},
			}},
		},
	})
}

func (k keyed) expect(r Response, value int64) {
	k.t.Helper()
	if want := []engine.KeyResult{{Values: []int64{value}}}; !reflect.DeepEqual(r.Result.Keys, want) {
		k.t.Errorf("got %+v, want the value %d", r, value)
	}
}

// stalled is an Observer that holds up the background goroutine after each commit until resume is closed.
type stalled struct {
	recorder
	resume chan struct{}
}

func (s *stalled) Applied(_, _ uint64, c engine.Command, _ engine.Result) {
	if _, ok := c.(*engine.Commit); ok {
		<-s.resume
	}
}

func TestLoadingKeysBlocksNoEntry(t *testing.T) {
	k := newKeyed(t)
	observer := &stalled{resume: make(chan struct{})}
	k.Observe(observer)
	id := codec.ChunkID(1, 1)
	k.apply(codec.Entry{Chunk: &codec.Chunk{
		ID:   id,
		Keys: []engine.ChangeKeys{{Sequence: 20000, Load: []engine.KeyValue{{Key: "k", Value: 70}}}},
	}})
	k.expect(k.allocate(20000, 1), 1) // a chunk has no effect before its commit
	k.apply(codec.Entry{Join: id, Command: &engine.Commit{Database: engine.PostgresDatabase, KeyRoom: 1}})
	k.expect(k.allocate(20001, 2), 1)

	if k.Applied() >= k.LastIndex() || k.Latest() != k.LastIndex() {
		t.Errorf("entry %d is acknowledged, but the applied index is %d and the latest %d",
			k.LastIndex(), k.Applied(), k.Latest())
	}

	queued := k.allocate(20000, 3)
	if queued.Async == nil {
		t.Fatal("an allocation overtook the commit that loads its key")
	}

	reserve := &engine.Reserve{Items: []engine.ReserveItem{{
		ID:    engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 20000},
		Epoch: 1,
		Count: 5,
	}}}
	if r := k.apply(codec.Entry{Command: reserve}); r.Result.Effects[0].Kind != engine.EffectReserved {
		t.Errorf("the reservation returned %+v", r)
	}

	snapshot := capture(t, k.FSM)
	close(observer.resume)
	k.expect(<-queued.Async, 71)

	// A retry receives the stored values, also from a snapshot that was taken while the allocation was queued.
	restored := keyed{New("c"), t}
	if err := restored.Restore(io.NopCloser(bytes.NewReader(persist(t, snapshot)))); err != nil {
		t.Fatal(err)
	}

	for _, k := range []keyed{k, restored} {
		k.expect(k.allocate(20000, 3), 71)
		k.expect(k.allocate(20000, 4), 72)
		k.expect(k.allocate(20001, 5), 2)
	}
}

func TestKeyWithManyRequestsIsDeletedInTheBackground(t *testing.T) {
	k := newKeyed(t)
	load := engine.ChangeKeys{Sequence: 20000}
	for i := range 70000 {
		load.Requests = append(load.Requests, counters.Request{Key: "k", ID: fmt.Sprint(i), Value: 1})
	}

	commit := func(c engine.ChangeKeys) Response {
		return k.apply(codec.Entry{Command: &engine.Commit{
			Database: engine.PostgresDatabase,
			Keys:     []engine.ChangeKeys{c},
			KeyRoom:  1 << 30,
		}})
	}

	load.Load = []engine.KeyValue{{Key: "k", Value: 1}, {Key: "small", Value: 1}}
	commit(load)
	if commit(engine.ChangeKeys{Sequence: 20000, Delete: load.Load[1:]}).Async != nil {
		t.Error("a key without requests was deleted in the background")
	}

	r := commit(engine.ChangeKeys{Sequence: 20000, Delete: []engine.KeyValue{{Key: "k", Value: 1}}})
	if r.Async == nil {
		t.Fatal("the deletion blocked the log")
	}

	r = <-r.Async
	if r.Result.Err != nil || k.KeyUsage() != (counters.Usage{}) {
		t.Errorf("the deletion returned %v and left %+v", r.Result.Err, k.KeyUsage())
	}
}
