// Package raftfsm is the replicated state machine: it decodes what the log says,
// lets the engine execute it, and tells an Observer. It decides nothing by itself, and
// what it does depends on the log alone: no clock, no random, no I/O under Apply.
package raftfsm

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
)

// Observer hears of every log entry that is applied. Its methods are called on raft's FSM
// goroutine, in log order, after the state has changed and been published. They must not block.
type Observer interface {
	// Leased tells of an entry's lease, before Applied tells of its command.
	Leased(index, term uint64, l codec.Lease)
	// Applied tells of a command that was executed (also of one that the engine
	// refused, but not of one that the FSM fenced off or knew already).
	Applied(index, term uint64, c engine.Command, r engine.Result)
	// Restored tells that the whole state was replaced by a snapshot.
	Restored()
}

// Response is what Apply returns to the proposer.
type Response struct {
	Index  uint64
	Result engine.Result
	// Fenced tells that the entry was proposed in another term than it was logged in. Every
	// replica refuses such an entry: nothing happened.
	Fenced bool
	// Repeated tells that the request had been executed before, with this result.
	Repeated bool
	// Late delivers the response if the command is executed beside the log (beside.go). Then Index
	// is the only other field that counts.
	Late <-chan Response
	// Voids reports that the command has invalidated other nodes' catalogs or cached values. The
	// leader waits for those nodes before it answers (see visible.go).
	Voids bool
}

// FSM implements raft.FSM over an engine.Store. It owns the lock that readers of
// positions need; readers of the catalog need none.
type FSM struct {
	cluster string

	mu          sync.RWMutex
	store       *engine.Store
	state       *codec.Cluster
	index, term uint64 // of the last command
	handed      uint64 // the last index that raft has handed over; tasks up to it may be under way
	tasks       tasks  // what is executed beside the log
	failed      error  // why a snapshot could not be restored

	catalog  atomic.Pointer[engine.Catalog]
	contents atomic.Pointer[engine.Contents]
	seams    seams.Node
	observer Observer
	applied  progress
}

// New returns the state machine of a fresh cluster.
func New(cluster string) *FSM {
	f := &FSM{cluster: cluster, store: engine.NewStore(), state: &codec.Cluster{}}
	f.publish()
	f.applied.init()
	return f
}

// Observe sets the Observer. Call it before raft is started.
func (f *FSM) Observe(o Observer) { f.observer = o }

// Simulate sets what a simulation changes. Call it before raft is started.
func (f *FSM) Simulate(s seams.Node) { f.seams = s }

// Apply implements raft.FSM. An entry that can't be understood stops the process. If the node went
// on without it, its state would differ from the others' for ever.
func (f *FSM) Apply(l *raft.Log) any {
	e, err := codec.DecodeEntry(l.Data)
	if err != nil {
		panic(fmt.Sprintf("raftfsm: log entry %d can't be applied: %v", l.Index, err))
	}
	f.seams.Apply(l)
	r := Response{Index: l.Index, Fenced: e.Term != l.Term && !f.seams.Mistakes.NoFence}
	f.mu.Lock()
	if p := f.state.Pieces; len(p) > 0 && p[0].Term() != l.Term {
		f.forgetPieces()
	}
	if !r.Fenced {
		f.execute(l.Index, l.Term, &e, &r)
	}
	f.index, f.term = l.Index, l.Term
	f.publish()
	f.mu.Unlock()
	if f.observer != nil && !r.Fenced {
		if e.Lease != nil {
			f.observer.Leased(l.Index, l.Term, *e.Lease)
		}
		if e.Command != nil && !r.Repeated && r.Late == nil {
			f.observer.Applied(l.Index, l.Term, e.Command, r.Result)
		}
	}
	f.advance(l.Index)
	return r
}

// execute changes the state by one entry.
func (f *FSM) execute(index, term uint64, e *codec.Entry, r *Response) {
	if e.Lease != nil {
		f.state.Lease = e.Lease.Record
	}
	if e.Member != nil {
		putMember(f.state, e.Member)
	}
	f.state.Format = max(f.state.Format, e.Format)
	if e.Piece != nil {
		f.piece(e.Piece)
	}
	if f.beside(index, term, e, r) || r.Fenced || e.Command == nil {
		return
	}
	repeatable := e.Request.Counter != 0
	if repeatable {
		if r.Result, r.Repeated = remembered(f.state, e.Request); r.Repeated {
			return
		}
	}
	before := f.store.Catalog()
	r.Result = f.store.Apply(index, e.Command)
	noteReservations(f.state, r.Result)
	r.Voids = voids(before, index, e.Command, r.Result)
	if repeatable {
		remember(f.state, index, e.Request, r.Result)
	}
}

