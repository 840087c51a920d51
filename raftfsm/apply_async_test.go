package raftfsm

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/logtest"
)

// chunkedLogs returns a random log, and the same log with most transactions split into chunks.
func chunkedLogs(t *testing.T, seed uint64, n int) (whole, pieces []*raft.Log) {
	t.Helper()

	g := logtest.New(seed)
	g.Objects = true
	g.Comparisons = true
	rng := rand.New(rand.NewPCG(seed, 9))

	add := func(to *[]*raft.Log, index uint64, e codec.Entry) {
		e.Term = 1 + (index+9)/200 // all chunks of a transaction get the same term
		data, err := codec.EncodeEntry(e)
		if err != nil {
			t.Fatal(err)
		}
		*to = append(*to, &raft.Log{Index: index, Term: e.Term, Data: data})
	}

	for _, to := range []*[]*raft.Log{&whole, &pieces} {
		if seed%2 == 0 {
			add(to, 2, codec.Entry{Format: 3})
			continue
		}
		add(to, 1, codec.Entry{
			Format:  engine.ChecksFormat,
			Archive: &attachment.Note{Kind: attachment.NoteBegin, Mark: "m"},
		})
		add(to, 2, codec.Entry{Archive: &attachment.Note{Kind: attachment.NoteAttach}})
	}

	for i := range n {
		index := uint64(20 + 10*i)
		e := codec.Entry{Command: g.NextAt(index)}
		if seed%2 == 1 && i%5 == 0 { // The archive can overtake a command that is still being applied.
			e.Archived = index - uint64(rng.IntN(10))*min(10, index/10)
		}
		if i%3 == 0 {
			e.Request = codec.Request{Gateway: uint64(i % 2), Counter: uint64(1 + i/3), AckBelow: uint64(i / 6)}
		}

		add(&whole, index, e)
		if c, ok := e.Command.(*engine.Commit); ok && len(c.Writes) > 1 && rng.IntN(4) > 0 {
			e.Join = codec.ChunkID(1+(index+9)/200, uint64(i))
			n := min(8, len(c.Writes)-1)
			for k, w := range c.Writes[:n] {
				add(&pieces, index-9+uint64(k), codec.Entry{Chunk: &codec.Chunk{ID: e.Join, Writes: []engine.Write{w}}})
			}
			last := *c
			last.Writes = c.Writes[n:]
			e.Command = &last
		}

		add(&pieces, index, e)
	}

	return whole, pieces
}

