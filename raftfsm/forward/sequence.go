package forward

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
)

// Sequence is the handle of one sequence, shared by all sessions of this node.
type Sequence struct {
	b     *Backend
	id    engine.SequenceID
	local *allocator.Sequence
	stock stock
	// heard is what node.Rechecked returned before the leader last said that the sequence is not
	// locked.
	heard atomic.Uint64

	mu      sync.Mutex
	filling []*waiter // the sessions that the next request will be for
	flying  bool      // a request is under way
	gather  gather
	flight  flight // used by the goroutine of fly alone
}

// Sequence returns the handle of a sequence, nil if this node knows of none.
func (b *Backend) Sequence(id engine.SequenceID) *Sequence {
	b.mu.RLock()
	s := b.sequences[id]
	b.mu.RUnlock()
	if s != nil {
		return s
	}
	local := b.node.Sequence(id)
	if local == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.sequences[id]; s != nil {
		return s
	}
	if len(b.sequences) >= b.sweepAt {
		b.sweep()
	}
	s = &Sequence{b: b, id: id, local: local, stock: stock{pace: allocator.NewPace()}}
	b.sequences[id] = s
	return s
}

// sweepMin is how many sequences may be known before dropped ones are looked for.
const sweepMin = 1024

// sweep forgets the sequences that were dropped.
func (b *Backend) sweep() {
	for id := range b.sequences {
		if b.node.Sequence(id) == nil {
			delete(b.sequences, id)
		}
	}
	b.sweepAt = max(sweepMin, 2*len(b.sequences))
}

// Epoch returns the current epoch, as far as this node has applied the log. Cached blocks of
// another epoch are void.
func (s *Sequence) Epoch() uint64 { return s.local.Epoch() }

// Free tells whether no other owner has the sequence locked. It is false, too, if this node does
// not know: AwaitFree finds out.
func (s *Sequence) Free(owner uint64) bool {
	if s.b.route.Load().self {
		return s.local.Free(owner)
	}
	return s.heard.Load() == s.b.node.Rechecked() || s.b.locks.had(owner, s.id)
}

// AwaitFree waits until no other owner has the sequence locked. Another one may have locked it
// again when AwaitFree returns, so call AwaitCurrent and Free again.
func (s *Sequence) AwaitFree(ctx context.Context, owner uint64) error {
	rechecked := s.b.node.Rechecked()
	if err := s.b.AwaitUnlock(ctx, owner, s.id); err != nil {
		return s.explain(err)
	}
	s.heard.Store(rechecked)
	return nil
}

// Next takes one fetch of CACHE values, or fewer at the sequence's limit or at the end of what
// this node has in stock. It waits while another owner has the sequence locked.
func (s *Sequence) Next(ctx context.Context, owner uint64) (sequence.Block, uint64, error) {
	return s.NextRun(ctx, owner, 1)
}

// runMax is how many values NextRun takes at most by way of another node.
const runMax = 1024

// NextRun takes as many fetches as are needed for n values. It is for a session that has n
// requests waiting already. It takes at least one fetch, but stops early where the next values
// can't be had at once, or don't follow the ones before. If another node leads, it is asked once.
func (s *Sequence) NextRun(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	perNode := s.local.PerNode()
	if perNode > 0 && (s.stock.any.Load() || !s.b.route.Load().self) {
		if block, epoch, ok, err := s.nextPerNode(ctx, owner, uint64(perNode)); ok || err != nil {
			return block, epoch, err
		}
		s.passed() // what is left of the stock is void now
	}
	if s.b.route.Load().self {
		block, epoch, err := s.local.NextRun(ctx, owner, n)
		if err == nil || !errors.Is(err, allocator.ErrNotServing) {
			return block, epoch, err
		}
	}
	want := 1
	if s.local.Ones() {
		want = int(min(n, runMax))
	}
	if want > 1 && s.local.Cycles() { // single fetches could reach into the next lap, where they would be skipped
		block, epoch, err := s.NextRange(ctx, owner, uint64(want))
		if sqlstate.CodeOf(err) != sqlstate.FeatureNotSupported { // a leader of 0.1.0 knows no ranges
			return block, epoch, err
		}
		want = 1
	}
	f := s.join(ctx, owner, want)
	if f.Err == allocator.ErrBlocked {
		f = s.nextAlone(ctx, owner)
	}
	if f.Err != nil {
		return sequence.Block{}, 0, s.explain(f.Err)
	}
	if s.local.PerNode() > 0 { // asked again, since the order may have changed, and a refill may have begun
		s.passed()
	}
	return f.Block, f.Epoch, nil
}

