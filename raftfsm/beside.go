package raftfsm

import (
	"slices"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// A transaction that came in pieces changes so much that executing it in the log's order would
// hold up the log for seconds, and with it everybody who draws values. So it is executed beside
// the log, on a copy of the state, while reservations and the like are applied as they come.
//
// Each change of the catalog that follows is executed beside the log, too, since it needs to know
// the outcome of the first. A later command that concerns the same sequences waits. So the outcome
// is the same as that of one command after the other.

// task is a command that is executed beside the log.
type task struct {
	index, term uint64
	request     codec.Request
	command     engine.Command
	writes      map[engine.OID]engine.Write // what a Commit writes, by sequence
	joined      bool                        // it came in pieces
	done        bool                        // its changes are in the state
	result      chan Response
}

// tasks has the tasks under way, in the order of the log.
type tasks struct {
	list []*task
	idle chan struct{}               // closed when the list is empty; nil: nobody waits for it
	next map[engine.OID]engine.Write // what the pieces of the next large transaction write, by sequence
}

// keptEffects is how many effects of a transaction that came in pieces are reported to its
// proposer and remembered. These are effects on sequences that the transaction has created and
// drawn from.
const keptEffects = 10_000

// piece keeps a part of a transaction until its Commit comes.
func (f *FSM) piece(p *codec.Piece) {
	s := f.state
	if len(s.Pieces) > 0 && s.Pieces[0].ID != p.ID {
		f.forgetPieces()
	}
	s.Pieces = append(slices.Clip(s.Pieces), *p) // a snapshot may hold the list
	if f.tasks.next == nil {
		f.tasks.next = map[engine.OID]engine.Write{}
	}
	bySequence(f.tasks.next, p.Writes)
}

func (f *FSM) forgetPieces() { f.state.Pieces, f.tasks.next = nil, nil }

// bySequence adds to a map those writes that are about relations.
func bySequence(to map[engine.OID]engine.Write, writes []engine.Write) {
	for _, w := range writes {
		if k := engine.KeyOf(w); k.Class == engine.ClassRelation {
			to[k.OID] = w
		}
	}
}

// join returns a whole transaction: the writes of its pieces, and those of its Commit. It returns
// nil if the pieces are not there. Then none of them is, because the transaction was begun in
// another term.
func (f *FSM) join(id uint64, c *engine.Commit) (*engine.Commit, map[engine.OID]engine.Write) {
	if len(f.state.Pieces) == 0 || f.state.Pieces[0].ID != id {
		return nil, nil
	}
	n := len(c.Writes)
	for i := range f.state.Pieces {
		n += len(f.state.Pieces[i].Writes)
	}
	whole := *c
	whole.Writes = make([]engine.Write, 0, n)
	for i := range f.state.Pieces {
		whole.Writes = append(whole.Writes, f.state.Pieces[i].Writes...)
	}
	whole.Writes = append(whole.Writes, c.Writes...)
	whole.Rows = nil
	for i := range f.state.Pieces {
		whole.Rows = append(whole.Rows, f.state.Pieces[i].Rows...)
	}
	whole.Rows = append(whole.Rows, c.Rows...)
	writes := f.tasks.next
	bySequence(writes, c.Writes)
	f.forgetPieces()
	return &whole, writes
}

// beside starts the execution of a command beside the log, if it needs that, and returns true. If
// the command is to be executed as usual beside returns false, but first waits for the tasks under
// way if the command must not overtake them. f.mu is held, and given up while it waits.
func (f *FSM) beside(index, term uint64, e *codec.Entry, r *Response) bool {
	if e.Command == nil || e.Join == 0 && len(f.tasks.list) == 0 {
		return false
	}
	if e.Request.Counter != 0 {
		if _, known := remembered(f.state, e.Request); known {
			f.await()
			if e.Join != 0 {
				f.forgetPieces()
			}
			return false
		}
	}
	t := &task{index: index, term: term, request: e.Request, command: e.Command, joined: e.Join != 0, result: make(chan Response, 1)}
	switch c := e.Command.(type) {
	case *engine.Commit:
		if !t.joined {
			t.writes = map[engine.OID]engine.Write{}
			bySequence(t.writes, c.Writes)
		} else if c, t.writes = f.join(e.Join, c); c != nil {
			t.command = c
		} else {
			r.Fenced = true
			return false
		}
	case *engine.CreateDatabase, *engine.DropDatabase, *engine.SkipAll:
	default:
		if f.concerned(e.Command) {
			f.await()
		}
		return false
	}
	if t.request.Counter != 0 {
		remember(f.state, index, t.request, engine.Result{})
	}
	if f.tasks.list = append(f.tasks.list, t); len(f.tasks.list) == 1 {
		go f.work()
	}
	r.Late = t.result
	return true
}

// concerned tells whether a command on positions has to wait for a task that concerns the same
// sequences.
func (f *FSM) concerned(c engine.Command) bool {
	var ids []engine.SequenceID
	switch c := c.(type) {
	case *engine.Reserve:
		for i := range c.Items {
			ids = append(ids, c.Items[i].ID)
		}
	case *engine.Release:
		for i := range c.Items {
			ids = append(ids, c.Items[i].ID)
		}
	case *engine.SetVal:
		ids = append(ids, c.ID)
	}
	for _, t := range f.tasks.list {
		for _, id := range ids {
			if engine.Concerns(t.command, t.writes, f.store.Catalog(), id) {
				return true
			}
		}
	}
	return false
}

// await waits until no task is under way; f.mu is held, and given up meanwhile.
func (f *FSM) await() {
	for len(f.tasks.list) > 0 {
		if f.tasks.idle == nil {
			f.tasks.idle = make(chan struct{})
		}
		idle := f.tasks.idle
		f.mu.Unlock()
		<-idle
		f.mu.Lock()
	}
}

// Settle waits until every task is finished. A new leader calls it before it serves.
func (f *FSM) Settle() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.await()
}