// state returns a snapshot without the stored request results, which differ because fewer effects are kept for
// chunked transactions. The hash and the last changes also depend on the chunks.
func state(t *testing.T, f *FSM) []byte {
	t.Helper()

	h, store, cluster := f.State()
	cluster.Gateways = nil
	cluster.Hash = 0
	cluster.Archive.Changed = 0
	cluster.Archive.CatalogChanged = 0
	var b bytes.Buffer
	if err := codec.WriteSnapshot(&b, h, store, cluster); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

// TestChunksAreOneTransaction verifies that a chunked transaction, applied asynchronously, produces the same state
// as a single entry. Restoring a snapshot from any point and applying the rest of the log must also produce that
// state.
func TestChunksAreOneTransaction(t *testing.T) {
	for seed := range testskip.Seeds(t, testskip.Count(t, 2, 20)) {
		whole, pieces := chunkedLogs(t, seed, 150)
		a, b := New("c"), New("c")
		replay(a, whole)
		snapshots := []raft.FSMSnapshot{capture(t, b)}
		for _, l := range pieces {
			b.Apply(l)
			snapshots = append(snapshots, capture(t, b))
		}

		b.WaitAsync()
		if !bytes.Equal(state(t, a), state(t, b)) {
			t.Fatalf("seed %d: applying the transaction in chunks produces a different state", seed)
		}

		want := persist(t, capture(t, b))
		for i := 0; i < len(snapshots); i += 7 {
			f := New("c")
			if err := f.Restore(io.NopCloser(bytes.NewReader(persist(t, snapshots[i])))); err != nil {
				t.Fatal(err)
			}

			replay(f, pieces[i:])
			f.WaitAsync()
			if f.Applied() != pieces[len(pieces)-1].Index {
				t.Fatalf("applied %d", f.Applied())
			}
			if !bytes.Equal(persist(t, capture(t, f)), want) {
				t.Fatalf("seed %d: the snapshot after %d entries and the rest of the log produce a different state",
					seed, i)
			}
		}
	}
}

// slow is an Observer that blocks on a large transaction until goOn is signaled.
type slow struct {
	recorder
	large, goOn chan struct{}
}

func (s *slow) Applied(_, _ uint64, c engine.Command, _ engine.Result) {
	if c, ok := c.(*engine.Commit); ok && len(c.Writes) > 100 {
		close(s.large)
		<-s.goOn
	}
}

// TestReservationsPassLargeTransactions verifies that reservations proceed while a large transaction is being
// applied, even for sequences whose owner it changes. Reservations for sequences that it drops must wait.
func TestReservationsPassLargeTransactions(t *testing.T) {
	f := New("c")
	const term, first, n = 1, 20000, 200
	index := uint64(2)

	apply := func(e codec.Entry) Response {
		t.Helper()
		index++
		e.Term = term
		data, err := codec.EncodeEntry(e)
		if err != nil {
			t.Fatal(err)
		}
		return f.Apply(&raft.Log{Index: index, Term: term, Data: data}).(Response)
	}

	apply(codec.Entry{Format: 3})
	p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 62, Cache: 1}
	create := &engine.Commit{Database: engine.PostgresDatabase}
	for i := range n {
		create.Writes = append(create.Writes, &engine.PutSequence{
			Position: &sequence.State{LastValue: 1},
			Sequence: engine.Sequence{
				OID:         first + engine.OID(i),
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("s", i),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      p,
			},
		})
	}

	apply(codec.Entry{Command: create})
	made := index
	s := &slow{large: make(chan struct{}), goOn: make(chan struct{})}
	f.Observe(s)

	change := &engine.Commit{Database: engine.PostgresDatabase}
	for i := range n - 1 {
		w := *create.Writes[i].(*engine.PutSequence)
		w.Position = nil
		w.Expect = made
		w.Sequence.Order = engine.OrderNode
		change.Writes = append(change.Writes, &w)
	}

	change.Writes = append(change.Writes, &engine.DropSequence{OID: first + n - 1, Expect: made})
	apply(codec.Entry{Chunk: &codec.Chunk{ID: codec.ChunkID(term, 1), Writes: change.Writes[:150]}})

	r := apply(codec.Entry{
		Join:    codec.ChunkID(term, 1),
		Command: &engine.Commit{Database: engine.PostgresDatabase, Writes: change.Writes[150:]},
	})
	if r.Async == nil {
		t.Fatal("the large transaction was not applied in the background")
	}

	<-s.large
	reserve := func(oid engine.OID) Response {
		return apply(codec.Entry{Command: &engine.Reserve{Items: []engine.ReserveItem{{
			ID:    engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid},
			Epoch: made,
			Count: 33,
		}}}})
	}
	if r := reserve(first + 5); r.Result.Effects[0].Kind != engine.EffectReserved {
		t.Errorf("%+v", r)
	}
	if f.Applied() >= r.Index {
		t.Error("an entry counts as applied while it is still in progress")
	}

	done := begin(func() Response { return reserve(first + n - 1) })
	select {
	case <-done:
		t.Error("a reservation of a dropped sequence did not wait")
	default:
	}

	close(s.goOn)
	if r := <-done; r.Result.Effects[0].Kind != engine.EffectRejected {
		t.Errorf("%+v", r)
	}
	if r := <-r.Async; r.Result.Err != nil || len(r.Result.Effects) != 0 {
		t.Errorf("%+v", r.Result)
	}
	if f.Applied() != index {
		t.Errorf("applied %d, not %d", f.Applied(), index)
	}

	seq, pos, _ := f.Sequence(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: first + 5})
	if seq.Order != engine.OrderNode || pos.State.LastValue != 33 {
		t.Errorf("%+v at %+v", seq, pos)
	}
}

func begin(f func() Response) <-chan Response {
	done := make(chan Response, 1)
	go func() { done <- f() }()
	return done
}