// explain replaces the error for a dropped sequence by the one that this node itself gives, which
// has the sequence's name.
func (s *Sequence) explain(err error) error {
	if sqlstate.CodeOf(err) == sqlstate.UndefinedTable {
		if dropped := s.local.Dropped(); dropped != nil {
			return dropped
		}
	}
	return err
}

// NextRange takes n values that follow each other, whatever CACHE and the sequence's order say, or
// as many as are left at its limit. It asks the leader once, however many they are.
func (s *Sequence) NextRange(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	f := s.fetch(ctx, kindRange, &request{id: s.id, owner: uint32(owner), size: n},
		func(ctx context.Context) (sequence.Block, uint64, error) { return s.local.NextRange(ctx, owner, n) })
	if f.Err != nil {
		return sequence.Block{}, 0, s.explain(f.Err)
	}
	return f.Block, f.Epoch, nil
}

// nextAlone takes one fetch for a session that has to wait for a lock.
func (s *Sequence) nextAlone(ctx context.Context, owner uint64) allocator.Fetch {
	return s.fetch(ctx, kindNextAlone, &request{id: s.id, owner: uint32(owner)},
		func(ctx context.Context) (sequence.Block, uint64, error) { return s.local.Next(ctx, owner) })
}

// fetch takes one fetch, here or by asking the leader.
func (s *Sequence) fetch(ctx context.Context, kind byte, q *request,
	local func(context.Context) (sequence.Block, uint64, error)) (f allocator.Fetch) {
	f.Err = s.b.run(ctx, &operation{
		kind: kind, waits: true,
		request: func() *request { return q },
		local: func(ctx context.Context) (err error) {
			f.Block, f.Epoch, err = local(ctx)
			return err
		},
		answer: func(p *reply) {
			one := make([]allocator.Fetch, 1)
			if p.body.fetches(one) != nil {
				p.body.fail()
			}
			f = one[0]
			s.keepUp(p.applied, one)
		},
	})
	return f
}

// SetVal sets the position. The change is committed, and applied on this node, when SetVal returns
// without an error.
func (s *Sequence) SetVal(ctx context.Context, owner uint64, state sequence.State) (uint64, error) {
	r, err := s.b.execute(ctx, owner, &engine.SetVal{ID: s.id, State: state})
	switch {
	case err != nil:
		return 0, s.explain(err)
	case len(r.Effects) == 0:
		return 0, sqlstate.New(sqlstate.InternalError, "setval was committed without an effect")
	}
	return r.Effects[0].Epoch, nil
}

// Position returns the exact position. It does not wait for locks.
func (s *Sequence) Position(ctx context.Context) (p engine.Position, err error) {
	err = s.b.run(ctx, &operation{
		kind: kindPosition, request: func() *request { return &request{id: s.id} },
		local: func(ctx context.Context) (err error) {
			p, err = s.local.Position(ctx)
			return err
		},
		answer: func(r *reply) { p = r.body.position() },
	})
	return p, s.explain(err)
}

// replacedTimeout bounds the question which position a setval has replaced. The client waits for
// its answer meanwhile, and the answer does not depend on this.
const replacedTimeout = time.Second

// Replaced returns the exact position that the sequence had before the change that began an epoch.
// It returns false if nobody knows that, or does not know it any more.
func (s *Sequence) Replaced(epoch uint64) (sequence.State, bool) {
	if state, ok := replacedBy(s.local.Replaced(), epoch); ok || s.b.route.Load().self {
		return state, ok
	}
	ctx, cancel := context.WithTimeout(s.b.ctx, replacedTimeout)
	defer cancel()
	var list []allocator.Replaced
	err := s.b.run(ctx, &operation{
		kind: kindReplaced, request: func() *request { return &request{id: s.id} },
		local:  func(context.Context) error { list = s.local.Replaced(); return nil },
		answer: func(r *reply) { list = r.body.replaced() },
	})
	if err != nil {
		return sequence.State{}, false
	}
	return replacedBy(list, epoch)
}

func replacedBy(list []allocator.Replaced, epoch uint64) (sequence.State, bool) {
	for _, r := range list {
		if r.By == epoch {
			return r.State, true
		}
	}
	return sequence.State{}, false
}