// StoreConfiguration implements raft.ConfigurationStore, so that a cluster whose
// last change is one of membership can still compact its log.
func (f *FSM) StoreConfiguration(index uint64, _ raft.Configuration) { f.advance(index) }

// State returns a copy of the replicated state after the last command. It takes constant time,
// unless a large transaction is under way.
func (f *FSM) State() (codec.Header, *engine.Store, *codec.Cluster) {
	s := f.capture()
	catchUp(s.store, s.state, s.under)
	return s.header, s.store, s.state
}

// Snapshot implements raft.FSM: it captures the state in constant time.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) { return f.capture(), nil }

func (f *FSM) capture() *snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &snapshot{codec.Header{Index: f.index, Term: f.term, Cluster: f.cluster}, f.store.Snapshot(), forkCluster(f.state), nil}
	for _, t := range f.tasks.list {
		if !t.done {
			s.under = append(s.under, t)
		}
	}
	return s
}

type snapshot struct {
	header codec.Header
	store  *engine.Store
	state  *codec.Cluster
	under  []*task // tasks that belong to the state, but had not been executed when it was captured
}

// Persist implements raft.FSMSnapshot; commands are applied meanwhile.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	catchUp(s.store, s.state, s.under)
	if err := codec.WriteSnapshot(sink, s.header, s.store, s.state); err != nil {
		_ = sink.Cancel() // the error that counts is the first one
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// Restore implements raft.FSM. The old state stays unless all of the new one was
// read.
func (f *FSM) Restore(in io.ReadCloser) error {
	defer in.Close()
	h, store, state, err := codec.ReadSnapshot(in)
	if err == nil && h.Cluster != f.cluster {
		err = fmt.Errorf("the snapshot belongs to cluster %s, not %s", h.Cluster, f.cluster)
	}
	f.mu.Lock()
	f.await()
	if err != nil {
		f.failed = err
		f.mu.Unlock()
		return err
	}
	f.tasks.next = nil
	for i := range state.Pieces {
		if f.tasks.next == nil {
			f.tasks.next = map[engine.OID]engine.Write{}
		}
		bySequence(f.tasks.next, state.Pieces[i].Writes)
	}
	f.store, f.state, f.index, f.term = store, state, h.Index, h.Term
	f.publish()
	f.mu.Unlock()
	if f.observer != nil {
		f.observer.Restored()
	}
	f.advance(h.Index)
	return nil
}

// RestoreError returns why a snapshot could not be restored, nil if none failed. The node asks for
// it at the start, because raft would quietly go on with an older snapshot.
func (f *FSM) RestoreError() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.failed
}

// publish shows readers the newest catalog and rows.
func (f *FSM) publish() {
	if catalog := f.store.Catalog(); catalog != f.catalog.Load() {
		f.catalog.Store(catalog)
	}
	if contents := f.store.Contents(); contents != f.contents.Load() {
		f.contents.Store(contents)
	}
}

// Catalog returns the newest applied catalog.
func (f *FSM) Catalog() *engine.Catalog { return f.catalog.Load() }

// Contents returns the newest applied catalog with the rows of its tables.
func (f *FSM) Contents() *engine.Contents { return f.contents.Load() }

// LastIndex returns the log index of the last command in the state.
func (f *FSM) LastIndex() uint64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.index
}

// Sequence returns a sequence's definition and replicated position, both of one
// moment.
func (f *FSM) Sequence(id engine.SequenceID) (*engine.Sequence, engine.Position, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	pos, ok := f.store.Position(id)
	if !ok {
		return nil, engine.Position{}, false
	}
	db, ok := f.store.Catalog().DatabaseByOID(id.Database)
	if !ok {
		return nil, engine.Position{}, false
	}
	seq, ok := db.SequenceByOID(id.Sequence)
	return seq, pos, ok
}