// work executes the tasks, one after the other.
func (f *FSM) work() {
	for more := true; more; {
		f.mu.Lock()
		t := f.tasks.list[0]
		start := f.store.Snapshot()
		f.mu.Unlock()
		next := start.Snapshot()
		r := Response{Index: t.index}
		r.Result = next.Apply(t.index, t.command)
		r.Voids = voids(start.Catalog(), t.index, t.command, r.Result)
		f.mu.Lock()
		f.store.Rejoin(start, next)
		f.publish()
		t.done = true
		effects := r.Result
		r.Result = t.told(r.Result)
		if t.request.Counter != 0 {
			settle(f.state, t.request, r.Result)
		}
		f.mu.Unlock()
		if f.observer != nil {
			f.observer.Applied(t.index, t.term, t.command, effects)
		}
		more = f.finish()
		t.result <- r
	}
}

// finish removes the first task from the list, and tells whether there are others.
func (f *FSM) finish() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tasks.list = f.tasks.list[1:]; len(f.tasks.list) > 0 {
		f.applied.advance(f.tasks.list[0].index - 1)
		return true
	}
	f.applied.advance(f.handed)
	if f.tasks.list = nil; f.tasks.idle != nil {
		close(f.tasks.idle)
		f.tasks.idle = nil
	}
	return false
}

// advance notes that raft has handed over everything up to index. It counts as applied once no
// task is under way.
func (f *FSM) advance(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.handed = index; len(f.tasks.list) == 0 {
		f.applied.advance(index)
	}
}

// told returns the part of a result that the proposer hears of and that is remembered. For a
// transaction that came in pieces that is not each of a million effects.
func (t *task) told(r engine.Result) engine.Result {
	if !t.joined {
		return r
	}
	few := engine.Result{Err: r.Err}
	for i := range r.Effects {
		if e := &r.Effects[i]; e.Kind == engine.EffectReset && e.State.IsCalled && len(few.Effects) < keptEffects {
			few.Effects = append(few.Effects, *e)
		}
	}
	return few
}

// catchUp executes, on a copy of the state, the tasks that were under way when it was made.
func catchUp(store *engine.Store, state *codec.Cluster, under []*task) {
	for _, t := range under {
		r := t.told(store.Apply(t.index, t.command))
		if t.request.Counter != 0 {
			settle(state, t.request, r)
		}
	}
}