// TestMissingChunk checks that a transaction has no effect if a late chunk of another one has displaced its first.
func TestMissingChunk(t *testing.T) {
	schema := func(n engine.OID) []engine.Write {
		return []engine.Write{&engine.Put{Object: &engine.Schema{
			OID:   engine.FirstNormalObjectID + n,
			Name:  fmt.Sprint("s", n),
			Owner: engine.BootstrapSuperuser,
		}}}
	}

	late := codec.ChunkID(1, 1)
	own := codec.ChunkID(1, 2)
	for _, chunks := range [][]uint64{{late, own, own}, {own, late, own}} {
		f := New("c")
		index := uint64(1)
		apply := func(e codec.Entry) Response {
			e.Term = 1
			index++
			data, err := codec.EncodeEntry(e)
			if err != nil {
				t.Fatal(err)
			}
			return f.Apply(&raft.Log{Index: index, Term: 1, Data: data}).(Response)
		}

		before := f.Catalog()
		for i, id := range chunks {
			apply(codec.Entry{Chunk: &codec.Chunk{ID: id, Writes: schema(engine.OID(i))}})
		}

		r := apply(codec.Entry{
			Join:    own,
			Chunks:  2,
			Command: &engine.Commit{Database: engine.PostgresDatabase, Writes: schema(9)},
		})
		f.WaitAsync()
		if complete := chunks[0] == late; r.Discarded == complete || (f.Catalog() != before) != complete {
			t.Errorf("chunks %v: got %+v, and the catalog has changed: %t", chunks, r, f.Catalog() != before)
		}
	}
}

// queueLarge applies a transaction with the given request ID that stays in the background until the result is called.
func queueLarge(t *testing.T, f *FSM, request codec.Request) (apply func(codec.Entry) Response, finish func()) {
	index := uint64(1)
	apply = func(e codec.Entry) Response {
		index++
		e.Term = 1
		data, err := codec.EncodeEntry(e)
		if err != nil {
			t.Fatal(err)
		}
		return f.Apply(&raft.Log{Index: index, Term: 1, Data: data}).(Response)
	}

	apply(codec.Entry{Format: engine.NewestFormat})

	observer := &slow{large: make(chan struct{}), goOn: make(chan struct{})}
	f.Observe(observer)

	var writes []engine.Write
	for i := range engine.OID(200) {
		writes = append(writes, &engine.DropSequence{OID: 20000 + i, Expect: 1})
	}

	apply(codec.Entry{Chunk: &codec.Chunk{ID: codec.ChunkID(1, 1), Writes: writes[1:]}})
	apply(codec.Entry{
		Join:    codec.ChunkID(1, 1),
		Request: request,
		Command: &engine.Commit{Database: engine.PostgresDatabase, Writes: writes[:1]},
	})
	<-observer.large
	return apply, func() { close(observer.goOn) }
}

// TestRetryDoesNotBlockTheLog repeats requests while a large transaction is applied. If Apply waited for it, all
// goroutines would be blocked, which fails the test.
func TestRetryDoesNotBlockTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		large := codec.Request{Gateway: 1, Counter: 1}
		small := codec.Request{Gateway: 1, Counter: 2}
		apply, finish := queueLarge(t, New("c"), large)

		setval := codec.Entry{
			Request: small,
			Command: &engine.SetVal{ID: engine.SequenceID{Database: engine.PostgresDatabase, Sequence: 30000}},
		}
		first := apply(setval)
		again := apply(setval)
		if !again.Repeated || again.Result.Err != first.Result.Err {
			t.Errorf("the retry of an applied request returned %+v, the first attempt %+v", again, first)
		}

		queued := apply(codec.Entry{Request: large, Command: &engine.Commit{Database: engine.PostgresDatabase}})
		finish()
		if r := <-queued.Async; !r.Repeated || r.Index != queued.Index || r.Result.Err == nil {
			t.Errorf("the retry of a queued request returned %+v, want the error of its first attempt", r)
		}
	})
}

// TestLargeCopyIsAppliedInTheBackground checks that the positions of a template do not delay other sequences.
func TestLargeCopyIsAppliedInTheBackground(t *testing.T) {
	for positions, want := range map[int]bool{100: false, 10_000: true} {
		c := &engine.CreateDatabase{
			Database: engine.DatabaseInfo{OID: 20000, Name: "copy", Owner: engine.BootstrapSuperuser},
			Template: engine.PostgresDatabase,
			Exact:    make([]engine.ReleaseItem, positions),
		}
		data, err := codec.EncodeEntry(codec.Entry{Term: 1, Command: c})
		if err != nil {
			t.Fatal(err)
		}

		f := New("c")
		r := f.Apply(&raft.Log{Index: 2, Term: 1, Data: data}).(Response)
		f.WaitAsync()

		if _, exists := f.Catalog().Database("copy"); !exists || (r.Async != nil) != want {
			t.Errorf("with %d positions: the copy exists: %t, response: %+v", positions, exists, r)
		}
	}
}
